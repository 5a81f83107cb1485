package verdict

import (
	"cmp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// bakeCheck is the result of looking at the pods of an open bake.
type bakeCheck struct {
	// failure says why they fail now, or is "". progress describes a workload that hasn't passed.
	failure, progress string
}

// checkBake updates record.Bake, and clears it once the pods have passed. podsRun is set once the workloads have
// replaced their pods.
//
// Bake.Failure stalls the ConfigSet, which pods that may still recover must not do. Clearing it at their recovery would
// be too late, because Helm ends at that very moment. Even after all new pods have worked once, Helm may still wait for
// another resource, such as the database whose restart crashes them.
func (e *Evidence) checkBake(record *v1.ExportDelivery, podsRun bool) (check bakeCheck) {
	last := *record.Bake
	record.Bake.Failure = ""
	record.Bake.Failures = 0
	switch {
	case e.IsUnused && e.IsDeployed && e.IsUndone:
		record.Bake.Failure = "The workload has left the copy before its bake ended, as after kubectl rollout undo."
		return check
	case e.IsUnused:
		record.Bake.Failure = last.Failure
		return check
	case !e.newPodsGetContent():
		return check // Pods that may run other content prove nothing.
	case last.UntilReady && podsRun:
		record.Bake = nil
		return check
	}
	in := trial.BakeInput{
		UntilReady: last.UntilReady, Lapses: last.Pods, Policy: e.Policy, Namespace: e.Namespace, Now: e.Now,
	}
	if e.Status.Rollout != nil {
		in.Habits = e.Status.Rollout.Habits
	}
	unjudged := func(w Workload) bool { return !w.canBake() || w.Observed == nil }
	judged := slices.DeleteFunc(slices.Clone(e.Workloads), unjudged)
	isUpdated := podsRun && len(judged) > 0
	hasUnreadyPod := slices.ContainsFunc(judged, func(w Workload) bool { return !w.Observed.HasAllNewPodsReady() })
	if record.Bake.StartTime == nil && isUpdated && !hasUnreadyPod {
		record.Bake.StartTime = new(metav1.NewTime(e.Now).Rfc3339Copy())
	}
	if record.Bake.StartTime != nil {
		in.FirstReady = record.Bake.StartTime.Time
	}
	hasPassed := isUpdated
	isGivenUp := false
	record.Bake.Pods = nil
	for _, w := range judged {
		result := trial.BakeUntried(w.Observed, in)
		record.Bake.Pods = append(record.Bake.Pods, result.Lapses...)
		check.failure = cmp.Or(check.failure, result.Failure)
		isGivenUp = isGivenUp || w.Observed.HasMissedDeadline
		if !result.HasPassed || w.StalePod != "" {
			hasPassed = false
			check.progress = result.Progress
		}
	}
	if hasPassed {
		markProven(record)
		return bakeCheck{}
	}
	if isGivenUp || wasWithdrawn(record) {
		record.Bake.Failure = check.failure
	}
	return check
}

// stateOfUnusedBake is stateOf for an open bake whose copy was deployed, but is in no pod template. Either the deploy
// hasn't written the workload yet, or the workload has left the copy.
func stateOfUnusedBake(record *v1.ExportDelivery, pods podCheck) (v1.DeliveryState, string) {
	if record.Bake.Failure == "" {
		return v1.DeliveryPending, strings.Join(pods.warnings, " ")
	}
	return v1.DeliveryFailed, record.Bake.Failure + " " + strings.Join(pods.warnings, " ") + " Deploy a fix, or roll back."
}

// describeBake explains a running bake, and anything that keeps it from ending.
func (e *Evidence) describeBake(record *v1.ExportDelivery, check bakeCheck) string {
	message := describeOrigin(record) + " The pods must work for a whole bake. "
	if e.Policy == nil {
		return message + "That can't end until the store answers."
	}
	for _, w := range e.Workloads {
		if w.Observed != nil && w.Observed.IsBlocked(e.Now) {
			return message + check.progress + " " + w.Observed.DescribeUpdate(e.Now)
		}
	}
	return message + check.progress
}

// describeOrigin says what is known about the content of a bake.
func describeOrigin(record *v1.ExportDelivery) string {
	switch {
	case wasWithdrawn(record):
		return "This change had been withdrawn before, but it reached the pods untried with a new pod template."
	case record.Bake.UntilReady && slices.Contains(record.Proven, record.Digest):
		return "These values have worked before."
	case record.Bake.UntilReady && record.TemplateHash == "":
		return "The change went out untried."
	}
	return "The change went out untried with a new pod template."
}
