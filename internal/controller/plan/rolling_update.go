package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// rollout is the state of the rolling update of the cluster's pods.
type rollout struct {
	// verdict is the reason and message of MembersUpdated, which is True if done is set.
	verdict
	done bool
	// next is the pod to restart now, or nil if none may restart.
	next *corev1.Pod
	// idle means that nothing depends on next, so it may restart even during an operation.
	idle bool
	// handOver transfers leadership before the leader's pod restarts. Its operation is nil until it
	// is the leader's turn.
	handOver move
}

// restart returns the step that restarts the next pod, or nil.
func (r rollout) restart() Step {
	if r.next == nil {
		return nil
	}
	return RestartPod{r.next.Name, string(r.next.UID)}
}

// planRollout picks the next outdated pod to restart.
//
// Idle pods restart first, without waiting. Nothing depends on them, and a bad image could otherwise
// block its own fix.
//
// The others restart one at a time: unhealthy members, then followers, and last the leader, after a
// leadership transfer. A pod restarts only if every updated pod is Ready and healthy, and the other
// voters have a quorum without it. Slow voters count towards that quorum, and one of them may be
// updated already if it was stale before, because the update may be their fix.
func planRollout(o *Observed, id identity, v view) rollout {
	set := o.StatefulSet()
	if set == nil || set.Status.ObservedGeneration != set.Generation || set.Status.UpdateRevision == "" {
		return rollout{verdict: verdictf(v1.ReasonNotObserved, "the StatefulSet controller hasn't observed the latest pod template yet")}
	}
	outdated := outdatedPods(o, id, set)
	if len(outdated) == 0 {
		if missing := missingPods(o, id); len(missing) > 0 {
			return rollout{verdict: verdictf(v1.ReasonRollingOut, "waiting for the pods of %s", strings.Join(missing, ", "))}
		}
		return rollout{done: true, verdict: verdictf(v1.ReasonAllMembersUpdated, "all pods match the spec")}
	}
	if ActiveRecovery(o.Cluster) != nil {
		// Leave the outdated pods alone: by them, the recovery recognizes volumes that may have been
		// initialized for the old cluster.
		return rollout{verdict: verdictf(v1.ReasonRollingOut, "outdated pods: %d; the recovery replaces them", len(outdated))}
	}
	lacking := keysLacking(o, sortedNames(o.Reports)...) // A running member may hold the last copy of a key.
	for _, pod := range outdated {
		if lacking.Reason != "" && ContainerRuns(pod) {
			continue
		}
		if pod.DeletionTimestamp == nil && !o.losesVolume(pod.Name) && isIdle(o, id, v, pod) && !shouldSpare(o, id, pod, outdated) {
			next := rolling(pod, outdated)
			next.idle = true
			return next
		}
	}
	progress := verdictf(v1.ReasonRolloutBlocked, "%d of %d pods are outdated", len(outdated), id.members)
	if lacking.Reason != "" {
		progress.Message += "; the rollout is waiting because " + lacking.Message
		return rollout{verdict: progress}
	}
	if blockers := rolloutBlockers(o, id, v, outdated); len(blockers) > 0 {
		return rollout{verdict: describeBlockers(o, blockers, progress)}
	}
	if id.members == 1 && !o.losesVolume(outdated[0].Name) {
		return rolling(outdated[0], outdated)
	}
	if why := v.whyUnsettled(); why != "" {
		progress.Message += "; the rollout is waiting because " + why
		return rollout{verdict: progress}
	}
	for _, pod := range restartOrder(o, v, outdated) {
		if !keepsQuorumWithout(o, v, pod.Name) {
			continue
		}
		if pod.Name == v.leader.Name && len(v.voters()) > 1 {
			return handOver(o, v, pod, progress)
		}
		next := rolling(pod, outdated)
		if o.losesVolume(pod.Name) {
			next.Message += ", whose volume claim was deleted"
		}
		return next
	}
	progress.Message += describeMissingQuorum(o, v, outdated)
	return rollout{verdict: progress}
}

// describeMissingQuorum returns a message suffix for an update that can't spare any outdated pod.
func describeMissingQuorum(o *Observed, v view, outdated []*corev1.Pod) string {
	text := "; restarting any of them would leave no quorum"
	for _, pod := range outdated {
		if o.losesVolume(pod.Name) {
			text += "; the volume claim of " + pod.Name + " is being deleted, and its data is lost with the pod"
		}
	}
	op := o.Cluster.Status.Operation
	if op != nil && op.Type == v1.OperationScaleOut && len(v.voters()) < 3 && isBlockedNewPod(o, v, op.Target) {
		text += "; make room for " + op.Target + ", or set spec.replicas back to 1 until the update is done"
	}
	return text
}

