package plan

import (
	"slices"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// A PodDisruptionBudget counts Ready pods, but a member without a leader is Ready too, because it
// serves local reads. The eviction guard corrects the PDB with the leader's view of its voters.
//
// A reconcile updates the guard in addition to its one step. If the update were a step, a flapping member
// could starve the steps that would repair it.

// disruptionBudget returns the PodDisruptionBudget, or nil.
func (o *Observed) disruptionBudget() *policyv1.PodDisruptionBudget {
	pdb, _ := o.Owned[OwnedKey(&policyv1.PodDisruptionBudget{}, o.Cluster.Name)].(*policyv1.PodDisruptionBudget)
	return pdb
}

// GuardsEvictions reports whether the observed PDB blocks all evictions or excludes a pod.
func (o *Observed) GuardsEvictions() bool {
	guard := resources.GuardOf(o.disruptionBudget())
	return guard.Closed || len(guard.Excluded) > 0
}

// GuardedPDB returns the PDB with the guard that it needs now, or nil if
// there is nothing to apply.
func GuardedPDB(o *Observed, plan Plan) *policyv1.PodDisruptionBudget {
	live := o.disruptionBudget()
	if live == nil || !metav1.IsControlledBy(live, o.Cluster) || o.Cluster.Spec.ReconcilePolicy == v1.ReconcilePaused {
		return nil
	}
	in := inputOf(o, plan)
	current := resources.PodDisruptionBudget(in)
	if current == nil || len(changedObjects(o, []Object{current})) > 0 {
		return nil // a step corrects or deletes the PDB first
	}
	in.Guard = evictionGuard(o, plan)
	wanted := resources.PodDisruptionBudget(in)
	if len(changedObjects(o, []Object{wanted})) == 0 {
		return nil
	}
	return wanted
}

// evictionGuard returns the guard that allows only the evictions which the quorum survives. A Closed guard
// blocks all evictions, and the zero guard leaves the PDB to count Ready pods.
func evictionGuard(o *Observed, plan Plan) resources.EvictionGuard {
	v := plan.view
	switch {
	case plan.identity.bootstrapped && checkEncryptionKeys(o, sortedNames(o.Reports)...).Reason != "":
		return resources.EvictionGuard{Closed: true} // an evicted member couldn't start again
	case v.leader != nil:
		return guardOfLeader(v)
	case !plan.identity.bootstrapped || plan.membership.Reason == v1.ReasonCopiedFromNamespace:
		return resources.EvictionGuard{} // there is no quorum to protect
	case available(o, plan).Status == metav1.ConditionFalse:
		return resources.EvictionGuard{Closed: true}
	case slices.ContainsFunc(sortedNames(o.Reports), o.isStale):
		// The operator may be on the minority's side of a partition, and can't tell which pods the quorum needs.
		return resources.EvictionGuard{Closed: true}
	case o.LeaderSeenLately:
		// The leader may only be slow, so keep the current guard.
		return resources.GuardOf(o.disruptionBudget())
	default:
		// An operator that is cut off from the members must not block drains forever.
		return resources.EvictionGuard{}
	}
}

// guardOfLeader excludes a voter's pod from the PDB as soon as the voter is unhealthy, before its
// new pod can turn Ready. An excluded pod can always be evicted, so the healthy voters must be a
// quorum. Otherwise the guard blocks all evictions.
func guardOfLeader(v raftView) resources.EvictionGuard {
	unhealthy, healthy := v.unhealthyVoters(), v.countHealthyVoters("")
	if (len(unhealthy) > 0 && v.quorumUnknownReason() != "") || healthy < resources.Quorum(int32(len(v.voters()))) {
		return resources.EvictionGuard{Closed: true}
	}
	// Don't exclude a name that a healthy voter also has: during a replacement, the pod of a lost voter may
	// already run its successor.
	unhealthy = slices.DeleteFunc(unhealthy, func(name string) bool { return v.countHealthyVoters(name) < healthy })
	slices.Sort(unhealthy)
	return resources.EvictionGuard{Excluded: slices.Compact(unhealthy)}
}
