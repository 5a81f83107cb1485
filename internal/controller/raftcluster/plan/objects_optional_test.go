package plan

import (
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

func (w *world) budget() *policyv1.PodDisruptionBudget {
	pdb, _ := w.Owned[OwnedKey(&policyv1.PodDisruptionBudget{}, "cfg")].(*policyv1.PodDisruptionBudget)
	return pdb
}

// The membership is what the leader says, not what the cluster was made with.
func TestPDBFollowsLeaderMembership(t *testing.T) {
	w := settledWorld(t, 5)
	leader := w.Reports["cfg-0"].Status
	for _, test := range []struct {
		name   string
		change func()
		want   int
	}{
		{"five voters", func() {}, 3},
		{"one has become a learner", func() { leader.Members[4].Role = "Learner" }, 4},
		{"the learner is gone", func() { leader.Members = leader.Members[:4] }, 4},
		{"three are left", func() { leader.Members = leader.Members[:3] }, 4},
		{"the leader doesn't answer", func() { w.Reports["cfg-0"] = Report{Err: errNoAnswer} }, 4},
	} {
		test.change()
		w.react = false
		w.run()
		if got := w.budget().Spec.MinAvailable.IntValue(); got != test.want {
			t.Errorf("%s: minAvailable is %d of 5 pods, want %d", test.name, got, test.want)
		}
	}
}

// The budget is as strict as the voters need before a change of them, and after it
// at once, before the next pass.
func TestDisruptionBudgetHoldsBeforeAndAfterEachChangeOfTheVoters(t *testing.T) {
	w := settledWorld(t, 1)
	changes := 0
	check := func(when string, step Step) {
		t.Helper()
		var voters int32
		for _, member := range w.Reports["cfg-0"].Status.Members {
			if member.Role == roleVoter {
				voters++
			}
		}
		pdb := w.budget()
		if voters <= 1 {
			return // a single voter has none, or still the one from when there were two
		}
		if pdb == nil {
			t.Fatalf("%s %T %+v: %d voters and no budget", when, step, step, voters)
		}
		if allowed, spare := int32(len(w.Pods))-pdb.Spec.MinAvailable.IntVal,
			voters-resources.Quorum(voters); allowed > spare {
			t.Errorf("%s %T %+v: %d pods may go, and %d of %d voters may be missing", when, step, step, allowed, spare, voters)
		}
	}
	for _, replicas := range []int32{3, 5, 7, 5, 3, 1} {
		w.Cluster.Spec.Replicas = replicas
		for range 200 {
			plan := Decide(w.Observed, fixture.Image)
			w.Cluster.Status = Status(w.Observed, plan)
			if plan.Step == nil {
				break
			}
			_, isChange := plan.Step.(ChangeMembership)
			if isChange {
				changes++
				check("before", plan.Step)
			}
			w.take(plan)
			if isChange {
				check("after", plan.Step)
			}
		}
	}
	if changes < 18 { // six members added, promoted and removed
		t.Errorf("the voters changed %d times", changes)
	}
}

func TestPDBDeletedForSingleVoter(t *testing.T) {
	w := settledWorld(t, 3)
	w.Reports["cfg-0"].Status.Members = []admin.Member{w.Reports["cfg-0"].Status.Members[0]}
	w.react = false
	w.run()
	w.expectSteps("delete PodDisruptionBudget cfg")
}

func TestNetworkPolicyComesAndGoesWithItsMode(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.NetworkPolicy.Mode = v1.NetworkPolicyDisabled
	w.run()
	w.Cluster.Spec.NetworkPolicy.Mode = v1.NetworkPolicyManaged
	w.run()
	w.expectSteps("delete NetworkPolicy cfg", "apply NetworkPolicy cfg")
}

func TestForeignNetworkPolicyConflictsOnlyWhenManaged(t *testing.T) {
	w := settledWorld(t, 3)
	w.Owned[OwnedKey(&networkingv1.NetworkPolicy{}, "cfg")].SetOwnerReferences(nil)
	w.Owned[OwnedKey(&networkingv1.NetworkPolicy{}, "cfg")].SetLabels(nil)
	if plan := w.run(); plan.Why.Reason != v1.ReasonNameConflict {
		t.Errorf("with a policy of somebody else under its name the plan is %v", plan.Why)
	}
	w.Cluster.Spec.NetworkPolicy.Mode = v1.NetworkPolicyDisabled
	if plan := w.run(); !plan.Settled {
		t.Errorf("wanting none of its own the plan is %v", plan.Why)
	}
	w.expectSteps()
}
