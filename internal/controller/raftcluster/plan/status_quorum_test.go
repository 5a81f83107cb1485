package plan

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// place schedules the members. A node's first letter is its zone.
func (w *world) place(nodes string, zones int) {
	w.Zones = Zones{OfNode: map[string]string{}, Count: zones}
	for i, node := range strings.Fields(nodes) {
		w.Pods[resources.PodName("cfg", int32(i))].Spec.NodeName = node
		if zones > 0 {
			w.Zones.OfNode[node] = node[:1]
		}
	}
	w.run()
}

func TestQuorumAtRiskCountsNodesAndZones(t *testing.T) {
	for _, c := range []struct {
		nodes                  string
		zones                  int
		reason, place, message string
	}{
		{"a1 b1 c1", 3, v1.ReasonLossTolerated, "", "can lose 1 more"},
		{"a1 b1 b1", 0, v1.ReasonVotersShareNode, "node b1",
			"node b1 holds cfg-1, cfg-2, so losing it stops writes. With at least 3 nodes, set spec.pod.spreadAcross to Nodes"},
		{"a1 a1 a1", 1, v1.ReasonVotersShareNode, "node a1", "holds cfg-0, cfg-1, cfg-2"},
		{"a1 a2 b1", 3, v1.ReasonVotersShareZone, "zone a", "Set spec.pod.spreadAcross to Zones"},
		{"a1 a2 b1", 2, v1.ReasonLossTolerated, "", "can lose 1 more, but not all of zone a"},
		{"a1 a2 b1 b2 c1", 3, v1.ReasonLossTolerated, "", "can lose 2 more"},
		{"a1 a1 b1 b1 c1", 3, v1.ReasonLossTolerated, "", "can lose 1 more, because voters share node a1"},
		{"a1 a1 a1 b1 c1", 3, v1.ReasonVotersShareNode, "node a1", "holds cfg-0, cfg-1, cfg-2"},
		{"a1", 3, v1.ReasonSingleVoter, "", "one voter"},
	} {
		t.Run(c.nodes, func(t *testing.T) {
			w := settledWorld(t, int32(len(strings.Fields(c.nodes))))
			before := w.Cluster.Status
			w.place(c.nodes, c.zones)
			w.expectCondition(v1.ConditionQuorumAtRisk, conditionStatus(c.reason != v1.ReasonLossTolerated), c.reason)
			w.expectMessage(v1.ConditionQuorumAtRisk, c.message)
			w.expectCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
			warned := slices.ContainsFunc(StatusEvents(before, w.Cluster.Status), func(e Event) bool {
				return e.Type == corev1.EventTypeWarning && e.Reason == c.reason && strings.Contains(e.Message, c.place)
			})
			named := strings.Contains(w.message(v1.ConditionReady), "see QuorumAtRisk")
			if got := w.Cluster.Status.SinglePointOfFailure; got != c.place || warned != (c.place != "") || named != warned {
				t.Errorf("single point of failure %q, event %v, named in Ready %v", got, warned, named)
			}
		})
	}
}

func TestUnhealthyVoterMakesASharedNodeCritical(t *testing.T) {
	w := settledWorld(t, 5)
	w.place("a1 a1 b1 b1 c1", 0)
	w.Reports["cfg-4"].Status.Faulty = true
	w.expectCondition(v1.ConditionQuorumAtRisk, metav1.ConditionTrue, v1.ReasonOneLossStopsWrites)
	w.expectMessage(v1.ConditionQuorumAtRisk, "losing node a1 stops writes")
}

func TestRequiredSpreadingRestartsPodsAndClearsTheRisk(t *testing.T) {
	w := settledWorld(t, 3)
	w.place("a1 a1 b1", 0)
	w.Cluster.Spec.Pod.SpreadAcross = ptr.To(v1.SpreadNodes)
	w.expectMessage(v1.ConditionQuorumAtRisk, "delete pod cfg-1")
	w.run()
	if restarts := strings.Count(strings.Join(w.steps, ","), "restart "); restarts != 3 {
		t.Errorf("steps: %q", w.steps)
	}
	w.place("a1 c1 b1", 0)
	if got := w.Cluster.Status.SinglePointOfFailure; got != "" {
		t.Errorf("the status still names %s", got)
	}
	w.Zones.Unknown = true
	w.expectMessage(v1.ConditionQuorumAtRisk, "zones are unchecked")
}
