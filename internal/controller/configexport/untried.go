package configexport

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/podread"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// Content normally reaches pods through a rollout, which tests it as a candidate. But suppose that a user edits
// an export's prefix from app/ to app-v2/. The channel's stable release then yields content that no pod has run,
// and no rollout starts. The same can happen if an export takes over an existing ConfigMap or Secret (its
// object).
//
// The export holds such untried content back, and records the hold in status.untried. Together with the other
// exports of its group, which share its workloads, it then tests the content without a rollout: first in canary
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

// chooseHold returns how an export holds back its stable content. The kind depends on where the old content still
// exists: in an object, or only in running pods.
func (g *group) chooseHold(o *observed) holdKind {
	// Until a release has its original's keys, a copy's own content stands in for the stable content. No release can
	// bring that content back, so it must be saved for a rollback.
	if o.stable.isOldContent {
		return holdContent
	}
	if !g.needsHold(o) {
		return noHold
	}
	old, known := o.oldFiles()
	// An object that already has the new content doesn't count.
	oldContentExists := known && o.digest(old) != o.stableDigest()
	switch {
	case holdsRestarts(&o.export.Status):
		return g.continueHoldOfRestarts(o, oldContentExists)
	case oldContentExists:
		return holdContent
	case g.podsPredateObject(o):
		// The object is missing or has the new content, and these pods may run content that is saved nowhere.
		return holdRestarts
	}
	// Nothing is left to protect, as when the old content equals the new.
	return noHold
}

// needsHold reports whether an export's stable content is untried, so that a hold must begin or continue.
func (g *group) needsHold(o *observed) bool {
	isHolding := o.export.Status.Untried != nil
	if !o.hasNewSource() && !o.releaseDiffersFromSeed() {
		return isHolding && !g.holdHasEnded(o)
	}
	if o.copyLacksWorkload() {
		return true // The workload will test the content once it is back.
	}
	// The export is new, was edited, or has only had its seed. That begins no hold if the pods already run its
	// content, if the object has a candidate, or if the workloads are as new as the export.
	if !isHolding && (o.podsRunNewSource() || o.inheritsCandidate() || o.isReinstall()) {
		return false
	}
	// Without a workload that can test the content, a hold would never end. An adopted copy still waits for a paused
	// workload, because the stable release may be a withdrawn change.
	return g.anyWorkloadOf(o, (*trial.Workload).GivesVerdict) || (o.copy.isAdopted && g.copyAwaitsManualUpdate())
}

// holdsRestarts reports whether a status records holdRestarts. Only holdContent sets PreviousKind.
func holdsRestarts(status *v1.ConfigExportStatus) bool {
	return status.Untried != nil && status.Untried.PreviousKind == ""
}

// continueHoldOfRestarts is chooseHold for an export whose status records holdRestarts.
func (g *group) continueHoldOfRestarts(o *observed, oldContentExists bool) holdKind {
	editedAgain := o.hasNewSource()
	updating := trial.IsShared(new(o.recordedRollout()))
	// The object was filled during this hold, so it can stand in for the pods' content only once their update runs.
	objectHasPodsContent := oldContentExists && updating
	switch {
	case updating && !editedAgain:
		// The hold lasts until the workloads' update has passed.
		return holdRestarts
	case g.podsPredateObject(o) && !objectHasPodsContent:
		return holdRestarts
	case editedAgain && oldContentExists:
		return holdContent
	}
	return noHold
}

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

// stableDigest returns the digest of the stable content, or "" if that content can't be exported.
func (o *observed) stableDigest() string {
	if o.contentProblem(o.stable).Reason != "" {
		return ""
	}
	return o.digest(o.stable.content.files)
}

// podsRunNewSource reports whether an edit changes nothing for the pods, because they already run the content
// that the new source yields. Pods in the middle of a rollout run its candidate, so for them it compares the new
// source's candidate with the recorded one.
func (o *observed) podsRunNewSource() bool {
	if o.podsMayRunCandidate() {
		return o.rollout.reply.Candidate && o.digest(o.rollout.candidate.content.files) == o.recordedRollout().Digest
	}
	if o.copy.isAdopted && o.objectDiffers(o.stable.content.files) {
		return false // The labels are older than this export, and may describe another template's copy.
	}
	return o.allWorkloadsHaveDigest(o.stableDigest())
}

