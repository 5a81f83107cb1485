package configexport

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// Content normally reaches pods through a rollout, which tests it as a candidate. But suppose that a user edits
// an export's prefix from app/ to app-v2/. The channel's stable release then yields content that no pod has run,
// and no rollout starts. The same can happen if an export takes over an existing ConfigMap or Secret (its
// object).
//
// The export holds such untried content back, and records the hold in status.untried. Together with the other
// members of its group, which share its workloads, it then tests the content without a rollout: first in canary
// pods, and then by updating the workloads. status.rollout.ownTrial tracks that test.

// holdKind says how an export keeps untried content from its pods.
type holdKind int

const (
	// noHold: the stable content may reach the pods at once.
	noHold holdKind = iota
	// holdContent: the object keeps its old content, which package trial treats as the stable content.
	holdContent
	// holdRestarts: the object was missing, so it gets the new content. Only running pods still have the old
	// content, so their restart waits.
	holdRestarts
)

// unknownDigest stands for the old content under holdRestarts, which no object has any more. It differs from
// every real digest.
const unknownDigest = "unknown"

// sourceHash identifies the fields of the spec that choose the content. It must be the same in every version.
func (o *observed) sourceHash() string {
	spec := &o.export.Spec
	// Marshal can't fail, because the values came from JSON.
	encoded, _ := json.Marshal([]any{spec.Cluster, spec.Source, o.target().kind, spec.Format, spec.FileName, spec.Names})
	return fmt.Sprintf("%.8x", sha256.Sum256(encoded))
}

// hasNewSource reports whether the export is new, or was edited since its last delivery.
func (o *observed) hasNewSource() bool {
	status := &o.export.Status
	// The export has delivered nothing yet, or version 0.4.0, which recorded no hash, made the delivery.
	if status.SourceHash == "" {
		return status.Digest == ""
	}
	return status.SourceHash != o.sourceHash()
}

// stableDigest returns the digest of the stable content, or "" if that can't be exported.
func (o *observed) stableDigest() string {
	if o.contentProblem(o.stable).Reason != "" {
		return ""
	}
	return o.digest(o.stable.content.files)
}

// chooseHold returns how a member holds back its stable content. It first decides whether a hold is needed, and then
// chooses its kind by where the old content still exists.
func (g *group) chooseHold(o *observed) holdKind {
	recordedHold, hasNewSource := o.export.Status.Untried, o.hasNewSource()
	switch {
	case recordedHold == nil && (!hasNewSource || o.podsRunNewSource() || o.inheritsCandidate()):
		// No hold is in progress, and none must begin: the source is unchanged, the pods already run its
		// content, or the object has the candidate of a running rollout.
		return noHold
	case hasNewSource && !g.anyWorkloadOf(o, (*trial.Workload).GivesVerdict):
		// No workload could test the content, so a hold would never end.
		return noHold
	case !hasNewSource && g.holdHasEnded(o):
		// A hold was in progress, and no further edit has renewed it.
		return noHold
	}

	old, known := o.oldFiles()
	oldContentDiffers := known && o.digest(old) != o.stableDigest()
	// Only holdContent sets PreviousKind, so a hold without it was holdRestarts.
	wasHoldingRestarts := recordedHold != nil && recordedHold.PreviousKind == ""
	updating := trial.IsShared(new(o.recordedRollout()))
	// The first matching case wins, so pods whose content is saved nowhere take precedence over the object's old
	// content.
	switch {
	case wasHoldingRestarts && updating && !hasNewSource:
		// The restarts were held, and the workloads are now being updated. The hold lasts until that update has
		// passed.
		return holdRestarts
	case g.podsPredateObject(o) && (!oldContentDiffers || (wasHoldingRestarts && !updating)):
		// Some pods started before the object existed, and may run content that is saved nowhere. The object
		// can't stand in for it: it is missing, has the new content, or was filled during this hold.
		return holdRestarts
	case oldContentDiffers && (hasNewSource || !wasHoldingRestarts):
		// The old content still exists, so the object can keep it. An earlier holdRestarts turns into
		// holdContent only after another edit.
		return holdContent
	}
	// Nothing is left to protect, as when the old content equals the new.
	return noHold
}

