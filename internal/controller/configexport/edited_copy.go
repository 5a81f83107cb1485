package configexport

import (
	"bytes"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// The repair of an edited copy restarts nothing. But a container that started before the repair may have read the edit,
// so the delivery and its bake wait until that pod is restarted.

const (
	// editedAnnotation lists the intervals in which a copy had an edit, newest first, as "FROM/TO FROM/TO". It is
	// written with the repair, so it survives the operator's death. status.delivery.edits survives the copy's deletion.
	editedAnnotation = "conclave.dev/edited"
	maxEditIntervals = 5
	// writeDelay is how long after a reconcile's start a container may still start on the content that the reconcile
	// replaces. It allows for the reconcile itself, and for a container that has read the copy and is starting.
	writeDelay = 3 * time.Second
)

func (o *observed) copyIsEdited() bool { return o.copy.isDamaged && o.object != nil }

// editIntervals returns the intervals in which the copy had an edit, newest first. An unrepaired edit's has no end.
func (o *observed) editIntervals() []string {
	var intervals []string
	if o.object != nil {
		intervals = strings.Fields(o.object.GetAnnotations()[editedAnnotation])
	}
	if record := o.export.Status.Delivery; record != nil {
		intervals = append(intervals, record.Edits...)
	}
	slices.Sort(intervals)
	slices.Reverse(intervals)
	// The status may lack an end that the annotation has.
	intervals = slices.CompactFunc(intervals, haveSameStart)
	switch {
	case o.copyIsEdited() && !hasUnrepairedEdit(intervals):
		intervals = slices.Insert(intervals, 0, sortableTime(lastContentWrite(o.object))+"/")
	case !o.copy.isDamaged:
		o.endEdit(intervals) // A person may have reverted the edit.
	}
	return intervals[:min(len(intervals), maxEditIntervals)]
}

func haveSameStart(a, b string) bool {
	start, _, _ := strings.Cut(a, "/")
	return strings.HasPrefix(b, start)
}

// endEdit gives the newest interval an end, unless it has one.
func (o *observed) endEdit(intervals []string) {
	if hasUnrepairedEdit(intervals) {
		intervals[0] += sortableTime(o.now.Add(writeDelay))
	}
}

func hasUnrepairedEdit(intervals []string) bool {
	return len(intervals) > 0 && strings.HasSuffix(intervals[0], "/")
}

func sortableTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }

// recordEdits adds the intervals to the write that repairs a copy. New content restarts the pods instead.
func (o *observed) recordEdits(d *delivery) {
	isRepair := o.copy.isDamaged && !d.changed && d.object != nil && o.digestOf(d.object) == d.status.Digest
	intervals := o.editIntervals()
	if !isRepair || len(intervals) == 0 {
		return
	}
	o.endEdit(intervals)
	record := labels.Set{editedAnnotation: strings.Join(intervals, " ")}
	d.object.SetAnnotations(labels.Merge(d.object.GetAnnotations(), record))
}

// lastContentWrite returns when a key was last set. The API server records no time for the removal of a key, so such
// an edit seems older than it is.
func lastContentWrite(object client.Object) time.Time {
	last := object.GetCreationTimestamp().Time
	for _, entry := range object.GetManagedFields() {
		if entry.Time == nil || entry.FieldsV1 == nil {
			continue
		}
		fields, _ := entry.FieldsV1.MarshalJSON() // The fields came as JSON.
		hasKeys := bytes.Contains(fields, []byte(`"f:data"`)) || bytes.Contains(fields, []byte(`"f:binaryData"`))
		if hasKeys && entry.Time.After(last) {
			last = entry.Time.Time
		}
	}
	return last
}

// podStartedOnEdit names a workload's pod that has run since a time when its copy had an edit, or returns "".
func (o *observed) podStartedOnEdit(listed listedPods) string {
	for _, interval := range o.editIntervals() {
		from, to, _ := strings.Cut(interval, "/")
		startedOnEdit := func(c corev1.ContainerStatus) bool {
			started := sortableTime(startTimeOf(c.State))
			return from <= started && started <= to
		}
		for _, pod := range listed.ownPods() {
			containers := slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses)
			if trial.Uses(&pod.Spec, o.export) && slices.ContainsFunc(containers, startedOnEdit) {
				return pod.Name
			}
		}
	}
	return ""
}

// startTimeOf returns when a running or finished container started, or the zero time. A finished init container
// counts, because it may have rendered the copy for the other containers.
func startTimeOf(state corev1.ContainerState) time.Time {
	switch {
	case state.Running != nil:
		return state.Running.StartedAt.Time
	case state.Terminated != nil:
		return state.Terminated.StartedAt.Time
	}
	return time.Time{}
}
