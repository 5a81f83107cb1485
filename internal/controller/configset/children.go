package configset

import (
	"cmp"
	"context"
	"errors"
	"maps"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// The children, the ConfigChannels and ConfigExports of the environments, are written only while the store has the
// declared keys. So a first release never lacks the keys of its commit, and a paused ConfigSet leaves them alone.

// maxChildTries limits the writes of one child in a reconcile.
const maxChildTries = 4

// syncChildren creates, corrects and retires the children, and sets o.childVerdict.
func (o *observed) syncChildren(ctx context.Context, d *configsync.Driver) {
	for _, desired := range o.desiredChildren() {
		isCurrent, err := o.syncChild(ctx, d, desired)
		// The channels start once the status is written, so a child's own status write must not postpone its edit.
		for tries := 1; tries < maxChildTries && apierrors.IsConflict(err); tries++ {
			isCurrent, err = o.syncChild(ctx, d, desired)
		}
		o.recordChild(desired, isCurrent, err)
	}
	o.retireChildren(ctx, d)
	if o.childVerdict.Reason != "" {
		d.Enqueue(client.ObjectKeyFromObject(o.set), d.Period) // No event follows a failed write.
	}
}

// recordChild adds a child's result to o.childVerdict. The first mistake counts, or else the first delay.
func (o *observed) recordChild(child client.Object, isCurrent bool, err error) {
	name := describeChild(child)
	var result configsync.ConditionReason
	mistake, isMistake := errors.AsType[configsync.ConditionReason](err)
	switch {
	case isMistake:
		result = mistake
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err), apierrors.IsBadRequest(err):
		result = configsync.Reasonf(v1.ReasonDeliveryBlocked, "Kubernetes refuses %s of spec.environments: %.700v. "+
			"Correct the entry. If the operator lacks a permission, check the chart value admissionPolicy.enabled.", name, err)
	case err != nil && !apierrors.IsConflict(err) && !apierrors.IsAlreadyExists(err):
		result = configsync.Reasonf(v1.ReasonDelivering, "The operator can't sync %s yet: %v", name, err)
	case !isCurrent:
		result = configsync.Reasonf(v1.ReasonDelivering, "%s hasn't seen its spec yet.", name)
	}
	if result.Reason == v1.ReasonDeliveryBlocked && o.childVerdict.Reason == v1.ReasonDelivering {
		o.childVerdict = result
	}
	o.childVerdict = cmp.Or(o.childVerdict, result)
}

// syncChild makes a child as desired. isCurrent is set if it already was, and if the cache, from which the verdict is
// read, has its status for that spec.
func (o *observed) syncChild(
	ctx context.Context, d *configsync.Driver, desired client.Object,
) (isCurrent bool, _ error) {
	key := client.ObjectKeyFromObject(desired)
	live := newChildLike(desired)
	// The cache's events wake the ConfigSet, so it needn't poll its children while it is idle.
	err := d.Untracked().Get(ctx, key, live)
	if apierrors.IsNotFound(err) {
		return false, d.Client.Create(ctx, desired)
	}
	if err != nil || live.GetDeletionTimestamp() != nil {
		return false, err
	}
	if err := o.checkTakeover(live, desired); err != nil {
		return false, err
	}
	updated := cloneChild(live)
	if !metav1.IsControlledBy(live, o.set) {
		takeOver(updated, desired)
	}
	correctChild(updated, desired)
	if !equality.Semantic.DeepEqual(live, updated) {
		return false, d.Client.Patch(ctx, updated, configsync.OptimisticPatch(live))
	}
	cached := newChildLike(desired)
	err = d.Cache.Get(ctx, key, cached)
	isObserved := cached.GetUID() == live.GetUID() && observedGeneration(cached) == live.GetGeneration()
	return isObserved, client.IgnoreNotFound(err)
}

// correctChild gives a child the desired spec, labels and annotations. It keeps all other labels and annotations.
func correctChild(child, desired client.Object) {
	child.SetLabels(labels.Merge(child.GetLabels(), desired.GetLabels()))
	annotations := labels.Merge(child.GetAnnotations(), nil)
	for _, name := range []string{v1.AnnotationForce, v1.AnnotationEmptyLayers, v1.AnnotationRetiredTime} {
		delete(annotations, name)
	}
	maps.Copy(annotations, desired.GetAnnotations())
	child.SetAnnotations(annotations)
	switch child := child.(type) {
	case *v1.ConfigChannel:
		child.Spec = desired.(*v1.ConfigChannel).Spec
	case *v1.ConfigExport:
		child.Spec = desired.(*v1.ConfigExport).Spec
	}
}

func newChildLike(child client.Object) client.Object {
	if _, isChannel := child.(*v1.ConfigChannel); isChannel {
		return new(v1.ConfigChannel)
	}
	return new(v1.ConfigExport)
}

func cloneChild(child client.Object) client.Object { return child.DeepCopyObject().(client.Object) }

func observedGeneration(child client.Object) int64 {
	if channel, isChannel := child.(*v1.ConfigChannel); isChannel {
		return channel.Status.ObservedGeneration
	}
	return child.(*v1.ConfigExport).Status.ObservedGeneration
}

// describeChild returns a child's kind and name.
func describeChild(child client.Object) string {
	kind := v1.KindConfigExport
	if _, isChannel := child.(*v1.ConfigChannel); isChannel {
		kind = v1.KindConfigChannel
	}
	return kind + " " + child.GetName()
}
