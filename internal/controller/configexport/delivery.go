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
// spec.restart. A candidate is content that a rollout is still testing. Old content is the content that the object had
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
	// toRestart lists the workloads to restart now.
	toRestart []v1.Workload
	// toLabel lists the workloads that get their labels, without a restart.
	toLabel []v1.Workload
	status  v1.ConfigExportStatus
	ready   configsync.ConditionReason
	// wait is the time until pending restarts are due.
	wait time.Duration
}

// decideDelivery plans the delivery of the chosen content. A change takes two reconciles. The first writes the
// object, and records the restarts as pending. The second restarts, at least restartGap after the last restart.
func decideDelivery(o *observed, chosen contentChoice) delivery {
	if condition := o.deliveryBlocker(chosen.readResult); condition.Reason != "" {
		return blockedDelivery(o, condition)
	}
	d := delivery{delivers: true, status: *o.export.Status.DeepCopy()}
	o.recordHold(&d, chosen.hold)
	status := &d.status
	content := chosen.content
	digest := o.digest(content.files)
	// The first write marks an offered object as the export's, which must wait for content with all its entries.
	awaitsTakeover := chosen.isOldContent && o.isTakingOver() && o.contentProblem(o.stable).Reason != ""
	if !o.isCurrent(content.files, digest) && !awaitsTakeover && !o.writeAwaitsStatus(chosen.readResult) {
		d.object = o.desiredObject(content.files, digest)
	}

	// The status names any Secret that the export has, even a leftover from before spec.target became ConfigMap.
	status.SecretName = ""
	if o.targetIsSecret() || o.oldTargetRemains {
		status.SecretName = o.export.Name
	}
	// Clear these fields, or after a downgrade 0.13.0 would compare the content with their outdated values.
	status.FilledOverlays, status.Sources = nil, nil
	if o.podsMayRunCandidate() && o.objectDiffers(content.files) {
		// The object is written before the status. If the operator died in between, the object has a candidate
		// that status.Digest doesn't show, and pods may have started with it. Take the digest from the object,
		// so that a return to the stable content counts as a change, and restarts those pods.
		status.Digest = o.digest(filesOf(o.object))
	}
	d.changed = status.Digest != digest
	if d.changed {
		recordChange(o, status, content, digest)
	}

	o.planRestarts(&d, chosen)
	return d
}

// planRestarts sets which workloads a delivery labels, restarts now or leaves pending, and its Ready condition.
func (o *observed) planRestarts(d *delivery, chosen contentChoice) {
	status := &d.status
	needs := o.workloadNeeds(status)
	if chosen.noRestart {
		needs.toRestart = nil
	}
	// A workload's label records the content that its pods run. holdRestarts means that the object has new
	// content, but the pods keep the old content until a trial has passed. A new label would then be wrong.
	if chosen.hold != holdRestarts {
		d.toLabel = needs.toLabel
	}
	if status.RestartedTime != nil {
		d.wait = status.RestartedTime.Add(chosen.restartGap).Sub(o.now)
	}
	switch {
	case len(o.export.Spec.Restart) > 0 && !o.mayRestart:
		status.PendingRestarts = needs.toRestart
		d.ready = configsync.Reasonf(v1.ReasonRestartFailed,
			"The %s is current, but restarts are off. %s. Otherwise remove spec.restart.",
			o.target().kind, rbacRemedy)
	case len(needs.toRestart) > 0 && (d.changed || d.wait > 0):
		// The restarts wait: the status must record them first, or the last restart is too recent.
		status.PendingRestarts = needs.toRestart
		d.ready = o.restartPendingCondition()
	default:
		status.PendingRestarts = nil
		d.toRestart = needs.toRestart
		d.ready = cmp.Or(o.immutableProblem(), needs.problem, o.oldTargetProblem(), o.deliveredCondition(chosen.readResult))
	}
}

