package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// messageBytesMax bounds a condition's message. An API server's refusal can quote
// a whole object.
const messageBytesMax = 1024

// conditionsOf derives all conditions from what was seen and decided.
func conditionsOf(o *Observed, plan Plan) []metav1.Condition {
	keep := func(now metav1.Condition) metav1.Condition { return now }
	if isMomentary(o, plan) {
		keep = func(now metav1.Condition) metav1.Condition { return steady(o, now) }
	}
	available := keep(available(o, plan))
	ready := condition(v1.ConditionMembersReady, membersReady(o, plan.identity), v1.ReasonAllMembersReady)
	updated := condition(v1.ConditionMembersUpdated, plan.rollout.verdict, v1.ReasonAllMembersUpdated)
	if updated.Reason == "" { // the plan ended before it came to the pods
		updated = condition(v1.ConditionMembersUpdated, notChecked(v1.ReasonNotObserved, "pods"), v1.ReasonAllMembersUpdated)
	}
	if updated.Reason == v1.ReasonNotObserved {
		updated.Status = metav1.ConditionUnknown
	}
	stalled, stable := stalledCondition(plan), keep(membershipStable(plan))
	if o.Cluster.Spec.ReconcilePolicy == v1.ReconcilePaused {
		updated, stable = held(updated, v1.ReasonRolloutPaused), held(stable, v1.ReasonMembershipPaused)
	}
	secured := tlsReady(o, plan.identity)
	parts := []metav1.Condition{available, keysPresent(o), readersServed(o, plan), ready, updated, stable}
	if !alarming[ready.Reason] { // pods come and go while others are added or replaced
		parts = []metav1.Condition{available, keysPresent(o), readersServed(o, plan), updated, stable, ready}
	}
	if o.UsesTLS() {
		parts = append(parts, secured)
	}
	configured := keep(storeConfigured(o, plan))
	parts = append(parts, configured)
	volumes := volumesReady(o, plan.identity)
	volumes.Message += goingWithCluster(o)
	conditions := []metav1.Condition{
		summary(stalled, parts...),
		available,
		ready,
		updated,
		stable,
		secured,
		condition(v1.ConditionVolumesReady, volumes, v1.ReasonAllVolumesBound),
		keep(quorumAtRisk(o, plan)),
		configured,
		keep(capacityAtRisk(o, plan)),
		keep(reconcilingCondition(plan)),
		stalled,
		pausedCondition(o),
		keep(accessGuarded(o, plan)),
	}
	if o.UsesIdentity() {
		conditions = append(conditions, keep(identityReady(o, plan)))
	}
	if o.Cluster.Spec.Backup != nil {
		conditions = append(conditions, backupsCurrent(o, plan))
	}
	if o.Cluster.Spec.Encryption != nil {
		conditions = append(conditions, encryptionCurrent(o, plan))
	}
	if len(o.BundleNamespaces()) > 0 {
		conditions = append(conditions, bundlesCurrent(o))
	}
	if summary := &conditions[0]; summary.Status == metav1.ConditionTrue {
		summary.Message += remainingWarnings(conditions[1:])
	}
	for i := range conditions {
		conditions[i].ObservedGeneration = o.Cluster.Generation
		conditions[i].Message = shorten(conditions[i].Message, messageBytesMax)
	}
	return conditions
}

// remainingWarnings names the conditions that need attention in a Ready cluster.
func remainingWarnings(conditions []metav1.Condition) (text string) {
	for _, c := range conditions {
		if isAlarming(c) {
			text += "; see " + c.Type + " for " + c.Reason
		}
	}
	return text
}

// condition is True when the verdict's reason is the good one.
func condition(kind string, told verdict, good string) metav1.Condition {
	return withStatus(kind, told, truth(told.Reason == good))
}

func withStatus(kind string, told verdict, status metav1.ConditionStatus) metav1.Condition {
	return metav1.Condition{Type: kind, Status: status, Reason: told.Reason, Message: told.Message}
}

