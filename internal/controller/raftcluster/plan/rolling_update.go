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
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// rollingUpdate is the state of the rolling update of the cluster's pods. The operator restarts an outdated pod
// by deleting it, and the StatefulSet recreates it from the current template.
type rollingUpdate struct {
	// why is the reason and message of MembersUpdated, which is True if done is set.
	why  explanation
	done bool
	// next is the pod to restart now, or nil if none may restart.
	next *corev1.Pod
	// nextIsUnused means that neither clients nor the quorum depend on next. It may then restart even during a
	// membership operation.
	nextIsUnused bool
	// leaderTransfer transfers leadership before the leader's pod restarts. Its operation is nil until it
	// is the leader's turn.
	leaderTransfer memberAction
}

// restart returns the step that restarts the next pod, or nil.
func (r rollingUpdate) restart() Step {
	if r.next == nil {
		return nil
	}
	return RestartPod{Name: r.next.Name, UID: string(r.next.UID)}
}

// planRollingUpdate picks the next outdated pod to restart.
//
// Pods on which neither clients nor the quorum depend restart first and without waiting. Otherwise a pod that
// crashes on a bad image would block the update that corrects the image.
//
// The others restart one at a time: unhealthy members, then followers, and last the leader, after a leadership
// transfer. A pod restarts only if the updated pods have recovered (updateBlockers), and the other voters have a
// quorum without it.
func planRollingUpdate(o *Observed, id identity, view raftView) rollingUpdate {
	set := o.StatefulSet()
	if !hasObservedTemplate(set) {
		return rollingUpdate{
			why: explainf(v1.ReasonNotObserved, "the StatefulSet controller hasn't observed the latest pod template yet"),
		}
	}
	outdated := outdatedPods(o, id, set)
	if len(outdated) == 0 {
		if missing := missingPods(o, id); len(missing) > 0 {
			return rollingUpdate{
				why: explainf(v1.ReasonRollingOut, "waiting for the pods of %s", strings.Join(missing, ", ")),
			}
		}
		return rollingUpdate{done: true, why: explainf(v1.ReasonAllMembersUpdated, "all pods match the spec")}
	}
	if ActiveRecovery(o.Cluster) != nil {
		// Leave the outdated pods alone: the recovery uses them to recognize volumes that may have been
		// initialized for the old cluster.
		return rollingUpdate{
			why: explainf(v1.ReasonRollingOut, "outdated pods: %d; the recovery replaces them", len(outdated)),
		}
	}
	// If the Secret lacks an encryption key, a running member may hold the last copy of it. No running pod
	// restarts then.
	keyProblem := checkAllEncryptionKeys(o)
	keyMissing := keyProblem.Reason != ""
	for _, pod := range outdated {
		if keyMissing && ContainerRuns(pod) {
			continue
		}
		if mayRestartAtOnce(o, id, view, pod, outdated) {
			next := restartNext(pod, outdated)
			next.nextIsUnused = true
			return next
		}
	}

	// From here on, blocked is the start of the explanation in case no pod may restart.
	blocked := explainf(v1.ReasonRolloutBlocked, "%d of %d pods are outdated", len(outdated), id.podCount)
	if keyMissing {
		blocked.Message += "; the rollout is waiting because " + keyProblem.Message
		return rollingUpdate{why: blocked}
	}
	if blockers := updateBlockers(o, id, view, outdated); len(blockers) > 0 {
		return rollingUpdate{why: describeBlockers(o, blockers, blocked)}
	}
	if id.podCount == 1 && !o.losesVolume(outdated[0].Name) {
		// A single member has no quorum to preserve, so its update always means downtime.
		return restartNext(outdated[0], outdated)
	}
	if why := view.changeBlockedReason(); why != "" {
		blocked.Message += "; the rollout is waiting because " + why
		return rollingUpdate{why: blocked}
	}
	return restartKeepingQuorum(o, view, outdated, blocked)
}

// hasObservedTemplate reports whether the StatefulSet exists, and its controller has seen the latest pod template.
func hasObservedTemplate(set *appsv1.StatefulSet) bool {
	return set != nil && set.Status.ObservedGeneration == set.Generation && set.Status.UpdateRevision != ""
}

