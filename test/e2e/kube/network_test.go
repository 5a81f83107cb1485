package kube

import (
	"context"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// A placement is a member's pod and its node.
type placement struct{ pod, node string }

// number returns the node's number, as the command `kube` takes it.
func (p placement) number() string { return nodeNumber(p.node) }

// placements returns where the leader and its two followers run. It checks that they are on different nodes.
func (s *suite) placements(t *testing.T) (leader placement, followers []placement) {
	t.Helper()
	s.checkSpread(t)
	name := s.awaitLeader(t, sampleCluster+"-0", "")
	pods, err := s.pods(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	for _, pod := range pods {
		if p := (placement{pod.Name, pod.Spec.NodeName}); pod.Name == name {
			leader = p
		} else {
			followers = append(followers, p)
		}
	}
	if leader.pod == "" || len(followers) != 2 {
		t.Fatalf("got the leader %s and the followers %v, want a leader's pod and two followers", name, followers)
	}
	return leader, followers
}

// kubeOnCleanup runs `kube` when the row ends, to undo a fault even if the row fails.
func (s *suite) kubeOnCleanup(t *testing.T, args ...string) {
	t.Cleanup(func() { _, _ = s.try(context.WithoutCancel(t.Context()), "", "kube", args...) })
}

// leaderAndTerm returns the leader and term that a member reports.
func (s *suite) leaderAndTerm(t *testing.T, asked string) (leader string, term uint64) {
	t.Helper()
	status, err := s.memberStatus(t.Context(), asked)
	if err != nil {
		t.Fatal(err)
	}
	return status.Leader, status.Term
}

// checkSameLeader checks that a member still reports the given leader and term.
func (s *suite) checkSameLeader(t *testing.T, asked, leader string, term uint64) {
	t.Helper()
	if l, n := s.leaderAndTerm(t, asked); l != leader || n != term {
		t.Errorf("the leader changed from %s in term %d to %s in term %d", leader, term, l, n)
	}
}

// cutFollowerNode disconnects a follower's node. The leader and term must not change.
func (s *suite) cutFollowerNode(t *testing.T) {
	leader, followers := s.placements(t)
	lost := followers[0]
	s.moveOperatorFrom(t, lost.node)
	tr := s.startFaultRun(t, "while-cutting-follower", leader.node)
	_, term := s.leaderAndTerm(t, leader.pod)
	s.kubeOnCleanup(t, "heal", lost.number())
	tr.inject(t, func() { s.run(t, "kube", "cut", lost.number()) })
	s.awaitNode(t, lost.node, corev1.ConditionUnknown)
	s.awaitCondition(t, sampleCluster, v1.ConditionQuorumAtRisk, metav1.ConditionTrue)
	tr.awaitWrites(t, enoughWrites)
	s.checkSameLeader(t, leader.pod, leader.pod, term)
	tr.repair(t, func() { s.run(t, "kube", "heal", lost.number()) })
	s.expectRejoin(t, lost.pod, leader.pod)
	tr.awaitRecovery(t, 3)
	s.checkSameLeader(t, leader.pod, leader.pod, term)
}

// muteLeaderToOne cuts one direction of the link between the leader and a follower.
func (s *suite) muteLeaderToOne(t *testing.T) {
	leader, followers := s.placements(t)
	deaf := followers[0]
	tr := s.startFaultRun(t, "while-one-is-deaf", leader.node)
	_, term := s.leaderAndTerm(t, leader.pod)
	s.kubeOnCleanup(t, "join", leader.number(), deaf.number())
	tr.inject(t, func() { s.run(t, "kube", "mute", leader.number(), deaf.number()) })
	s.awaitCondition(t, sampleCluster, v1.ConditionQuorumAtRisk, metav1.ConditionTrue)
	tr.awaitWrites(t, enoughWrites)
	s.checkSameLeader(t, leader.pod, leader.pod, term)
	tr.repair(t, func() { s.run(t, "kube", "join", leader.number(), deaf.number()) })
	s.expectRejoin(t, deaf.pod, leader.pod)
	tr.awaitRecovery(t, 3)
	s.checkSameLeader(t, leader.pod, leader.pod, term)
}

// muteLeader drops the packets from the leader's node to both followers, but not in the other direction.
func (s *suite) muteLeader(t *testing.T) {
	leader, followers := s.placements(t)
	s.moveOperatorFrom(t, leader.node) // From there it can't reach the next leader.
	tr := s.startFaultRun(t, "while-all-are-deaf", followers[0].node)
	for _, f := range followers {
		s.kubeOnCleanup(t, "join", leader.number(), f.number())
	}
	tr.inject(t, func() {
		for _, f := range followers {
			s.run(t, "kube", "mute", leader.number(), f.number())
		}
	})
	next := s.awaitLeader(t, followers[0].pod, leader.pod)
	if !slices.ContainsFunc(followers, func(f placement) bool { return f.pod == next }) {
		t.Errorf("%s leads, which isn't one of %v", next, followers)
	}
	tr.awaitWrites(t, enoughWrites)
	s.awaitCondition(t, sampleCluster, v1.ConditionQuorumAtRisk, metav1.ConditionTrue)
	tr.repair(t, func() {
		for _, f := range followers {
			s.run(t, "kube", "join", leader.number(), f.number())
		}
	})
	s.expectRejoin(t, leader.pod, followers[0].pod)
	tr.awaitRecovery(t, 3)
}
