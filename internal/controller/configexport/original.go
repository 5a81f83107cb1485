package configexport

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/copystate"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// With spec.copyOf, a ConfigSet writes a user's ConfigMap (the original) to the store's live keys, and the
// export's object is a copy that follows the channel's releases. This file collects the facts for package copystate,
// and applies its answers, apart from the seed (seed.go).

// deployDuration is the longest expected time between a deploy tool's writes of a workload and of its export.
const deployDuration = 10 * time.Second

// watchedOriginals selects the originals that name their pod templates.
var watchedOriginals = configsync.WatchedKind{
	Kind:  corev1.SchemeGroupVersion.WithKind("ConfigMap"),
	Label: v1.LabelWatched,
}

func (o *observed) hasCopyPerTemplate() bool { return o.export.Spec.TemplateHash != "" }

// isNamedByOriginal reports whether the last deploy has given a workload this template's copy. kubectl apply leaves an
// export behind once its workload no longer needs the original, but removes its annotation from that original.
func (o *observed) isNamedByOriginal() bool {
	annotation := v1.AnnotationTemplatePrefix + o.export.Name
	return o.hasCopyPerTemplate() && o.original != nil && o.original.GetAnnotations()[annotation] != ""
}

// followOriginal reads the original, and lets its annotation override spec.templateHash for this reconcile.
//
// A deploy tool writes the original first, then the workload, and the export last, sometimes minutes apart. The
// annotation arrives in one write with the content. So the old template's copy never gets the new template's
// content, and the new copy is usually complete before its pods exist.
func (r *reconciler) followOriginal(ctx context.Context, g *group, o *observed) error {
	o.isPerTemplateOriginal = slices.ContainsFunc(g.exports, func(other *observed) bool {
		return other.hasCopyPerTemplate() && other.export.Spec.CopyOf == o.export.Spec.CopyOf
	})
	if !o.hasCopyPerTemplate() {
		return nil
	}
	original := new(corev1.ConfigMap)
	key := client.ObjectKey{Namespace: o.export.Namespace, Name: o.export.Spec.CopyOf}
	// A missed event only delays the switch until the export's own edit, so an idle export needn't poll.
	err := r.driver.Untracked().Get(ctx, key, original)
	if err != nil {
		return client.IgnoreNotFound(err)
	}
	o.original = original
	o.export.Spec.TemplateHash = configsync.DeployedTemplate(o.export, original.Annotations)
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
	return !isCurrent || o.digestOf(o.object) != o.export.Status.Digest
}

// copyFacts returns the facts that this reconcile has read about an export's copy so far.
func (g *group) copyFacts(o *observed) *copystate.Facts {
	isUpdating := func(w *trial.Workload) bool { return w.GivesVerdict() && !w.RunsCurrentTemplate(o.now) }
	facts := &copystate.Facts{
		Export:          o.export,
		Copy:            o.digestOf(o.object),
		Original:        o.digestOf(o.original),
		Empty:           o.digest(nil),
		HasNoRelease:    o.released.failure.Reason == v1.ReasonSourceEmpty,
		StoreIsDown:     o.released.failure.Reason == v1.ReasonStoreUnavailable,
		RolloutRuns:     o.rollout.reply.Channel.Rollout != 0,
		WasUndone:       o.released.undone,
		HasNewSource:    o.hasNewSource(),
		IsUsed:          len(o.workloadsThat(trial.Uses)) > 0,
		MayBeEmpty:      o.wantsEmptyCopy(),
		IsUpdating:      g.anyWorkloadOf(o, isUpdating),
		MayRunCandidate: o.podsMayRunCandidate(),
		IsLeftover:      o.hasWritten(o.object),
		PodsAreKnown:    o.mayRestart,
	}
	if o.released.hasContent() {
		facts.Stable = o.digest(o.released.content.files)
	}
	for _, listed := range o.pods {
		facts.HasOlderPods = facts.HasOlderPods || slices.ContainsFunc(listed.pods, o.isOlderUser)
		facts.PodsAreKnown = facts.PodsAreKnown && !listed.isForbidden
	}
	if o.object != nil {
		owners := o.object.GetOwnerReferences()
		facts.IsOwnSeed = o.hasOwnSeed()
		facts.HasOwner = len(owners) > 0
		facts.HasWorkloadOwner = slices.ContainsFunc(owners, func(owner metav1.OwnerReference) bool {
			return slices.Contains(o.export.Spec.Restart, v1.Workload{Kind: owner.Kind, Name: owner.Name})
		})
	}
	return facts
}

// isOlderUser reports whether a running pod has used the object since before the export was deployed.
func (o *observed) isOlderUser(pod corev1.Pod) bool {
	isRunning := pod.DeletionTimestamp == nil && pod.Status.Phase == corev1.PodRunning
	return isRunning && o.predatesExport(&pod) && trial.Uses(&pod.Spec, o.export)
}

// predatesExport reports whether an object comes from an earlier deploy than the export.
func (o *observed) predatesExport(object client.Object) bool {
	return object.GetCreationTimestamp().Add(deployDuration).Before(o.export.CreationTimestamp.Time)
}

// wantsEmptyCopy reports whether an empty copy is correct, because pods that used the original would also start
// without any keys. Either the original is empty, or it is missing and all references to the copy are optional.
func (o *observed) wantsEmptyCopy() bool {
	if o.original != nil {
		return len(filesOf(o.original)) == 0
	}
	return len(o.workloadsThat(trial.UsesOptionally)) > 0 && len(o.workloadsThat(trial.Requires)) == 0
}