// mayRestartAtOnce reports whether an outdated pod may restart without a check of the quorum.
func mayRestartAtOnce(o *Observed, id identity, view raftView, pod *corev1.Pod, outdated []*corev1.Pod) bool {
	if pod.DeletionTimestamp != nil {
		return false
	}
	if o.losesVolume(pod.Name) {
		return false // Its PVC is being deleted, so a restart destroys its data, even if the pod is unused.
	}
	return isUnused(o, id, view, pod) && !awaitsKubeletRestart(o, id, pod, outdated)
}

// restartKeepingQuorum picks the first pod in restartOrder that the quorum can spare. If there is none, it adds
// the cause to blocked.
func restartKeepingQuorum(o *Observed, view raftView, outdated []*corev1.Pod, blocked explanation) rollingUpdate {
	for _, pod := range restartOrder(o, view, outdated) {
		if !keepsQuorumWithout(o, view, pod.Name) {
			continue
		}
		if pod.Name == view.leader.Name && len(view.voters()) > 1 {
			return planLeaderTransfer(o, view, pod, blocked)
		}
		next := restartNext(pod, outdated)
		if o.losesVolume(pod.Name) {
			next.why.Message += ", whose volume claim was deleted"
		}
		return next
	}
	blocked.Message += describeMissingQuorum(o, view, outdated)
	return rollingUpdate{why: blocked}
}

// describeMissingQuorum returns a message suffix for an update that can't restart any outdated pod safely.
func describeMissingQuorum(o *Observed, view raftView, outdated []*corev1.Pod) string {
	text := "; restarting any of them would leave no quorum"
	for _, pod := range outdated {
		if o.losesVolume(pod.Name) {
			text += "; the volume claim of " + pod.Name + " is being deleted, and its data is lost with the pod"
		}
	}
	// A scale-out from one member can get stuck at two voters, and neither can restart without losing the
	// quorum.
	op := o.Cluster.Status.Operation
	scalingOut := op != nil && op.Type == v1.OperationScaleOut
	if scalingOut && len(view.voters()) < 3 && isBlockedNewPod(o, view, op.Target) {
		text += "; make room for " + op.Target + ", or set spec.replicas back to 1 until the update is done"
	}
	return text
}

// keepsQuorumWithout reports whether the other voters can commit while a member is down. Besides the healthy
// voters, it counts those that are stale (they can't confirm that their state is current), but still
// acknowledge entries and hold all committed ones.
func keepsQuorumWithout(o *Observed, view raftView, name string) bool {
	remaining := view.countHealthyVotersExcept(name)
	for _, stale := range view.staleCommittingVoters(o) {
		if stale != name {
			remaining++
		}
	}
	return remaining >= view.quorum()
}

// restartNext returns the rolling update that restarts the given pod now.
func restartNext(next *corev1.Pod, outdated []*corev1.Pod) rollingUpdate {
	return rollingUpdate{
		next: next,
		why:  explainf(v1.ReasonRollingOut, "outdated pods: %d; replacing %s", len(outdated), next.Name),
	}
}

// isUnused reports whether neither clients nor the quorum depend on a pod. That is so if its container
// isn't running. A running pod must be unready, and also either:
//
//   - there is a leader, and it doesn't hear from the pod, or
//   - there is no leader, and nothing suggests a leader that the operator can't reach.
func isUnused(o *Observed, id identity, view raftView, pod *corev1.Pod) bool {
	switch {
	case !ContainerRuns(pod):
		return true
	case PodReady(pod):
		return false
	case view.leader == nil:
		leaderMayExist := view.followedLeaderMayHaveQuorum() || view.couldHaveLeader(id.podCount) || o.LeaderSeenLately
		return !leaderMayExist
	}
	limit := contactLimit(o, view.leader)
	return !slices.ContainsFunc(view.leader.Members, func(member admin.Member) bool {
		return member.Name == pod.Name && isRecentlyActive(view.leader, member, limit)
	})
}

