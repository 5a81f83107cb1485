package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// This file handles members that run without the cluster's current state. A stale member can't confirm that its
// state is current. A forked member has a history that differs from the leader's.

// isStale reports whether the named member reports that it is stale.
func (o *Observed) isStale(name string) bool {
	status := o.Reports[name].Status
	return status != nil && status.Stale
}

// isForked reports whether a member reports that it is forked or, if it doesn't respond, last reported that.
func (o *Observed) isForked(name, memberID string) bool {
	if status := o.Reports[name].Status; status != nil && status.MemberID == memberID {
		return status.Forked
	}
	if o.podResponds(name) {
		return false // The pod runs another member, so this member's volume is gone.
	}
	return slices.ContainsFunc(o.Cluster.Status.Members, func(member v1.MemberStatus) bool {
		return member.MemberID == memberID && member.Forked
	})
}

// podResponds reports whether the named pod's own node sent a status.
func (o *Observed) podResponds(name string) bool {
	return o.ownStatus(name, o.Cluster.Status.ClusterID) != nil
}

// staleCommittingVoters returns the names of the voters that are stale but still help to commit: the leader
// hears from them, and they hold every committed entry.
func (v raftView) staleCommittingVoters(o *Observed) []string {
	var names []string
	for _, voter := range v.voters() {
		holdsLog := voter.MatchIndex >= v.leader.CommitIndex
		if o.isStale(voter.Name) && holdsLog && canAcknowledge(o, v.leader, voter) {
			names = append(names, voter.Name)
		}
	}
	return names
}

// recordStaleBeforeUpdate sets each member's StaleBeforeUpdate. A rolling update must distinguish a member that
// was already stale from a member that the new pod template made stale. So the field follows the member's staleness,
// but is frozen from the deletion of its pod to the end of the update.
func recordStaleBeforeUpdate(o *Observed, id identity, members []v1.MemberStatus) {
	set := o.StatefulSet()
	if set == nil {
		return
	}
	outdated := outdatedPods(o, id, set)
	for i, member := range members {
		pod := o.Pods[member.Name]
		restarting := isGoneOrTerminating(pod)
		// A rolling update is in progress, and has already replaced this pod.
		updated := len(outdated) > 0 && !slices.Contains(outdated, pod)
		if restarting || updated {
			continue
		}
		// A slow member catches up for moments without turning Ready. So clear the field only once its pod is
		// Ready.
		stillUnready := member.StaleBeforeUpdate && !PodReady(pod)
		members[i].StaleBeforeUpdate = o.isStale(member.Name) || stillUnready
	}
}

func (o *Observed) wasStaleBeforeUpdate(name string) bool {
	return slices.ContainsFunc(o.Cluster.Status.Members, func(member v1.MemberStatus) bool {
		return member.Name == name && member.StaleBeforeUpdate
	})
}

// withForkAdvice extends the problem of a forked member that doesn't respond. It adds why the operator doesn't
// replace the member, and how a person can. Any other member's problem is returned unchanged.
func withForkAdvice(o *Observed, name string, problem explanation) explanation {
	wasForked := slices.ContainsFunc(o.Cluster.Status.Members, func(member v1.MemberStatus) bool {
		return member.Name == name && member.Forked
	})
	if !wasForked || o.podResponds(name) {
		return problem
	}
	advice := explainf(v1.ReasonMemberForked, "%s last had another history than the leader, and doesn't respond. "+
		"The operator won't replace it, because its volume holds the only copy of some writes. "+
		"Bring it back, or delete its claim and pod to give up those writes", name)
	if problem.Message != "" {
		advice.Message += "; " + problem.Message
	}
	return advice
}

// staleProblem explains why a running member is forked or stale. It returns the zero value if it is neither. It
// doesn't say for how long, because each change of the text would cause a status write.
func staleProblem(pod *corev1.Pod, status *admin.Status) explanation {
	running := status != nil && status.State == admin.StateRunning
	var problem explanation
	switch {
	case pod.DeletionTimestamp != nil:
		return explanation{}
	case status != nil && status.Forked:
		return explainf(v1.ReasonMemberForked, "%s has another history than the leader, and serves nothing until it has saved a backup and repaired itself. Keep its volume, which holds the only copy of some writes", pod.Name)
	case running && status.Stale:
		cause := cmp.Or(status.StaleCause, "it can't confirm reads with a leader")
		problem = explainf(v1.ReasonMemberStale, "%s is stale: %s", pod.Name, cause)
	case IsExcluded(pod) && PodReady(pod):
		problem = explainf(v1.ReasonMemberStale, "%s is stale: the leader doesn't hear from it", pod.Name)
	default:
		return explanation{}
	}
	if IsExcluded(pod) {
		problem.Message += " (the operator took it out of the client Service)"
	}
	return problem
}

// describeForkBackups returns a message suffix that names each member's newest backup of a fork.
func describeForkBackups(o *Observed) string {
	var text strings.Builder
	for _, name := range sortedNames(o.Reports) {
		if status := o.Reports[name].Status; status != nil && len(status.ForkBackups) > 0 {
			newest := status.ForkBackups[len(status.ForkBackups)-1]
			fmt.Fprintf(&text, "; %s had another history, and saved it in %s", name, newest)
		}
	}
	return text.String()
}
