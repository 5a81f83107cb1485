package kubesim

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
)

const revisionAnnotation = "deployment.kubernetes.io/revision"

// These are reasons of a Deployment's condition Progressing.
const (
	reasonUpdated   = "ReplicaSetUpdated"
	reasonAvailable = "NewReplicaSetAvailable"
	reasonPaused    = "DeploymentPaused"
	reasonTimedOut  = "ProgressDeadlineExceeded"
)

// History returns a Deployment's ReplicaSets, from the oldest revision to the newest.
func History(d *appsv1.Deployment, sets []*appsv1.ReplicaSet) []*appsv1.ReplicaSet {
	history := ownedBy(d, sets)
	slices.SortFunc(history, func(a, b *appsv1.ReplicaSet) int { return revisionNumber(a) - revisionNumber(b) })
	return history
}

func revisionNumber(set *appsv1.ReplicaSet) int {
	number, _ := strconv.Atoi(set.Annotations[revisionAnnotation])
	return number
}

// deployment is a Deployment during one step.
type deployment struct {
	*appsv1.Deployment
	writes *Writes
	// current has the Deployment's template. It is nil if the template was changed while the Deployment was paused.
	current *appsv1.ReplicaSet
	old     []*appsv1.ReplicaSet
	pods    []*corev1.Pod
}

func (w *Writes) stepDeployment(object *appsv1.Deployment, objects Objects, now time.Time) {
	d := deployment{Deployment: object, writes: w, pods: objects.Pods}
	hash := TemplateHash(&d.Spec.Template)
	for _, set := range History(object, objects.ReplicaSets) {
		if TemplateHash(&set.Spec.Template) == hash {
			d.current = set
		} else {
			d.old = append(d.old, set)
		}
	}
	isNewRevision := false
	if d.Spec.Paused {
		d.scalePaused()
	} else {
		isNewRevision = d.recordRevision(d.Name + "-" + hash)
		d.update()
	}
	status := d.nextStatus(isNewRevision, now)
	if !reflect.DeepEqual(status, d.Status) {
		d.Status = status
		w.Update = append(w.Update, object)
	}
	if d.isComplete(&status) {
		for i := range len(d.old) - int(ptr.Deref(d.Spec.RevisionHistoryLimit, 10)) {
			w.Delete = append(w.Delete, d.old[i])
		}
	}
}

// recordRevision makes the template the newest revision, and reports whether it wasn't. The ReplicaSet gets the
// Deployment's annotations, which kubectl rollout undo copies back.
func (d *deployment) recordRevision(name string) (isNew bool) {
	if d.current == nil {
		template := d.Spec.Template.DeepCopy()
		d.current = &appsv1.ReplicaSet{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: maps.Clone(template.Labels)},
			Spec:       appsv1.ReplicaSetSpec{Replicas: new(int32(0)), Selector: d.Spec.Selector, Template: *template},
		}
		setOwner(d.current, d.Deployment)
		d.writes.Create = append(d.writes.Create, d.current)
	}
	number := max(revisionNumber(d.current), 1)
	if len(d.old) > 0 {
		number = max(number, revisionNumber(d.old[len(d.old)-1])+1)
	}
	isNew = number != revisionNumber(d.current)
	annotations := labels.Merge(d.current.Annotations, d.Annotations)
	annotations[revisionAnnotation] = strconv.Itoa(number)
	if !maps.Equal(annotations, d.current.Annotations) {
		d.current.Annotations = annotations
		d.markUpdated(d.current)
	}
	return isNew
}

func (d *deployment) markUpdated(set Object) {
	if !slices.Contains(d.writes.Create, set) && !slices.Contains(d.writes.Update, set) {
		d.writes.Update = append(d.writes.Update, set)
	}
}

func (d *deployment) scale(set *appsv1.ReplicaSet, replicas int32) {
	if *set.Spec.Replicas != replicas {
		set.Spec.Replicas = &replicas
		d.markUpdated(set)
	}
}

func (d *deployment) allSets() []*appsv1.ReplicaSet {
	if d.current == nil {
		return d.old
	}
	return append(slices.Clone(d.old), d.current)
}

// scalePaused follows spec.replicas while the Deployment is paused. Unlike Kubernetes, it doesn't scale an unfinished
// update in proportion, but only to zero.
func (d *deployment) scalePaused() {
	sets := d.allSets()
	active := slices.DeleteFunc(slices.Clone(sets), func(set *appsv1.ReplicaSet) bool { return *set.Spec.Replicas == 0 })
	if len(active) == 0 && len(sets) > 0 {
		active = sets[len(sets)-1:]
	}
	if len(active) == 1 || *d.Spec.Replicas == 0 {
		for _, set := range active {
			d.scale(set, *d.Spec.Replicas)
		}
	}
}

