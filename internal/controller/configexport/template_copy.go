package configexport

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// With spec.templateHash, each pod template of a workload has its own copy of the original ConfigMap, and the export
// maintains only the current template's copy. When the hash changes, the export switches: it seeds the new template's
// copy from the original, and its status starts again. Old pods keep their copy (old_copies.go).
//
// A switch is a reconcile of its own, which sends the store no request, because the new pods are already waiting.

// These annotations say that a seed has created or overwritten a copy, and hold the original's resource version. They
// are written together with the seed, so a due restart follows even if the operator dies in between.
const (
	createdAnnotation     = "conclave.dev/created-from"
	overwrittenAnnotation = "conclave.dev/overwritten-from"
)

// watchedOriginals selects the originals that name their pod templates.
var watchedOriginals = configsync.WatchedKind{
	Kind:  corev1.SchemeGroupVersion.WithKind("ConfigMap"),
	Label: v1.LabelWatched,
}

var templateHashPattern = regexp.MustCompile(`^[0-9a-f]{1,10}$`)

// followOriginal reads the original, and lets its annotation override spec.templateHash for this reconcile.
//
// A deploy tool writes the original first, then the workload, and the export last, sometimes minutes apart. The
// annotation arrives in one write with the content. So the old template's copy never gets the new template's
// content, and the new copy is usually complete before its pods exist.
func (r *reconciler) followOriginal(ctx context.Context, o *observed) error {
	original := new(corev1.ConfigMap)
	key := client.ObjectKey{Namespace: o.export.Namespace, Name: o.export.Spec.CopyOf}
	// A missed event only delays the switch until the export's own edit, so an idle export needn't poll.
	err := r.driver.Untracked().Get(ctx, key, original)
	if err != nil {
		return client.IgnoreNotFound(err)
	}
	o.original = original
	hash := original.Annotations[v1.AnnotationTemplatePrefix+o.export.Name]
	if templateHashPattern.MatchString(hash) {
		o.export.Spec.TemplateHash = hash
	}
	return nil
}

func (o *observed) hasCopyPerTemplate() bool { return o.export.Spec.TemplateHash != "" }

// needsSwitch reports whether the status still describes the copy of another pod template, or an outdated copy.
func (o *observed) needsSwitch() bool {
	hasNewHash := o.export.Spec.TemplateHash != o.export.Status.TemplateHash
	return (hasNewHash || o.returnsToOutdatedCopy()) && !o.isPaused()
}

// unusedCopyIsOutdated reports whether the workload didn't use the copy at the last reconcile, and the original has
// other content.
func (o *observed) unusedCopyIsOutdated() bool {
	status := &o.export.Status
	if !o.hasCopyPerTemplate() || !status.Unused || o.original == nil || o.targetIsSecret() {
		return false
	}
	return status.Digest != "" && status.Digest != o.digest(filesOf(o.original))
}

// returnsToOutdatedCopy reports whether a deploy has brought the template of an unused copy together with other
// content. That follows a refused or undone deploy of the same template, so the hash doesn't change.
//
// A workload that was only deleted and re-created doesn't count, because the original may hold a withdrawn change.
func (o *observed) returnsToOutdatedCopy() bool {
	wasEdited := func(name v1.Workload) bool { return o.workloads[name].object.GetGeneration() > 1 }
	return o.unusedCopyIsOutdated() && slices.ContainsFunc(o.workloadsThat(trial.Uses), wasEdited)
}

// switchCopies switches each member that needs it, and reports whether any member did. It sets switchProblem in a
// member that can't switch.
func (r *reconciler) switchCopies(ctx context.Context, g *group) (switched bool, _ error) {
	for _, o := range g.members {
		o.isPerTemplateOriginal = slices.ContainsFunc(g.members, func(member *observed) bool {
			return member.hasCopyPerTemplate() && member.export.Spec.CopyOf == o.export.Spec.CopyOf
		})
		if o.hasCopyPerTemplate() {
			if err := r.followOriginal(ctx, o); err != nil {
				return false, fmt.Errorf("read ConfigMap %s of spec.copyOf: %w", o.export.Spec.CopyOf, err)
			}
		}
		if o.unusedCopyIsOutdated() {
			if err := r.readWorkloads(ctx, o); err != nil {
				return false, err
			}
		}
		if !o.needsSwitch() {
			continue
		}
		err := r.switchCopy(ctx, o)
		problem, isProblem := errors.AsType[configsync.ConditionReason](err)
		switch {
		case isProblem:
			o.switchProblem = problem
		case err != nil:
			return false, err
		default:
			switched = true
		}
	}
	return switched, nil
}

