package configchannel

import (
	"context"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// One commit may rename a file, and change that name in an export. Until the export has seen its new spec, it is a
// reader of the old name, and the leader would withdraw the rollout because the candidate doesn't render for it. So a
// start waits for the edits that have reached Kubernetes.

// readPendingEdit sets PendingEdit. It asks the API server, because the cache may lack the edit too.
//
// The wait ends after spec.silence, so that a resource whose reconcile keeps failing can't block the channel.
func (r *reconciler) readPendingEdit(ctx context.Context) {
	o := &r.observed
	o.PendingEdit = ""
	// A first release is stable at once, so no reader can cause its withdrawal.
	if o.Channel.Stable == "" || o.Now.Sub(o.Keys.Changed) >= o.Resource.Spec.Silence.Duration {
		return
	}
	o.PendingEdit = findPendingEdit(ctx, r.driver.Untracked(), o.Resource)
}

// findPendingEdit names a resource of the channel's Kubernetes namespace whose edit may still change a reader of the
// channel, or returns "". A failed read counts as such an edit.
func findPendingEdit(ctx context.Context, live client.Reader, channel *v1.ConfigChannel) string {
	// A ConfigSet writes its keys, then the exports of its environments, and then its status. So read it first.
	if name := configsync.OwningSet(channel); name != "" {
		set := new(v1.ConfigSet)
		err := live.Get(ctx, client.ObjectKey{Namespace: channel.Namespace, Name: name}, set)
		if client.IgnoreNotFound(err) != nil || set.Status.ObservedGeneration != set.Generation {
			return "ConfigSet " + name
		}
	}
	var exports v1.ConfigExportList
	if err := live.List(ctx, &exports, client.InNamespace(channel.Namespace)); err != nil {
		return "each ConfigExport"
	}
	own := locationOf(channel, channel.Spec.Cluster, channel.Spec.Namespace)
	for i := range exports.Items {
		export := &exports.Items[i]
		source := &export.Spec.Source
		readsChannel := source.Channel == channel.Name && locationOf(export, export.Spec.Cluster, source.Namespace) == own
		// A new export has no earlier spec for which it could have reported.
		isEdited := export.Status.ObservedGeneration > 0 && export.Status.ObservedGeneration != export.Generation
		if readsChannel && isEdited {
			return "ConfigExport " + export.Name
		}
	}
	return ""
}