func truth(is bool) metav1.ConditionStatus {
	if is {
		return metav1.ConditionTrue
	}
	return metav1.ConditionFalse
}

// held is a condition while the operator changes nothing: what it is False for stays
// undone. What can't be told is told as ever.
func held(c metav1.Condition, reason string) metav1.Condition {
	if c.Status != metav1.ConditionFalse {
		return c
	}
	return withStatus(c.Type, verdictf(reason, "spec.reconcilePolicy is Paused; pending: %s", c.Message), metav1.ConditionFalse)
}

// summary is Ready: not stalled, and all parts True. The first part that isn't
// gives the reason.
func summary(stalled metav1.Condition, parts ...metav1.Condition) metav1.Condition {
	if stalled.Status == metav1.ConditionTrue {
		return withStatus(v1.ConditionReady, verdict{stalled.Reason, stalled.Message}, metav1.ConditionFalse)
	}
	for _, part := range parts {
		if part.Status != metav1.ConditionTrue {
			return withStatus(v1.ConditionReady, verdict{part.Reason, part.Message}, part.Status)
		}
	}
	return withStatus(v1.ConditionReady, verdictf(v1.ReasonAllGood, "the members match the spec"), metav1.ConditionTrue)
}

// available judges by the members' own words: see [v1.ConditionAvailable].
func available(o *Observed, plan Plan) metav1.Condition {
	told := func(status metav1.ConditionStatus, reason, format string, args ...any) metav1.Condition {
		return withStatus(v1.ConditionAvailable, verdictf(reason, format, args...), status)
	}
	running := slices.ContainsFunc(sortedNames(o.Pods), func(name string) bool { return ContainerRuns(o.Pods[name]) })
	switch v := plan.view; {
	case v.leader != nil:
		return told(metav1.ConditionTrue, v1.ReasonLeaderHasQuorum, "%s is the leader and has a quorum%s", v.leader.Name, ignoredRestore(o)+waitingReaders(o, plan))
	case restorePhase(o, plan) == resources.RestorePending:
		return withStatus(v1.ConditionAvailable, restoreVerdict(o, plan), metav1.ConditionFalse)
	case !plan.identity.bootstrapped && keysLacking(o).Reason != "":
		return told(metav1.ConditionFalse, v1.ReasonBootstrapping, "no member can start, because %s", keysLacking(o).Message)
	case !plan.identity.bootstrapped:
		return told(metav1.ConditionFalse, v1.ReasonBootstrapping, "the operator hasn't seen a leader yet%s%s", missingForFirst(o, plan.identity.members), refusal(o))
	case !running:
		return told(metav1.ConditionFalse, v1.ReasonNoMemberRuns, "no pod is running; see the MembersReady condition")
	case ActiveRecovery(o.Cluster) != nil:
		return told(metav1.ConditionFalse, v1.ReasonNoLeader, "%s is not yet the leader of the recovered cluster", o.Cluster.Status.Operation.Target)
	case v.followed != "" && v.followed != v.claimant:
		return told(metav1.ConditionUnknown, v1.ReasonLeaderUnreachable,
			"members follow %s, but the operator gets no leader status from it on port %d%s", v.followed, resources.PortOps, refusal(o))
	case v.couldHaveLeader(plan.identity.members):
		return told(metav1.ConditionUnknown, v1.ReasonMembersUnreachable,
			"%d pods are running but don't answer the operator on port %d; they may have a leader%s", v.silent, resources.PortOps, refusal(o))
	case v.claimant != "":
		return told(metav1.ConditionFalse, v1.ReasonQuorumLost, "leader %s lost contact with %s, so it has no quorum%s",
			v.claimant, strings.Join(outOfTouch(o, v.claimant), ", "), describeCandidates(o, plan.identity.clusterID))
	default:
		return told(metav1.ConditionFalse, v1.ReasonNoLeader, "%d members answer, but none has a leader%s", v.answers,
			describeCandidates(o, plan.identity.clusterID))
	}
}