// switchCopy writes the copy, the workload and the status, in that order. Each write may be repeated. The error is a
// configsync.ConditionReason if the user must act.
func (r *reconciler) switchCopy(ctx context.Context, o *observed) error {
	alone := &group{members: []*observed{o}}
	if err := r.observeSwitch(ctx, alone, o); err != nil {
		return err
	}
	next := []decision{{delivery: delivery{status: o.statusAfterSwitch()}}}
	d := &next[0].delivery
	// A re-created export takes over the copy that its pods run, because the original may hold a withdrawn change.
	// observeSwitch lists the pods only for a new export.
	takesOver := alone.wasInUseBeforeExport(o)
	canSeed := o.export.Spec.CopyOf != "" && !o.targetIsSecret()
	if canSeed && !takesOver {
		if err := r.seedTemplateCopy(ctx, o, d); err != nil {
			return err
		}
	}
	r.labelWorkloads(ctx, alone, next)
	r.restartWorkloads(ctx, alone, next)
	if d.ready.Reason != "" {
		return d.ready // With the label of the old copy, the workload would later restart for nothing.
	}
	if err := r.clearPrevious(ctx, o, d); err != nil {
		return fmt.Errorf("empty %s: %w", o.previousName(), err)
	}
	after := o.export.DeepCopy()
	after.Status = d.status
	ready := configsync.Reasonf(v1.ReasonSyncing, "The export has switched to %s %s.", o.target().kind, o.objectName())
	if err := r.driver.Report(ctx, o.export, after, &after.Status.SyncStatus, ready); err != nil {
		return err
	}
	if d.status.SkippedTrial {
		event := configsync.Reasonf("TrialSkipped", "%s", configsync.SkippedTrialWarning(after))
		r.driver.Record(o.export, o.object, corev1.EventTypeWarning, event)
	}
	return nil
}

// observeSwitch reads the objects that a switch depends on. alone is a group of only that export.
func (r *reconciler) observeSwitch(ctx context.Context, alone *group, o *observed) error {
	err := errors.Join(r.observeTarget(ctx, o), r.readOriginal(ctx, o), r.readPrevious(ctx, o), r.readWorkloads(ctx, o))
	isNew := o.export.Status.Digest == "" && !o.hasUnrecordedSeed()
	if err != nil || !isNew {
		return err
	}
	return r.observeSeedPods(ctx, alone, o)
}

// readWorkloads sets o.workloads, without the fields that depend on the status.
func (r *reconciler) readWorkloads(ctx context.Context, o *observed) error {
	if !o.mayRestart {
		return nil
	}
	o.workloads = map[v1.Workload]workload{}
	for _, name := range o.export.Spec.Restart {
		w := readWorkload(ctx, r.driver.Live, o.export.Namespace, name)
		if w.readFailed {
			return fmt.Errorf("read %s %s: %w", name.Kind, name.Name, w.err)
		}
		o.workloads[name] = w
	}
	return nil
}

// statusAfterSwitch returns the status without everything that describes the old copy. What the export has learned
// about its workload's pods stays.
func (o *observed) statusAfterSwitch() v1.ConfigExportStatus {
	old := o.export.Status.DeepCopy()
	status := v1.ConfigExportStatus{SyncStatus: old.SyncStatus, TemplateHash: o.export.Spec.TemplateHash}
	if old.Rollout != nil {
		status.Rollout = &v1.ExportRolloutStatus{Habits: old.Rollout.Habits, StartSeconds: old.Rollout.StartSeconds}
	}
	return status
}

// seedTemplateCopy gives the copy the original's content, and adds the seed and any restart to d.
func (r *reconciler) seedTemplateCopy(ctx context.Context, o *observed, d *delivery) error {
	seed := filesOf(o.original)
	switch {
	case o.objectIsTaken():
		return o.takenProblem()
	case o.original == nil:
		return o.missingOriginalProblem()
	case o.objectDiffers(seed) && !o.isAdmitted():
		return configsync.Explain(o.storeErr)
	}
	digest := o.digest(seed)
	if !o.isCurrent(seed, digest) {
		desired := o.desiredObject(seed, digest)
		record := labels.Set{}
		if o.objectDiffers(seed) { // A rollback finds its copy with other content.
			record[overwrittenAnnotation] = o.original.GetResourceVersion()
		}
		if o.object == nil && len(seed) > 0 {
			record[createdAnnotation] = o.original.GetResourceVersion()
		}
		desired.SetAnnotations(labels.Merge(desired.GetAnnotations(), record))
		err := r.createOrPatch(ctx, o.object, desired)
		if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
			return err
		}
		if err != nil {
			return configsync.Reasonf(o.target().refusedReason, "%v", err)
		}
		o.object = desired
	}
	o.setSeedStatus(&d.status, seed)
	old := &o.export.Status
	hasNewContent := old.Digest != "" && old.Digest != digest
	// The same content is still untried if the previous template's pods never ran it.
	wasUntried := old.SkippedTrial && old.AwaitsRelease
	d.status.SkippedTrial = hasNewContent || wasUntried
	return r.planSwitchRestart(ctx, o, d)
}

