package configexport

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/contract/exportmeta"
	"github.com/conclave-dev/conclave/internal/controller/configexport/podread"
)

// The repair of an edited copy restarts nothing. But a container that started before the repair may have read the edit,
// so the delivery and its bake wait until that pod is restarted.

const (
	maxEditIntervals = 5
	// editNoticeTime is the time within which a running operator sees an edit.
	editNoticeTime = 30 * time.Second
)

func (o *observed) copyIsEdited() bool { return o.copy.isDamaged && o.object != nil }

// editIntervals returns the intervals in which the copy had an edit, newest first. An unrepaired edit's has no end.
func (o *observed) editIntervals() []string {
	var intervals []string
	if o.object != nil {
		intervals = strings.Fields(o.object.GetAnnotations()[exportmeta.EditedAnnotation])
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
		intervals = slices.Insert(intervals, 0, sortableTime(o.editStart())+"/")
	case !o.copy.isDamaged:
		o.endEdit(intervals) // A person may have reverted the edit.
	}
	return intervals[:min(len(intervals), maxEditIntervals)]
}

// editStart returns when an unrepaired edit began. The API server dates only the last edit, and a watching operator
// would have repaired any earlier one. If the operator wasn't watching, the edit counts from the last status write.
func (o *observed) editStart() time.Time {
	last := lastContentWrite(o.object)
	wasWatching := last.After(o.watchedSince) && o.now.Sub(last) <= editNoticeTime
	if wasWatching || last.Before(o.lastStatusWrite()) {
		return last
	}
	return o.lastStatusWrite()
}

func haveSameStart(a, b string) bool {
	start, _, _ := strings.Cut(a, "/")
	return strings.HasPrefix(b, start)
}

// endEdit gives the newest interval an end, unless it has one.
func (o *observed) endEdit(intervals []string) {
	if hasUnrepairedEdit(intervals) {
		intervals[0] += sortableTime(o.now.Add(exportmeta.WriteMargin))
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
	record := labels.Set{exportmeta.EditedAnnotation: strings.Join(intervals, " ")}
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
		start, end, _ := strings.Cut(interval, "/")
		from, _ := time.Parse(time.RFC3339, start)
		to, _ := time.Parse(time.RFC3339, end) // An unrepaired edit has no end, and blocks the delivery by itself.
		for _, pod := range listed.ownPods() {
			if podread.During(pod, o.export, from, to) {
				return pod.Name
			}
		}
	}
	return ""
}
