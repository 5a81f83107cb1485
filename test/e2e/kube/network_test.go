package kube

import (
	"context"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// placed is a member's pod and the node that it is on.
type placed struct{ pod, node string }

// number is what `kube` calls the node.
func (p placed) number() string { return nodeNumber(p.node) }

// places are where the leader and its followers run, who don't share nodes.
func (s *story) places(t *testing.T) (leader placed, followers []placed) {
	t.Helper()
	s.checkSpread(t)
	name := s.awaitLeader(t, sampleCluster+"-0", "")
	pods, err := s.pods(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	for _, pod := range pods {
		if p := (placed{pod.Name, pod.Spec.NodeName}); pod.Name == name {
			leader = p
		} else {
			followers = append(followers, p)
		}
	}
	if leader.pod == "" || len(followers) != 2 {
		t.Fatalf("%s leads, and of the others there are %v", name, followers)
	}
	return leader, followers
}

// afterwards runs `kube` at the end of the row, for one that fails.
func (s *story) afterwards(t *testing.T, args ...string) {
	t.Cleanup(func() { _, _ = s.try(context.WithoutCancel(t.Context()), "", "kube", args...) })
}

// reign is the leader and its term, as a member sees them.
func (s *story) reign(t *testing.T, asked string) (leader string, term uint64) {
	t.Helper()
	status, err := s.memberStatus(t.Context(), asked)
	if err != nil {
		t.Fatal(err)
	}
	return status.Leader, status.Term
}

// checkReign wants the leader and the term that there were.
func (s *story) checkReign(t *testing.T, asked, leader string, term uint64) {
	t.Helper()
	if l, n := s.reign(t, asked); l != leader || n != term {
		t.Errorf("%s in term %d had to give way to %s in term %d", leader, term, l, n)
	}
}

// cutFollowerNode pulls the cable of a follower's node.
func (s *story) cutFollowerNode(t *testing.T) {
	leader, followers := s.places(t)
	lost := followers[0]
	s.moveOperatorFrom(t, lost.node)
	tr := s.startTrial(t, "while-cutting-follower", leader.node)
	_, term := s.reign(t, leader.pod)
	s.afterwards(t, "heal", lost.number())
	tr.strike(t, func() { s.run(t, "kube", "cut", lost.number()) })
	s.awaitNode(t, lost.node, corev1.ConditionUnknown)
	s.awaitCondition(t, sampleCluster, v1.ConditionQuorumAtRisk, metav1.ConditionTrue)
	tr.awaitWrites(t, enoughWrites)
	s.checkReign(t, leader.pod, leader.pod, term)
	tr.mend(t, func() { s.run(t, "kube", "heal", lost.number()) })
	s.takeBack(t, lost.pod, leader.pod)
	tr.recover(t, 3)
	s.checkReign(t, leader.pod, leader.pod, term)
}

// muteLeaderToOne cuts one direction of the link between the leader and a follower.
func (s *story) muteLeaderToOne(t *testing.T) {
	leader, followers := s.places(t)
	deaf := followers[0]
	tr := s.startTrial(t, "while-one-is-deaf", leader.node)
	_, term := s.reign(t, leader.pod)
	s.afterwards(t, "join", leader.number(), deaf.number())
	tr.strike(t, func() { s.run(t, "kube", "mute", leader.number(), deaf.number()) })
	s.awaitCondition(t, sampleCluster, v1.ConditionQuorumAtRisk, metav1.ConditionTrue)
	tr.awaitWrites(t, enoughWrites)
	s.checkReign(t, leader.pod, leader.pod, term)
	tr.mend(t, func() { s.run(t, "kube", "join", leader.number(), deaf.number()) })
	s.takeBack(t, deaf.pod, leader.pod)
	tr.recover(t, 3)
	s.checkReign(t, leader.pod, leader.pod, term)
}

// muteLeader lets the leader hear the others and be heard by none.
func (s *story) muteLeader(t *testing.T) {
	leader, followers := s.places(t)
	s.moveOperatorFrom(t, leader.node) // From there it can't reach the next leader.
	tr := s.startTrial(t, "while-all-are-deaf", followers[0].node)
	for _, f := range followers {
		s.afterwards(t, "join", leader.number(), f.number())
	}
	tr.strike(t, func() {
		for _, f := range followers {
			s.run(t, "kube", "mute", leader.number(), f.number())
		}
	})
	next := s.awaitLeader(t, followers[0].pod, leader.pod)
	if !slices.ContainsFunc(followers, func(f placed) bool { return f.pod == next }) {
		t.Errorf("%s leads, which isn't one of %v", next, followers)
	}
	tr.awaitWrites(t, enoughWrites)
	s.awaitCondition(t, sampleCluster, v1.ConditionQuorumAtRisk, metav1.ConditionTrue)
	tr.mend(t, func() {
		for _, f := range followers {
			s.run(t, "kube", "join", leader.number(), f.number())
		}
	})
	s.takeBack(t, leader.pod, followers[0].pod)
	tr.recover(t, 3)
}
