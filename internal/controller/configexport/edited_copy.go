package configexport

import (
	"bytes"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// The repair of an edited copy restarts nothing. But a container that started before the repair may have read the edit,
// so its pod is no evidence for the delivery, and must not pass a bake.

const (
	// editedAnnotation lists the intervals in which a copy had an edit, newest first, as "FROM/TO FROM/TO".
	editedAnnotation = "conclave.dev/edited"
	maxEditIntervals = 5
)

func (o *observed) copyIsEdited() bool { return o.copy.isDamaged && o.object != nil }

// recordEdit adds the edit's interval to the write that repairs a copy. New content restarts the pods instead.
func (o *observed) recordEdit(d *delivery) {
	isRepair := o.copyIsEdited() && !d.changed && o.digestOf(d.object) == d.status.Digest
	if !isRepair {
		return
	}
	from := lastContentWrite(o.object)
	if o.lastDelivery().State == v1.DeliveryPending {
		// This repair may have had to wait, and the API server keeps only the time of the last of several edits.
		from = o.object.GetCreationTimestamp().Time
	}
	interval := from.UTC().Format(time.RFC3339) + "/" + o.now.UTC().Format(time.RFC3339)
	intervals := slices.Insert(editIntervals(o.object), 0, interval)
	intervals = intervals[:min(len(intervals), maxEditIntervals)]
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

func editIntervals(object client.Object) []string {
	if object == nil {
		return nil
	}
	return strings.Fields(object.GetAnnotations()[editedAnnotation])
}

// podStartedOnEdit names a workload's pod that has run since a time when its copy had an edit, or returns "".
func (o *observed) podStartedOnEdit(listed listedPods) string {
	for _, interval := range editIntervals(o.object) {
		from, to, _ := strings.Cut(interval, "/")
		startedOnEdit := func(c corev1.ContainerStatus) bool {
			if c.State.Running == nil {
				return false
			}
			started := c.State.Running.StartedAt.UTC().Format(time.RFC3339)
			return from <= started && started <= to
		}
		for _, pod := range listed.ownPods() {
			if trial.Uses(&pod.Spec, o.export) && slices.ContainsFunc(pod.Status.ContainerStatuses, startedOnEdit) {
				return pod.Name
			}
		}
	}
	return ""
}