// missingForFirst names, in words to end a message with, the members that don't answer
// yet: the first leader needs them all.
func missingForFirst(o *Observed, members int32) string {
	var silent []string
	for ordinal := range members {
		if name := resources.PodName(o.Cluster.Name, ordinal); o.Reports[name].Status == nil {
			silent = append(silent, name)
		}
	}
	if len(silent) == 0 {
		return ""
	}
	return fmt.Sprintf("; the first election needs all %d members, and the operator gets no answer from %s", members, strings.Join(silent, ", "))
}

// refusal tells, in words to end a message with, why a member that was asked
// didn't answer, as far as that stays the same while it lasts.
func refusal(o *Observed) string {
	for _, name := range sortedNames(o.Reports) {
		var problem *admin.Problem
		var missing NoTokenError
		switch err := o.Reports[name].Err; {
		case errors.As(err, &missing):
			return ": " + missing.Error()
		case errors.As(err, &problem):
			return ": " + fmt.Sprintf("%s refuses the operator: %s (%s)", name, problem.Title, problem.Code)
		}
	}
	return ""
}

// troubleOrder is the order in which reasons of MembersReady matter.
var troubleOrder = []string{
	v1.ReasonImagePullFailed, v1.ReasonPodRejected, v1.ReasonCrashLooping, v1.ReasonUnschedulable,
	v1.ReasonAwaitingAdd, v1.ReasonMemberRemoved, v1.ReasonPodMissing, v1.ReasonMemberNotReady,
}

// membersReady gives the reason that matters most and all members' troubles.
func membersReady(o *Observed, id identity) verdict {
	var worst string
	var messages []string
	for ordinal := range id.members {
		name := resources.PodName(o.Cluster.Name, ordinal)
		trouble := memberTrouble(o, name)
		if trouble.Reason == "" {
			continue
		}
		messages = append(messages, trouble.Message)
		if worst == "" || slices.Index(troubleOrder, trouble.Reason) < slices.Index(troubleOrder, worst) {
			worst = trouble.Reason
		}
	}
	if worst == "" {
		return verdictf(v1.ReasonAllMembersReady, "the pods of all %d members are ready", id.members)
	}
	if advice := oomAdvice(o); advice != "" {
		messages = slices.Insert(messages, 0, advice) // first, because a long message is cut
	}
	return verdict{worst, strings.Join(messages, "; ")}
}

// memberTrouble says why a member isn't ready, with no reason when it is.
func memberTrouble(o *Observed, name string) verdict {
	pod := o.Pods[name]
	status := o.Reports[name].Status
	switch {
	case pod == nil:
		return verdictf(v1.ReasonPodMissing, "%s has no pod%s", name, warnings(o, []string{name}))
	case podReady(pod):
		return verdict{}
	}
	trouble := podTrouble(pod)
	switch {
	case trouble.Reason != v1.ReasonMemberNotReady:
		return trouble
	case status == nil:
		trouble.Message += warnings(o, []string{name})
		return trouble
	}
	switch {
	case o.isTarget(name) && (status.State == admin.StateAwaitingAdd || status.State == admin.StateRemoved):
		return verdictf(v1.ReasonMemberNotReady, "%s is being added or removed", name)
	// A faulty member may wait with an empty log, too, and was never a newcomer.
	case status.State == admin.StateAwaitingAdd && !status.Faulty:
		return verdictf(v1.ReasonAwaitingAdd, "%s has an empty volume and is waiting to be added to the cluster", name)
	case status.State == admin.StateRemoved:
		return verdictf(v1.ReasonMemberRemoved, "%s was removed from the cluster", name)
	case !slices.Contains(knownStates, status.State):
		trouble.Message += fmt.Sprintf(": it is in the state %q, which this operator doesn't know", status.State)
	}
	if status.NotReadyReason != "" {
		trouble.Message += ": " + status.NotReadyReason
	}
	return trouble
}

// knownStates are the stages of a member's life that this operator has heard of.
var knownStates = []admin.State{
	admin.StateInitial, admin.StateAwaitingAdd, admin.StateAwaitingRestore, admin.StateRunning, admin.StateRemoved, admin.StateStopping,
}