// inheritsCandidate reports whether a new export finds a candidate in its object. That happens if an export with the
// policy Retain is deleted during a rollout, and re-created. The object's content must not be saved as the old content
// then, or a rollback would return to the candidate.
func (o *observed) inheritsCandidate() bool {
	isRecreated := o.export.Status.Digest == "" && o.hasWritten(o.object) && !o.hasUnchangedTemplateSeed()
	isOffered := o.rollout.reply.Candidate && o.rollout.candidate.failure.Reason == ""
	hasOfferedCandidate := isOffered && !o.objectDiffers(o.rollout.candidate.content.files)
	return isRecreated && (hasOfferedCandidate || o.copy.hasAbandonedCandidate)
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

// holdHasEnded reports whether the content in status.untried needs no more holding back.
func (g *group) holdHasEnded(o *observed) bool {
	if o.stableChangedDuringHold() {
		return true
	}
	attempt := o.recordedRollout().OwnTrial
	wasRejected := attempt != nil && attempt.Failure != ""
	hasReplicas := g.anyWorkloadOf(o, func(w *trial.Workload) bool { return w.Replicas > 0 })
	if !hasReplicas && !wasRejected && !o.copyLacksWorkload() {
		return true // No pod is left to protect, and no trial speaks against the content.
	}
	return o.objectHasStableContent() && g.updateHasPassed()
}

// stableChangedDuringHold reports whether the channel's stable content has changed since the hold began, by
// a rollout, a promotion, an undo or a restore. Exports deliver the result of these at once, so it ends the
// hold.
func (o *observed) stableChangedDuringHold() bool {
	before := o.export.Status.Untried.Digest
	current := o.stableDigest()
	if !isDigest(before) || !isDigest(current) {
		return false
	}
	// A Secret's digests are HMACs, which are comparable only under the same key.
	sameKey := !o.targetIsSecret() || before[:keyIDLength] == current[:keyIDLength]
	return sameKey && before != current
}

// updateHasPassed reports whether the workloads were updated to the held content, and that update has
// ended well. One export's status must show that, and none may show an update to other content.
func (g *group) updateHasPassed() (passed bool) {
	for _, o := range g.active() {
		rolloutStatus := o.recordedRollout()
		switch {
		case !trial.IsShared(&rolloutStatus):
			// This export's workloads aren't being updated.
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
	if o.hasSavedPrevious() && o.export.Status.Untried.PreviousKind == o.target().kind && !o.previousIsOutdated() {
		return filesOf(o.previous), true
	}
	return o.undamagedFiles()
}

// oldContentResult returns the content that an export delivers under holdContent.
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
	created := o.now.Add(never) // Every pod is older than a missing object.
	if o.object != nil {
		created = o.object.GetCreationTimestamp().Time
	}
	return slices.ContainsFunc(g.pods, func(pod corev1.Pod) bool {
		stays := pod.DeletionTimestamp == nil && pod.Labels[v1.LabelTrial] == ""
		return stays && podread.BeforeCreation(&pod, o.export, created)
	})
}

// podsStillRunOldContent reports whether an export's pods still run the content from before its hold. They then need no
// restart, whatever their workloads' labels say.
func (o *observed) podsStillRunOldContent(hold holdKind) bool {
	status := &o.export.Status
	switch hold {
	case holdContent:
		return !o.podsMayRunCandidate() && len(status.PendingRestarts) == 0
	case holdRestarts:
		if !o.podsMayRunCandidate() {
			return true
		}
		// The update to the new content has begun, but the pods are untouched until a restart follows.
		updateBegan := status.Rollout.SharedTime
		return status.RestartedTime == nil || status.RestartedTime.Before(updateBegan)
	}
	return false
}

// presentOldContentAsStable adjusts e for a hold, so that package trial sees the old content as the stable content.
func (o *observed) presentOldContentAsStable(e *trial.Export, hold holdKind) {
	switch hold {
	case noHold:
		return
	case holdContent:
		e.Stable = o.digest(o.oldContentResult().content.files)
	case holdRestarts:
		e.Stable = unknownDigest
	}
	// KeysAreStable would mean that the user has reverted the change. But it was computed for the held content,
	// which is the old one only for a copy that awaits a release.
	e.KeysAreStable = e.KeysAreStable && o.stable.isOldContent
	// Package trial begins a trial only once the workloads run the stable content, that is, once Delivered
	// equals Stable. Pods that weren't restarted during the hold do run the old content, but after a takeover,
	// for example, no label or digest says so. Once an update has begun and its delivery is complete, Delivered
	// keeps its real value.
	gotCandidate := o.podsMayRunCandidate() && e.Delivered != ""
	if o.podsStillRunOldContent(hold) && !gotCandidate {
		e.Delivered = e.Stable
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
