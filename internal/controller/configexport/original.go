package configexport

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// With spec.copyOf, a ConfigSet writes a user's ConfigMap (the original) to the store's live keys, and the
// export's object is a copy that follows the channel's releases. To seed the copy is to give it its first
// content straight from the original, without a rollout.
//
// A release has no keys under the export's prefix if the original is empty, but also if the original was added
// later or deleted. Only the first case empties the copy.

// copyState says where the copy (o.object) gets its stable content, which it has outside a rollout.
type copyState int

const (
	// released: from the stable release. An export without spec.copyOf is always in this state.
	released copyState = iota
	// unseeded: no older content exists, so the copy is seeded from the original.
	unseeded
	// awaitingRelease: from the copy itself, until the stable release catches up.
	awaitingRelease
)

// deployDuration is the longest expected time between a deploy tool's writes of a workload and of its export.
const deployDuration = 10 * time.Second

// observeOriginal reads the original if needed, and sets o.copyState. It also overwrites two earlier reads:
// o.stable with the seed or the copy's own content, as that state says, and o.rollout.candidate if that
// would wrongly empty the copy, or move it back.
func (r *reconciler) observeOriginal(ctx context.Context, g *group, o *observed) error {
	hasCandidate := g.offeredRelease() != ""
	if !o.needsOriginal(hasCandidate) {
		return nil
	}
	if err := r.readOriginal(ctx, o); err != nil {
		return err
	}
	// copyMustAwaitRelease must know whether an undo has made the release empty again.
	if o.stable.isEmpty() && o.wasEmptyBeforeLastChange() {
		o.stable.undone = r.link(o).source.lastRollout(ctx).State == store.RolloutUndone
	}

	switch {
	case g.needsSeed(o):
		o.copyState = unseeded
		o.stable = r.link(o).readSeed(ctx, o)
	case o.copyMustAwaitRelease(), g.seedAwaitsPods(o):
		o.copyState = awaitingRelease
		if o.stable.failure.Reason == "" {
			o.stable = o.oldContentResult()
		}
	}
	if hasCandidate && (o.candidateWronglyEmptiesCopy() || o.candidateMayPredateSeed()) {
		o.rollout.candidate = o.stable // The rollout changes nothing for this export.
	}
	return nil
}

// readOriginal sets o.original, if the export has spec.copyOf, and followOriginal hasn't set it.
func (r *reconciler) readOriginal(ctx context.Context, o *observed) (err error) {
	key := client.ObjectKey{Namespace: o.export.Namespace, Name: o.export.Spec.CopyOf}
	if key.Name == "" || o.original != nil {
		return nil
	}
	o.original, err = r.readObject(ctx, key, v1.TargetConfigMap)
	if err != nil {
		return fmt.Errorf("read ConfigMap %s of spec.copyOf: %w", key.Name, err)
	}
	return nil
}

// candidateWronglyEmptiesCopy reports whether the candidate (the release being rolled out) would take away all keys,
// although pods may still need them. That happens if the user deletes the original.
func (o *observed) candidateWronglyEmptiesCopy() bool {
	return o.rollout.candidate.isEmpty() && !o.wantsEmptyCopy() && !o.lastDeliveryWasEmpty()
}

// needsOriginal reports whether the original must be read, which is only the case if the copy may change. An
// idle export polls each unwatched object that its last reconcile read, so a needless read would be repeated for
// as long as it is idle.
func (o *observed) needsOriginal(hasCandidate bool) bool {
	if o.export.Spec.CopyOf == "" || o.isPaused() {
		return false
	}
	if hasCandidate || o.hasNewSource() || o.hasUnpairedPodSpecs() {
		return true // A rollout is running, the export is new or was edited, or a workload has a new template.
	}
	if o.export.Status.AwaitsRelease {
		return true // The stable release hadn't caught up with the copy at the last delivery.
	}
	isCurrent := o.stable.failure.Reason == "" && o.objectHasStableContent()
	return !isCurrent
}

// isEmpty reports whether the read succeeded, and found no keys.
func (r readResult) isEmpty() bool { return r.failure.Reason == "" && len(r.content.files) == 0 }