func (d *deployment) update() {
	if d.Spec.Strategy.Type != appsv1.RecreateDeploymentStrategyType {
		d.roll()
		return
	}
	hasOldPod := false
	for _, set := range d.old {
		d.scale(set, 0)
		hasOldPod = hasOldPod || len(slices.DeleteFunc(ownedBy(set, d.pods), hasEnded)) > 0
	}
	if !hasOldPod {
		d.scale(d.current, *d.Spec.Replicas)
	}
}

// limits returns maxSurge and maxUnavailable as numbers of pods.
func (d *deployment) limits() (maxSurge, maxUnavailable int32) {
	update := ptr.Deref(d.Spec.Strategy.RollingUpdate, appsv1.RollingUpdateDeployment{})
	resolve := func(value *intstr.IntOrString, roundsUp bool) int32 {
		value = cmp.Or(value, new(intstr.FromString("25%")))
		count, _ := intstr.GetScaledValueFromIntOrPercent(value, int(*d.Spec.Replicas), roundsUp)
		return int32(count)
	}
	return resolve(update.MaxSurge, true), resolve(update.MaxUnavailable, false)
}

// available counts a ReplicaSet's ready pods, up to its size.
func (d *deployment) available(set *appsv1.ReplicaSet) int32 {
	return min(countReady(activePods(set, d.pods)), *set.Spec.Replicas)
}

// roll makes one step of a rolling update. It removes unready old pods first, and then ready ones.
func (d *deployment) roll() {
	wanted := *d.Spec.Replicas
	maxSurge, maxUnavailable := d.limits()
	var oldSize, oldAvailable int32
	for _, set := range d.old {
		oldSize += *set.Spec.Replicas
		oldAvailable += d.available(set)
	}
	// required is how many old pods must stay, if the new pods that are unready never get ready.
	required := wanted - maxUnavailable - d.available(d.current)
	for _, set := range d.old {
		removed := max(min(*set.Spec.Replicas-d.available(set), oldSize-required), 0)
		d.scale(set, *set.Spec.Replicas-removed)
		oldSize -= removed
	}
	for _, set := range d.old {
		removed := max(min(*set.Spec.Replicas, oldAvailable-required), 0)
		d.scale(set, *set.Spec.Replicas-removed)
		oldSize -= removed
		oldAvailable -= removed
	}
	d.scale(d.current, min(wanted, max(*d.current.Spec.Replicas, wanted+maxSurge-oldSize)))
}

func (d *deployment) isComplete(status *appsv1.DeploymentStatus) bool {
	wanted := *d.Spec.Replicas
	return status.Replicas == wanted && status.UpdatedReplicas == wanted && status.AvailableReplicas == wanted
}

func (d *deployment) nextStatus(isNewRevision bool, now time.Time) appsv1.DeploymentStatus {
	status := appsv1.DeploymentStatus{ObservedGeneration: d.Generation}
	for _, set := range d.allSets() {
		pods := activePods(set, d.pods)
		status.Replicas += int32(len(pods))
		status.ReadyReplicas += countReady(pods)
		if set == d.current {
			status.UpdatedReplicas = int32(len(pods))
		}
	}
	status.AvailableReplicas = status.ReadyReplicas
	status.Conditions = []appsv1.DeploymentCondition{d.progress(&status, isNewRevision, now)}
	return status
}

// progress returns the condition Progressing. The deadline applies only until an update is complete.
func (d *deployment) progress(
	next *appsv1.DeploymentStatus, isNewRevision bool, now time.Time,
) appsv1.DeploymentCondition {
	last := &d.Status
	c := appsv1.DeploymentCondition{Type: appsv1.DeploymentProgressing}
	if len(last.Conditions) > 0 {
		c = last.Conditions[0]
	}
	set := func(status corev1.ConditionStatus, reason, message string) {
		c.Status = status
		c.Reason = reason
		c.Message = message
	}
	hasFewerOldPods := next.Replicas-next.UpdatedReplicas < last.Replicas-last.UpdatedReplicas
	hasMorePods := next.UpdatedReplicas > last.UpdatedReplicas || next.ReadyReplicas > last.ReadyReplicas
	staysComplete := c.Reason == reasonAvailable && next.Replicas == next.UpdatedReplicas && !isNewRevision
	switch {
	case d.Spec.Paused && c.Reason == reasonTimedOut, !d.Spec.Paused && staysComplete:
	case d.Spec.Paused:
		set(corev1.ConditionUnknown, reasonPaused, "")
	case d.isComplete(next):
		set(corev1.ConditionTrue, reasonAvailable, "")
	case isNewRevision, hasFewerOldPods, hasMorePods, c.Reason == reasonPaused:
		set(corev1.ConditionTrue, reasonUpdated, "")
		c.LastUpdateTime = metav1.NewTime(now)
	case secondsSince(c.LastUpdateTime, now) > int(ptr.Deref(d.Spec.ProgressDeadlineSeconds, 600)):
		set(corev1.ConditionFalse, reasonTimedOut, fmt.Sprintf("ReplicaSet %q has timed out progressing.", d.current.Name))
	}
	return c
}