// podsRunNewSource reports whether an edit changes nothing for the pods, because they already run the content
// that the new source yields. Pods in the middle of a rollout run its candidate, so for them it compares the new
// source's candidate with the recorded one.
func (o *observed) podsRunNewSource() bool {
	if o.podsMayRunCandidate() {
		return o.rollout.reply.Candidate && o.digest(o.rollout.candidate.content.files) == o.recordedRollout().Digest
	}
	return o.allWorkloadsHaveDigest(o.stableDigest())
}

// inheritsCandidate reports whether a new export finds the running rollout's candidate in its object. That
// happens if an export with the policy Retain is deleted and re-created during a rollout. The object's content
// must not be saved as the old content then, or a rollback would return to the candidate.
func (o *observed) inheritsCandidate() bool {
	isRecreated := o.export.Status.Digest == "" && o.hasWritten(o.object)
	hasCandidate := o.rollout.reply.Candidate && o.rollout.candidate.failure.Reason == ""
	return isRecreated && hasCandidate && !o.objectDiffers(o.rollout.candidate.content.files)
}

// allWorkloadsHaveDigest reports whether each existing workload's label has the given digest.
func (o *observed) allWorkloadsHaveDigest(digest string) bool {
	label := digestLabel(&v1.ConfigExportStatus{Digest: digest})
	for _, w := range o.workloads {
		if !w.missing && w.digest != label {
			return false
		}
	}
	return digest != ""
}

// anyWorkloadOf reports whether a workload in o's spec.restart matches.
func (g *group) anyWorkloadOf(o *observed, match func(*trial.Workload) bool) bool {
	return slices.ContainsFunc(g.workloads, func(w trial.Workload) bool {
		_, linked := w.Links[o.export.Name]
		return linked && match(&w)
	})
}

// holdHasEnded reports whether the content in status.untried needs no more holding back. Each of these ends a
// hold:
//   - The channel has replaced that content.
//   - No workload has replicas, and no trial has rejected the content.
//   - The object has the content, and the workloads have passed their update to it.
func (g *group) holdHasEnded(o *observed) bool {
	attempt := o.recordedRollout().OwnTrial
	wasRejected := attempt != nil && attempt.Failure != ""
	hasReplicas := g.anyWorkloadOf(o, func(w *trial.Workload) bool { return w.Replicas > 0 })
	isWritten := o.object != nil && !o.objectDiffers(o.stable.content.files)
	return o.stableChangedDuringHold() || (!hasReplicas && !wasRejected) || (isWritten && g.updateHasPassed())
}

// stableChangedDuringHold reports whether the channel's stable content has changed since the hold began, by
// a rollout, a promotion, an undo or a restore. Exports deliver the result of these at once, so it ends the
// hold.
func (o *observed) stableChangedDuringHold() bool {
	before, current := o.export.Status.Untried.Digest, o.stableDigest()
	if !isDigest(before) || !isDigest(current) {
		return false
	}
	// A Secret's digests are HMACs, which are comparable only under the same key.
	sameKey := !o.targetIsSecret() || before[:keyIDLength] == current[:keyIDLength]
	return sameKey && before != current
}

// updateHasPassed reports whether the workloads were updated to the held content, and that update has
// ended well. One member's status must show that, and none may show an update to other content.
func (g *group) updateHasPassed() (passed bool) {
	for _, o := range g.active() {
		rolloutStatus := o.recordedRollout()
		switch {
		case !trial.IsShared(&rolloutStatus):
			// This member's workloads aren't being updated.
		case rolloutStatus.Digest != o.stableDigest():
			// The update is to other content than the held one.
			return false
		case trial.IsOwn(&rolloutStatus):
			// The group tests the content without a rollout, and records the result itself.
			passed = passed || rolloutStatus.OwnTrial.Passed
		default:
			// The candidate is now the stable content, so its rollout has passed once it no longer runs.
			passed = passed || o.rollout.reply.Channel.Rollout != uint64(rolloutStatus.ID)
		}
	}
	return passed
}

