package plan

import (
	"slices"
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file recognizes pods that can't start, such as for lack of quota, capacity or an image. The rolling
// update uses it to avoid waiting for a new pod that the outdated pods may be blocking.

// cannotStart reports whether something is known to keep a member's pod from running: its status names a cause,
// such as a failed image pull, or a warning event does, such as an exceeded quota. It is false for a pod that is
// only starting or stopping.
func cannotStart(o *Observed, name string) bool {
	pod := o.Pods[name]
	switch {
	case pod == nil:
		return o.Warnings[name] != ""
	case pod.DeletionTimestamp != nil || ContainerRuns(pod):
		return false
	}
	// podProblem falls back on MemberNotReady if the pod's status names no cause.
	return podProblem(pod).Reason != v1.ReasonMemberNotReady || o.Warnings[name] != ""
}

// isBlockedNewPod reports whether a pod hasn't joined the cluster and can't start. A rolling update
// must not wait for it, because the outdated pods may be the cause: they hold quota and capacity, and
// the scheduler obeys their anti-affinity.
func isBlockedNewPod(o *Observed, view raftView, name string) bool {
	hasName := func(member admin.Member) bool { return member.Name == name }
	if view.leader == nil || slices.ContainsFunc(view.leader.Members, hasName) {
		return false
	}
	return cannotStart(o, name) && !failsOnNewImage(o, view, name)
}

// failsOnNewImage reports whether a pod can't pull or run an image that the leader doesn't have yet.
// The outdated pods aren't the cause then, and updating one would only take a voter down.
func failsOnNewImage(o *Observed, view raftView, name string) bool {
	pod := o.Pods[name]
	leader := o.Pods[view.leader.Name]
	if pod == nil || leader == nil {
		return false
	}
	return podImage(pod) != podImage(leader) && lastingProblems[podProblem(pod).Reason]
}

// waitsForBlockedPod reports whether an operation, which may be nil, waits to add a member whose pod can't
// start. The rolling update then goes first.
func (p Plan) waitsForBlockedPod(o *Observed, op *v1.Operation) bool {
	return op != nil && op.Step == v1.StepAddLearner && isBlockedNewPod(o, p.view, op.Target)
}

// withBlockingCause extends a message with the reason why the first blocked pod can't start.
func withBlockingCause(o *Observed, id identity, message string) string {
	for ordinal := range id.podCount {
		name := resources.PodName(o.Cluster.Name, ordinal)
		if !cannotStart(o, name) {
			continue
		}
		if cause := memberProblem(o, name).Message; !strings.Contains(message, cause) {
			message += "; " + cause
		}
		// The scheduler says only that a PVC is unbound. The PVC's events say why.
		if claim := o.claimOf(name); claim != nil && !isBound(claim) && o.Warnings[claim.Name] != "" {
			message += "; claim " + claim.Name + " has no volume: " + o.Warnings[claim.Name]
		}
		break
	}
	return message
}
