package plan

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

// until takes steps until one is at hand that ok wants, and returns its plan.
func (w *world) until(ok func(Step) bool) Plan {
	w.t.Helper()
	for range 100 {
		plan := Decide(w.Observed, fixture.Image)
		w.Cluster.Status = Status(w.Observed, plan)
		if ok(plan.Step) {
			return plan
		}
		if plan.Step == nil {
			w.t.Fatalf("it comes to rest first: %v", plan.Why)
		}
		w.take(plan)
	}
	w.t.Fatal("it never comes to that step")
	return Plan{}
}

// isChange reports whether a step is a change of the membership of a kind.
func isChange(kind admin.ChangeKind) func(Step) bool {
	return func(step Step) bool {
		change, ok := step.(ChangeMembership)
		return ok && change.Kind == kind
	}
}

func TestForeignStatusRemovesNothing(t *testing.T) {
	for name, disguise := range map[string]func(*admin.Status){
		"of another cluster": func(s *admin.Status) { s.ClusterID = "ffffffffffffffffffffffffffffffff" },
		"of another name":    func(s *admin.Status) { s.Name = "cfg-0" },
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.membership = slices.DeleteFunc(w.membership, func(m admin.Member) bool { return m.Name == "cfg-2" })
			w.elect()
			stranger := *w.Reports["cfg-2"].Status
			disguise(&stranger)
			w.Reports["cfg-2"] = Report{Status: &stranger}
			w.react = false
			plan := w.run()
			if got := w.memberSteps(); got != "" {
				t.Errorf("on the word of a node %s: %s", name, got)
			}
			if plan.Why.Reason != v1.ReasonReplacing {
				t.Errorf("waits for %v", plan.Why)
			}
		})
	}
}

// A new node may miss a status poll between any two steps, and must keep its volume.
func TestNewMemberKeepsVolumeAfterMissedPoll(t *testing.T) {
	for missed := range 12 {
		w := settledWorld(t, 3)
		w.loseVolume("cfg-1")
		claim, pod := w.Claims["data-cfg-1"].UID, w.Pods["cfg-1"].UID
		for range missed {
			plan := Decide(w.Observed, fixture.Image)
			w.Cluster.Status = Status(w.Observed, plan)
			if plan.Step == nil {
				break
			}
			w.take(plan)
		}
		answer := w.Reports["cfg-1"]
		w.Reports["cfg-1"] = Report{Err: errNoAnswer}
		w.elect()
		for range 3 {
			plan := Decide(w.Observed, fixture.Image)
			w.Cluster.Status = Status(w.Observed, plan)
			if plan.Step != nil {
				w.take(plan)
			}
		}
		w.Reports["cfg-1"] = answer
		w.elect()
		w.expectMembers(w.run(), 3)
		if w.Claims["data-cfg-1"].UID != claim || w.Pods["cfg-1"].UID != pod {
			t.Errorf("without an answer after %d steps it lost what it had: %s", missed, w.memberSteps())
		}
	}
}

// The operator writes nothing while it waits for a flapping node, or for a node that the leader rejects.
func TestFlappingNewMemberCausesNoWrites(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.Replicas = 5
	w.until(isChange(admin.AddLearner))
	answer := w.Reports["cfg-3"]
	var journals []v1.Operation
	for i := range 20 {
		w.Reports["cfg-3"] = answer
		if i%2 == 0 {
			w.Reports["cfg-3"] = Report{Err: errNoAnswer}
		}
		plan := Decide(w.Observed, fixture.Image)
		if write, ok := plan.Step.(WriteOperation); ok {
			w.take(plan)
			journals = append(journals, *write.Operation)
		}
	}
	if len(journals) > 0 {
		t.Errorf("%d writes of the journal, the last %+v", len(journals), journals[len(journals)-1])
	}

	// What is journalled of a pod doesn't outlive it.
	w.startPod("cfg-3")
	w.Reports["cfg-3"] = Report{Err: errNoAnswer}
	w.Pods["cfg-3"].Status.ContainerStatuses[0].State = corev1.ContainerState{}
	w.run()
	if op := w.Cluster.Status.Operation; op == nil || op.Step != v1.StepAddLearner ||
		op.PodUID != "" || op.TargetMemberID != "" {
		t.Errorf("after another pod came status.operation = %+v", op)
	}
}
