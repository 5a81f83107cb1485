package configexport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/exportmeta"
	"github.com/conclave-dev/conclave/internal/controller/configexport/copystate"
	"github.com/conclave-dev/conclave/internal/controller/configexport/podread"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configexport/verdict"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// To seed a copy is to give it the content of its original, the ConfigMap of spec.copyOf, without a trial. Package
// copystate says when. With spec.templateHash, the export also switches to the new pod template's copy, and its status
// starts again. Old pods keep their copy (old_copies.go).
//
// A seed is a reconcile of its own. New pods are already waiting, so it needs the store only to look for an approval.
// Unless the RaftCluster is known to allow the namespace, it overwrites no object.
//
// The first copy is seeded even before the ConfigSet has written the original's keys to the store. The store may refuse
// them, as for a schema violation, and no pod could start if the copy waited for that write.

// These annotations say that a seed has created or overwritten a copy, and hold the seedID. They are written together
// with the seed, so a due restart follows even if the operator dies in between.
const (
	createdAnnotation     = "conclave.dev/created-from"
	overwrittenAnnotation = "conclave.dev/overwritten-from"
)

// seedsOnlyOnce reports whether the export has one copy for all pod templates, so that no later deploy seeds it.
func (o *observed) seedsOnlyOnce() bool { return !o.hasCopyPerTemplate() && !o.needsSwitch() }

// hasFinalSeed reports whether the export's only seed is written and undamaged, even if the status doesn't say so yet.
// Pods may run that seed, so a later change of the original needs a trial.
func (o *observed) hasFinalSeed() bool {
	if !o.seedsOnlyOnce() || o.object == nil {
		return false
	}
	annotations := o.object.GetAnnotations()
	return cmp.Or(annotations[overwrittenAnnotation], annotations[createdAnnotation]) == o.seedID(o.object)
}

// seedID identifies the export and one seed. An export's only seed is known by its content, and any other seed by the
// version of the original, because a template may return with the same content.
func (o *observed) seedID(seeded client.Object) string {
	if o.seedsOnlyOnce() {
		return string(o.export.UID) + "/" + o.digestOf(seeded)
	}
	if o.original == nil {
		return string(o.export.UID) + "/"
	}
	return string(o.export.UID) + "/" + o.original.GetResourceVersion()
}

// hasOwnSeed reports whether this export has seeded the existing copy, from any version of the original.
func (o *observed) hasOwnSeed() bool {
	isOwn := func(name string) bool {
		return strings.HasPrefix(o.object.GetAnnotations()[name], string(o.export.UID)+"/")
	}
	return isOwn(createdAnnotation) || isOwn(overwrittenAnnotation)
}

// hasUnchangedTemplateSeed reports whether the existing copy still has the content that came with its template.
func (o *observed) hasUnchangedTemplateSeed() bool {
	return o.object.GetAnnotations()[exportmeta.SeedAnnotation] == o.digestOf(o.object)
}

// annotateTemplateCopy updates the annotations of a template's copy that is about to get the given content.
func (o *observed) annotateTemplateCopy(object client.Object, f files, digest string) {
	annotations := labels.Merge(object.GetAnnotations(), nil)
	if o.objectDiffers(f) {
		annotations[exportmeta.ChangedAnnotation] = sortableTime(o.now)
	}
	status := &o.export.Status
	restoresSeed := copystate.HasFirstContent(status) && status.Digest == digest
	if restoresSeed {
		annotations[exportmeta.SeedAnnotation] = digest
	}
	if annotations[exportmeta.SeedAnnotation] != digest {
		delete(annotations, exportmeta.SeedAnnotation)
	}
	object.SetAnnotations(annotations)
}

// needsSwitch reports whether the status still describes the copy of another pod template.
func (o *observed) needsSwitch() bool {
	return o.export.Spec.TemplateHash != o.export.Status.TemplateHash
}

// needsSeed reports whether an export's copy must be seeded, and can be.
func (g *group) needsSeed(o *observed) bool {
	return o.export.Spec.CopyOf != "" && !o.lacksDigestKey() && g.copyFacts(o).NeedsSeed()
}

// seedCopies seeds or switches each export that needs it, and reports whether any export did. It sets seedProblem in
// an export that can't. prepare makes an export's remaining reads, and says whether to continue with it.
func (r *reconciler) seedCopies(
	ctx context.Context, g *group, prepare func(context.Context, *group, *observed) (bool, error),
) (seeded bool, _ error) {
	// A pod may need the copies of all exports, so write those before the slower rest of any switch.
	var due []*observed
	hasSeed := map[*observed]bool{}
	for _, o := range g.exports {
		isDue, err := prepare(ctx, g, o)
		if err != nil {
			return false, err
		}
		hasSeed[o] = isDue && g.needsSeed(o)
		if hasSeed[o] {
			err = r.writeSeed(ctx, o)
		}
		if isDue && err == nil {
			due = append(due, o)
		}
		if err := o.recordSeedProblem(err); err != nil {
			return false, err
		}
	}
	for _, o := range due {
		err := r.switchCopy(ctx, g, o, hasSeed[o])
		seeded = seeded || err == nil
		if err := o.recordSeedProblem(err); err != nil {
			return false, err
		}
	}
	return seeded, nil
}

