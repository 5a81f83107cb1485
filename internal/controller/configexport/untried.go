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

// Content normally reaches pods through a rollout, which tests it. But if an export is edited (say, to another
// prefix), or takes over an existing ConfigMap or Secret (its object), the channel's stable release can yield
// content that no pod has run. The export then holds this untried content back until it has passed a trial, and
// records the hold in status.untried. A member is one export of a group that rolls out changes together.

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

// wantedDigest returns the digest of the stable content, or "" if that can't be exported.
func (o *observed) wantedDigest() string {
	if o.contentProblem(o.stable).Reason != "" {
		return ""
	}
	return o.digest(o.stable.content.files)
}

// holdOf returns how a member holds back its stable content. It first decides whether a hold is needed, and then
// chooses its kind by where the old content still exists.
func (g *group) holdOf(o *observed) holdKind {
	untried, hasNewSource := o.export.Status.Untried, o.hasNewSource()
	switch {
	case untried == nil && (!hasNewSource || o.podsRunNewSource() || o.inheritsCandidate()):
		// No hold is in progress, and there is no untried content to start one.
		return noHold
	case hasNewSource && !g.anyWorkloadOf(o, (*trial.Workload).GivesVerdict):
		// No workload could test the content, so a hold would never end.
		return noHold
	case !hasNewSource && g.holdHasEnded(o):
		return noHold
	}

	old, known := o.oldFiles()
	differs := known && o.digest(old) != o.wantedDigest()
	// A record without saved old content means that the last reconcile chose holdRestarts.
	heldRestarts := untried != nil && untried.PreviousKind == ""
	updating := trial.IsShared(new(o.recordedRollout()))
	switch {
	case heldRestarts && updating && !hasNewSource:
		// The workloads are being updated, and the hold lasts until that has passed.
		return holdRestarts
	case g.podsPredateObject(o) && (!differs || (heldRestarts && !updating)):
		// Running pods may have older content, which no object holds any more.
		return holdRestarts
	case differs && (hasNewSource || !heldRestarts):
		// The old content still exists, so the object can keep it.
		return holdContent
	}
	return noHold
}

// podsRunNewSource reports whether an edit changes nothing for the pods, because they already run the content
// that the new source yields. If they have a rollout's candidate (its content under test), it compares that.
func (o *observed) podsRunNewSource() bool {
	if o.podsMayRunCandidate() {
		return o.rollout.reply.Candidate && o.digest(o.rollout.candidate.content.files) == o.recordedRollout().Digest
	}
	return o.workloadsRun(o.wantedDigest())
}

// inheritsCandidate reports whether a re-created export finds the running rollout's candidate in the object that
// its predecessor retained. A rollback must then go to the stable content, not to the object's content.
func (o *observed) inheritsCandidate() bool {
	isRecreated := o.export.Status.Digest == "" && o.hasWritten(o.object)
	hasCandidate := o.rollout.reply.Candidate && o.rollout.candidate.failure.Reason == ""
	return isRecreated && hasCandidate && !o.objectDiffers(o.rollout.candidate.content.files)
}

// workloadsRun reports whether each existing workload's label has the given digest.
func (o *observed) workloadsRun(digest string) bool {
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

// holdHasEnded reports whether the content in status.untried needs no more holding back. That is so if the
// channel has replaced it, if no workload has replicas and no trial has rejected it, or if the workloads got it
// and have passed their update.
func (g *group) holdHasEnded(o *observed) bool {
	attempt := o.recordedRollout().OwnTrial
	wasRejected := attempt != nil && attempt.Failure != ""
	hasReplicas := g.anyWorkloadOf(o, func(w *trial.Workload) bool { return w.Replicas > 0 })
	isWritten := o.object != nil && !o.objectDiffers(o.stable.content.files)
	return o.channelHasMoved() || (!hasReplicas && !wasRejected) || (isWritten && g.updateHasPassed())
}

// channelHasMoved reports whether the channel's stable content has changed since the hold began, by a rollout, a
// promotion, an undo or a restore. Exports deliver the result of these at once, so it ends the hold.
func (o *observed) channelHasMoved() bool {
	before, current := o.export.Status.Untried.Digest, o.wantedDigest()
	if !isDigest(before) || !isDigest(current) {
		return false
	}
	// A Secret's digests are HMACs, which are comparable only under the same key.
	sameKey := !o.toSecret() || before[:keyIDLength] == current[:keyIDLength]
	return sameKey && before != current
}

// updateHasPassed reports whether the group's update has ended well, in its own trial or in a rollout.
func (g *group) updateHasPassed() (passed bool) {
	for _, o := range g.active() {
		record := o.recordedRollout()
		switch {
		case !trial.IsShared(&record):
			// This member's workloads aren't being updated.
		case record.Digest != o.wantedDigest():
			// The update is to other content than the held one.
			return false
		case trial.IsOwn(&record):
			passed = passed || record.OwnTrial.Passed
		default:
			// The candidate is now the stable content, so its rollout has passed once it no longer runs.
			passed = passed || o.rollout.reply.Channel.Rollout != uint64(record.ID)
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

// oldContent returns the content that a member delivers under holdContent.
func (o *observed) oldContent() readResult {
	old, _ := o.oldFiles()
	revision := o.export.Status.Revision
	if record := o.export.Status.Untried; record != nil {
		revision = record.PreviousRevision
	}
	return readResult{content: content{files: old, revision: uint64(revision)}, old: true}
}

// podsPredateObject reports whether a container uses the object, started before it existed, and may run other content.
func (g *group) podsPredateObject(o *observed) bool {
	if o.workloadsRun(o.wantedDigest()) {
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

// podsAreUntouched reports whether a member's pods still run the content from before its hold. They then need no
// restart, whatever their workloads' labels say.
func (o *observed) podsAreUntouched(hold holdKind) bool {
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

// describeHold adjusts m for a hold, so that package trial sees the old content as the stable content.
func (o *observed) describeHold(m *trial.Member, hold holdKind) {
	switch hold {
	case noHold:
		return
	case holdContent:
		m.Stable = o.digest(o.oldContent().content.files)
	case holdRestarts:
		m.Stable = unknownDigest
	}
	m.KeysAreStable = false
	// A trial begins only once the stable content counts as delivered. Untouched pods run the old content, even
	// if no label or digest says so.
	gotCandidate := o.podsMayRunCandidate() && m.Delivered != ""
	if o.podsAreUntouched(hold) && !gotCandidate {
		m.Delivered = m.Stable
	}
}

// recordHold sets or clears status.untried in a delivery, and records the source's hash.
func (o *observed) recordHold(d *delivery, hold holdKind) {
	d.status.SourceHash = o.sourceHash()
	d.status.Untried = nil
	if hold != noHold {
		d.status.Untried = &v1.ExportUntried{Digest: o.wantedDigest()}
	}
	if hold == holdContent {
		d.status.Untried.PreviousKind = o.target().kind
		d.status.Untried.PreviousRevision = int64(o.oldContent().content.revision)
	}
}
