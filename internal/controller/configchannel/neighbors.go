package configchannel

import (
	"cmp"
	"context"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// place is a store namespace of one RaftCluster.
type place struct {
	cluster   client.ObjectKey
	namespace string
}

func placeOf(resource client.Object, cluster v1.ClusterReference, namespace string) place {
	return place{configsync.ClusterKey(resource, cluster), cmp.Or(namespace, resource.GetNamespace())}
}

// listExports returns the ConfigExports, of all Kubernetes namespaces, that read a channel's store namespace.
func listExports(ctx context.Context, list configsync.Lister, channel *v1.ConfigChannel) ([]v1.ConfigExport, error) {
	var all v1.ConfigExportList
	if err := list(ctx, &all); err != nil {
		return nil, err
	}
	own := placeOf(channel, channel.Spec.Cluster, channel.Spec.Namespace)
	return slices.DeleteFunc(all.Items, func(export v1.ConfigExport) bool {
		return placeOf(&export, export.Spec.Cluster, export.Spec.Source.Namespace) != own
	}), nil
}

// writesKeysOf reports whether a channel rolls out all or a part of a ConfigSet's prefix.
func writesKeysOf(set *v1.ConfigSet, channel *v1.ConfigChannel) bool {
	own := placeOf(channel, channel.Spec.Cluster, channel.Spec.Namespace)
	return placeOf(set, set.Spec.Cluster, set.Spec.Namespace) == own && len(configsync.RolledOutPrefixes(channel, set)) > 0
}

// isAwaited reports whether some of a namespace's ConfigSets write a channel's keys, and all of those wait for it.
func isAwaited(channel *v1.ConfigChannel, sets []v1.ConfigSet) bool {
	awaited := false
	for i := range sets {
		set := &sets[i]
		if !writesKeysOf(set, channel) {
			continue
		}
		if set.Spec.WaitFor != channel.Name {
			return false
		}
		awaited = true
	}
	return awaited
}
