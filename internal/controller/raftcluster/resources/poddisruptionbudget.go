package resources

import (
	appsv1 "k8s.io/api/apps/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// PodDisruptionBudget returns a PDB that allows as many evictions as the cluster can lose voters: minAvailable =
// pods - (voters - quorum). For example, three voters and a learner allow only one eviction, because each evicted
// pod may be a voter's. minAvailable is at least a quorum, even if some voters have no pod.
//
// It returns nil for a single voter, because a PDB would block the drain of its node forever. It also returns nil
// if the spec disables the PDB.
func PodDisruptionBudget(in Input) *policyv1.PodDisruptionBudget {
	if in.Voters <= 1 || IsBudgetDisabled(in.Cluster) {
		return nil
	}
	tolerated := in.Voters - Quorum(in.Voters)
	pdb := &policyv1.PodDisruptionBudget{
		TypeMeta:   metav1.TypeMeta{APIVersion: "policy/v1", Kind: "PodDisruptionBudget"},
		ObjectMeta: objectMeta(in, in.Cluster.Name),
		Spec: policyv1.PodDisruptionBudgetSpec{
			MinAvailable: ptr.To(intstr.FromInt32(max(Quorum(in.Voters), in.Members-tolerated))),
			Selector:     &metav1.LabelSelector{MatchLabels: SelectorLabels(in.Cluster.Name)},
		},
	}
	if in.InitialState == StateInitial {
		// No pod is Ready before the cluster has formed, which may never happen, and the PDB would protect them all.
		// Omitting the PDB instead would leave the first voters unprotected until the operator has seen their leader.
		pdb.Spec.UnhealthyPodEvictionPolicy = ptr.To(policyv1.AlwaysAllow)
	}
	if in.Guard.Closed {
		pdb.Spec.MinAvailable = ptr.To(intstr.FromString(allPods))
	}
	if len(in.Guard.Excluded) > 0 {
		pdb.Spec.Selector.MatchExpressions = []metav1.LabelSelectorRequirement{{
			Key: appsv1.StatefulSetPodNameLabel, Operator: metav1.LabelSelectorOpNotIn, Values: in.Guard.Excluded,
		}}
	}
	return pdb
}

// allPods is the minAvailable that blocks all evictions.
const allPods = "100%"

// EvictionGuard adjusts a PDB for unhealthy members whose pods may still be Ready. The zero value changes
// nothing.
type EvictionGuard struct {
	// Excluded names pods that the PDB doesn't select. They don't count as
	// available, and they can be evicted. Raising minAvailable instead would block draining the broken pod itself.
	Excluded []string
	// Closed blocks all evictions.
	Closed bool
}

// GuardOf returns the guard of a PDB, which may be nil.
func GuardOf(pdb *policyv1.PodDisruptionBudget) EvictionGuard {
	if pdb == nil || pdb.Spec.Selector == nil {
		return EvictionGuard{}
	}
	guard := EvictionGuard{Closed: pdb.Spec.MinAvailable.String() == allPods}
	for _, term := range pdb.Spec.Selector.MatchExpressions {
		if term.Key == appsv1.StatefulSetPodNameLabel && term.Operator == metav1.LabelSelectorOpNotIn {
			guard.Excluded = term.Values
		}
	}
	return guard
}

// Quorum is the smallest majority of a number of voters.
func Quorum(voters int32) int32 { return voters/2 + 1 }

// IsBudgetDisabled reports whether a cluster's spec turns the PodDisruptionBudget off.
func IsBudgetDisabled(cluster *v1.RaftCluster) bool {
	mode := cluster.Spec.DisruptionBudget.Mode
	return mode != nil && *mode == v1.DisruptionBudgetDisabled
}