// needsSeed reports whether the copy must be seeded, because it has no older content that its pods could stay
// on. Either it doesn't exist, or it is left over from an earlier installation.
func (g *group) needsSeed(o *observed) bool {
	hasNoRelease := o.stable.failure.Reason == v1.ReasonSourceEmpty
	if o.stable.failure.Reason != "" && !hasNoRelease {
		// The read has failed, so it is unknown whether the stable release could fill the copy.
		return false
	}
	// At a first use, this export has delivered nothing (it has no digest), and no older pod depends on the
	// copy.
	isFirstUse := o.export.Status.Digest == "" && !g.wasInUseBeforeExport(o)
	if o.object == nil {
		// At a first use, any keys in the stable release are from an earlier installation, so they don't count.
		// Later, a deleted copy is seeded only if neither that release nor saved content can restore it.
		return isFirstUse || (o.copyMustAwaitRelease() && !o.hasSavedPrevious())
	}
	// A copy outlives the removal of its export or its original, and may be months old when it is used again. It
	// counts as such a leftover only if the pods were listed, because isFirstUse is otherwise a guess.
	isLeftover := isFirstUse && o.rollout.podsListed && o.hasWritten(o.object)
	if !isLeftover {
		return false
	}
	if hasNoRelease || o.stable.isEmpty() {
		return true // The stable release has no keys for the leftover.
	}
	// In a reinstallation, the channel may release the original's keys just before this reconcile instead of just
	// after it. Both orders must seed the copy.
	return !o.objectHasStableContent() && o.stableEqualsOriginal()
}

// wasInUseBeforeExport reports whether a running pod has used the object since before the export was deployed.
func (g *group) wasInUseBeforeExport(o *observed) bool {
	deployed := o.export.CreationTimestamp.Add(-deployDuration)
	return slices.ContainsFunc(g.pods, func(pod corev1.Pod) bool {
		isRunning := pod.DeletionTimestamp == nil && pod.Status.Phase == corev1.PodRunning
		return isRunning && pod.CreationTimestamp.Time.Before(deployed) && trial.Uses(&pod.Spec, o.export)
	})
}

// copyMustAwaitRelease reports whether the copy must keep its content, because the stable release is older than
// the copy, or lacks the original's keys. The first matching case wins.
func (o *observed) copyMustAwaitRelease() bool {
	status := &o.export.Status
	// No release is known to have had the copy's content if the last delivery already awaited one, or if the
	// export is new or was edited.
	isUnreleased := status.AwaitsRelease || o.hasNewSource()
	switch {
	case o.stable.failure.Reason != "":
		// There is no release to compare with, so a copy that was waiting goes on waiting.
		return isUnreleased
	case o.objectHasStableContent():
		return o.seedAwaitsRolloutEnd()
	case !o.stable.isEmpty():
		// The release's content differs from the copy's, which normally means that the release is newer. But a
		// seed comes from the original, and so can be ahead of the release. After a seed, the release therefore
		// counts as older until it equals the original.
		mayBeAhead := status.AwaitsRelease || o.hasUnrecordedSeed() || o.hasTemplateSeed()
		return mayBeAhead && !o.stableEqualsOriginal()
	case o.wantsEmptyCopy():
		// The release is empty, and the copy should be too.
		return false
	}
	// The release is empty, although the pods need keys. observeOriginal ignores an empty candidate in that
	// case, so possibly no pod has tried this release, and the copy normally keeps its content.
	if isUnreleased || o.original == nil {
		return true
	}
	// A copy that follows the releases of an existing original accepts an empty release in only two cases.
	return !o.lastDeliveryWasEmpty() && !o.firstKeysWereRolledBack()
}

// firstKeysWereRolledBack reports whether an empty stable release is the result of a rollback: the copy was empty,
// the user added a first key to the original, and that rollout was withdrawn or undone.
func (o *observed) firstKeysWereRolledBack() bool {
	return o.wasEmptyBeforeLastChange() && (o.podsMayRunCandidate() || o.stable.undone)
}

func (o *observed) stableEqualsOriginal() bool {
	return maps.Equal(o.stable.content.files, filesOf(o.original))
}

// lastDeliveryWasEmpty reports whether the status has the digest of content without keys.
func (o *observed) lastDeliveryWasEmpty() bool { return o.export.Status.Digest == o.digest(nil) }

// wasEmptyBeforeLastChange reports whether the object was empty before its last change.
func (o *observed) wasEmptyBeforeLastChange() bool {
	return o.export.Status.PreviousDigest == o.digest(nil)
}

// hasUnrecordedSeed reports whether the export has created its object, and then failed to write its status.
func (o *observed) hasUnrecordedSeed() bool {
	return o.export.Status.Digest == "" && o.hasCreatedObject()
}

// hasCreatedObject reports whether the export has written its object, which is no older than the export.
func (o *observed) hasCreatedObject() bool {
	return o.hasWritten(o.object) && !o.export.CreationTimestamp.After(o.object.GetCreationTimestamp().Time)
}

