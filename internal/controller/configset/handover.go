package configset

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// One commit may replace hand-written ConfigChannels and ConfigExports with spec.environments, and its revert brings
// them back. A deploy tool applies and prunes the resources of a commit in any order, and no pod may restart for that.

// helmReleaseAnnotation is on each object that Helm has applied.
const helmReleaseAnnotation = "meta.helm.sh/release-name"

// checkTakeover returns why the ConfigSet may not make an existing resource as desired, or nil.
func (o *observed) checkTakeover(live, desired client.Object) error {
	owner := configsync.OwningSet(live)
	isOwn := owner != "" && (owner == o.set.Name || owner == o.set.Spec.Replaces)
	if other := metav1.GetControllerOfNoCopy(live); other != nil && !isOwn {
		return configsync.Reasonf(v1.ReasonDeliveryBlocked, "%s belongs to %s %s. Delete that, or set another name in spec.environments.",
			describeChild(live), other.Kind, other.Name)
	}
	if isOwn && !isApplied(live) {
		return nil
	}
	if fields := differingFields(live, desired); len(fields) > 0 {
		return configsync.Reasonf(v1.ReasonDeliveryBlocked, "%s is written by hand, and differs from its entry of spec.environments in %q. "+
			"Make the entry agree, set another name there, or delete the resource.", describeChild(live), fields)
	}
	return nil
}

// differingFields returns the fields in which the specs of two children differ. A channel's retention counts only if it
// is Retain, because no retention means Delete too.
func differingFields(live, desired client.Object) []string {
	// A resource always has a JSON form.
	a, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(live)
	b, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(desired)
	liveSpec, _ := a["spec"].(map[string]any)
	desiredSpec, _ := b["spec"].(map[string]any)
	channel, isChannel := live.(*v1.ConfigChannel)
	deletesChannel := isChannel && channel.Spec.Retention.WhenDeleted != v1.RetentionRetain
	fields := slices.AppendSeq(slices.Collect(maps.Keys(liveSpec)), maps.Keys(desiredSpec))
	slices.Sort(fields)
	return slices.DeleteFunc(slices.Compact(fields), func(name string) bool {
		return reflect.DeepEqual(liveSpec[name], desiredSpec[name]) || (deletesChannel && name == "retention")
	})
}

// isApplied reports whether a deploy tool has applied a manifest of a resource since its takeover or creation.
func isApplied(resource client.Object) bool {
	annotations := resource.GetAnnotations()
	if annotations[corev1.LastAppliedConfigAnnotation] != "" || annotations[helmReleaseAnnotation] != "" {
		return true
	}
	return slices.ContainsFunc(resource.GetManagedFields(), func(entry metav1.ManagedFieldsEntry) bool {
		// Every manifest has spec.cluster. A controller that applies only a label doesn't count.
		return entry.Operation == metav1.ManagedFieldsOperationApply && entry.FieldsV1 != nil &&
			strings.Contains(entry.FieldsV1.GetRawString(), `"f:cluster"`)
	})
}

// takeOver gives a resource the metadata of a child that the operator has created. Without the marks of its deploy
// tool, isApplied detects the tool's next apply.
func takeOver(resource, desired client.Object) {
	resource.SetOwnerReferences(desired.GetOwnerReferences())
	resource.SetLabels(nil)
	resource.SetAnnotations(nil)
	// The entries are renamed, because the API server would ignore their removal if none were left.
	entries := resource.GetManagedFields()
	for i := range entries {
		entries[i].Manager = configsync.FieldManager
		entries[i].Operation = metav1.ManagedFieldsOperationUpdate
	}
}

// release makes a child that a deploy tool has applied an ordinary resource. The operator gives up its fields, with
// which the tool's next server-side apply would conflict.
func release(child client.Object, set *v1.ConfigSet) {
	child.SetOwnerReferences(slices.DeleteFunc(child.GetOwnerReferences(), func(owner metav1.OwnerReference) bool {
		return owner.UID == set.UID
	}))
	delete(child.GetAnnotations(), v1.AnnotationEmptyLayers)
	delete(child.GetAnnotations(), v1.AnnotationRetiredTime)
	child.SetManagedFields(slices.DeleteFunc(child.GetManagedFields(), func(entry metav1.ManagedFieldsEntry) bool {
		return entry.Manager == configsync.FieldManager && entry.Subresource == ""
	}))
}