// recordSeedProblem sets o.seedProblem if the user must act on err. It returns any other error.
func (o *observed) recordSeedProblem(err error) error {
	problem, isProblem := errors.AsType[configsync.ConditionReason](err)
	if !isProblem {
		return err
	}
	o.seedProblem = problem
	return nil
}

// prepareTemplateSeed finds a pod template that is new or has returned. It sends the store no request.
func (r *reconciler) prepareTemplateSeed(ctx context.Context, g *group, o *observed) (isDue bool, _ error) {
	if err := r.followOriginal(ctx, g, o); err != nil {
		return false, fmt.Errorf("read ConfigMap %s of spec.copyOf: %w", o.export.Spec.CopyOf, err)
	}
	mayReturn := copystate.Of(o.export) == copystate.Standby && o.digestOf(o.original) != o.export.Status.Digest
	if o.isPaused() || (!o.needsSwitch() && !mayReturn) {
		return false, nil
	}
	err := errors.Join(r.observeTarget(ctx, o), r.readOriginal(ctx, o), r.readPrevious(ctx, o), r.readWorkloads(ctx, o))
	if err == nil && o.export.Status.Digest == "" {
		err = r.observePods(ctx, g, o)
	}
	return o.needsSwitch() || g.needsSeed(o), err
}

// prepareFirstSeed finds any other copy that needs a seed, once the group has been observed.
func (r *reconciler) prepareFirstSeed(ctx context.Context, g *group, o *observed) (isDue bool, _ error) {
	if o.isPaused() || o.standbyCondition().Reason != "" || !g.needsSeed(o) {
		return false, nil
	}
	l := r.link(o)
	if l.source != nil && o.stable.failure.Reason != v1.ReasonStoreUnavailable {
		// Without a release, only this read shows whether the keys are sensitive. Pods need the copy even if it fails.
		_, _ = l.source.readLiveKeys(store.WithSensitive(ctx, &l.sensitive))
		o.sensitive = l.sensitive.Prefixes()
	}
	return !o.wouldExposeSecrets(), nil
}

