package configchannel

import (
	"cmp"
	"context"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// storeLocation identifies a store namespace of one RaftCluster.
type storeLocation struct {
	cluster   client.ObjectKey
	namespace string
}

// locationOf resolves a resource's references to a cluster and a store namespace. Both namespaces default to the
// resource's own.
func locationOf(resource client.Object, cluster v1.ClusterReference, namespace string) storeLocation {
	return storeLocation{configsync.ClusterKey(resource, cluster), cmp.Or(namespace, resource.GetNamespace())}
}

// listExports returns the ConfigExports, of all Kubernetes namespaces, that read a channel's store namespace.
func listExports(ctx context.Context, list configsync.Lister, channel *v1.ConfigChannel) ([]v1.ConfigExport, error) {
	var all v1.ConfigExportList
	if err := list(ctx, &all); err != nil {
		return nil, err
	}
	own := locationOf(channel, channel.Spec.Cluster, channel.Spec.Namespace)
	return configsync.Keep(all.Items, func(export *v1.ConfigExport) bool {
		return locationOf(export, export.Spec.Cluster, export.Spec.Source.Namespace) == own
	}), nil
}

// writesKeysOf reports whether a channel rolls out all or a part of a ConfigSet's prefix.
func writesKeysOf(set *v1.ConfigSet, channel *v1.ConfigChannel) bool {
	own := locationOf(channel, channel.Spec.Cluster, channel.Spec.Namespace)
	return locationOf(set, set.Spec.Cluster, set.Spec.Namespace) == own &&
		len(configsync.RolledOutPrefixes(channel, set)) > 0
}

// listLocalWriters returns the ConfigSets of a channel's Kubernetes namespace that write its keys, and aren't being
// deleted.
func listLocalWriters(ctx context.Context, live client.Reader, channel *v1.ConfigChannel) ([]*v1.ConfigSet, error) {
	var sets v1.ConfigSetList
	err := live.List(ctx, &sets, client.InNamespace(channel.Namespace))
	if apierrors.IsNotFound(err) || meta.IsNoMatchError(err) {
		return nil, nil // An uninstall has deleted the CRD.
	}
	isDeleted := func(set *v1.ConfigSet) bool { return set.DeletionTimestamp != nil }
	return slices.DeleteFunc(writersOf(channel, sets.Items), isDeleted), err
}

// writersOf returns the ConfigSets that write the channel's keys.
func writersOf(channel *v1.ConfigChannel, sets []v1.ConfigSet) (writers []*v1.ConfigSet) {
	for i := range sets {
		if writesKeysOf(&sets[i], channel) {
			writers = append(writers, &sets[i])
		}
	}
	return writers
}

// isAwaited reports whether one of sets writes the channel's keys, and fails with their rollout. Argo CD's health
// script then leaves it to that ConfigSet to report a change's outcome.
func isAwaited(channel *v1.ConfigChannel, sets []v1.ConfigSet) bool {
	return slices.ContainsFunc(writersOf(channel, sets), func(set *v1.ConfigSet) bool {
		return set.Spec.WaitFor == channel.Name || !configsync.IsInLaterWave(channel, set)
	})
}

// wasDelivered reports whether some of sets write the channel's keys, and each writer's last verdict was Delivered.
func wasDelivered(channel *v1.ConfigChannel, sets []v1.ConfigSet) bool {
	writers := writersOf(channel, sets)
	isUndelivered := func(set *v1.ConfigSet) bool { return !configsync.WasDelivered(set) }
	return len(writers) > 0 && !slices.ContainsFunc(writers, isUndelivered)
}
