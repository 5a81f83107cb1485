package configexport

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// observed is everything that a decision depends on.
type observed struct {
	export *v1.ConfigExport
	// object is the ConfigMap or Secret with the export's name, or nil.
	object client.Object
	// oldTargetRemains is set if the export also owns an object of the other kind.
	oldTargetRemains bool
	// digestKey is set for a Secret. sensitive lists the sensitive prefixes that the source overlaps.
	digestKey []byte
	sensitive []string
	// content is void after a failure.
	content content
	failure configsync.Why
	// undone is set if the content is a channel's stable release after an undo.
	undone bool
	// workloads has the entries of spec.restart, unless restarts are off.
	workloads map[v1.Workload]workload

	now           time.Time
	mayRestart    bool
	restartPeriod time.Duration
}

// decision is the next step. Its status and why hold once the writes have succeeded.
type decision struct {
	// object is nil if it stays unchanged.
	object  client.Object
	restart []v1.Workload
	// record lists the workloads that get their first digest label, without a restart.
	record []v1.Workload
	status v1.ConfigExportStatus
	why    configsync.Why
	// wait is the time until pending restarts are due.
	wait time.Duration
}

func decide(o *observed) decision {
	d := decision{status: *o.export.Status.DeepCopy(), why: o.obstacle()}
	switch {
	case d.why.Reason == v1.ReasonSyncPaused && o.owns(o.object):
		// Pods may start on manual changes, so undoing those must restart them.
		d.status.Digest = o.digest(filesOf(o.object))
	case d.why.Reason == v1.ReasonSensitiveKeys && o.object == nil:
		d.status.Digest, d.status.PreviousDigest = "", "" // They could confirm a guess of the deleted ConfigMap's values.
	case d.why.Reason == "" && o.missedCandidate():
		d.status.Digest = o.digest(filesOf(o.object))
	}
	if d.status.SecretName = ""; o.toSecret() && (d.why.Reason == "" || o.owns(o.object)) || !o.toSecret() && o.oldTargetRemains {
		d.status.SecretName = o.export.Name
	}
	if d.why.Reason != "" {
		return d
	}
	spec, status, digest, kind := &o.export.Spec, &d.status, o.digest(o.content.files), o.target().kind
	if !o.isCurrent(digest) {
		d.object = o.desired(digest)
	}
	status.FilledOverlays, status.Sources = o.overlays(true), o.content.sources
	changed := status.Digest != digest
	if changed {
		// No pod has read an object that never existed.
		if status.Digest != "" || o.object != nil && filesOf(o.object).digest() != o.content.files.digest() {
			status.PendingRestarts = slices.Clone(spec.Restart)
		}
		// A Secret's status must not keep the plain digest of its former ConfigMap.
		if status.PreviousDigest = ""; spec.Source.Channel != "" && (!o.toSecret() || strings.HasPrefix(status.Digest, digest[:keyIDLength])) {
			status.PreviousDigest = status.Digest
		}
		status.Digest, status.Revision, status.Changes = digest, int64(o.content.revision), status.Changes+1
	}
	if status.RestartedTime != nil {
		d.wait = status.RestartedTime.Add(o.restartPeriod).Sub(o.now)
	}
	d.why = o.synced()
	trouble := o.compareWorkloads(&d)
	switch {
	case len(spec.Restart) > 0 && !o.mayRestart:
		d.why = configsync.Because(v1.ReasonRestartFailed, "The %s is current, but restarts are off. "+
			"Set the chart value rbac.restartWorkloads, or remove spec.restart.", kind)
	case len(status.PendingRestarts) == 0:
	case changed || d.wait > 0:
		d.why = configsync.Because(v1.ReasonSyncing, "The %s is current, and a restart is pending.", kind)
	default:
		d.restart, status.PendingRestarts = status.PendingRestarts, nil
	}
	if other := o.target().other; trouble.Reason == "" && o.oldTargetRemains {
		trouble = configsync.Because(v1.ReasonOldTargetRemains, "The %s is current, but %s %s keeps old values. Move its pods to the %[1]s, then run: %[4]s",
			kind, other, o.export.Name, o.deleteCommand(other))
	}
	if trouble.Reason != "" && d.why.Reason == v1.ReasonSynced {
		d.why = trouble
	}
	return d
}

