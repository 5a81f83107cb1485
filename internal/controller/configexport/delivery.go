package configexport

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/stamp"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// delivery is the part of a decision that brings content to the object and the workloads.
// Its status and why hold once the writes have succeeded.
type delivery struct {
	// object is nil if it stays unchanged.
	object client.Object
	// delivers is set unless an obstacle keeps the object's content as it is.
	delivers bool
	// changed is set if the status records new content.
	changed bool
	restart []v1.Workload
	// label lists the workloads that get their labels, without a restart.
	label  []v1.Workload
	status v1.ConfigExportStatus
	why    configsync.Why
	// wait is the time until pending restarts are due.
	wait time.Duration
}

// decideDelivery takes two passes for a change. The first writes the object, and records the
// restarts as pending. The second restarts, at least restartGap after the last restart.
func decideDelivery(o *observed, chosen choice) delivery {
	if why := o.obstacle(chosen.reading); why.Reason != "" {
		return keepObject(o, why)
	}
	d := delivery{delivers: true, status: *o.export.Status.DeepCopy()}
	o.recordHold(&d, chosen.hold)
	status, content := &d.status, chosen.content
	digest := o.digest(content.files)
	if !o.isCurrent(content.files, digest) {
		d.object = o.desired(content.files, digest)
	}

	status.SecretName = ""
	if o.toSecret() || o.oldTargetRemains {
		status.SecretName = o.export.Name
	}
	o.recordSources(status, chosen.reading, digest)
	if o.podsMayRunCandidate() && o.objectDiffers(content.files) {
		// The operator may have died after it wrote a candidate that is now withdrawn.
		// Pods may have started with it, so leaving it counts as a change.
		status.Digest = o.digest(filesOf(o.object))
	}
	d.changed = status.Digest != digest
	if d.changed {
		recordChange(o, status, content, digest)
	}

	needs := o.workloadNeeds(status)
	if chosen.noRestart {
		needs.restart = nil
	}
	if chosen.hold != holdRestarts { // A label would claim that the pods run the object's content.
		d.label = needs.label
	}
	if status.RestartedTime != nil {
		d.wait = status.RestartedTime.Add(chosen.restartGap).Sub(o.now)
	}
	switch {
	case len(o.export.Spec.Restart) > 0 && !o.mayRestart:
		status.PendingRestarts = needs.restart
		d.why = configsync.Because(v1.ReasonRestartFailed, "The %s is current, but restarts are off. %s. Otherwise remove spec.restart.", o.target().kind, grantRights)
	case len(needs.restart) > 0 && (d.changed || d.wait > 0):
		status.PendingRestarts = needs.restart
		d.why = o.restartPending()
	default:
		status.PendingRestarts = nil
		d.restart = needs.restart
		d.why = cmp.Or(needs.trouble, o.oldTargetTrouble(), o.sourceState(chosen.reading))
	}
	return d
}

// recordSources notes the overlays and files that the source must not lose. Those of old content are unknown.
func (o *observed) recordSources(status *v1.ConfigExportStatus, r reading, digest string) {
	switch {
	case !r.old:
		status.FilledOverlays, _ = o.overlays(r.content)
		status.Sources = r.content.sources
	case status.Digest != digest:
		status.FilledOverlays = nil
		status.Sources = nil
	}
}

// sourceState describes the content that an object has got. For old content, it describes what should replace that.
func (o *observed) sourceState(r reading) configsync.Why {
	if !r.old {
		return o.synced(r.content)
	}
	return cmp.Or(o.unusable(o.stable), configsync.Because(v1.ReasonSynced, "%s %s keeps its old content.", o.target().kind, o.export.Name))
}

// keepObject is the delivery that changes no content. Retain still takes effect, as the way out needs no store.
func keepObject(o *observed, why configsync.Why) delivery {
	status := *o.export.Status.DeepCopy()
	switch {
	case why.Reason == v1.ReasonSyncPaused && (o.owns(o.object) || o.mayWrite(o.object) && status.Digest != ""):
		// Pods may start on manual changes, so undoing those must restart them.
		status.Digest = o.digest(filesOf(o.object))
	case why.Reason == v1.ReasonSensitiveKeys && o.object == nil:
		// The digests could confirm a guess of the deleted ConfigMap's values.
		status.Digest, status.PreviousDigest = "", ""
		status.Untried = nil
	case why.Reason == v1.ReasonSensitiveKeys && status.Untried != nil:
		status.Untried.Digest = ""
	}
	status.SecretName = ""
	if o.ownsSecret() {
		status.SecretName = o.export.Name
	}
	d := delivery{status: status, why: why}
	if o.mustRetain(o.object) {
		d.object = o.retained(o.object)
	}
	return d
}

