package configexport

import (
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// While no operator runs, people can change a copy or a workload and change it again, so that only the pods show the
// first change. The export's last status write bounds that time, because each reconcile has read both.

// lastStatusWrite returns when the export's status was last written, or else when the export was created.
func (o *observed) lastStatusWrite() time.Time {
	last := o.export.CreationTimestamp.Time
	for _, entry := range o.export.GetManagedFields() {
		if entry.Subresource == "status" && entry.Time != nil && entry.Time.After(last) {
			last = entry.Time.Time
		}
	}
	return last
}

// mayHaveMissedUndo reports whether a workload may have left its template's copy and returned while no operator ran.
func (o *observed) mayHaveMissedUndo() bool {
	return o.hasCopyPerTemplate() && o.lastStatusWrite().Before(o.watchedSince)
}

// isFromMissedUndo reports whether a pod was created with another template's copy while no operator ran.
func (o *observed) isFromMissedUndo(pod *corev1.Pod) bool {
	created := pod.CreationTimestamp.Time
	wasUnwatched := !created.Before(o.lastStatusWrite()) && !created.After(o.watchedSince)
	return o.mayHaveMissedUndo() && wasUnwatched && !trial.Uses(&pod.Spec, o.export)
}
