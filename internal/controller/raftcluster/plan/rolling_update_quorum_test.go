package plan

import (
	"errors"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

// In each case, one follower of an outdated cluster of three is reachable but unhealthy. The other two pods must
// not restart.
func TestRollingUpdateExcludesImpairedVoters(t *testing.T) {
	own := func(change func(*admin.Status)) func(*world) {
		return func(w *world) { change(w.Reports["cfg-2"].Status) }
	}
	for name, breakIt := range map[string]func(w *world){
		"its disk is full, says the leader": func(w *world) { w.Reports["cfg-0"].Status.Members[2].DiskFull = true },
		"its disk is full, it says":         own(func(s *admin.Status) { s.Space = "full" }),
		"its disk hangs":                    own(func(s *admin.Status) { s.Stalled = true }),
		"it lacks what it acknowledged":     own(func(s *admin.Status) { s.Faulty = true }),
		"it is parked":                      own(func(s *admin.Status) { s.Parked = "its state differs" }),
		"it is stopping":                    own(func(s *admin.Status) { s.State = admin.StateStopping }),
		"it is in a state to be invented":   own(func(s *admin.Status) { s.State = "Invented" }),
		"its pod lost the volume":           own(func(s *admin.Status) { s.MemberID = "ffff" }),
		"only its successor is in touch": func(w *world) {
			leader := w.Reports["cfg-0"].Status
			successor := leader.Members[2]
			successor.MemberID, successor.Role = "ffff", "Learner"
			leader.Members[2].SinceContactMillis = nil
			leader.Members = append(leader.Members, successor)
			delete(w.Reports, "cfg-2")
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.outdate()
			w.Reports["cfg-0"].Status.CommitIndex = 100 // a small store: nobody lags by much
			// cfg-2 has its new pod already, or would rightly be the first to go.
			w.startPod("cfg-2")
			breakIt(w)
			if plan := Decide(w.Observed, fixture.Image); plan.Step != nil {
				t.Errorf("takes step %T %v", plan.Step, plan.Why)
			}
			w.expectCondition(v1.ConditionQuorumAtRisk, metav1.ConditionTrue, v1.ReasonOneLossStopsWrites)
		})
	}
}

func TestRollingUpdateWaitsForUnknownQuorum(t *testing.T) {
	for naming, breakIt := range map[string]func(leader *admin.Status){
		"being changed":      func(leader *admin.Status) { leader.Joint = true },
		"is being changed":   func(leader *admin.Status) { leader.MembershipIndex = leader.CommitIndex + 1 },
		`the role "Witness"`: func(leader *admin.Status) { leader.Members[1].Role = "Witness" },
	} {
		t.Run(naming, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.outdate()
			breakIt(w.Reports["cfg-0"].Status)
			w.react = false
			plan := w.run() // at most the disruption budget follows
			if strings.Contains(strings.Join(w.steps, ","), "restart") || plan.update.why.Reason != v1.ReasonRolloutBlocked ||
				!strings.Contains(plan.update.why.Message, naming) {
				t.Errorf("takes steps %q, %s: %s", w.steps, plan.update.why.Reason, plan.update.why.Message)
			}
		})
	}
}

func TestRollingUpdateIgnoresForeignPods(t *testing.T) {
	for name, stray := range map[string]func(w *world) (pod string){
		"beyond the number of members": func(w *world) string {
			w.startPod("cfg-3")
			return "cfg-3"
		},
		"beyond it and on its way out": func(w *world) string {
			w.startPod("cfg-3")
			w.Pods["cfg-3"].DeletionTimestamp = ptr.To(metav1.Now())
			return "cfg-3"
		},
		"of nobody": func(w *world) string {
			w.Pods["cfg-1"].OwnerReferences = nil
			return "cfg-1"
		},
		"of another StatefulSet": func(w *world) string {
			w.Pods["cfg-1"].OwnerReferences[0].UID = "another"
			w.crash("cfg-1", "ErrImagePull")
			return "cfg-1"
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			pod := stray(w)
			w.Pods[pod].Labels = map[string]string{"controller-revision-hash": "another"}
			if plan := Decide(w.Observed, fixture.Image); plan.Step != nil {
				t.Errorf("takes step %T %v", plan.Step, plan.Why)
			}
		})
	}
}

func TestFaultyMemberIsNotReportedAsNew(t *testing.T) {
	w := settledWorld(t, 3)
	w.unready("cfg-2")
	w.Reports["cfg-2"] = Report{Status: &admin.Status{
		Name: "cfg-2", ClusterID: fixture.ClusterID, MemberID: fixture.MemberID("cfg-2"), State: admin.StateAwaitingAdd,
		Faulty: true, NotReadyReason: "the disk lost the log",
	}}
	w.expectCondition(v1.ConditionMembersReady, metav1.ConditionFalse, v1.ReasonMemberNotReady)
	if told := explainMembersReady(w.Observed, identity{podCount: 3}); !strings.Contains(told.Message,
		"the disk lost the log") {
		t.Errorf("people are told: %s", told.Message)
	}
}

