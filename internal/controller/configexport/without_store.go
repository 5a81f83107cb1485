package configexport

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// With spec.copyOf, pods read a copy of a user's ConfigMap (the original), and must be no worse off than with the
// original itself. This file has what such an export does while its store is down, missing or refuses it:
//
//   - It creates its first copy (the seed) from the original, because new pods can't start without one.
//   - In an outage, it stays Ready if it has nothing to deliver, so that a deploy of only a new image succeeds.
//
// No later content comes from the original, which may hold a withdrawn change. Unless the RaftCluster is known to
// allow the namespace, the export overwrites no object, and restarts only pods that started without the copy.

// leftoverWindow is how long after its creation an export may replace a leftover copy without the store. Only the
// older pods show that a copy is in use, as after "kubectl replace --force" of its export. Once a drain or a new
// image has replaced them, that copy looks like a leftover, and must still not get the original's content.
const leftoverWindow = 30 * time.Second

// isAtSeed reports whether an export has yet to seed its copy, or has delivered only that seed. A Secret doesn't
// count, because the key for its digest comes from the RaftCluster.
func (o *observed) isAtSeed() bool {
	if o.export.Spec.CopyOf == "" || o.targetIsSecret() || o.isPaused() || o.needsSwitch() {
		return false
	}
	status := &o.export.Status
	if o.object == nil {
		return status.Digest == "" && status.Changes == 0
	}
	return (status.Digest == "" || o.hasOnlySeed()) && (o.hasCreatedObject() || o.mayReplaceLeftover())
}

// mayReplaceLeftover reports whether the copy is left from an earlier export, and the store is merely down. Only a
// copy that a workload owns counts. Any other may be restored from a backup, and so be better than the original.
func (o *observed) mayReplaceLeftover() bool {
	// An outage is reported only to a namespace that the RaftCluster allows.
	failure := cmp.Or(configsync.Explain(o.storeErr), o.stable.failure)
	if failure.Reason != v1.ReasonStoreUnavailable || !o.hasWritten(o.object) {
		return false
	}
	return slices.ContainsFunc(o.object.GetOwnerReferences(), func(owner metav1.OwnerReference) bool {
		return slices.Contains(o.export.Spec.Restart, v1.Workload{Kind: owner.Kind, Name: owner.Name})
	})
}

// seedsWithoutStore reports whether the export is at its seed, and can't read its store.
func (o *observed) seedsWithoutStore() bool {
	reason := o.readFailure().Reason
	lacksStore := reason != "" && reason != v1.ReasonSyncing // Syncing only asks for another read.
	return lacksStore && o.copyState != unseeded && o.isAtSeed()
}

// observeSeedPods adds the pods of an export's workloads to the group, although the export follows no rollout.
func (r *reconciler) observeSeedPods(ctx context.Context, g *group, o *observed) error {
	for name, w := range o.workloads {
		if w.readFailed {
			return fmt.Errorf("read %s %s: %w", name.Kind, name.Name, w.err)
		}
		if _, listed := g.podsByWorkload[name]; listed || !w.canRestart() {
			continue
		}
		_, pods, err := r.listPods(ctx, o.export.Namespace, name, w)
		if apierrors.IsForbidden(err) { // A role that is only for restarts may not list pods.
			return nil
		}
		if err != nil {
			return fmt.Errorf("list the pods of %s %s: %w", name.Kind, name.Name, err)
		}
		g.addPods(name, pods)
	}
	o.rollout.podsListed = o.mayRestart
	return nil
}

// seedWithoutStore adds the seed to a delivery that the store has blocked. As usual, one reconcile writes the copy
// and records the restarts, and the next one restarts.
func (g *group) seedWithoutStore(o *observed, d *delivery) {
	switch {
	case o.wouldExposeSecrets():
	case o.export.Status.Digest != "":
		g.restartForSeed(o, d)
	case o.hasUnrecordedSeed():
		o.recordSeed(d, filesOf(o.object))
	case o.original == nil || g.wasInUseBeforeExport(o):
	case o.object != nil && !o.rollout.podsListed: // An older pod may use the leftover.
	case o.object != nil && o.now.Sub(o.export.CreationTimestamp.Time) > leftoverWindow:
	default:
		seed := filesOf(o.original)
		d.object = o.desiredObject(seed, o.digest(seed))
		o.recordSeed(d, seed)
	}
}

// setSeedStatus records the copy's first content in a status. From then on, the copy awaits a release.
func (o *observed) setSeedStatus(status *v1.ConfigExportStatus, seed files) {
	status.Digest = o.digest(seed)
	status.Changes = 1
	status.SourceHash = o.sourceHash()
	status.AwaitsRelease = true
}

// recordSeed adds the copy's first content to a delivery, with the workloads' restarts and labels.
func (o *observed) recordSeed(d *delivery, seed files) {
	status := &d.status
	o.setSeedStatus(status, seed)
	isLeftover := o.object != nil && !o.hasCreatedObject()
	for _, name := range o.workloadsThat(trial.Uses) {
		w := o.workloads[name]
		_, template := w.selectorAndTemplate()
		mayLackCopy := !isLeftover && len(seed) > 0 && trial.UsesOptionally(&template.Spec, o.export)
		mayRunLeftover := isLeftover && (o.objectDiffers(seed) || o.isBehind(w, status))
		if mayLackCopy || mayRunLeftover {
			status.PendingRestarts = append(status.PendingRestarts, name)
		}
		// If the operator stops before it has written the status, the old label still shows the due restart.
		if !mayRunLeftover {
			d.toLabel = append(d.toLabel, name)
		}
	}
}

// staysReady reports whether an export stays Ready despite a failure: the store is unavailable, but the pods have
// the original's content from a stable release, and no rollout, trial or restart is in progress.
func (o *observed) staysReady(failure configsync.ConditionReason) bool {
	if o.export.Spec.CopyOf == "" || failure.Reason != v1.ReasonStoreUnavailable {
		return false
	}
	status := &o.export.Status
	phase := o.recordedRollout().Phase
	isInRollout := (phase != "" && phase != v1.ExportRejected) || o.podsMayRunCandidate()
	// Each new image brings a seed, which must count as delivered. If the keys have changed too, the ConfigSet waits.
	isTemplateSeed := o.hasCopyPerTemplate() && o.hasOnlySeed()
	isUnreleased := o.hasNewSource() || (!isTemplateSeed && (status.AwaitsRelease || status.Untried != nil))
	isDelivered := o.hasWritten(o.object) && o.deliveredDigest() != ""
	// An outage must not hide a failure that has nothing to do with the store.
	workloadsFail := o.recordedRollout().FailsOnStable
	if isInRollout || o.isInSeedRestart || isUnreleased || !isDelivered || workloadsFail {
		return false
	}
	if o.stable.failure.Reason == "" { // Only another member's read has failed.
		return o.objectHasStableContent()
	}
	return maps.Equal(filesOf(o.object), filesOf(o.original))
}
