package kube

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// outOfService is the taint with which an admin declares that a node and its pods are shut down.
const outOfService = "node.kubernetes.io/out-of-service=nodeshutdown:NoExecute"

// loseNode powers off a follower's node. The member must move to another node, but only after the node gets the
// outOfService taint. Finally, the row restarts the node and moves the member back.
func (s *suite) loseNode(t *testing.T) {
	leader, followers := s.placements(t)
	lost := followers[0]
	s.moveOperatorFrom(t, lost.node)
	tr := s.startFaultRun(t, "while-a-node-is-lost", leader.node)
	members, before := s.members(t), s.pod(t, testNamespace, lost.pod)
	s.kubeOnCleanup(t, "start", lost.number())
	t.Cleanup(func() {
		_, _ = s.try(context.WithoutCancel(t.Context()), "", "kubectl", "taint", "node", lost.node, outOfService+"-")
	})
	tr.inject(t, func() { s.run(t, "kube", "stop", lost.number()) })
	s.awaitNode(t, lost.node, corev1.ConditionUnknown)
	s.awaitCondition(t, sampleCluster, v1.ConditionQuorumAtRisk, metav1.ConditionTrue)
	tr.awaitWrites(t, enoughWrites)
	if now := s.pod(t, testNamespace, lost.pod); now.UID != before.UID || now.DeletionTimestamp != nil {
		t.Errorf("%s was touched although its node may come back", lost.pod)
	}
	s.checkMembers(t, members)

	tr.repair(t, func() { s.run(t, "kubectl", "taint", "node", lost.node, outOfService) })
	s.await(t, lost.pod+" to be on another node", settleTimeout, func(ctx context.Context) (bool, any) {
		pods, err := s.pods(ctx, sampleCluster)
		for _, pod := range pods {
			if pod.Name == lost.pod {
				return pod.UID != before.UID && pod.Spec.NodeName != lost.node && podReady(&pod), pod.Spec.NodeName
			}
		}
		return false, err
	})
	tr.awaitRecovery(t, 3)
	s.checkMembers(t, members)

	s.run(t, "kubectl", "taint", "node", lost.node, outOfService+"-")
	s.run(t, "kube", "start", lost.number())
	s.awaitNode(t, lost.node, corev1.ConditionTrue)
	s.kubectl(t, "delete", "pod", lost.pod) // nothing else moves a pod back
	s.awaitSize(t, 3)
	s.checkSpread(t)
}

// loseQuorum powers two of three nodes off, and on again. The operator stays on the
// third, so that the status can be seen.
func (s *suite) loseQuorum(t *testing.T) {
	leader, followers := s.placements(t)
	survivor, lost := followers[0], []placement{leader, followers[1]}
	s.moveOperatorAndDNS(t, survivor.node, lost)
	tr := s.startFaultRun(t, "while-the-quorum-is-lost", survivor.node)
	members := s.members(t)
	pvcs, err := s.objects(t.Context(), sampleCluster, pvcKind)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range lost {
		s.kubeOnCleanup(t, "start", p.number())
	}
	tr.inject(t, func() {
		for _, p := range lost {
			s.run(t, "kube", "stop", p.number())
		}
	})
	for _, p := range lost {
		s.awaitNode(t, p.node, corev1.ConditionUnknown)
	}
	// The operator can't tell whether the two members are down, or have a quorum behind a partition.
	found := s.awaitCondition(t, sampleCluster, v1.ConditionAvailable, metav1.ConditionUnknown)
	if found.Reason != v1.ReasonMembersUnreachable {
		t.Errorf("Available is Unknown for %s: %s", found.Reason, found.Message)
	}
	tr.repair(t, func() {
		for _, p := range lost {
			s.run(t, "kube", "start", p.number())
		}
	})
	s.awaitCondition(t, sampleCluster, v1.ConditionAvailable, metav1.ConditionTrue)
	tr.awaitRecovery(t, 3)
	s.checkMembers(t, members)
	s.checkPVCs(t, pvcs)
}

// checkPVCs checks that each of the earlier PVCs still exists with the same UID.
func (s *suite) checkPVCs(t *testing.T, before []metav1.PartialObjectMetadata) {
	t.Helper()
	now, err := s.objects(t.Context(), sampleCluster, pvcKind)
	if err != nil {
		t.Fatal(err)
	}
	uids := make(map[string]string)
	for _, pvc := range now {
		uids[pvc.Name] = string(pvc.UID)
	}
	for _, pvc := range before {
		if uids[pvc.Name] != string(pvc.UID) {
			t.Errorf("claim %s was %s and is %q", pvc.Name, pvc.UID, uids[pvc.Name])
		}
	}
}

// moveOperatorAndDNS moves the operator, and the DNS that it needs, to a node. It cordons the other nodes
// meanwhile.
func (s *suite) moveOperatorAndDNS(t *testing.T, node string, others []placement) {
	t.Helper()
	for _, p := range others {
		s.run(t, "kubectl", "cordon", p.node)
		t.Cleanup(func() {
			_, _ = s.try(context.WithoutCancel(t.Context()), "", "kubectl", "uncordon", p.node) // for a row that failed
		})
	}
	s.run(t, "kubectl", "--namespace", "kube-system", "rollout", "restart", "deployment/coredns")
	s.run(t, "kubectl", "--namespace", "kube-system", "rollout", "status", "deployment/coredns", "--timeout=60s")
	s.replaceOperator(t)
	if at := s.operatorPod(t).Spec.NodeName; at != node {
		t.Fatalf("the operator is on %s, want %s", at, node)
	}
	for _, p := range others {
		s.run(t, "kubectl", "uncordon", p.node)
	}
}
