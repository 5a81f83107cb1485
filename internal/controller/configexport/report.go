package configexport

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/copystate"
	"github.com/conclave-dev/conclave/internal/controller/configexport/stamp"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// This file builds an export's status from the two parts of a decision. The delivery writes the ConfigMap or
// Secret, and restarts workloads. The rollout decision tests a candidate (new content) in trial pods, and then
// in the workloads; status.rollout.sharedTime is set once the workloads get it.

// startupGrace is how long a restarted workload may be unavailable before Ready warns of it.
const startupGrace = 30 * time.Second

// statusReport is an export's next status and Ready condition.
type statusReport struct {
	status v1.ConfigExportStatus
	ready  configsync.ConditionReason
	// wait is the time until the delivery needs another reconcile.
	wait time.Duration
}

// buildReport returns the statusReport for a delivery whose writes have been attempted. It does no I/O.
func buildReport(g *group, o *observed, d *decision) statusReport {
	attempted := &d.delivery
	rollout := &d.rollout
	r := statusReport{status: attempted.status, wait: o.deliveryWait(attempted)}
	r.status.Rollout = o.rolloutStatus(rollout, attempted.ready)
	r.status.Delivery = o.evaluateDelivery(&r.status, d)
	r.status.Advice = o.advice(rollout)
	r.status.WasImmutable = o.isImmutable()
	condition := g.readyWithRollout(rollout, attempted.ready)
	if condition.Reason == v1.ReasonSynced && o.isInSeedRestart(&r.status) {
		condition = configsync.Reasonf(v1.ReasonSyncing,
			"The %s is current, but a workload still has pods from before its restart, which may run other values.",
			o.target().kind)
	}
	if condition.Reason == v1.ReasonSynced && len(o.stuckPodNotes()) > 0 {
		condition.Reason = v1.ReasonCandidateBlocked
	}
	state := deliveryState(&r.status)
	// A write counts as evidence once it was read back, and no watch reports the write of a Secret.
	wroteSecret := o.targetIsSecret() && attempted.object != nil
	if state == v1.DeliveryBaking || (state == v1.DeliveryPending && wroteSecret) {
		r.wait = min(r.wait, o.busyPeriod())
	}

	sentences := []string{condition.Message}
	// A trial has rejected the content that an edit or a takeover brought (status.untried). Normally the old
	// content stays, but if only the restarts are held back, there was none to save.
	if holdsRestarts(&r.status) && condition.Reason == v1.ReasonContentRejected {
		sentences = append(sentences, fmt.Sprintf("Warning: the %s was missing, so it has the failed content, and any pod that starts gets that.",
			o.target().kind))
	}
	if r.status.TemplateAhead && rollout.exportPlan.Status.Phase == v1.ExportRejected {
		sentences = append(sentences, configsync.TemplateAheadWarning)
	}
	sentences = append(sentences, o.stuckPodNotes()...)
	sentences = append(sentences, rolloutNotes(rollout, r.status.Rollout, condition)...)
	if warning := o.unavailableWarning(&attempted.status); warning != "" && condition.Reason == v1.ReasonSynced {
		sentences = append(sentences, warning)
	}
	if g.tooLarge {
		sentences = append(sentences, fmt.Sprintf("Warning: shared workloads connect over %d exports of this channel, so each tries changes alone. Use several channels.",
			maxGroup))
	}
	r.ready = configsync.Reasonf(condition.Reason, "%s", strings.Join(sentences, " "))
	return r
}

// isInSeedRestart reports whether a copy's workloads were restarted for its first content, and don't run it yet. No
// rollout watches that restart, so the export isn't Ready meanwhile.
func (o *observed) isInSeedRestart(status *v1.ConfigExportStatus) bool {
	wasRestarted := o.export.Spec.CopyOf != "" && copystate.HasFirstContent(status) && status.RestartedTime != nil
	return wasRestarted && deliveryState(status) == v1.DeliveryUpdating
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
	isTemplateSeed := copystate.HasUnreleasedTemplateSeed(status)
	isUnreleased := o.hasNewSource() || (!isTemplateSeed && (status.AwaitsRelease || status.Untried != nil))
	isDelivered := o.hasWritten(o.object) && o.deliveredDigest() != ""
	// An outage must not hide a failure that has nothing to do with the store.
	workloadsFail := o.recordedRollout().FailsOnStable
	if isInRollout || isUnreleased || !isDelivered || workloadsFail {
		return false
	}
	if o.stable.failure.Reason == "" { // Only another export's read has failed.
		return o.objectHasStableContent()
	}
	return maps.Equal(filesOf(o.object), filesOf(o.original))
}

// deliveryWait returns how soon a delivery needs another reconcile, or never if a watch will trigger it.
func (o *observed) deliveryWait(attempted *delivery) time.Duration {
	if attempted.ready.Reason == v1.ReasonSyncing {
		return attempted.wait
	}
	// No watch reports a change of a channel or a Secret, or the end of startupGrace.
	followsChannel := !o.isPaused() && o.export.Spec.Source.Channel != ""
	awaitsWorkload := o.wasJustRestarted(&attempted.status) || o.unavailableWarning(&attempted.status) != ""
	if followsChannel || o.targetIsSecret() || awaitsWorkload {
		return o.period
	}
	return never
}

func (o *observed) wasJustRestarted(status *v1.ConfigExportStatus) bool {
	return status.RestartedTime != nil && o.now.Sub(status.RestartedTime.Time) < startupGrace
}

