package plan

import (
	"math/rand/v2"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestRecoveryFromChosenSurvivor(t *testing.T) {
	r := lostQuorum(t, 3)
	before := r.runUntilIdle()
	condition := available(r.Observed, before)
	if condition.Reason != v1.ReasonNoLeader ||
		!strings.Contains(condition.Message, "on cfg-1 up to entry 100 of term 4") || len(r.memberSteps()) > 0 {
		t.Fatalf("before: %+v, steps %s", condition, r.memberSteps())
	}
	r.ask("cfg-1")
	r.steps = nil
	r.expectRecovered(r.runUntilIdle(), 3)
	want := "delete cfg-1, delete PodDisruptionBudget cfg, delete data-cfg-0, delete data-cfg-2, delete cfg-0, delete cfg-2, add cfg-0, promote cfg-0, add cfg-2, promote cfg-2"
	if got := r.memberSteps(); got != want {
		t.Errorf("steps:\n got %s\nwant %s", got, want)
	}
	// The request is still there, and means nothing any more.
	r.steps = nil
	if plan := r.runUntilIdle(); !plan.Settled || len(r.steps) > 0 {
		t.Errorf("after it: %v, %q", plan.Why, r.steps)
	}
}

func TestRecoveryBlockers(t *testing.T) {
	for name, test := range map[string]struct {
		prepare func(*testing.T) *recoveryWorld
		says    string
	}{
		"the cluster ID isn't confirmed": {func(t *testing.T) *recoveryWorld {
			r := lostQuorum(t, 3)
			r.ask("cfg-1")
			r.Cluster.Spec.Recovery.QuorumLoss.ConfirmClusterID = strings.Repeat("0", 32)
			return r
		}, `is about cluster "00000000000000000000000000000000", not 6f1e2d3c`},
		"the survivor's name is no member's": {func(t *testing.T) *recoveryWorld {
			r := lostQuorum(t, 3)
			r.ask("cfg-3")
			return r
		}, "no pod of the cluster has that name; the 3 pods"},
		"the survivor is empty": {func(t *testing.T) *recoveryWorld {
			r := lostQuorum(t, 3)
			r.ask("cfg-0")
			return r
		}, "its volume is empty"},
		"the survivor doesn't answer": {func(t *testing.T) *recoveryWorld {
			r := lostQuorum(t, 3)
			r.ask("cfg-1")
			r.away["cfg-1"] = true
			return r
		}, "it doesn't answer"},
		"the survivor's volume is being deleted": {func(t *testing.T) *recoveryWorld {
			r := lostQuorum(t, 3)
			r.ask("cfg-1")
			r.Claims["data-cfg-1"].DeletionTimestamp = &r.Cluster.CreationTimestamp
			return r
		}, "claim is missing, unbound or being deleted"},
		"a quorum of volumes is left, though its pods don't answer": {func(t *testing.T) *recoveryWorld {
			r := lostQuorumWithUnhealthy(t, 5, []string{"cfg-2", "cfg-4"}, "cfg-2", "cfg-4")
			r.ask("cfg-1")
			return r
		}, "cfg-1, cfg-2, cfg-4 may come back"},
		"a quorum of pods has yet to give up volumes that are being deleted": {func(t *testing.T) *recoveryWorld {
			r := lostQuorumWithUnhealthy(t, 3, []string{"cfg-0", "cfg-2"}, "cfg-0", "cfg-2")
			r.ask("cfg-1")
			for _, name := range []string{"data-cfg-0", "data-cfg-2"} {
				r.Claims[name].DeletionTimestamp = &r.Cluster.CreationTimestamp
			}
			return r
		}, "cfg-0, cfg-1, cfg-2 may come back"},
		"the survivor is parked": {func(t *testing.T) *recoveryWorld {
			r := lostQuorum(t, 3)
			r.ask("cfg-1")
			r.parked = "cfg-1"
			return r
		}, "its state differs"},
		"another one holds more": {func(t *testing.T) *recoveryWorld {
			r := lostQuorum(t, 5, "cfg-2")
			r.ask("cfg-1")
			return r
		}, "cfg-2 has a newer log, up to entry 101 of term 4"},
	} {
		t.Run(name, func(t *testing.T) {
			r := test.prepare(t)
			r.simulate()
			if status := r.Reports["cfg-2"].Status; strings.HasPrefix(test.says, "cfg-2") {
				status.LastIndex++
			}
			plan := Decide(r.Observed, fixture.Image)
			if _, writes := plan.Step.(WriteOperation); writes || plan.Step != nil {
				t.Fatalf("takes %T %v", plan.Step, plan.Why)
			}
			if text := plan.Why.Message + available(r.Observed, plan).Message; !strings.Contains(text, test.says) {
				t.Errorf("says %q, want %q", text, test.says)
			}
		})
	}
}

// The operator has never seen a leader, so the nodes could still bootstrap. The recovery's settings must be
// valid for them anyway.
func TestClusterThatWasNeverSeenWithALeaderIsRecovered(t *testing.T) {
	r := lostQuorum(t, 3)
	for _, object := range ownedConfigMapAndSet(r.Observed) {
		annotations := object.GetAnnotations()
		delete(annotations, v1.AnnotationBootstrapped)
		object.SetAnnotations(annotations)
	}
	for _, claim := range r.Claims {
		delete(claim.Annotations, v1.AnnotationClusterID)
	}
	r.Cluster.Status.Members = nil
	r.runUntilIdle()
	r.ask("cfg-1")
	for ActiveRecovery(r.Cluster) == nil {
		if r.pass(neverDrop()).Step == nil {
			t.Fatalf("no recovery is begun: %q", r.steps)
		}
		r.simulate()
	}
	for range 10 {
		r.pass(neverDrop())
		file := r.ConfigMap().Data["node.yaml"]
		if fixture.Setting(file, "recover-from") != "" &&
			fixture.Setting(file, "initial-state") != string(resources.StateExisting) {
			t.Fatalf("no node takes this: %s", file)
		}
		r.simulate()
	}
	r.expectRecovered(r.runUntilIdle(), 3)
}

// TestVolumeMadeForTheOldClusterAtTheLastMomentIsReplaced lets a pod start anew after
// the recovery was begun and before the nodes are told: its volume is of the old
// cluster, and carries no note of that.
func TestVolumeMadeForTheOldClusterAtTheLastMomentIsReplaced(t *testing.T) {
	r := lostQuorum(t, 3)
	r.Cluster.Spec.Recovery.MemberReplacement.Mode = v1.ReplacementManual
	r.ask("cfg-1")
	for ActiveRecovery(r.Cluster) == nil {
		r.pass(neverDrop())
		r.simulate()
	}
	r.deleteClaim("data-cfg-0")
	r.startPod("cfg-0")
	for _, name := range []string{"cfg-0", "cfg-2"} { // no node of a cluster without a leader is ready
		r.Pods[name].Status.Conditions[0].Status = corev1.ConditionFalse
	}
	r.simulate()
	r.expectRecovered(r.runUntilIdle(), 3)
}

// An unresponsive member's volume must be kept, because it may hold acknowledged writes that the survivor lacks.
func TestRecoveryBlockedByUnresponsiveVoter(t *testing.T) {
	r := lostQuorumWithUnhealthy(t, 5, []string{"cfg-2"}, "cfg-2")
	r.ask("cfg-1")
	if plan := r.runUntilIdle(); ActiveRecovery(r.Cluster) != nil ||
		!strings.Contains(plan.Why.Message, "cfg-2 doesn't answer and may have a newer log") {
		t.Fatalf("ends with %v after %q", plan.Why, r.steps)
	}
	// People give it up.
	delete(r.Claims, "data-cfg-2")
	r.addClaim(2)
	r.startPod("cfg-2")
	clear(r.away)
	r.simulate()
	r.expectRecovered(r.runUntilIdle(), 5)
}

func TestRecoveryIsNotBegunUnderALeader(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.Recovery.QuorumLoss = v1.QuorumLossSpec{
		Mode: v1.QuorumLossManual, Survivor: "cfg-1", ConfirmClusterID: fixture.ClusterID,
	}
	if plan := w.run(); !plan.Settled || len(w.steps) > 0 {
		t.Errorf("ends with %v after %q", plan.Why, w.steps)
	}
}

// TestRecoveryCompletesDespiteCrashes kills the operator before and after
// its steps, restarts nodes, and takes the request back, at random.
func TestRecoveryCompletesDespiteCrashes(t *testing.T) {
	tier.Long(t)
	runs := uint64(300)
	if testing.Short() {
		runs = 20
	}
	passes := 0
	for seed := range runs {
		random := rand.New(rand.NewPCG(seed, 7))
		r := lostQuorum(t, []int32{3, 5}[seed%2])
		replicas := r.Cluster.Spec.Replicas
		r.ask("cfg-1")
		begun := false
		for range 150 {
			passes++
			r.pass(random)
			begun = begun || ActiveRecovery(r.Cluster) != nil
			switch random.IntN(6) {
			case 0: // the nodes are slow
			case 1:
				name := resources.PodName("cfg", random.Int32N(replicas))
				if r.Pods[name] != nil && begun {
					r.away[name] = !r.away[name]
				}
			case 2:
				name := resources.PodName("cfg", random.Int32N(replicas))
				if pod := r.Pods[name]; pod != nil && r.claimOf(name) != nil { // its node restarts, and reads the file anew
					r.configFiles[pod.UID] = r.ConfigMap().Data["node.yaml"]
				}
			case 3:
				if begun && random.IntN(10) == 0 {
					r.Cluster.Spec.Recovery.QuorumLoss = v1.QuorumLossSpec{Mode: v1.QuorumLossManual}
				}
			default:
				r.simulate()
			}
		}
		clear(r.away)
		r.simulate()
		if !begun {
			t.Fatalf("seed %d: no recovery was begun", seed)
		}
		r.expectRecovered(r.runUntilIdle(), replicas)
	}
	t.Logf("%d recoveries, %d passes", runs, passes)
}

func TestRecoveryBlockedAfterReplyFromWrongPod(t *testing.T) {
	for _, reply := range [][2]string{{"cfg-1", fixture.ClusterID}, {"cfg-2", "ffff"}} {
		w := leaderlessCopy(t)
		w.Cluster.Spec.Recovery.QuorumLoss = v1.QuorumLossSpec{
			Mode: v1.QuorumLossManual, Survivor: "cfg-1", ConfirmClusterID: fixture.ClusterID,
		}
		status := w.Reports["cfg-2"].Status
		status.Name, status.ClusterID = reply[0], reply[1]
		w.expectMessage(v1.ConditionStalled, "cfg-2 doesn't answer and may have a newer log")
	}
}
