package plan

import (
	"slices"
	"strings"
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// worldFrom is a cluster in namespace prod whose log has the addresses of origin.
func worldFrom(t *testing.T, origin string, replicas int32) *world {
	w := settledWorld(t, replicas)
	for i, member := range w.membership {
		w.membership[i].Address = resources.PodHost("cfg", origin, member.Name) + ":8401"
	}
	w.elect()
	return w
}

// leaderlessCopy is a copy of three members that run with their data.
func leaderlessCopy(t *testing.T) *world {
	w := worldFrom(t, "original", 3)
	w.react = false
	for _, report := range w.Reports {
		status := report.Status
		status.Role, status.Leader, status.Members = "Follower", "", slices.Clone(w.membership)
		status.LastIndex, status.LastTerm = 100, 4
	}
	return w
}

func (w *world) expectMessage(kind string, parts ...string) {
	w.t.Helper()
	for _, part := range parts {
		if message := w.message(kind); !strings.Contains(message, part) {
			w.t.Errorf("%s says %q, want it to contain %q", kind, message, part)
		}
	}
}

func TestCopyNamesItsOriginAndTheWayOut(t *testing.T) {
	w := leaderlessCopy(t)
	w.Cluster.Spec.Replicas = 5
	w.guard()
	w.expectSteps()
	w.expectCondition(v1.ConditionStalled, "True", v1.ReasonCopiedFromNamespace)
	w.expectMessage(v1.ConditionReady, "namespace original", "spec.recovery.quorumLoss", fixture.ClusterID)
}

func TestCopyIsRecoveredFromItsNewestMemberOnRequest(t *testing.T) {
	w := leaderlessCopy(t)
	w.Cluster.Spec.Recovery.QuorumLoss = v1.QuorumLossSpec{
		Mode: v1.QuorumLossManual, Survivor: "cfg-1", ConfirmClusterID: fixture.ClusterID,
	}
	step, _ := Decide(w.Observed, fixture.Image).Step.(WriteOperation)
	if op := step.Operation; op == nil || op.Type != v1.OperationRecoverQuorum || op.ClusterID == fixture.ClusterID {
		t.Errorf("operation: %+v", op)
	}
	w.Reports["cfg-2"].Status.LastIndex++
	w.expectMessage(v1.ConditionStalled, "cfg-2 has a newer log")
	w.Reports["cfg-2"] = Report{Err: errNoAnswer}
	w.expectMessage(v1.ConditionStalled, "cfg-2 doesn't answer and may have a newer log")
}

func TestCopyOfOneMemberServesButDoesNotScale(t *testing.T) {
	w := worldFrom(t, "original", 1)
	w.expectCondition(v1.ConditionReady, "True", v1.ReasonAllGood)
	w.Cluster.Spec.Replicas = 3
	w.run()
	w.expectSteps()
	w.expectMessage(v1.ConditionStalled, "namespace original", "export")
}

func TestClusterInItsOwnNamespaceIsNoCopy(t *testing.T) {
	w := worldFrom(t, "prod", 3)
	w.Cluster.Spec.Replicas = 5
	w.expectMembers(w.run(), 5)
}