// awaitsKubeletRestart reports whether to keep an outdated pod whose container has just exited, because the
// kubelet will restart it. That applies while an updated pod isn't running: the new template may be
// bad, and giving it to this pod too would take two members down.
func awaitsKubeletRestart(o *Observed, id identity, pod *corev1.Pod, outdated []*corev1.Pod) bool {
	status := nodeContainerStatus(pod)
	exited := status != nil && status.State.Running == nil && lastTermination(status) != nil
	if !exited {
		return false
	}
	if podProblem(pod).Reason != v1.ReasonMemberNotReady {
		return false // The pod has a lasting problem, such as a crash loop.
	}
	for ordinal := range id.podCount {
		updated := o.Pods[resources.PodName(o.Cluster.Name, ordinal)]
		if updated != nil && !slices.Contains(outdated, updated) && !ContainerRuns(updated) {
			return true
		}
	}
	return false
}

// describeBlockers extends blocked with the members that the rolling update waits for, and chooses its reason:
//
//   - UpdatedMemberNotReady if one of them has exceeded memberReadyTimeoutSeconds;
//   - the caller's RolloutBlocked if one can't start, or has a problem that won't go away by itself;
//   - otherwise RollingOut, because such a wait is normal.
func describeBlockers(o *Observed, blockers []string, blocked explanation) explanation {
	var late []string
	limit := time.Duration(o.Cluster.Spec.Update.MemberReadyTimeoutSeconds) * time.Second
	for _, name := range blockers {
		if pod := o.Pods[name]; !isGoneOrTerminating(pod) && o.Now.Sub(problemSince(pod)) > limit {
			why := cmp.Or(memberProblem(o, name).Message,
				"pod "+name+" is ready, but its member isn't healthy or hasn't caught up with the leader")
			late = append(late, why)
		}
	}
	blocked.Message += "; the rollout is waiting for " + strings.Join(blockers, ", ") + " to become healthy"
	isStuck := func(name string) bool { return cannotStart(o, name) || lastingProblems[memberProblem(o, name).Reason] }
	switch {
	case len(late) > 0:
		blocked.Reason = v1.ReasonUpdatedMemberNotReady
		blocked.Message += fmt.Sprintf(", which has taken more than %v: %s", limit, strings.Join(late, "; "))
	case !slices.ContainsFunc(blockers, isStuck):
		blocked.Reason = v1.ReasonRollingOut
	}
	return blocked
}

// problemSince returns the earliest time at which a pod's current problem can have begun: its creation,
// or the last change of its Ready condition.
func problemSince(pod *corev1.Pod) time.Time {
	since := pod.CreationTimestamp.Time
	for _, condition := range pod.Status.Conditions {
		if changed := condition.LastTransitionTime.Time; condition.Type == corev1.PodReady && changed.After(since) {
			since = changed
		}
	}
	return since
}