// keepsQuorumWithout reports whether the healthy and the slow voters are a quorum without a member.
func keepsQuorumWithout(o *Observed, v view, name string) bool {
	remaining := v.countHealthyVoters(name)
	for _, slow := range v.slowVoters(o) {
		if slow != name {
			remaining++
		}
	}
	return remaining >= resources.Quorum(int32(len(v.voters())))
}

func rolling(next *corev1.Pod, outdated []*corev1.Pod) rollout {
	return rollout{next: next, verdict: verdictf(v1.ReasonRollingOut, "outdated pods: %d; replacing %s", len(outdated), next.Name)}
}

// isIdle reports whether neither clients nor the quorum depend on a pod. That is so if its container
// isn't running. A running pod must be unready, and also either:
//
//   - there is a leader, and it doesn't hear from the pod, or
//   - there is no leader, and nothing suggests one that the operator can't reach.
func isIdle(o *Observed, id identity, v view, pod *corev1.Pod) bool {
	switch {
	case !ContainerRuns(pod):
		return true
	case PodReady(pod):
		return false
	case v.leader == nil:
		return (v.followed == "" || v.followed == v.claimant) && !v.couldHaveLeader(id.members) && !o.LeaderSeenLately
	}
	limit := contactLimit(o, v.leader)
	return !slices.ContainsFunc(v.leader.Members, func(member admin.Member) bool {
		return member.Name == pod.Name && heardInTime(v.leader, member, limit)
	})
}

// shouldSpare reports whether to spare an outdated pod whose container has just exited, because the
// kubelet will restart it. That applies while an updated pod isn't running: the new template may be
// bad, and giving it to this pod too would take two members down.
func shouldSpare(o *Observed, id identity, pod *corev1.Pod, outdated []*corev1.Pod) bool {
	status := nodeContainerStatus(pod)
	if status == nil || status.State.Running != nil || lastTermination(status) == nil || podTrouble(pod).Reason != v1.ReasonMemberNotReady {
		return false
	}
	for ordinal := range id.members {
		updated := o.Pods[resources.PodName(o.Cluster.Name, ordinal)]
		if updated != nil && !slices.Contains(outdated, updated) && !ContainerRuns(updated) {
			return true
		}
	}
	return false
}

// describeBlockers extends a verdict with the members that the rolling update waits for. Its reason is
// alarming only if one of them can't start, or has exceeded memberReadyTimeoutSeconds.
func describeBlockers(o *Observed, blockers []string, progress verdict) verdict {
	var late []string
	limit := time.Duration(o.Cluster.Spec.Update.MemberReadyTimeoutSeconds) * time.Second
	for _, name := range blockers {
		if pod := o.Pods[name]; pod != nil && pod.DeletionTimestamp == nil && o.Now.Sub(troubleSince(pod)) > limit {
			why := cmp.Or(memberTrouble(o, name).Message, "pod "+name+" is ready, but its member isn't healthy or hasn't caught up with the leader")
			late = append(late, why)
		}
	}
	progress.Message += "; the rollout is waiting for " + strings.Join(blockers, ", ") + " to become healthy"
	isStuck := func(name string) bool { return cannotStart(o, name) || alarming[memberTrouble(o, name).Reason] }
	switch {
	case len(late) > 0:
		progress.Reason = v1.ReasonUpdatedMemberNotReady
		progress.Message += fmt.Sprintf(", which has taken more than %v: %s", limit, strings.Join(late, "; "))
	case !slices.ContainsFunc(blockers, isStuck):
		progress.Reason = v1.ReasonRollingOut
	}
	return progress
}

// troubleSince returns the earliest time at which a pod's current trouble can have begun: its creation,
// or the last change of its Ready condition.
func troubleSince(pod *corev1.Pod) time.Time {
	since := pod.CreationTimestamp.Time
	for _, condition := range pod.Status.Conditions {
		if changed := condition.LastTransitionTime.Time; condition.Type == corev1.PodReady && changed.After(since) {
			since = changed
		}
	}
	return since
}

// outdatedPods returns the pods that need a restart, by ordinal. These have an older template, or a
// claim that is being deleted. The latter need a new volume, and the rolling update picks a moment
// when the quorum can spare them.
//
// It skips pods that the StatefulSet doesn't control, which the operator must not delete. It also
// skips pods beyond the member count, which the StatefulSet deletes itself.
func outdatedPods(o *Observed, id identity, set *appsv1.StatefulSet) []*corev1.Pod {
	var pods []*corev1.Pod
	for ordinal := range id.members {
		pod := o.Pods[resources.PodName(o.Cluster.Name, ordinal)]
		if pod != nil && metav1.IsControlledBy(pod, set) && (hasOldTemplate(pod, set) || o.losesVolume(pod.Name)) {
			pods = append(pods, pod)
		}
	}
	return pods
}