// oldFiles returns the saved old content, or else the object's current content. known is false if neither
// exists.
func (o *observed) oldFiles() (_ files, known bool) {
	if o.hasSavedPrevious() && o.export.Status.Untried.PreviousKind == o.target().kind {
		return filesOf(o.previous), true
	}
	return filesOf(o.object), o.object != nil
}

// oldContentResult returns the content that a member delivers under holdContent.
func (o *observed) oldContentResult() readResult {
	old, _ := o.oldFiles()
	revision := o.export.Status.Revision
	if recordedHold := o.export.Status.Untried; recordedHold != nil {
		revision = recordedHold.PreviousRevision
	}
	return readResult{content: content{files: old, revision: uint64(revision)}, isOldContent: true}
}

// podsPredateObject reports whether a container uses the object, started before it existed, and may run other content.
func (g *group) podsPredateObject(o *observed) bool {
	if o.allWorkloadsHaveDigest(o.stableDigest()) {
		return false
	}
	startedBefore := func(c corev1.ContainerStatus) bool {
		running := c.State.Running
		return running != nil && (o.object == nil || running.StartedAt.Time.Before(o.object.GetCreationTimestamp().Time))
	}
	return slices.ContainsFunc(g.pods, func(pod corev1.Pod) bool {
		stays := pod.DeletionTimestamp == nil && pod.Labels[v1.LabelTrial] == ""
		return stays && trial.Uses(&pod.Spec, o.export) && slices.ContainsFunc(pod.Status.ContainerStatuses, startedBefore)
	})
}

// podsStillRunOldContent reports whether a member's pods still run the content from before its hold. They then need no
// restart, whatever their workloads' labels say.
func (o *observed) podsStillRunOldContent(hold holdKind) bool {
	status := &o.export.Status
	switch hold {
	case holdContent:
		return !o.podsMayRunCandidate() && len(status.PendingRestarts) == 0
	case holdRestarts:
		// SharedTime is when the update to the new content began. The pods are untouched until a restart follows
		// it.
		return !o.podsMayRunCandidate() || status.RestartedTime == nil ||
			status.RestartedTime.Before(status.Rollout.SharedTime)
	}
	return false
}

// presentOldContentAsStable adjusts m for a hold, so that package trial sees the old content as the stable content.
func (o *observed) presentOldContentAsStable(m *trial.Member, hold holdKind) {
	switch hold {
	case noHold:
		return
	case holdContent:
		m.Stable = o.digest(o.oldContentResult().content.files)
	case holdRestarts:
		m.Stable = unknownDigest
	}
	// KeysAreStable would mean that the user has reverted the change. But it was computed for the held content,
	// not for the old one.
	m.KeysAreStable = false
	// Package trial begins a trial only once the workloads run the stable content, that is, once Delivered
	// equals Stable. Pods that weren't restarted during the hold do run the old content, but after a takeover,
	// for example, no label or digest says so. Once an update has begun and its delivery is complete, Delivered
	// keeps its real value.
	gotCandidate := o.podsMayRunCandidate() && m.Delivered != ""
	if o.podsStillRunOldContent(hold) && !gotCandidate {
		m.Delivered = m.Stable
	}
}

// recordHold sets or clears status.untried in a delivery, and records the source's hash.
func (o *observed) recordHold(d *delivery, hold holdKind) {
	d.status.SourceHash = o.sourceHash()
	d.status.Untried = nil
	if hold != noHold {
		d.status.Untried = &v1.ExportUntried{Digest: o.stableDigest()}
	}
	if hold == holdContent {
		d.status.Untried.PreviousKind = o.target().kind
		d.status.Untried.PreviousRevision = int64(o.oldContentResult().content.revision)
	}
}