// deliveredCondition returns the Ready condition for delivered content. If the object keeps old content, it
// reports any problem with the stable content that should replace it.
func (o *observed) deliveredCondition(r readResult) configsync.ConditionReason {
	if !r.isOldContent {
		return cmp.Or(o.unmatchedNameProblem(r), o.syncedCondition(r.content))
	}
	return cmp.Or(o.contentProblem(o.stable),
		configsync.Reasonf(v1.ReasonSynced, "%s %s keeps its old content.", o.target().kind, o.objectName()))
}

// blockedDelivery returns a delivery that changes no content, and reports condition as the cause.
func blockedDelivery(o *observed, condition configsync.ConditionReason) delivery {
	status := *o.export.Status.DeepCopy()
	switch {
	case condition.Reason == v1.ReasonSyncPaused && o.managesObject():
		// Users may edit the object while the export is paused, and pods may start with those edits. Record the object's real
		// digest, so that overwriting the edits later counts as a change, and restarts the pods.
		status.Digest = o.digest(filesOf(o.object))
	case condition.Reason == v1.ReasonSensitiveKeys && o.object == nil:
		// The keys have become sensitive, and the ConfigMap is deleted. Its unkeyed digests would still let
		// anyone who reads the status confirm a guess of the values.
		status.Digest = ""
		status.PreviousDigest = ""
		status.Untried = nil
	case condition.Reason == v1.ReasonSensitiveKeys && status.Untried != nil:
		// The ConfigMap still shows its own values. Only the digest of content that it hasn't got yet would
		// reveal more.
		status.Untried.Digest = ""
	}
	status.SecretName = ""
	if o.ownsSecret() {
		status.SecretName = o.export.Name
	}
	return delivery{status: status, ready: condition}
}

// managesObject reports whether the export owns its object, or may write it and has delivered before.
func (o *observed) managesObject() bool {
	hasDelivered := o.export.Status.Digest != ""
	return o.owns(o.object) || (o.mayWrite(o.object) && hasDelivered)
}

// recordChange updates a status for new content, and marks the workloads' restarts as pending.
func recordChange(o *observed, status *v1.ConfigExportStatus, c content, digest string) {
	// The first delivery needs no restart, unless it overwrites an existing object with other content, which
	// pods may have read.
	if status.Digest != "" || o.objectDiffers(c.files) {
		status.PendingRestarts = slices.Clone(o.export.Spec.Restart)
	}
	// If spec.target has just changed from ConfigMap to Secret, the old digest is a plain hash, which could
	// confirm a guessed value. So a Secret keeps the old digest only if it is an HMAC under the current key.
	// Such digests start with the same key ID.
	mayKeepDigest := !o.targetIsSecret() || strings.HasPrefix(status.Digest, digest[:keyIDLength])
	status.PreviousDigest = ""
	if o.export.Spec.Source.Channel != "" && mayKeepDigest {
		status.PreviousDigest = status.Digest
	}
	status.Digest = digest
	status.Revision = int64(c.revision)
	status.Changes++
	status.SkippedTrial = false
}

// deliveryBlocker returns why the object must stay unchanged, or the zero value.
func (o *observed) deliveryBlocker(chosen readResult) configsync.ConditionReason {
	switch {
	case o.isPaused():
		return configsync.Paused()
	case o.standbyCondition().Reason != "":
		return o.standbyCondition()
	case o.wouldExposeSecrets():
		return o.sensitiveKeysProblem()
	case o.objectIsTaken():
		return o.takenProblem()
	case o.isImmutable() && o.objectDiffers(chosen.content.files):
		return o.immutableProblem()
	case chosen.isOldContent:
		// The object has held this content before, so it needs no check.
		return configsync.ConditionReason{}
	}
	return o.contentProblem(chosen)
}

// contentProblem returns why the result of a read can't be exported, or the zero value.
func (o *observed) contentProblem(r readResult) configsync.ConditionReason {
	if r.failure.Reason != "" {
		return r.failure
	}
	unmatched := o.unmatchedNameProblem(r)
	if o.isReturn(r) {
		unmatched = configsync.ConditionReason{} // It must not block a rollback. Ready still reports it.
	}
	return cmp.Or(o.emptyContentProblem(r.content), unmatched, r.content.files.check(o.target().kind),
		o.droppedEntriesProblem(r.content.files))
}
