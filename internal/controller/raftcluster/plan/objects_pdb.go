package plan

import (
	"slices"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// A PodDisruptionBudget counts Ready pods, but a member without a leader is Ready too, because it serves local
// reads. So the PDB alone could allow an eviction that breaks the quorum. The eviction guard prevents that,
// using the leader's view of its voters. It either excludes unhealthy voters from the PDB's selector, so that
// they don't count as available, or is closed and blocks all evictions.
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
	if live == nil || !metav1.IsControlledBy(live, o.Cluster) || o.isPaused() {
		return nil
	}
	// in has the live PDB's guard. So if current differs from the live PDB, something other than the guard is
	// wrong.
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

// evictionGuard returns the guard that allows only the evictions which the quorum survives. The zero guard
// leaves the PDB to count Ready pods.
func evictionGuard(o *Observed, plan Plan) resources.EvictionGuard {
	view := plan.view
	switch {
	case plan.identity.bootstrapped && checkAllEncryptionKeys(o).Reason != "":
		// An encryption key is missing, so an evicted member couldn't restart.
		return resources.EvictionGuard{Closed: true}
	case view.leader != nil:
		return guardOfLeader(view)
	// The cluster hasn't formed yet, or its volumes are a copy whose members dial another namespace.
	case !plan.identity.bootstrapped || plan.membership.why.Reason == v1.ReasonCopiedFromNamespace:
		return resources.EvictionGuard{} // there is no quorum to protect
	// The quorum is known to be lost, and any member may be needed to regain it. In the later cases, a leader
	// may exist.
	case available(o, plan).Status == metav1.ConditionFalse:
		return resources.EvictionGuard{Closed: true}
	case slices.ContainsFunc(sortedNames(o.Reports), o.isStale):
		// A stale member can't confirm its state with a leader. So the operator may be on the minority's side of
		// a partition, and can't determine which pods the quorum needs.
		return resources.EvictionGuard{Closed: true}
	case o.LeaderSeenLately:
		// The leader may only be slow, so keep the current guard.
		return resources.GuardOf(o.disruptionBudget())
	default:
		// An operator that is cut off from the members must not block drains forever.
		return resources.EvictionGuard{}
	}
}

// guardOfLeader returns the guard for a cluster with a leader. It excludes each unhealthy voter at once, even if
// its pod is down, because a new pod can turn Ready before its member has caught up.
//
// An excluded pod can always be evicted, which is safe only if the healthy voters are a quorum. If they aren't,
// or if a voter is unhealthy while the quorum's size is unknown, the guard is closed instead.
func guardOfLeader(view raftView) resources.EvictionGuard {
	unhealthy := view.unhealthyVoters()
	healthy := view.countHealthyVotersExcept("")
	if healthy < view.quorum() {
		return resources.EvictionGuard{Closed: true}
	}
	if len(unhealthy) > 0 && view.quorumUnknownReason() != "" {
		return resources.EvictionGuard{Closed: true}
	}
	// During a replacement, a lost voter and its healthy successor may share a name, and so a pod. Don't exclude
	// that pod. It shows in the count: leaving out its name lowers the number of healthy voters.
	unhealthy = slices.DeleteFunc(unhealthy, func(name string) bool {
		return view.countHealthyVotersExcept(name) < healthy
	})
	slices.Sort(unhealthy)
	return resources.EvictionGuard{Excluded: slices.Compact(unhealthy)}
}
