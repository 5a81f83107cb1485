package configexport

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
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
		d.why = cmp.Or(o.immutableProblem(), needs.trouble, o.oldTargetTrouble(), o.sourceState(chosen.reading))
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
	case o.isImmutable() && o.objectDiffers(chosen.content.files):
		return o.immutableProblem()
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