// releaseDiffersFromSeed reports whether the first release that the export sees after its seed has other content.
// That happens if the original changes while the store is down. A channel's first release has had no rollout.
func (o *observed) releaseDiffersFromSeed() bool {
	status := &o.export.Status
	followsSeed := status.AwaitsRelease && status.Untried == nil
	return followsSeed && o.copyState == released && o.objectDiffers(o.stable.content.files)
}

// wantsEmptyCopy reports whether an empty copy is correct, because pods that used the original would also start
// without any keys. Either the original is empty, or it is missing and all references to the copy are optional.
func (o *observed) wantsEmptyCopy() bool {
	if o.original != nil {
		return len(filesOf(o.original)) == 0
	}
	return len(o.workloadsThat(trial.UsesOptionally)) > 0 && len(o.workloadsThat(trial.Requires)) == 0
}

// readSeed returns the original's content. It doesn't wait until the live keys have that content, because the store
// may refuse it, and no pod can start meanwhile. It reads them for their revision, and to learn if they are sensitive.
func (l *storeLink) readSeed(ctx context.Context, o *observed) readResult {
	spec := &o.export.Spec
	live, err := l.source.readLiveKeys(store.WithSensitive(ctx, &l.sensitive))
	o.sensitive = l.sensitive.Prefixes()
	switch {
	case err != nil:
		return readResult{failure: explainReadError(err, &spec.Source, l.sensitive.Any())}
	case o.original == nil && !o.wantsEmptyCopy():
		return readResult{failure: o.missingOriginalProblem()}
	}
	live.files = filesOf(o.original)
	return readResult{content: live}
}

func (o *observed) missingOriginalProblem() configsync.ConditionReason {
	return configsync.Reasonf(v1.ReasonSourceEmpty,
		"ConfigMap %s doesn't exist, so there is nothing to copy. Deploy it, or delete this ConfigExport.",
		o.export.Spec.CopyOf)
}

// hasOnlySeed reports whether the export has delivered nothing but its seed, which no release has confirmed yet.
func (o *observed) hasOnlySeed() bool {
	return o.export.Status.AwaitsRelease && o.export.Status.Changes == 1
}

// recordCopyState sets a delivery's status.awaitsRelease and Ready condition from o.copyState.
func (o *observed) recordCopyState(d *delivery) {
	if !d.delivers {
		// A missing original is no error once the workloads have stopped using its copy.
		lacksOriginal := o.copyState == unseeded && o.original == nil && d.ready.Reason == v1.ReasonSourceEmpty
		if lacksOriginal && o.isUnused() && len(o.existingWorkloads()) > 0 {
			d.ready.Reason = v1.ReasonSynced
		}
		return
	}
	d.status.AwaitsRelease = o.copyState != released
	o.recordTemplateAhead(&d.status)
	switch o.copyState {
	case released:
		if o.hasCopyPerTemplate() && o.hasOnlySeed() && o.objectHasStableContent() {
			d.status.Revision = int64(o.stable.content.revision) // The seed was made without the store.
		}
	case unseeded:
		createsCopyWithKeys := o.object == nil && len(o.stable.content.files) > 0
		if createsCopyWithKeys && len(d.status.PendingRestarts) == 0 {
			// A pod with a required reference has waited for the copy. A pod with an optional reference may have
			// started without it, and so needs a restart.
			d.status.PendingRestarts = o.workloadsThat(trial.UsesOptionally)
		}
		if d.ready.Reason == v1.ReasonSynced { // The next reconcile looks at the channel and the pods.
			d.ready = configsync.Reasonf(v1.ReasonSyncing, "%s %s was filled.", o.target().kind, o.objectName())
			d.wait = settleTime
		}
	case awaitingRelease:
		if d.status.Untried != nil {
			// This field should hold the stable release's digest, but o.stable is the copy's own content now.
			d.status.Untried.Digest = ""
		}
		if d.ready.Reason == v1.ReasonSynced {
			d.ready.Message = o.awaitingMessage()
		}
	}
}

func (o *observed) awaitingMessage() string {
	if o.original == nil {
		return fmt.Sprintf("ConfigMap %s doesn't exist, so the copy keeps its content.", o.export.Spec.CopyOf)
	}
	if o.export.Status.SkippedTrial {
		return "The copy came with its pod template. The export waits for the new pods, and for a release with those keys."
	}
	return fmt.Sprintf("The copy keeps its content until a release has the keys of ConfigMap %s.", o.export.Spec.CopyOf)
}
