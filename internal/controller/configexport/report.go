package configexport

import (
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/stamp"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// startTime is how long a restarted workload may take before Ready names it.
const startTime = 30 * time.Second

// report is what a pass says about the export.
type report struct {
	status v1.ConfigExportStatus
	why    configsync.Why
	// wait is the time until the delivery needs another pass.
	wait time.Duration
}

// conclude words the report for a delivery as it turned out. It does no I/O.
func conclude(g *group, o *observed, done *delivery, rollout *rolloutDecision) report {
	r := report{status: done.status, wait: o.deliveryWait(done)}
	r.status.Rollout = o.rolloutStatus(rollout, done.why)
	why := g.readyWithRollout(rollout, done.why)

	sentences := []string{why.Message}
	if untried := r.status.Untried; untried != nil && untried.PreviousKind == "" && why.Reason == v1.ReasonContentRejected {
		sentences = append(sentences, fmt.Sprintf("Warning: the %s was missing, so it has the failed content, and any pod that starts gets that.", o.target().kind))
	}
	sentences = append(sentences, rolloutNotes(rollout, r.status.Rollout, why)...)
	if warning := o.unavailableWarning(&done.status); warning != "" && why.Reason == v1.ReasonSynced {
		sentences = append(sentences, warning)
	}
	if g.tooLarge {
		sentences = append(sentences, fmt.Sprintf("Warning: shared workloads connect over %d exports of this channel, so each tries changes alone. Use several channels.", maxGroup))
	}
	r.why = configsync.Because(why.Reason, "%s", strings.Join(sentences, " "))
	return r
}

func (o *observed) deliveryWait(done *delivery) time.Duration {
	if done.why.Reason == v1.ReasonSyncing {
		return done.wait
	}
	// No watch reports a change of a channel or a Secret, or the end of startTime.
	followsChannel := !o.paused() && o.export.Spec.Source.Channel != ""
	awaitsWorkload := o.justRestarted(&done.status) || o.unavailableWarning(&done.status) != ""
	if followsChannel || o.toSecret() || awaitsWorkload {
		return o.period
	}
	return never
}

func (o *observed) justRestarted(status *v1.ConfigExportStatus) bool {
	return status.RestartedTime != nil && o.now.Sub(status.RestartedTime.Time) < startTime
}

// unavailableWarning names the first restarted workload that lacks available pods, or is "".
func (o *observed) unavailableWarning(status *v1.ConfigExportStatus) string {
	if status.RestartedTime == nil || o.justRestarted(status) {
		return ""
	}
	for _, name := range o.export.Spec.Restart {
		w := o.workloads[name]
		_, template := w.pods()
		if w.lacksPods() && stamp.Exists(o.export, template) {
			return fmt.Sprintf("Warning: %s %s is not fully available after its restart. Run: kubectl -n %s rollout status %s/%[2]s",
				name.Kind, name.Name, o.export.Namespace, strings.ToLower(name.Kind))
		}
	}
	return ""
}

// rolloutStatus returns the next status.rollout. With the mode off, the status keeps it until
// the trials are gone, and while an export that will resume may hold a candidate.
func (o *observed) rolloutStatus(rollout *rolloutDecision, delivered configsync.Why) *v1.ExportRolloutStatus {
	if rollout.mode == on {
		return &rollout.own.Memory
	}
	ended := o.export.Spec.Rollout == nil || rollout.noEffect != "" || delivered.Reason == v1.ReasonSensitiveKeys
	if rollout.mode == off && ended && len(o.rollout.sets) == 0 && len(o.rollout.kept) == 0 {
		return nil
	}
	return o.export.Status.Rollout.DeepCopy()
}

// readyWithRollout returns Ready. A failure of the delivery comes before anything about the rollout.
func (g *group) readyWithRollout(rollout *rolloutDecision, delivered configsync.Why) configsync.Why {
	synced := delivered.Reason == v1.ReasonSynced
	hasReplicas := slices.ContainsFunc(g.workloads, func(w trial.Workload) bool { return w.Replicas > 0 })
	givesVerdict := slices.ContainsFunc(g.workloads, func(w trial.Workload) bool { return w.Judges() })
	lacksVerdict := hasReplicas && !givesVerdict && !g.copyAwaitsManualUpdate()
	unprotected := rollout.noEffect != "" || (rollout.mode == on && lacksVerdict)
	switch {
	case rollout.plan.Reason != "" && (synced || delivered.Reason == v1.ReasonSyncing):
		return configsync.Because(rollout.plan.Reason, "%s", rollout.plan.Message)
	case synced && unprotected:
		return configsync.Why{Reason: v1.ReasonRolloutUnavailable, Message: delivered.Message}
	}
	return delivered
}

// rolloutNotes returns further sentences for Ready.
func rolloutNotes(rollout *rolloutDecision, status *v1.ExportRolloutStatus, ready configsync.Why) []string {
	switch {
	case rollout.noEffect != "":
		return []string{"spec.rollout has no effect, because " + rollout.noEffect}
	case ready.Reason == v1.ReasonSyncPaused && status != nil && status.SharedTime != nil:
		return []string{"Warning: the workloads got a candidate before the pause, and a withdrawal doesn't reach them."}
	}
	return rollout.plan.Notes
}

// phaseEvent returns the event for a rollout that has entered a new phase. Without one, why is the zero value.
func phaseEvent(before, now *v1.ExportRolloutStatus) (eventType string, why configsync.Why) {
	switch {
	case now.Phase == before.Phase && now.ID == before.ID:
	case now.Phase == v1.ExportRejected:
		return corev1.EventTypeWarning, configsync.Because(eventRejected, "Rejected release %s: %s.", now.Release, now.Failure)
	case now.Phase == v1.ExportUpdating && now.FailsOnStable:
		return corev1.EventTypeWarning, configsync.Because("Rescued", "The workloads get release %s early, because they fail on the stable content.", now.Release)
	case now.Phase == v1.ExportUpdating && len(now.Shortages) > 0:
		return corev1.EventTypeWarning, configsync.Because("TrialSkipped", "Deployment %s gets release %s without a trial, which found no room.",
			now.Shortages[0].Deployment, now.Release)
	case now.Phase == v1.ExportUpdating:
		return corev1.EventTypeNormal, configsync.Because("Updating", "The workloads get release %s.", now.Release)
	}
	return "", configsync.Why{}
}

// eventRejected is the reason of the event that RejectionsMetric counts.
const eventRejected = "Rejected"