// protectAppliedChildren keeps a finalizer on a ConfigSet with environments. When the ConfigSet is deleted, it releases
// the children that a deploy tool has applied, and removes the finalizer at once.
//
// A takeover may also rename the ConfigSet. Its revert then applies the hand-written manifests to the children, and
// prunes their owner, so the garbage collector would delete what git has just restored. A deletion in the foreground
// doesn't wait for finalizers before it deletes the children, so there the release may come too late.
func protectAppliedChildren(ctx context.Context, d *configsync.Driver, set *v1.ConfigSet) error {
	isDeleted := set.DeletionTimestamp != nil
	if isDeleted && slices.Contains(set.Finalizers, v1.FinalizerEnvironments) {
		for _, list := range []client.ObjectList{new(v1.ConfigExportList), new(v1.ConfigChannelList)} {
			if err := releaseApplied(ctx, d, set, list); err != nil {
				return err
			}
		}
	}
	return setFinalizer(ctx, d.Client, set, v1.FinalizerEnvironments, !isDeleted && len(set.Spec.Environments) > 0)
}

// releaseApplied releases a ConfigSet's children of one kind that a deploy tool has applied. It asks the API server,
// because that apply comes just before the prune.
func releaseApplied(ctx context.Context, d *configsync.Driver, set *v1.ConfigSet, list client.ObjectList) error {
	if err := d.Untracked().List(ctx, list, client.InNamespace(set.Namespace)); err != nil {
		return client.IgnoreNotFound(err) // An uninstall has deleted the CRD.
	}
	return meta.EachListItem(list, func(item runtime.Object) error {
		live := item.(client.Object)
		if !metav1.IsControlledBy(live, set) || !isApplied(live) {
			return nil
		}
		updated := cloneChild(live)
		release(updated, set)
		return client.IgnoreNotFound(d.Client.Patch(ctx, updated, configsync.OptimisticPatch(live)))
	})
}

// retireChildren deletes or releases the children that the spec no longer declares.
func (o *observed) retireChildren(ctx context.Context, d *configsync.Driver) {
	var exports v1.ConfigExportList
	var channels v1.ConfigChannelList
	// The verdict lists both kinds too, and reports an error.
	_ = d.Cache.List(ctx, &exports, client.InNamespace(o.set.Namespace), client.UnsafeDisableDeepCopy)
	_ = d.Cache.List(ctx, &channels, client.InNamespace(o.set.Namespace), client.UnsafeDisableDeepCopy)
	retire := func(cached client.Object) {
		if !o.isRetired(cached) {
			return
		}
		isReleased, err := o.retireChild(ctx, d, cached)
		// A released resource counts for the verdict, but only once the cache shows its release.
		o.recordChild(cached, !isReleased && err == nil, err)
	}
	for i := range exports.Items {
		retire(&exports.Items[i])
	}
	for i := range channels.Items {
		retire(&channels.Items[i])
	}
}

// retireChild takes the next step for a retired child. It deletes the child only once the rest of the commit has had
// time to arrive. A manifest that is applied to an object during its deletion would be lost.
func (o *observed) retireChild(
	ctx context.Context, d *configsync.Driver, cached client.Object,
) (isReleased bool, _ error) {
	live := newChildLike(cached)
	if err := d.Untracked().Get(ctx, client.ObjectKeyFromObject(cached), live); err != nil {
		return false, client.IgnoreNotFound(err)
	}
	updated := cloneChild(live)
	switch {
	case live.GetDeletionTimestamp() != nil:
		return false, nil
	case !o.isRetired(live):
		return true, nil
	case isApplied(live):
		release(updated, o.set)
		return true, d.Client.Patch(ctx, updated, configsync.OptimisticPatch(live))
	}
	since, err := time.Parse(time.RFC3339Nano, live.GetAnnotations()[v1.AnnotationRetiredTime])
	if err != nil { // The child has no mark yet. The patch's event causes the next reconcile.
		mark := labels.Set{v1.AnnotationRetiredTime: time.Now().UTC().Format(time.RFC3339Nano)}
		updated.SetAnnotations(labels.Merge(live.GetAnnotations(), mark))
		return false, d.Client.Patch(ctx, updated, configsync.OptimisticPatch(live))
	}
	if left := time.Until(since.Add(configsync.CommitPeriods * d.Period)); left > 0 {
		d.Enqueue(client.ObjectKeyFromObject(o.set), left)
		return false, nil
	}
	unchanged := client.Preconditions{UID: new(live.GetUID()), ResourceVersion: new(live.GetResourceVersion())}
	return false, client.IgnoreNotFound(d.Client.Delete(ctx, live, unchanged))
}