// planSwitchRestart restarts a workload whose pods may have started before the seed, and otherwise labels it.
func (r *reconciler) planSwitchRestart(ctx context.Context, o *observed, d *delivery) error {
	// Read again, because only a template or pod from before the seed needs the restart.
	if err := r.readWorkloads(ctx, o); err != nil {
		return err
	}
	annotations := o.object.GetAnnotations()
	wasCreated := annotations[createdAnnotation] == o.original.GetResourceVersion()
	wasOverwritten := annotations[overwrittenAnnotation] == o.original.GetResourceVersion()
	alone := new(group)
	if wasOverwritten {
		if err := r.observeSeedPods(ctx, alone, o); err != nil {
			return err
		}
	}
	// A missing copy holds its pods back, unless all their references are optional.
	mayHaveLackedCopy := wasCreated && len(o.workloadsThat(trial.Requires)) == 0
	runsCopy := func(pod corev1.Pod) bool { return pod.DeletionTimestamp == nil && trial.Uses(&pod.Spec, o.export) }
	for _, name := range o.existingWorkloads() {
		hasTemplate := slices.Contains(o.workloadsThat(trial.Uses), name)
		// After a stalled update, an earlier template's pods still run, and its return wouldn't replace them.
		hasOldPods := slices.ContainsFunc(alone.podsByWorkload[name], runsCopy)
		if hasOldPods || (hasTemplate && (wasOverwritten || mayHaveLackedCopy)) {
			d.toRestart = append(d.toRestart, name)
		}
	}
	switch {
	case len(d.toRestart) > 0: // The restart also sets the label.
	case o.isAdmitted():
		d.toLabel = o.existingWorkloads()
	default:
		d.toLabel = o.workloadsThat(trial.Uses)
	}
	// A new image alone changes no label, so its deploy must not depend on a patch that a webhook may refuse.
	hasLabels := func(name v1.Workload) bool {
		current := o.workloads[name].object.GetLabels()
		hasDigest := current[v1.LabelDigestPrefix+o.export.Name] == digestLabel(&d.status)
		return hasDigest && current[v1.LabelWatched] == "true"
	}
	d.toLabel = slices.DeleteFunc(d.toLabel, hasLabels)
	return nil
}

// isAdmitted reports whether the RaftCluster is known to allow the export's namespace. An outage is reported only to
// such a namespace.
func (o *observed) isAdmitted() bool {
	return o.storeErr == nil || configsync.Explain(o.storeErr).Reason == v1.ReasonStoreUnavailable
}

// standbyCondition returns Ready if the export must leave its copy and its workload alone, or else the zero value.
// Either it couldn't switch, or its workload has another template, as in the middle of a deploy, or after
// kubectl rollout undo.
func (o *observed) standbyCondition() configsync.ConditionReason {
	hasOtherTemplate := o.isPerTemplateOriginal && o.isUnused() && len(o.existingWorkloads()) > 0
	if o.switchProblem.Reason != "" || !hasOtherTemplate {
		return o.switchProblem
	}
	return configsync.Reasonf(v1.ReasonSynced,
		"Warning: the workload's pod template doesn't use ConfigMap %s, so it gets no change. Unless a deploy is running, deploy again, or delete this ConfigExport.",
		o.objectName())
}

// candidateMayPredateSeed reports whether the channel's candidate may be older than the seed of a template's copy,
// as when that template came during an earlier change's rollout. A candidate is known to be newer if it equals the
// original, or did so when its trial began.
func (o *observed) candidateMayPredateSeed() bool {
	if !o.hasCopyPerTemplate() || o.copyState != awaitingRelease || o.rollout.candidate.failure.Reason != "" {
		return false
	}
	digest := o.digest(o.rollout.candidate.content.files)
	return digest != o.digest(filesOf(o.original)) && digest != o.recordedRollout().Digest
}

// hasTemplateSeed reports whether a template's copy still has its seed. Even after a release has had that seed, an
// undo or a restore can make an older release stable again.
func (o *observed) hasTemplateSeed() bool {
	return o.hasCopyPerTemplate() && o.export.Status.Changes == 1
}

// seedAwaitsRolloutEnd reports whether a template's copy has only had its seed, and a rollout runs that may be older.
func (o *observed) seedAwaitsRolloutEnd() bool {
	return o.hasCopyPerTemplate() && o.hasOnlySeed() && o.rollout.reply.Channel.Rollout != 0
}

// seedAwaitsPods reports whether a seed has skipped its trial, and the workload doesn't run it yet. Such a seed
// doesn't count as released, so that the ConfigSet reports no success for pods that crash.
func (g *group) seedAwaitsPods(o *observed) bool {
	isUpdating := func(w *trial.Workload) bool { return w.GivesVerdict() && !w.RunsCurrentTemplate(o.now) }
	return o.export.Status.SkippedTrial && o.hasOnlySeed() && o.objectHasStableContent() && g.anyWorkloadOf(o, isUpdating)
}