// switchCopy writes the workloads and then the status, after any seed. Each write may be repeated. The error is a
// configsync.ConditionReason if the user must act.
func (r *reconciler) switchCopy(ctx context.Context, g *group, o *observed, hasSeed bool) error {
	next := []decision{{delivery: delivery{status: o.statusAfterSwitch()}}}
	d := &next[0].delivery
	if hasSeed {
		d.status.Digest = o.digestOf(o.object)
		if err := r.planSeedRestart(ctx, o, d); err != nil {
			return err
		}
		followsDelivery, err := r.followsDelivery(ctx, o)
		if err != nil {
			return err
		}
		leavesEdit, err := r.leavesEditedCopy(ctx, o)
		if err != nil {
			return err
		}
		o.recordSeed(d, followsDelivery, leavesEdit)
	} else {
		d.status.AdoptsCopy = g.copyFacts(o).Adopts()
	}
	d.status.Standby = o.hasCopyPerTemplate() && o.workloadsIgnoreCopy()
	alone := &group{exports: []*observed{o}}
	r.labelWorkloads(ctx, alone, next)
	r.restartWorkloads(ctx, alone, next)
	// A refused restart stays pending. Without a record of this seed, the seed would later look like an edit.
	retriesRestart := len(d.status.PendingRestarts) > 0
	if d.ready.Reason != "" && !retriesRestart {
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
	if configsync.IsUntried(&d.status) {
		event := configsync.Reasonf("TrialSkipped", "%s", configsync.SkippedTrialWarning(after))
		r.driver.Record(o.export, o.object, corev1.EventTypeWarning, event)
	}
	return nil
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

// statusAfterSwitch returns the status without everything that describes the old copy. The export's records of its
// workload's pods, and of earlier content, stay.
func (o *observed) statusAfterSwitch() v1.ConfigExportStatus {
	old := o.export.Status.DeepCopy()
	status := v1.ConfigExportStatus{SyncStatus: old.SyncStatus, TemplateHash: o.export.Spec.TemplateHash}
	status.WasImmutable = old.WasImmutable && !o.needsSwitch()
	status.Delivery = o.lastDelivery()
	status.Delivery.State = v1.DeliveryPending
	status.Delivery.Message = ""
	status.Delivery.Edits = nil
	if old.Rollout != nil {
		status.Rollout = &v1.ExportRolloutStatus{
			Habits:       trial.InheritedBaselineExits(old.Rollout),
			StartSeconds: old.Rollout.StartSeconds,
		}
	}
	return status
}

// writeSeed gives the copy the content that chooseSeed returns, and updates o.object.
func (r *reconciler) writeSeed(ctx context.Context, o *observed) error {
	seed, err := r.chooseSeed(ctx, o)
	if err != nil {
		return err
	}
	digest := o.digest(seed)
	// Without its store, the export can't distinguish a missing original from an original that is about to be deployed.
	mayStayEmpty := o.wantsEmptyCopy() && !o.needsSwitch() && o.readFailure().Reason == ""
	// A returning template may find its content in the copy, where a rollout has put it.
	lacksAnnotation := o.hasCopyPerTemplate() && o.object != nil && !o.hasUnchangedTemplateSeed()
	switch {
	case o.objectIsTaken():
		return o.takenProblem()
	case o.original == nil && !mayStayEmpty:
		return cmp.Or(o.readFailure(), o.missingOriginalProblem())
	case o.objectDiffers(seed) && !o.isAdmitted():
		return configsync.Explain(o.storeErr)
	case o.isCurrent(seed, digest) && !lacksAnnotation, o.hasFinalSeed():
		return nil
	}
	desired := o.desiredObject(seed, digest)
	record := labels.Set{}
	if o.objectDiffers(seed) {
		record[overwrittenAnnotation] = o.seedID(desired)
	}
	if o.object == nil {
		record[createdAnnotation] = o.seedID(desired)
	}
	if o.hasCopyPerTemplate() {
		record[exportmeta.SeedAnnotation] = digest
	}
	desired.SetAnnotations(labels.Merge(desired.GetAnnotations(), record))
	err = r.createOrPatch(ctx, o.object, desired)
	if apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) {
		return err
	}
	if err != nil {
		return configsync.Reasonf(o.target().refusedReason, "%v", err)
	}
	o.object = desired
	return nil
}

// missingOriginalProblem returns Ready for a copy that can't be seeded. That is not an error if no workload uses the
// copy.
func (o *observed) missingOriginalProblem() configsync.ConditionReason {
	reason := v1.ReasonSourceEmpty
	if o.workloadsIgnoreCopy() {
		reason = v1.ReasonSynced
	}
	return configsync.Reasonf(reason,
		"ConfigMap %s doesn't exist, so there is nothing to copy. Deploy it, or delete this ConfigExport.",
		o.export.Spec.CopyOf)
}

// hasHadContent reports whether the export has recorded or adopted any content.
func (o *observed) hasHadContent() bool {
	return o.export.Status.Digest != "" || o.export.Status.AdoptsCopy
}

// followsDelivery reports whether a seed replaces other content, and a ConfigSet of its channel was once Delivered. A
// new export's seed does if its workload is older, as after a rename of the original.
func (r *reconciler) followsDelivery(ctx context.Context, o *observed) (bool, error) {
	if !o.hasHadContent() && !o.hasOlderWorkload() {
		return false, nil
	}
	if len(o.lastDelivery().Proven) > 0 {
		return true, nil // That saves a request in nearly every deploy.
	}
	var sets v1.ConfigSetList
	if err := r.driver.Untracked().List(ctx, &sets, client.InNamespace(o.export.Namespace)); err != nil {
		return false, fmt.Errorf("list the ConfigSets: %w", err)
	}
	return slices.ContainsFunc(sets.Items, func(set v1.ConfigSet) bool {
		channel := o.export.Spec.Source.Channel
		isSource := func(c v1.ChannelOfKeys) bool { return c.Name == channel }
		return set.Status.EverDelivered && (set.Spec.WaitFor == channel || slices.ContainsFunc(set.Status.Channels, isSource))
	}), nil
}

// hasOlderWorkload reports whether a workload comes from an earlier deploy than the export.
func (o *observed) hasOlderWorkload() bool {
	isOlder := func(name v1.Workload) bool { return o.predatesExport(o.workloads[name].object) }
	return slices.ContainsFunc(o.existingWorkloads(), isOlder)
}

// recordSeed completes the status of a delivery that has the seed's digest and restarts.
func (o *observed) recordSeed(d *delivery, followsDelivery, leavesEdit bool) {
	status := &d.status
	status.Changes = 1
	status.SourceHash = o.sourceHash()
	status.AwaitsRelease = true
	if o.targetIsSecret() {
		status.SecretName = o.export.Name
	}
	verdict.RecordSeed(status.Delivery, verdict.Seed{
		Digest:           status.Digest,
		PodsMayDiffer:    len(d.toRestart) > 0 || leavesEdit || o.mayRunThirdCopy(),
		IsFirst:          !o.hasHadContent(),
		FollowsDelivery:  followsDelivery && status.Digest != o.export.Status.Digest,
		HasOlderWorkload: o.hasOlderWorkload(),
	})
	old := &o.export.Status
	hasNewContent := old.Digest != "" && old.Digest != status.Digest
	status.SkippedTrial = hasNewContent || slices.Contains(status.Delivery.Unproven, status.Digest)
}

// planSeedRestart restarts each workload whose pods may have started before the seed, and labels the others.
func (r *reconciler) planSeedRestart(ctx context.Context, o *observed, d *delivery) error {
	// Read again, to see every template and pod from before the seed.
	if err := errors.Join(r.readWorkloads(ctx, o), r.observePods(ctx, new(group), o)); err != nil {
		return err
	}
	for _, name := range o.existingWorkloads() {
		current := o.workloads[name].object.GetLabels()
		hasDigest := current[v1.LabelDigestPrefix+o.export.Name] == digestLabel(&d.status)
		switch {
		case o.mayPredateSeed(name):
			d.toRestart = append(d.toRestart, name) // The restart also sets the labels.
		case hasDigest && current[v1.LabelWatched] == "true":
			// A new image alone changes no label, so its deploy must not depend on a patch that a webhook may refuse.
		case o.isAdmitted(), slices.Contains(o.workloadsThat(trial.Uses), name):
			d.toLabel = append(d.toLabel, name)
		}
	}
	return nil
}

// retrySeedRestart adds a seed's refused restarts to a delivery that an outage blocks. Like the seed, they need no
// store.
func (o *observed) retrySeedRestart(d *delivery) {
	status := &d.status
	hasOnlySeed := o.export.Spec.CopyOf != "" && copystate.HasFirstContent(status) && status.AwaitsRelease
	isOutage := !d.delivers && d.ready.Reason == v1.ReasonStoreUnavailable
	if !hasOnlySeed || !isOutage || o.copy.isDamaged || o.podsMayRunCandidate() {
		return
	}
	pending := status.PendingRestarts
	status.PendingRestarts = nil
	for _, name := range pending {
		if slices.Contains(o.existingWorkloads(), name) {
			d.toRestart = append(d.toRestart, name)
		} else {
			status.PendingRestarts = append(status.PendingRestarts, name)
		}
	}
}

// mayPredateSeed reports whether a pod of a workload may have started on the copy's earlier content, or without a copy.
func (o *observed) mayPredateSeed(name v1.Workload) bool {
	listed := o.pods[name]
	users := slices.DeleteFunc(slices.Clone(listed.pods), func(pod corev1.Pod) bool {
		return pod.DeletionTimestamp != nil || !trial.Uses(&pod.Spec, o.export)
	})
	annotations := o.object.GetAnnotations()
	switch {
	case annotations[overwrittenAnnotation] == o.seedID(o.object):
		// After a stalled update, an earlier template's pods still run, and its return wouldn't replace them.
		return len(users) > 0 || slices.Contains(o.workloadsThat(trial.Uses), name)
	case o.hasCopyPerTemplate() && o.hasHadContent() && slices.ContainsFunc(listed.ownPods(), o.predatesContent):
		return true
	case annotations[createdAnnotation] != o.seedID(o.object), len(filesOf(o.object)) == 0:
		return false
	case listed.isForbidden:
		return slices.Contains(o.workloadsThat(trial.UsesOptionally), name)
	}
	created := o.object.GetCreationTimestamp().Time
	return slices.ContainsFunc(users, func(pod corev1.Pod) bool {
		return podread.BeforeCreation(&pod, o.export, created) || podread.MayStartWithout(&pod, o.export, created)
	})
}

// predatesContent reports whether a pod has used the copy since before the copy got its content.
func (o *observed) predatesContent(pod *corev1.Pod) bool {
	changed, err := time.Parse(time.RFC3339, o.object.GetAnnotations()[exportmeta.ChangedAnnotation])
	if err != nil {
		return podread.BeforeCreation(pod, o.export, o.object.GetCreationTimestamp().Time)
	}
	return podread.BeforeWrite(pod, o.export, o.digestOf(o.object), changed)
}

// isAdmitted reports whether the RaftCluster is known to allow the export's namespace. Only such a namespace learns of
// an outage, or of a channel without a release.
func (o *observed) isAdmitted() bool {
	reason := explainReadError(o.storeErr, &o.export.Spec.Source, false /* sensitive */).Reason
	return reason == "" || reason == v1.ReasonStoreUnavailable || reason == v1.ReasonSourceEmpty
}