func hasOldTemplate(pod *corev1.Pod, set *appsv1.StatefulSet) bool {
	return pod.Labels[appsv1.ControllerRevisionHashLabelKey] != set.Status.UpdateRevision
}

func missingPods(o *Observed, id identity) []string {
	var names []string
	for ordinal := range id.members {
		if name := resources.PodName(o.Cluster.Name, ordinal); o.Pods[name] == nil {
			names = append(names, name)
		}
	}
	return names
}

// rolloutBlockers returns the members that the next restart must wait for: those whose pod is
// missing or terminating, and updated ones that aren't Ready and healthy yet. It skips blocked new pods.
func rolloutBlockers(o *Observed, id identity, v view, outdated []*corev1.Pod) []string {
	var names []string
	for ordinal := range id.members {
		name := resources.PodName(o.Cluster.Name, ordinal)
		if isBlockedNewPod(o, v, name) {
			continue
		}
		pod := o.Pods[name]
		replaced := pod != nil && !slices.Contains(outdated, pod)
		awaited := replaced && !v.isReadyAndHealthy(o, name)
		if pod == nil || pod.DeletionTimestamp != nil || awaited {
			names = append(names, name)
		}
	}
	// One slow voter's fix may need the other members' update too. Two suggest a bad template, and so
	// does one that was current before its update.
	if len(names) == 1 && o.wasStaleBeforeUpdate(names[0]) && slices.Contains(v.slowVoters(o), names[0]) {
		return nil
	}
	return names
}

// restartOrder sorts outdated pods: unready or unhealthy members, then followers, then the leader.
func restartOrder(o *Observed, v view, outdated []*corev1.Pod) []*corev1.Pod {
	rank := func(pod *corev1.Pod) int {
		switch {
		case pod.Name == v.leader.Name:
			return 2
		case v.isReadyAndHealthy(o, pod.Name):
			return 1
		default:
			return 0
		}
	}
	order := slices.Clone(outdated)
	slices.SortStableFunc(order, func(a, b *corev1.Pod) int { return rank(a) - rank(b) })
	return order
}

// handOver transfers leadership before the leader's pod restarts. Deleting a leader's pod would cut
// off its requests in flight, and may force an election.
//
// The pod stays until another member reports that it leads with a quorum. The journal records when
// the transfer began, so an operator restart doesn't reset the timeout.
func handOver(o *Observed, v view, pod *corev1.Pod, progress verdict) rollout {
	nextLeaders := successors(o, v)
	if len(nextLeaders) == 0 {
		progress.Message += "; the next pod is the leader " + pod.Name + ", but no other voter is healthy enough to take over"
		return rollout{verdict: progress}
	}
	op := &v1.Operation{
		Type: v1.OperationRollOut, Step: v1.StepTransferLeadership,
		Target: pod.Name, TargetMemberID: v.leader.MemberID, PodUID: string(pod.UID),
	}
	why := verdictf(v1.ReasonRollingOut, "%s is transferring leadership before its pod is replaced", pod.Name)
	// After each timeout, try the next successor.
	limit := time.Duration(max(1, o.Cluster.Spec.Update.LeaderTransferTimeoutSeconds)) * time.Second
	turn := 0
	if journal := o.Cluster.Status.Operation; SameOperation(op, journal) {
		turn = int(max(0, o.Now.Sub(journal.StartedTime.Time)) / limit)
	}
	if turn > 0 {
		why = verdictf(v1.ReasonLeaderTransferFailed, "%s didn't transfer leadership within %v; the operator keeps its pod and retries", pod.Name, limit)
	}
	nextLeader := nextLeaders[turn%len(nextLeaders)]
	return rollout{verdict: why, handOver: move{
		verdict: why, operation: op, step: TransferLeadership{v.leader.Name, nextLeader.MemberID},
	}}
}

// successors returns the voters that could take over as leader. It sorts them by match index,
// highest first, and then by name.
func successors(o *Observed, v view) []admin.Member {
	nextLeaders := slices.DeleteFunc(v.voters(), func(voter admin.Member) bool {
		return voter.MemberID == v.leader.MemberID || !v.healthy[voter.MemberID] || !PodReady(o.Pods[voter.Name])
	})
	slices.SortFunc(nextLeaders, func(a, b admin.Member) int {
		return cmp.Or(cmp.Compare(b.MatchIndex, a.MatchIndex), cmp.Compare(a.Name, b.Name))
	})
	return nextLeaders
}
