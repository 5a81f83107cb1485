package kubesim

import (
	"cmp"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"reflect"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
)

// Object is an object of the Kubernetes API.
type Object interface {
	metav1.Object
	runtime.Object
}

// Objects holds the objects that a workload may own. It may hold others too.
type Objects struct {
	ReplicaSets []*appsv1.ReplicaSet
	Revisions   []*appsv1.ControllerRevision
	Pods        []*corev1.Pod
}

// Writes lists the writes that a controller asks of the API server. A new pod may have only a GenerateName.
type Writes struct {
	Create, Delete []Object
	// Update has the objects that the step has changed in place. Of the workload itself, it changes only the status.
	Update []Object
}

// StepWorkload runs the controller of a Deployment, ReplicaSet or StatefulSet once.
func StepWorkload(workload Object, objects Objects, now time.Time) (writes Writes) {
	switch workload := workload.(type) {
	case *appsv1.Deployment:
		writes.stepDeployment(workload, objects, now)
	case *appsv1.ReplicaSet:
		writes.stepReplicaSet(workload, activePods(workload, objects.Pods))
	case *appsv1.StatefulSet:
		writes.stepStatefulSet(workload, objects)
	}
	return writes
}

// TemplateHash identifies a pod template.
func TemplateHash(template *corev1.PodTemplateSpec) string {
	encoded, _ := template.Marshal() // It can't fail.
	return fmt.Sprintf("%08x", crc32.ChecksumIEEE(encoded))
}

// NewPod returns a pod with a template, which owner controls.
func NewPod(owner Object, template *corev1.PodTemplateSpec) *corev1.Pod {
	template = template.DeepCopy()
	pod := &corev1.Pod{ObjectMeta: template.ObjectMeta, Spec: template.Spec}
	pod.GenerateName = owner.GetName() + "-"
	setOwner(pod, owner)
	return pod
}

func setOwner(object, owner Object) {
	kind := appsv1.SchemeGroupVersion.WithKind(reflect.TypeOf(owner).Elem().Name())
	object.SetNamespace(owner.GetNamespace())
	object.SetOwnerReferences([]metav1.OwnerReference{*metav1.NewControllerRef(owner, kind)})
}

func ownedBy[T Object](owner Object, objects []T) (owned []T) {
	for _, object := range objects {
		if metav1.IsControlledBy(object, owner) {
			owned = append(owned, object)
		}
	}
	return owned
}

func isInactive(pod *corev1.Pod) bool { return pod.DeletionTimestamp != nil || hasEnded(pod) }

// activePods returns an owner's pods that have neither ended nor been deleted.
func activePods(owner Object, pods []*corev1.Pod) []*corev1.Pod {
	return slices.DeleteFunc(ownedBy(owner, pods), isInactive)
}

func countReady(pods []*corev1.Pod) (ready int32) {
	for _, pod := range pods {
		if IsReady(pod) {
			ready++
		}
	}
	return ready
}

// stepReplicaSet creates missing pods. Of surplus pods, it deletes the unready ones first, and then the newest.
func (w *Writes) stepReplicaSet(set *appsv1.ReplicaSet, pods []*corev1.Pod) {
	surplus := len(pods) - int(*set.Spec.Replicas)
	for range -surplus {
		w.Create = append(w.Create, NewPod(set, &set.Spec.Template))
	}
	slices.SortStableFunc(pods, func(a, b *corev1.Pod) int {
		byReadiness := cmp.Compare(countReady([]*corev1.Pod{a}), countReady([]*corev1.Pod{b}))
		return cmp.Or(byReadiness, b.CreationTimestamp.Compare(a.CreationTimestamp.Time))
	})
	for i := range surplus {
		w.Delete = append(w.Delete, pods[i])
	}
}

func revisionOf(pod *corev1.Pod) string { return pod.Labels[appsv1.ControllerRevisionHashLabelKey] }

func (w *Writes) stepStatefulSet(s *appsv1.StatefulSet, objects Objects) {
	pods := ownedBy(s, objects.Pods)
	status := appsv1.StatefulSetStatus{
		ObservedGeneration: s.Generation, UpdateRevision: s.Name + "-" + TemplateHash(&s.Spec.Template),
		Replicas: int32(len(pods)), ReadyReplicas: countReady(pods), AvailableReplicas: countReady(pods),
	}
	for _, pod := range pods {
		if revisionOf(pod) == status.UpdateRevision && pod.DeletionTimestamp == nil {
			status.UpdatedReplicas++
		}
	}
	status.CurrentRevision = cmp.Or(s.Status.CurrentRevision, status.UpdateRevision)
	wanted := *s.Spec.Replicas
	if status.Replicas == wanted && status.UpdatedReplicas == wanted && status.ReadyReplicas == wanted {
		status.CurrentRevision = status.UpdateRevision
	}
	if !reflect.DeepEqual(status, s.Status) {
		s.Status = status
		w.Update = append(w.Update, s)
	}
	w.recordRevision(s, ownedBy(s, objects.Revisions), pods)
	if s.Spec.PodManagementPolicy == appsv1.ParallelPodManagement {
		w.changePodsInParallel(s, pods)
	} else {
		w.changeOnePod(s, pods)
	}
}