func TestUnusualMemberStatesAreReported(t *testing.T) {
	for state, want := range map[admin.State]struct{ reason, text string }{
		admin.StateRemoved: {v1.ReasonMemberRemoved, "was removed"},
		"Invented":         {v1.ReasonMemberNotReady, `the state "Invented", which this operator doesn't know`},
	} {
		w := settledWorld(t, 3)
		w.unready("cfg-2")
		w.Reports["cfg-2"] = Report{
			Status: &admin.Status{
				Name: "cfg-2", ClusterID: fixture.ClusterID, MemberID: fixture.MemberID("cfg-2"), State: state,
			},
		}
		told := explainMembersReady(w.Observed, identity{podCount: 3})
		if told.Reason != want.reason || !strings.Contains(told.Message, want.text) {
			t.Errorf("state %s is reported as %s: %s", state, told.Reason, told.Message)
		}
		if plan := Decide(w.Observed, fixture.Image); plan.Step != nil {
			t.Errorf("state %s: takes step %T", state, plan.Step)
		}
	}
}

// The operator hears from a minority only. The others run, and may well have a
// leader.
func TestAvailableUnknownOnMinoritySide(t *testing.T) {
	for name, told := range map[string]func(*admin.Status){
		"that has no leader": func(s *admin.Status) { s.Role, s.Leader = "Follower", "" },
		"with a leader that lost touch": func(s *admin.Status) {
			s.Members[1].SinceContactMillis, s.Members[2].SinceContactMillis = nil, nil
		},
		"with a member that isn't added": func(s *admin.Status) {
			s.State, s.Role, s.Leader = admin.StateAwaitingAdd, "Follower", ""
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.Reports["cfg-1"], w.Reports["cfg-2"] = Report{Err: errNoAnswer}, Report{Err: errNoAnswer}
			told(w.Reports["cfg-0"].Status)
			w.expectCondition(v1.ConditionAvailable, metav1.ConditionUnknown, v1.ReasonMembersUnreachable)
			w.expectCondition(v1.ConditionQuorumAtRisk, metav1.ConditionUnknown, v1.ReasonVotersUnknown)
		})
	}
}

func TestMajorityThatDoesNotRunHasNoLeader(t *testing.T) {
	w := settledWorld(t, 3)
	for _, name := range []string{"cfg-1", "cfg-2"} {
		w.crash(name, "CrashLoopBackOff")
	}
	w.elect()
	w.expectCondition(v1.ConditionAvailable, metav1.ConditionFalse, v1.ReasonNoLeader)
}

func TestLeaderOfHighestTermWins(t *testing.T) {
	w := settledWorld(t, 3)
	old := w.Reports["cfg-0"].Status
	old.Members[1].SinceContactMillis, old.Members[2].SinceContactMillis = nil, nil
	w.Reports["cfg-1"].Status.Leader, w.Reports["cfg-1"].Status.Term = "cfg-2", old.Term+1
	w.Reports["cfg-2"] = Report{Err: errNoAnswer}
	w.expectCondition(v1.ConditionAvailable, metav1.ConditionUnknown, v1.ReasonLeaderUnreachable)
}

func TestFollowerReportEndsBootstrap(t *testing.T) {
	w := newWorld(t, 3)
	for w.StatefulSet() == nil {
		w.take(Decide(w.Observed, fixture.Image))
	}
	w.Reports["cfg-0"] = Report{Err: errNoAnswer} // the leader itself is out of the operator's reach
	w.expectCondition(v1.ConditionAvailable, metav1.ConditionUnknown, v1.ReasonLeaderUnreachable)
	w.take(Decide(w.Observed, fixture.Image))
	if file := w.ConfigMap().Data["node.yaml"]; !strings.Contains(file, "initial-state: existing") {
		t.Errorf("with a leader that others follow, empty volumes are told:\n%s", file)
	}
}

func TestRefusedOperatorSaysSo(t *testing.T) {
	for want, err := range map[string]error{
		"refuses the operator: Not known here (unauthorized)": &admin.Problem{
			Title: "Not known here", Code: "unauthorized", Status: 401,
		},
		"Secret cfg-operator": NoTokenError("cfg-operator"),
	} {
		w := settledWorld(t, 3)
		for name := range w.Reports {
			w.Reports[name] = Report{Err: errors.Join(err)}
		}
		told := available(w.Observed, Decide(w.Observed, fixture.Image))
		if told.Reason != v1.ReasonMembersUnreachable || !strings.Contains(told.Message, want) {
			t.Errorf("people are told %s: %s; want it to say %s", told.Reason, told.Message, want)
		}
	}
}

// A leader is judged by the election timeout that it runs with, not by the one
// that its next pod will have.
func TestContactLimitUsesLeaderTimeout(t *testing.T) {
	for _, test := range []struct {
		runs      int64
		asks      int32
		since     int64
		available metav1.ConditionStatus
	}{
		{runs: 1000, asks: 60, since: 90, available: metav1.ConditionTrue},
		{runs: 1000, asks: 120000, since: 1500, available: metav1.ConditionFalse},
		{runs: 0, asks: 2000, since: 1500, available: metav1.ConditionTrue}, // a node that doesn't say
	} {
		w := settledWorld(t, 3)
		w.Cluster.Spec.Raft.ElectionTimeoutMaxMilliseconds = test.asks
		leader := w.Reports["cfg-0"].Status
		leader.ElectionTimeoutMaxMillis = test.runs
		for i := range leader.Members[1:] {
			leader.Members[1+i].SinceContactMillis = ptr.To(test.since)
		}
		reason := v1.ReasonLeaderHasQuorum
		if test.available == metav1.ConditionFalse {
			reason = v1.ReasonQuorumLost
		}
		w.expectCondition(v1.ConditionAvailable, test.available, reason)
	}
}