// observeOriginal reads the original if needed, and sets o.copy. It replaces o.stable with the copy's own content if
// the copy awaits a release, and o.rollout.candidate with o.stable if the copy ignores the rollout.
func (r *reconciler) observeOriginal(ctx context.Context, g *group, o *observed) error {
	if !o.needsOriginal(g.offeredRelease() != "") {
		return nil
	}
	if err := r.readOriginal(ctx, o); err != nil {
		return err
	}
	isEmpty := o.released.hasContent() && len(o.released.content.files) == 0
	if isEmpty && o.export.Status.PreviousDigest == o.digest(nil) {
		o.released.undone = r.link(o).source.lastRollout(ctx).State == store.RolloutUndone
	}
	facts := g.copyFacts(o)
	o.copy = observedCopy{
		isAdopted: facts.Adopts(), awaitsRelease: facts.AwaitsRelease(), isDamaged: facts.IsDamaged(),
		hasAbandonedCandidate: facts.HasAbandonedCandidate(),
	}
	_, hasOwnContent := o.oldFiles()
	switch {
	case !o.copy.awaitsRelease || !o.released.hasContent():
	case hasOwnContent:
		o.stable = o.oldContentResult()
	default:
		o.stable = readResult{failure: configsync.Reasonf(v1.ReasonSourceEmpty,
			"%s %s was deleted or edited, and neither the stable release nor ConfigMap %s has its content. "+
				"Deploy that content again, or another change.", o.target().kind, o.objectName(), o.export.Spec.CopyOf)}
	}
	candidate := o.rollout.candidate
	if candidate.hasContent() && facts.IgnoresCandidate(o.digest(candidate.content.files)) {
		o.rollout.candidate = o.stable
	}
	return nil
}

// undamagedFiles returns the object's content. For a damaged copy, it returns the recorded content instead, from any
// source that has it. known is false if there is no such content.
func (o *observed) undamagedFiles() (_ files, known bool) {
	if !o.copy.isDamaged {
		return filesOf(o.object), o.object != nil
	}
	for _, source := range []files{o.released.content.files, filesOf(o.previous), filesOf(o.original)} {
		if o.digest(source) == o.export.Status.Digest {
			return source, true
		}
	}
	return nil, false
}

// repairCopy adds the repair of a damaged copy to a blocked delivery, because no pod can start without the copy. Any
// other delivery writes the copy anyway.
func (o *observed) repairCopy(d *delivery) {
	if d.delivers || !o.copy.isDamaged || o.wouldExposeSecrets() || o.lacksDigestKey() || o.seedProblem.Reason != "" {
		return
	}
	recorded, known := o.undamagedFiles()
	// During an update, other content may be the operator's own write, made just before it died. The update or its
	// rollback overwrites that, and restarts the pods that may have read it.
	mayOverwrite := o.mayWrite(o.object) && o.isAdmitted() && !o.isImmutable() && !o.podsMayRunCandidate()
	if known && (o.object == nil || mayOverwrite) {
		d.object = o.desiredObject(recorded, d.status.Digest)
	}
}

// standbyCondition returns Ready if the export must leave its copy and its workload alone, or else the zero value.
// Either it couldn't seed the copy, or its workload has another template.
func (o *observed) standbyCondition() configsync.ConditionReason {
	hasOtherTemplate := o.isPerTemplateOriginal && o.workloadsIgnoreCopy()
	if o.seedProblem.Reason != "" || !hasOtherTemplate {
		return o.seedProblem
	}
	return configsync.Reasonf(v1.ReasonSynced,
		"Warning: the workload's pod template doesn't use ConfigMap %s, so it gets no change. Unless a deploy is running, deploy again, or delete this ConfigExport.",
		o.objectName())
}

// releaseDiffersFromSeed reports whether the first release that the export sees after its seed has other content.
// That happens if the original changes while the store is down. A channel's first release has had no rollout.
func (o *observed) releaseDiffersFromSeed() bool {
	status := &o.export.Status
	followsSeed := status.AwaitsRelease && status.Untried == nil
	return followsSeed && !o.copy.awaitsRelease && status.Digest != o.stableDigest()
}

// recordCopyState sets the fields of a delivery's status from which copystate.Of decodes the state.
func (o *observed) recordCopyState(d *delivery) {
	status := &d.status
	status.Unused = o.isUnused()
	if o.seedProblem.Reason != "" {
		return // The next reconcile must find the seed still due.
	}
	status.AdoptsCopy = (status.AdoptsCopy || o.copy.isAdopted) && status.Digest == ""
	if len(o.existingWorkloads()) > 0 {
		status.Standby = o.hasCopyPerTemplate() && status.Unused
	}
	if !d.delivers {
		return
	}
	if status.AwaitsRelease && !o.copy.awaitsRelease && o.objectHasStableContent() {
		status.Revision = int64(o.stable.content.revision) // The seed was made without the store.
	}
	status.AwaitsRelease = o.copy.awaitsRelease
	o.recordTemplateAhead(status)
	if status.AwaitsRelease && status.Untried != nil {
		// This field should hold the stable release's digest, but o.stable is the copy's own content now.
		status.Untried.Digest = ""
	}
	if status.AwaitsRelease && d.ready.Reason == v1.ReasonSynced {
		d.ready.Message = o.awaitingMessage()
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