// recordRevision makes a StatefulSet's template its newest revision, and deletes the unused ones beyond its limit.
func (w *Writes) recordRevision(s *appsv1.StatefulSet, history []*appsv1.ControllerRevision, pods []*corev1.Pod) {
	slices.SortFunc(history, func(a, b *appsv1.ControllerRevision) int { return cmp.Compare(a.Revision, b.Revision) })
	var current *appsv1.ControllerRevision
	var unused []*appsv1.ControllerRevision
	newest := int64(0)
	for _, revision := range history {
		newest = revision.Revision
		hasPod := slices.ContainsFunc(pods, func(pod *corev1.Pod) bool { return revisionOf(pod) == revision.Name })
		if revision.Name == s.Status.UpdateRevision {
			current = revision
		} else if !hasPod && revision.Name != s.Status.CurrentRevision {
			unused = append(unused, revision)
		}
	}
	if current == nil {
		data, _ := json.Marshal(s) // It can't fail.
		current = &appsv1.ControllerRevision{Data: runtime.RawExtension{Raw: data}, Revision: newest + 1}
		current.Name = s.Status.UpdateRevision
		current.Labels = s.Spec.Template.DeepCopy().Labels
		setOwner(current, s)
		w.Create = append(w.Create, current)
	} else if current.Revision != newest {
		current.Revision = newest + 1
		w.Update = append(w.Update, current)
	}
	for i := range len(unused) - int(ptr.Deref(s.Spec.RevisionHistoryLimit, 10)) {
		w.Delete = append(w.Delete, unused[i])
	}
}

// findOrCreatePod returns the index of a StatefulSet's pod. If that pod is missing, it creates the pod, and returns -1.
func (w *Writes) findOrCreatePod(s *appsv1.StatefulSet, pods []*corev1.Pod, ordinal int32) int {
	name := fmt.Sprint(s.Name, "-", ordinal)
	i := slices.IndexFunc(pods, func(pod *corev1.Pod) bool { return pod.Name == name })
	if i < 0 {
		pod := NewPod(s, &s.Spec.Template)
		pod.Name = name
		metav1.SetMetaDataLabel(&pod.ObjectMeta, appsv1.ControllerRevisionHashLabelKey, s.Status.UpdateRevision)
		w.Create = append(w.Create, pod)
	}
	return i
}

// changePodsInParallel follows the policy Parallel, as Kubernetes does without the feature MaxUnavailableStatefulSet.
// Scaling waits for nothing. An update begins at the highest ordinal, and waits only for the pods that it has replaced.
func (w *Writes) changePodsInParallel(s *appsv1.StatefulSet, pods []*corev1.Pod) {
	isWaiting := false
	for ordinal := *s.Spec.Replicas - 1; ordinal >= 0; ordinal-- {
		i := w.findOrCreatePod(s, pods, ordinal)
		if i < 0 {
			isWaiting = true
			continue
		}
		pod := pods[i]
		isOutdated := revisionOf(pod) != s.Status.UpdateRevision
		if isOutdated && !isWaiting && !isInactive(pod) {
			w.Delete = append(w.Delete, pod)
		}
		isWaiting = isWaiting || isOutdated || isInactive(pod) || !IsReady(pod)
		pods = slices.Delete(pods, i, i+1)
	}
	for _, surplus := range slices.DeleteFunc(pods, isInactive) {
		w.Delete = append(w.Delete, surplus)
	}
}

// changeOnePod follows the policy OrderedReady, under which an unready or terminating pod stops everything else.
func (w *Writes) changeOnePod(s *appsv1.StatefulSet, pods []*corev1.Pod) {
	var outdated *corev1.Pod
	for ordinal := range *s.Spec.Replicas {
		i := w.findOrCreatePod(s, pods, ordinal)
		if i < 0 {
			return
		}
		if isInactive(pods[i]) || !IsReady(pods[i]) {
			return
		}
		if revisionOf(pods[i]) != s.Status.UpdateRevision {
			outdated = pods[i]
		}
		pods = slices.Delete(pods, i, i+1)
	}
	switch {
	case slices.ContainsFunc(pods, isInactive):
	case len(pods) > 0: // The set was scaled down.
		w.Delete = append(w.Delete, pods[len(pods)-1])
	case outdated != nil:
		w.Delete = append(w.Delete, outdated)
	}
}