// outdatedPods returns the pods that need a restart, by ordinal. These have an older template, or a
// PVC that is being deleted. The latter need a new volume, and the rolling update picks a moment
// when the quorum can spare them.
//
// It skips pods that the StatefulSet doesn't control, which the operator must not delete. It also
// skips pods beyond the member count, which the StatefulSet deletes itself.
func outdatedPods(o *Observed, id identity, set *appsv1.StatefulSet) []*corev1.Pod {
	var pods []*corev1.Pod
	for ordinal := range id.podCount {
		pod := o.Pods[resources.PodName(o.Cluster.Name, ordinal)]
		if pod == nil || !metav1.IsControlledBy(pod, set) {
			continue
		}
		if hasOldTemplate(pod, set) || o.losesVolume(pod.Name) {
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
	for ordinal := range id.podCount {
		if name := resources.PodName(o.Cluster.Name, ordinal); o.Pods[name] == nil {
			names = append(names, name)
		}
	}
	return names
}

// updateBlockers returns the members that the next restart must wait for: those whose pod is missing or
// terminating, and updated ones that aren't Ready and healthy yet. It skips a pod that hasn't joined and can't
// start, because the outdated pods may hold the quota or capacity that it needs.
func updateBlockers(o *Observed, id identity, view raftView, outdated []*corev1.Pod) []string {
	var names []string
	for ordinal := range id.podCount {
		name := resources.PodName(o.Cluster.Name, ordinal)
		if isBlockedNewPod(o, view, name) {
			continue
		}
		pod := o.Pods[name]
		replaced := pod != nil && !slices.Contains(outdated, pod)
		recovering := replaced && !view.isReadyAndHealthy(o, name)
		if isGoneOrTerminating(pod) || recovering {
			names = append(names, name)
		}
	}
	// A voter that is stale but still helps to commit may recover only once the other members are updated too,
	// so waiting for it might never end. The update continues if that voter is the only blocker, and was already
	// stale before its own update. Two blockers, or a member that became stale with its update, suggest a bad
	// template instead.
	if len(names) == 1 && o.wasStaleBeforeUpdate(names[0]) && slices.Contains(view.staleCommittingVoters(o), names[0]) {
		return nil
	}
	return names
}

// restartOrder sorts outdated pods: unready or unhealthy members, then followers, then the leader.
func restartOrder(o *Observed, view raftView, outdated []*corev1.Pod) []*corev1.Pod {
	rank := func(pod *corev1.Pod) int {
		switch {
		case pod.Name == view.leader.Name:
			return 2
		case view.isReadyAndHealthy(o, pod.Name):
			return 1
		default:
			return 0
		}
	}
	order := slices.Clone(outdated)
	slices.SortStableFunc(order, func(a, b *corev1.Pod) int { return rank(a) - rank(b) })
	return order
}

// planLeaderTransfer transfers leadership before the leader's pod restarts. Deleting a leader's pod would cut
// off its requests in flight, and may force an election.
//
// The pod stays until another member reports that it leads with a quorum. status.operation records when
// the transfer began, so an operator restart doesn't reset the timeout.
func planLeaderTransfer(o *Observed, view raftView, pod *corev1.Pod, blocked explanation) rollingUpdate {
	nextLeaders := rollingUpdateSuccessors(o, view)
	if len(nextLeaders) == 0 {
		blocked.Message += "; the next pod is the leader " + pod.Name + ", but no other voter is healthy enough to take over"
		return rollingUpdate{why: blocked}
	}
	op := &v1.Operation{
		Type:           v1.OperationRollOut,
		Step:           v1.StepTransferLeadership,
		Target:         pod.Name,
		TargetMemberID: view.leader.MemberID,
		PodUID:         string(pod.UID),
	}
	why := explainf(v1.ReasonRollingOut, "%s is transferring leadership before its pod is replaced", pod.Name)
	// After each timeout, try the next successor.
	limit := time.Duration(max(1, o.Cluster.Spec.Update.LeaderTransferTimeoutSeconds)) * time.Second
	attempt := 0
	if recordedOp := o.Cluster.Status.Operation; SameOperation(op, recordedOp) {
		elapsed := max(0, o.Now.Sub(recordedOp.StartedTime.Time))
		attempt = int(elapsed / limit)
	}
	if attempt > 0 {
		why = explainf(v1.ReasonLeaderTransferFailed, "%s didn't transfer leadership within %v; the operator keeps its pod and retries",
			pod.Name, limit)
	}
	nextLeader := nextLeaders[attempt%len(nextLeaders)]
	transfer := memberAction{
		why:       why,
		operation: op,
		step:      TransferLeadership{Leader: view.leader.Name, Successor: nextLeader.MemberID},
	}
	return rollingUpdate{why: why, leaderTransfer: transfer}
}

// rollingUpdateSuccessors returns the voters that could take over as leader. It sorts them by match index,
// highest first, and then by name.
func rollingUpdateSuccessors(o *Observed, view raftView) []admin.Member {
	nextLeaders := slices.DeleteFunc(view.voters(), func(voter admin.Member) bool {
		return voter.MemberID == view.leader.MemberID || !view.healthy[voter.MemberID] || !PodReady(o.Pods[voter.Name])
	})
	slices.SortFunc(nextLeaders, func(a, b admin.Member) int {
		return cmp.Or(cmp.Compare(b.MatchIndex, a.MatchIndex), cmp.Compare(a.Name, b.Name))
	})
	return nextLeaders
}