// missedCandidate reports whether the operator died after it wrote a candidate that is now
// withdrawn. Pods may have started with it, so they need a restart.
func (o *observed) missedCandidate() bool {
	r := o.export.Status.Rollout
	return r != nil && r.SharedTime != nil && o.object != nil && filesOf(o.object).digest() != o.content.files.digest()
}

// lostRestart reports whether a workload needs another restart while pods may run a candidate.
// kubectl replace drops the label and the annotation. kubectl rollout undo can bring back the
// annotation of a withdrawn candidate.
func (o *observed) lostRestart(w workload) bool {
	r := o.export.Status.Rollout
	if r == nil || r.SharedTime == nil || w.object == nil || w.missing || w.err != nil {
		return false
	}
	_, template, _ := w.describe()
	return w.digest == "" || r.Digest != o.export.Status.Digest && template != nil && !trial.Stamped(o.export, template)
}

// compareWorkloads updates the pending restarts and the missing records. It returns
// why a workload can't follow the content, or the zero value.
func (o *observed) compareWorkloads(d *decision) (trouble configsync.Why) {
	var pending []v1.Workload
	var missing []string
	for _, name := range o.export.Spec.Restart {
		switch w, known := o.workloads[name]; {
		case w.missing: // Its first pods will read the current content.
			missing = append(missing, name.Kind+"/"+name.Name)
		case slices.Contains(d.status.PendingRestarts, name) || w.digest != "" && w.digest != digestLabel(&d.status) || o.lostRestart(w):
			pending = append(pending, name)
		case w.err != nil:
			trouble = o.restartFailed(name, w.err)
		case known && w.digest == "":
			d.record = append(d.record, name)
		}
	}
	d.status.PendingRestarts = pending
	if trouble.Reason == "" && len(missing) > 0 {
		return configsync.Because(v1.ReasonWorkloadMissing, "The %s is current, but the workloads %s don't exist. Create them, or correct spec.restart.",
			o.target().kind, configsync.NameSome(missing))
	}
	return trouble
}

// obstacle returns why the object must stay unchanged, or the zero value.
func (o *observed) obstacle() configsync.Why {
	if why := o.stopped(); why.Reason != "" {
		return why
	}
	return o.unusable()
}

// stopped returns why the export may write no content at all, or the zero value.
func (o *observed) stopped() configsync.Why {
	switch {
	case o.export.Spec.ReconcilePolicy == v1.ReconcilePaused:
		return configsync.Paused()
	case len(o.sensitive) > 0 && !o.toSecret():
		return o.sensitiveKeys()
	case o.object != nil && !o.owns(o.object):
		return configsync.Because(o.target().taken, "%s %s doesn't belong to this ConfigExport. Delete it, or use another name.", o.target().kind, o.export.Name)
	}
	return configsync.Why{}
}

// unusable returns why the content can't be exported, or the zero value.
func (o *observed) unusable() configsync.Why {
	if o.failure.Reason != "" {
		return o.failure
	}
	return cmp.Or(o.missingSource(), o.content.files.check(o.target().kind))
}

// stamp is the pod template annotation for the current change. It includes the
// count, because a pod may have started between a change and its reversal.
func stamp(status *v1.ConfigExportStatus) string {
	return fmt.Sprintf("%d-%.16s", status.Changes, status.Digest)
}

// digestLabel is a workload's record of the current content. A label holds 63 characters.
func digestLabel(status *v1.ConfigExportStatus) string { return fmt.Sprintf("%.32s", status.Digest) }
