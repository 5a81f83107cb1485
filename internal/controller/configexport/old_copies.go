package configexport

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// The copy of an earlier pod template must stay while a pod or a rollback can use it. So the export makes the
// workload's revisions with that template its owners. Kubernetes keeps a revision while it has pods, prunes it
// beyond revisionHistoryLimit, and then deletes the copy. The operator itself may delete no ConfigMap.

// revision is an object that holds a pod template: a workload, or one of its ReplicaSets or ControllerRevisions.
type revision struct {
	kind   string
	object client.Object
	pod    *corev1.PodSpec
}

// retireOldCopies corrects the owners of the copies that an export with spec.templateHash has left behind. It must
// run after each change of the workload, because kubectl rollout undo and restart add users of an old copy.
func (r *reconciler) retireOldCopies(ctx context.Context, o *observed) error {
	names := o.existingWorkloads()
	if !o.hasCopyPerTemplate() || o.needsSwitch() || len(names) == 0 {
		return nil
	}
	copies, err := r.listOldCopies(ctx, o)
	if err != nil || len(copies) == 0 {
		return err
	}
	w := o.workloads[names[0]] // Such an export has only one workload.
	history, err := r.listRevisions(ctx, names[0].Kind, w)
	if apierrors.IsForbidden(err) {
		r.driver.Record(o.export, nil, corev1.EventTypeWarning, configsync.Reasonf("OwnersRefused",
			"Old copies stay until their workload is deleted: %v. %s.", err, rbacRemedy))
		return nil
	}
	if err != nil || len(history) == 0 {
		return err
	}
	_, template := w.selectorAndTemplate()
	current := revision{kind: names[0].Kind, object: w.object, pod: &template.Spec}
	for _, old := range copies {
		if equality.Semantic.DeepEqual(old, o.withRevisionOwners(old, current, history)) {
			continue
		}
		object, err := r.readObject(ctx, client.ObjectKeyFromObject(old), v1.TargetConfigMap)
		if err == nil && o.hasWritten(object) {
			err = r.patchOwners(ctx, o, object, o.withRevisionOwners(object, current, history))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// listOldCopies returns the metadata of the export's other copies. It omits a copy without owners, which the user
// has chosen to retain.
func (r *reconciler) listOldCopies(ctx context.Context, o *observed) (copies []client.Object, _ error) {
	list := &metav1.PartialObjectMetadataList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMapList"}}
	if err := r.listLabeled(ctx, list, v1.LabelExport, []*observed{o}); err != nil {
		return nil, fmt.Errorf("list the old copies: %w", err)
	}
	for i := range list.Items {
		object := &list.Items[i]
		if object.Name != o.objectName() && o.hasWritten(object) && len(object.OwnerReferences) > 0 {
			copies = append(copies, object)
		}
	}
	return copies, nil
}

// withRevisionOwners returns an old copy that is owned by the revisions that use it, instead of by the export and
// its workload. history is sorted, oldest first.
func (o *observed) withRevisionOwners(old client.Object, current revision, history []revision) client.Object {
	desired := o.withoutExportOwner(old)
	if !trial.UsesConfigMap(current.pod, old.GetName()) {
		isWorkload := func(owner metav1.OwnerReference) bool { return owner.UID == current.object.GetUID() }
		desired.SetOwnerReferences(slices.DeleteFunc(desired.GetOwnerReferences(), isWorkload))
	}
	for _, user := range append([]revision{current}, history...) {
		if trial.UsesConfigMap(user.pod, old.GetName()) {
			addOwner(desired, appsv1.SchemeGroupVersion.WithKind(user.kind), user.object)
		}
	}
	if len(desired.GetOwnerReferences()) == 0 {
		// Nothing uses the copy, but without an owner it would stay forever. It goes with the next pruned revision.
		addOwner(desired, appsv1.SchemeGroupVersion.WithKind(history[0].kind), history[0].object)
	}
	return desired
}

// listRevisions returns a workload's ReplicaSets or ControllerRevisions, oldest first.
func (r *reconciler) listRevisions(ctx context.Context, kind string, w workload) (all []revision, _ error) {
	podLabels, _ := w.selectorAndTemplate()
	selector, err := metav1.LabelSelectorAsSelector(podLabels)
	if err != nil {
		return nil, err
	}
	var sets appsv1.ReplicaSetList
	var saved appsv1.ControllerRevisionList
	var list client.ObjectList = &saved
	if kind == "Deployment" {
		list = &sets
	}
	err = r.driver.Live.List(ctx, list, &client.ListOptions{Namespace: w.object.GetNamespace(), LabelSelector: selector})
	if err != nil {
		return nil, err
	}
	for _, set := range sets.Items {
		if metav1.IsControlledBy(&set, w.object) {
			all = append(all, revision{kind: "ReplicaSet", object: &set, pod: &set.Spec.Template.Spec})
		}
	}
	for _, item := range saved.Items {
		if !metav1.IsControlledBy(&item, w.object) {
			continue
		}
		// The data is a patch that replaces spec.template, which a DaemonSet has in the same place.
		var patch appsv1.StatefulSet
		if err := json.Unmarshal(item.Data.Raw, &patch); err != nil {
			return nil, fmt.Errorf("decode ControllerRevision %s: %w", item.Name, err)
		}
		all = append(all, revision{kind: "ControllerRevision", object: &item, pod: &patch.Spec.Template.Spec})
	}
	slices.SortStableFunc(all, func(a, b revision) int {
		return a.object.GetCreationTimestamp().Compare(b.object.GetCreationTimestamp().Time)
	})
	return all, nil
}