// recordChange moves a status on to new content.
func recordChange(o *observed, status *v1.ConfigExportStatus, c content, digest string) {
	// No pod has read an object that never existed.
	if status.Digest != "" || o.objectDiffers(c.files) {
		status.PendingRestarts = slices.Clone(o.export.Spec.Restart)
	}
	// A Secret's status must not keep the plain digest of its former ConfigMap.
	mayKeepDigest := !o.toSecret() || strings.HasPrefix(status.Digest, digest[:keyIDLength])
	status.PreviousDigest = ""
	if o.export.Spec.Source.Channel != "" && mayKeepDigest {
		status.PreviousDigest = status.Digest
	}
	status.Digest = digest
	status.Revision = int64(c.revision)
	status.Changes++
}

// obstacle returns why the object must stay unchanged, or the zero value.
func (o *observed) obstacle(chosen reading) configsync.Why {
	switch {
	case o.paused():
		return configsync.Paused()
	case o.wouldExposeSecrets():
		return o.sensitiveKeys()
	case o.objectIsTaken():
		return o.taken()
	case chosen.old:
		return configsync.Why{}
	}
	return o.unusable(chosen)
}

// unusable returns why a reading can't be exported, or the zero value.
func (o *observed) unusable(r reading) configsync.Why {
	if r.failure.Reason != "" {
		return r.failure
	}
	return cmp.Or(o.missingSource(r), r.content.files.check(o.target().kind))
}

// workloadNeeds is what the workloads lack to follow the content of a status.
type workloadNeeds struct {
	restart, label []v1.Workload
	// trouble says why a workload can't follow, or is the zero value.
	trouble configsync.Why
}

func (o *observed) workloadNeeds(status *v1.ConfigExportStatus) (needs workloadNeeds) {
	var missing []string
	for _, name := range o.export.Spec.Restart {
		w, known := o.workloads[name]
		switch {
		case w.missing: // Its first pods will read the current content.
			missing = append(missing, name.Kind+"/"+name.Name)
		case slices.Contains(status.PendingRestarts, name) || o.isBehind(w, status):
			needs.restart = append(needs.restart, name)
		case w.err != nil:
			needs.trouble = o.restartFailed(name, w.err)
		case known && (w.digest == "" || w.unwatched):
			needs.label = append(needs.label, name)
		}
	}
	if needs.trouble.Reason == "" && len(missing) > 0 {
		needs.trouble = configsync.Because(v1.ReasonWorkloadMissing, "The %s is current, but the workloads %s don't exist. Create them, or correct spec.restart.",
			o.target().kind, configsync.NameSome(missing))
	}
	return needs
}

// isBehind reports whether a workload shows that it wasn't restarted for the content of a status.
func (o *observed) isBehind(w workload, status *v1.ConfigExportStatus) bool {
	labelDiffers := w.digest != "" && w.digest != digestLabel(status)
	return labelDiffers || o.lostRestart(w)
}

// lostRestart reports whether somebody has undone a workload's restart while pods may run a candidate.
func (o *observed) lostRestart(w workload) bool {
	if !o.podsMayRunCandidate() || w.object == nil || w.missing || w.err != nil {
		return false
	}
	if w.digest == "" {
		return true // kubectl replace drops the label and the stamp.
	}
	// kubectl rollout undo can bring back the stamp of a withdrawn candidate.
	_, template := w.pods()
	record := o.export.Status.Rollout
	isRunning := trial.IsOwn(record) || o.rollout.reply.Channel.Rollout == uint64(record.ID)
	updates := record.Phase == v1.ExportUpdating && isRunning
	onTheWayBack := record.Digest != o.export.Status.Digest && !updates
	return onTheWayBack && template != nil && !stamp.IsCurrent(o.export, template)
}

// delivered returns the digest of the object if all workloads were restarted for it, or else "".
func (o *observed) delivered() string {
	status := &o.export.Status
	if o.object == nil || o.digest(filesOf(o.object)) != status.Digest || len(status.PendingRestarts) > 0 {
		return ""
	}
	for _, w := range o.workloads {
		if o.isBehind(w, status) {
			return ""
		}
	}
	return status.Digest
}

// digestLabel is a workload's record of the current content. A label holds 63 characters.
func digestLabel(status *v1.ConfigExportStatus) string { return fmt.Sprintf("%.32s", status.Digest) }

func (o *observed) restartPending() configsync.Why {
	return configsync.Because(v1.ReasonSyncing, "The %s is current, and a restart is pending.", o.target().kind)
}

func (o *observed) restartFailed(name v1.Workload, err error) configsync.Why {
	if apierrors.IsForbidden(err) {
		err = fmt.Errorf("%w. If it lacks rights: %s", err, grantRights)
	}
	return configsync.Because(v1.ReasonRestartFailed, "The %s is current, but the operator can't restart %s %s: %v", o.target().kind, name.Kind, name.Name, err)
}