// advice returns the next status.advice.
func (o *observed) advice(rollout *rolloutDecision) v1.ExportAdvice {
	advice := rollout.plan.Advice
	advice.Rejection = configsync.Truncate(advice.Rejection) // It has notes on each of the group's workloads.
	if notes := o.stuckPodNotes(); len(notes) > 0 {
		advice.StuckPod = notes[0]
	}
	return advice
}

// stuckPodNotes names each pod that blocks the update of a StatefulSet.
func (o *observed) stuckPodNotes() (notes []string) {
	for _, name := range o.export.Spec.Restart {
		if w := o.pods[name].workload; w != nil && w.DescribeStuckPod(o.now) != "" {
			notes = append(notes, w.DescribeStuckPod(o.now))
		}
	}
	return notes
}

// unavailableWarning names the first restarted workload that lacks available pods, or is "".
func (o *observed) unavailableWarning(status *v1.ConfigExportStatus) string {
	if status.RestartedTime == nil || o.wasJustRestarted(status) {
		return ""
	}
	for _, name := range o.export.Spec.Restart {
		w := o.workloads[name]
		_, template := w.selectorAndTemplate()
		// The stamp is the export's restart annotation. It shows that this export has restarted the workload.
		if w.hasMissingOrOutdatedPods() && stamp.Exists(o.export, template) {
			return fmt.Sprintf("Warning: %s %s is not fully available after its restart. Run: kubectl -n %s rollout status %s/%[2]s",
				name.Kind, name.Name, o.export.Namespace, strings.ToLower(name.Kind))
		}
	}
	return ""
}

// rolloutStatus returns the next status.rollout. An export that doesn't follow rollouts now keeps the old value,
// because it may resume, as after being paused, and must then know whether its workloads have a candidate. The value
// is dropped once spec.rollout is removed or can't take effect, and its trial pods are gone.
func (o *observed) rolloutStatus(
	rollout *rolloutDecision, deliveryReady configsync.ConditionReason,
) *v1.ExportRolloutStatus {
	if rollout.mode == rolloutOn {
		return &rollout.exportPlan.Status
	}
	wontResume := o.export.Spec.Rollout == nil || rollout.noEffectCause != "" ||
		deliveryReady.Reason == v1.ReasonSensitiveKeys
	if rollout.mode == rolloutOff && wontResume && !o.rollout.hasTrialObjects() {
		return nil
	}
	return o.export.Status.Rollout.DeepCopy()
}

// readyWithRollout returns the Ready condition. A failure of the delivery takes precedence over the rollout's
// state.
func (g *group) readyWithRollout(
	rollout *rolloutDecision, deliveryReady configsync.ConditionReason,
) configsync.ConditionReason {
	synced := deliveryReady.Reason == v1.ReasonSynced
	switch {
	case rollout.plan.Reason != "" && (synced || deliveryReady.Reason == v1.ReasonSyncing):
		return configsync.Reasonf(rollout.plan.Reason, "%s", rollout.plan.Message)
	case synced && g.isUnprotected(rollout):
		return configsync.ConditionReason{Reason: v1.ReasonRolloutUnavailable, Message: deliveryReady.Message}
	}
	return deliveryReady
}

// isUnprotected reports whether an export has spec.rollout, but changes reach its pods untested: that field has no
// effect, or no running workload can give a verdict on a change, as when all are paused.
func (g *group) isUnprotected(rollout *rolloutDecision) bool {
	if rollout.noEffectCause != "" {
		return true
	}
	if rollout.mode != rolloutOn {
		return false
	}
	hasReplicas := slices.ContainsFunc(g.workloads, func(w trial.Workload) bool { return w.Replicas > 0 })
	givesVerdict := slices.ContainsFunc(g.workloads, func(w trial.Workload) bool { return w.GivesVerdict() })
	return hasReplicas && !givesVerdict && !g.copyAwaitsManualUpdate()
}

// rolloutNotes returns further sentences for Ready.
func rolloutNotes(rollout *rolloutDecision, status *v1.ExportRolloutStatus, ready configsync.ConditionReason) []string {
	switch {
	case rollout.noEffectCause != "":
		return []string{"spec.rollout has no effect, because " + rollout.noEffectCause}
	case ready.Reason == v1.ReasonSyncPaused && status != nil && status.SharedTime != nil:
		return []string{"Warning: the workloads got a candidate before the pause, and a withdrawal doesn't reach them."}
	}
	return rollout.plan.Notes
}

// phaseEvent returns the event for a rollout that has entered a new phase, or zero values if there is nothing to
// report.
func phaseEvent(before, after *v1.ExportRolloutStatus) (eventType string, condition configsync.ConditionReason) {
	switch {
	case after.Phase == before.Phase && after.ID == before.ID:
		// The phase is not new.
	case after.Phase == v1.ExportRejected:
		return corev1.EventTypeWarning, configsync.Reasonf(eventRejected, "Rejected release %s: %s.",
			after.Release, after.Failure)
	case after.Phase == v1.ExportUpdating && trial.NeedsRescue(after):
		return corev1.EventTypeWarning, configsync.Reasonf("Rescued",
			"The workloads get release %s early, because they fail without it.",
			after.Release)
	case after.Phase == v1.ExportUpdating && len(after.Shortages) > 0:
		return corev1.EventTypeWarning, configsync.Reasonf("TrialSkipped",
			"Deployment %s gets release %s without a trial, which found no room.",
			after.Shortages[0].Deployment, after.Release)
	case after.Phase == v1.ExportUpdating:
		return corev1.EventTypeNormal, configsync.Reasonf("Updating", "The workloads get release %s.", after.Release)
	}
	return "", configsync.ConditionReason{}
}

// eventRejected is the reason of the event that RejectionsMetric counts.
const eventRejected = "Rejected"
