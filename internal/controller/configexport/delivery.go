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

// This file decides how content reaches an export's ConfigMap or Secret (the object) and the workloads in
// spec.restart. A candidate is content that a rollout is still testing. Old content is what the object had
// before the export was edited or took it over; it stays until the new content has passed a trial.

// delivery is the part of a decision that brings content to the export's ConfigMap or Secret, and to the
// workloads. status and ready are valid once the writes have succeeded.
type delivery struct {
	// object is the ConfigMap or Secret to write, or nil if it stays unchanged.
	object client.Object
	// delivers is false if something blocks the delivery, so that the object keeps its content.
	delivers bool
	// changed is set if the status records new content.
	changed bool
	// restart lists the workloads to restart now.
	restart []v1.Workload
	// label lists the workloads that get their labels, without a restart.
	label  []v1.Workload
	status v1.ConfigExportStatus
	ready  configsync.ConditionReason
	// wait is the time until pending restarts are due.
	wait time.Duration
}

// decideDelivery plans the delivery of the chosen content. A change takes two reconciles. The first writes the
// object, and records the restarts as pending. The second restarts, at least restartGap after the last restart.
func decideDelivery(o *observed, chosen contentChoice) delivery {
	if condition := o.deliveryBlocker(chosen.readResult); condition.Reason != "" {
		return keepObject(o, condition)
	}
	d := delivery{delivers: true, status: *o.export.Status.DeepCopy()}
	o.recordHold(&d, chosen.hold)
	status, content := &d.status, chosen.content
	digest := o.digest(content.files)
	if !o.isCurrent(content.files, digest) {
		d.object = o.desiredObject(content.files, digest)
	}

	status.SecretName = ""
	if o.toSecret() || o.oldTargetRemains {
		status.SecretName = o.export.Name
	}
	o.recordSources(status, chosen.readResult, digest)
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
		d.ready = configsync.Reasonf(v1.ReasonRestartFailed,
			"The %s is current, but restarts are off. %s. Otherwise remove spec.restart.",
			o.target().kind, rbacRemedy)
	case len(needs.restart) > 0 && (d.changed || d.wait > 0):
		status.PendingRestarts = needs.restart
		d.ready = o.restartPending()
	default:
		status.PendingRestarts = nil
		d.restart = needs.restart
		d.ready = cmp.Or(o.immutableProblem(), needs.problem, o.oldTargetProblem(), o.sourceState(chosen.readResult))
	}
	return d
}

// recordSources records the overlays and files that the content came from, so that missingSource can detect
// their loss. They are unknown for old content.
func (o *observed) recordSources(status *v1.ConfigExportStatus, r readResult, digest string) {
	switch {
	case !r.old:
		status.FilledOverlays, _ = o.overlays(r.content)
		status.Sources = r.content.sources
	case status.Digest != digest:
		status.FilledOverlays = nil
		status.Sources = nil
	}
}

// sourceState returns the Ready condition for delivered content. If the object keeps old content, it reports any
// problem with the stable content that should replace it.
func (o *observed) sourceState(r readResult) configsync.ConditionReason {
	if !r.old {
		return o.syncedCondition(r.content)
	}
	return cmp.Or(o.contentProblem(o.stable),
		configsync.Reasonf(v1.ReasonSynced, "%s %s keeps its old content.", o.target().kind, o.export.Name))
}

// keepObject returns a delivery that changes no content. The policy Retain still takes effect, so that users can
// remove an export without a working store.
func keepObject(o *observed, condition configsync.ConditionReason) delivery {
	status := *o.export.Status.DeepCopy()
	switch {
	case condition.Reason == v1.ReasonSyncPaused && (o.owns(o.object) || (o.mayWrite(o.object) && status.Digest != "")):
		// Pods may start on manual changes, so undoing those must restart them.
		status.Digest = o.digest(filesOf(o.object))
	case condition.Reason == v1.ReasonSensitiveKeys && o.object == nil:
		// The digests could confirm a guess of the deleted ConfigMap's values.
		status.Digest, status.PreviousDigest = "", ""
		status.Untried = nil
	case condition.Reason == v1.ReasonSensitiveKeys && status.Untried != nil:
		status.Untried.Digest = ""
	}
	status.SecretName = ""
	if o.ownsSecret() {
		status.SecretName = o.export.Name
	}
	d := delivery{status: status, ready: condition}
	if o.mustRetain(o.object) {
		d.object = o.withoutExportOwner(o.object)
	}
	return d
}

// recordChange updates a status for new content, and marks the workloads' restarts as pending.
func recordChange(o *observed, status *v1.ConfigExportStatus, c content, digest string) {
	// No pod has read an object that never existed.
	if status.Digest != "" || o.objectDiffers(c.files) {
		status.PendingRestarts = slices.Clone(o.export.Spec.Restart)
	}
	// A Secret's status must not keep the plain digest of its former ConfigMap, which could confirm a guessed
	// value. Keyed digests start with their key's ID.
	mayKeepDigest := !o.toSecret() || strings.HasPrefix(status.Digest, digest[:keyIDLength])
	status.PreviousDigest = ""
	if o.export.Spec.Source.Channel != "" && mayKeepDigest {
		status.PreviousDigest = status.Digest
	}
	status.Digest = digest
	status.Revision = int64(c.revision)
	status.Changes++
}

// deliveryBlocker returns why the object must stay unchanged, or the zero value.
func (o *observed) deliveryBlocker(chosen readResult) configsync.ConditionReason {
	switch {
	case o.paused():
		return configsync.Paused()
	case o.wouldExposeSecrets():
		return o.sensitiveKeysProblem()
	case o.objectIsTaken():
		return o.takenProblem()
	case o.isImmutable() && o.objectDiffers(chosen.content.files):
		return o.immutableProblem()
	case chosen.old:
		return configsync.ConditionReason{}
	}
	return o.contentProblem(chosen)
}

// contentProblem returns why the result of a read can't be exported, or the zero value.
func (o *observed) contentProblem(r readResult) configsync.ConditionReason {
	if r.failure.Reason != "" {
		return r.failure
	}
	return cmp.Or(o.missingSource(r), r.content.files.check(o.target().kind))
}