func volumesReady(o *Observed, id identity) verdict {
	var pending, missing, lost, going []string
	for ordinal := range id.members {
		name := resources.ClaimName(o.Cluster.Name, ordinal)
		switch claim := o.Claims[name]; {
		case claim == nil:
			missing = append(missing, name)
		case claim.DeletionTimestamp != nil:
			going = append(going, name)
		case claim.Status.Phase == corev1.ClaimLost:
			lost = append(lost, name)
		case claim.Status.Phase != corev1.ClaimBound:
			pending = append(pending, name)
		}
	}
	late := classUnchangeable(o, id)
	switch {
	case len(lost) > 0:
		return verdictf(v1.ReasonVolumeLost, "claim %s lost its volume. If the other members have a quorum, delete the claim and its pod to replace the member", strings.Join(lost, ", "))
	case len(missing) > 0:
		return verdictf(v1.ReasonVolumeMissing, "volume claim %s doesn't exist", strings.Join(missing, ", "))
	case len(going) > 0:
		return verdictf(v1.ReasonVolumeMissing, "claim %s is being deleted and stays until its pod has stopped", strings.Join(going, ", "))
	case late.Reason != "":
		return late
	case len(pending) > 0:
		return verdictf(v1.ReasonVolumePending, "claim %s is waiting for a volume%s%s", strings.Join(pending, ", "), ofClass(o.Cluster.Spec.Storage.StorageClassName), warnings(o, pending))
	}
	if growing := volumesGrowing(o, id.members); growing.Reason != "" {
		return growing
	}
	return verdictf(v1.ReasonAllVolumesBound, "all %d volume claims are bound", id.members)
}

// warnings are the words of the events about claims or pods, to end a message with.
func warnings(o *Observed, names []string) string { return detailsOf(o.Warnings, names) }

// detailsOf ends a message with the words about some names, each once.
func detailsOf(about map[string]string, names []string) string {
	var words []string
	for _, name := range names {
		if told := about[name]; told != "" && !slices.Contains(words, told) {
			words = append(words, told)
		}
	}
	if len(words) == 0 {
		return ""
	}
	return ": " + strings.Join(words, "; ")
}

func membershipStable(plan Plan) metav1.Condition {
	told := plan.move.verdict
	if told.Reason == "" { // the plan ended before it came to the members
		told = notChecked(v1.ReasonMembershipUnknown, "members")
	}
	stable := condition(v1.ConditionMembershipStable, told, v1.ReasonMembershipComplete)
	if told.Reason == v1.ReasonMembershipUnknown {
		stable.Status = metav1.ConditionUnknown
	}
	return stable
}

// notChecked is told where the plan has ended before it came to something.
func notChecked(reason, what string) verdict {
	return verdictf(reason, "the operator hasn't checked the %s because it doesn't know the cluster ID; see the Reconciling condition", what)
}

func stalledCondition(plan Plan) metav1.Condition {
	if plan.Stalled {
		return withStatus(v1.ConditionStalled, plan.Why, metav1.ConditionTrue)
	}
	return withStatus(v1.ConditionStalled, verdictf(v1.ReasonNotStalled, "nothing blocks the operator"), metav1.ConditionFalse)
}

func reconcilingCondition(plan Plan) metav1.Condition {
	busy := !plan.Stalled && !plan.Settled && plan.Why.Reason != v1.ReasonPausedBySpec
	return withStatus(v1.ConditionReconciling, plan.Why, truth(busy))
}

func pausedCondition(o *Observed) metav1.Condition {
	if o.Cluster.Spec.ReconcilePolicy == v1.ReconcilePaused {
		return withStatus(v1.ConditionPaused, verdictf(v1.ReasonPausedBySpec, "spec.reconcilePolicy is Paused"), metav1.ConditionTrue)
	}
	return withStatus(v1.ConditionPaused, verdictf(v1.ReasonManaged, "spec.reconcilePolicy is Managed"), metav1.ConditionFalse)
}
