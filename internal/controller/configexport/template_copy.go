package configexport

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// With spec.templateHash, each pod template of a workload has its own copy of the original ConfigMap, and the export
// maintains only the current template's copy. When the hash changes, the export switches: it seeds the new template's
// copy from the original, and its status starts again. Old pods keep their copy (old_copies.go).
//
// A switch is a reconcile of its own, which sends the store no request, because the new pods are already waiting.

// restartDueAnnotation marks a copy whose pods may have started before its seed. Its value is the switchID. It is
// written together with the seed, so the restart follows even if the operator dies before it has written the status.
const restartDueAnnotation = "conclave.dev/restart-due"

// switchID identifies the version of the spec that asks for a switch.
func (o *observed) switchID() string { return fmt.Sprintf("%s/%d", o.export.UID, o.export.Generation) }

func (o *observed) hasCopyPerTemplate() bool { return o.export.Spec.TemplateHash != "" }

// needsSwitch reports whether the status still describes the copy of another pod template.
func (o *observed) needsSwitch() bool {
	return o.export.Spec.TemplateHash != o.export.Status.TemplateHash && !o.isPaused()
}

// switchCopies switches each member that needs it, and reports whether any member did. It sets switchProblem in a
// member that can't switch.
func (r *reconciler) switchCopies(ctx context.Context, g *group) (switched bool, _ error) {
	for _, o := range g.members {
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
	err := errors.Join(r.observeTarget(ctx, o), r.readOriginal(ctx, o), r.readPrevious(ctx, o))
	if err != nil || !o.mayRestart {
		return err
	}
	o.workloads = map[v1.Workload]workload{}
	for _, name := range o.export.Spec.Restart {
		w := readWorkload(ctx, r.driver.Live, o.export.Namespace, name)
		if w.readFailed {
			return fmt.Errorf("read %s %s: %w", name.Kind, name.Name, w.err)
		}
		o.workloads[name] = w
	}
	if o.export.Status.Digest == "" && !o.hasUnrecordedSeed() {
		return r.observeSeedPods(ctx, alone, o)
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
		// In a rollback, the copy exists, and may have other content. A missing copy holds its pods back, unless all
		// their references are optional.
		mayStartWithoutCopy := o.object == nil && len(seed) > 0 && len(o.workloadsThat(trial.Requires)) == 0
		if o.objectDiffers(seed) || mayStartWithoutCopy {
			desired.SetAnnotations(labels.Merge(desired.GetAnnotations(), labels.Set{restartDueAnnotation: o.switchID()}))
		}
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
	d.status.SkippedTrial = o.export.Status.Digest != "" && o.export.Status.Digest != digest
	if o.object.GetAnnotations()[restartDueAnnotation] == o.switchID() {
		d.toRestart = o.workloadsThat(trial.Uses)
	}
	switch {
	case len(d.toRestart) > 0: // The restart also sets the label.
	case o.isAdmitted():
		d.toLabel = o.existingWorkloads()
	default:
		d.toLabel = o.workloadsThat(trial.Uses)
	}
	return nil
}

// isAdmitted reports whether the RaftCluster is known to allow the export's namespace. An outage is reported only to
// such a namespace.
func (o *observed) isAdmitted() bool {
	return o.storeErr == nil || configsync.Explain(o.storeErr).Reason == v1.ReasonStoreUnavailable
}

// standbyCondition returns Ready if the export must leave its copy and its workload alone, or else the zero value.
// Either it couldn't switch, or its workload has another template, as after kubectl rollout undo.
func (o *observed) standbyCondition() configsync.ConditionReason {
	hasOtherTemplate := o.hasCopyPerTemplate() && o.isUnused() && len(o.existingWorkloads()) > 0
	if o.switchProblem.Reason != "" || !hasOtherTemplate {
		return o.switchProblem
	}
	return configsync.Reasonf(v1.ReasonSynced,
		"Warning: the workload's pod template doesn't use ConfigMap %s, so it gets no change. Deploy again, or delete this ConfigExport.",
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

// seedAwaitsRolloutEnd reports whether a template's copy has only had its seed, and a rollout runs that may be older.
func (o *observed) seedAwaitsRolloutEnd() bool {
	return o.hasCopyPerTemplate() && o.hasOnlySeed() && o.rollout.reply.Channel.Rollout != 0
}
