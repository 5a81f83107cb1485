package kube

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// suspiciousPause is a pause of writes that is longer than an election should take, even on a busy machine. It
// doesn't fail the row, but the row prints debugging output.
const suspiciousPause = 5 * time.Second

// deleteLeaderPod deletes the leader's pod under load.
func (s *suite) deleteLeaderPod(t *testing.T) {
	tr := s.startFaultRun(t, "while-deleting", "")
	leader := s.awaitLeader(t, sampleCluster+"-0", "")
	before := s.pod(t, testNamespace, leader).UID
	tr.inject(t, func() { s.kubectl(t, "delete", "pod", leader, "--wait=false") })
	s.await(t, leader+" to be replaced and ready", settleTimeout, func(ctx context.Context) (bool, any) {
		pods, err := s.pods(ctx, sampleCluster)
		if err != nil {
			return false, err
		}
		at := slices.IndexFunc(pods, func(pod corev1.Pod) bool { return pod.Name == leader })
		return at >= 0 && pods[at].UID != before && podReady(&pods[at]), fmt.Sprintf("%d pods", len(pods))
	})
	s.checkSpread(t)
	tr.awaitRecovery(t, 3)
}

// cutLeaderNode disconnects the leader's node while a writer runs on another node. After the reconnection, the
// member must catch up.
func (s *suite) cutLeaderNode(t *testing.T) {
	leader := s.awaitLeader(t, sampleCluster+"-0", "")
	lost := s.pod(t, testNamespace, leader).Spec.NodeName
	s.moveOperatorFrom(t, lost)
	survivor, node := s.memberElsewhere(t, lost)
	tr := s.startFaultRun(t, "while-cut", node)
	if now := s.awaitLeader(t, survivor, ""); now != leader {
		t.Fatalf("%s leads instead of %s although nothing happened", now, leader)
	}
	number := nodeNumber(lost)
	tr.inject(t, func() { s.run(t, "kube", "cut", number) })
	s.expectFailover(t, tr.writerPod, leader, lost, survivor)
	tr.repair(t, func() { s.run(t, "kube", "heal", number) })
	s.expectRejoin(t, leader, survivor)

	h := tr.awaitRecovery(t, 3)
	if h.LongestPause(h.At("struck"), h.At("mended")).Length() > suspiciousPause {
		s.printEvidence(t)
	}
	s.recordMeasurement("leader's node healed -> longest pause of writes",
		h.LongestPause(h.At("mended"), h.At("stopped")).Length())
}

// expectFailover checks that the other members elect a leader and keep writing, and that the status reports it.
func (s *suite) expectFailover(t *testing.T, w *writerPod, leader, lost, survivor string) {
	t.Helper()
	next := s.awaitLeader(t, survivor, leader)
	w.awaitWrites(t, enoughWrites)
	t.Logf("%s on %s is cut off; %s leads", leader, lost, next)
	s.awaitNode(t, lost, corev1.ConditionUnknown)
	s.awaitCondition(t, sampleCluster, v1.ConditionQuorumAtRisk, metav1.ConditionTrue)
	s.awaitCondition(t, sampleCluster, v1.ConditionAvailable, metav1.ConditionTrue)
	if cluster, err := s.cluster(t.Context(), sampleCluster); err != nil || cluster.Status.Leader != next {
		t.Errorf("the status doesn't say that %s leads: %+v, %v", next, cluster.Status, err)
	}
	w.mark(t, "known")
	w.awaitWrites(t, enoughWrites)
}

// expectRejoin checks that a reconnected member catches up without causing an election.
func (s *suite) expectRejoin(t *testing.T, member, survivor string) {
	t.Helper()
	before, err := s.memberStatus(t.Context(), survivor)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.execInMember(t.Context(), survivor, "put", "app", "missed",
		"--value", "while you were out"); err != nil {
		t.Fatal(err)
	}
	began := time.Now()
	s.await(t, member+" to catch up", settleTimeout, func(ctx context.Context) (bool, any) {
		value, err := s.execInMember(ctx, member, "get", "app", "missed", "--consistency", "local")
		return value == "while you were out", fmt.Sprint(value, err)
	})
	s.recordMeasurement("leader's node healed -> its member has caught up", time.Since(began))
	s.awaitCondition(t, sampleCluster, v1.ConditionReady, metav1.ConditionTrue)
	after, err := s.memberStatus(t.Context(), survivor)
	if err != nil {
		t.Fatal(err)
	}
	if after.Leader != before.Leader || after.Term != before.Term {
		t.Errorf("the return of %s made %s in term %d give way to %s in term %d",
			member, before.Leader, before.Term, after.Leader, after.Term)
	}
}

// memberElsewhere returns the pod and node of a member that isn't on the given node.
func (s *suite) memberElsewhere(t *testing.T, node string) (pod, elsewhere string) {
	t.Helper()
	pods, err := s.pods(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	for _, pod := range pods {
		if pod.Spec.NodeName != node {
			return pod.Name, pod.Spec.NodeName
		}
	}
	t.Fatalf("all of %d pods are on %s", len(pods), node)
	return "", ""
}

// awaitNode waits until a node's Ready condition has the given status.
func (s *suite) awaitNode(t *testing.T, name string, ready corev1.ConditionStatus) {
	t.Helper()
	s.await(t, fmt.Sprintf("%s to have Ready=%s", name, ready), settleTimeout, func(ctx context.Context) (bool, any) {
		node, err := s.clientset.CoreV1().Nodes().Get(ctx, name, metav1.GetOptions{})
		if err != nil {
			return false, err
		}
		for _, condition := range node.Status.Conditions {
			if condition.Type == corev1.NodeReady {
				return condition.Status == ready, condition.Status
			}
		}
		return false, "no condition Ready"
	})
}

// restartOperator replaces the operator's pod, and checks that the new operator changes no object.
func (s *suite) restartOperator(t *testing.T) {
	before := s.fingerprints(t)
	began := time.Now()
	s.replaceOperator(t)
	s.recordMeasurement("operator's pod deleted -> the next has looked at the cluster", time.Since(began))
	if after := s.fingerprints(t); maps.Equal(before, after) {
		s.recordMeasurement("operator restart", fmt.Sprintf("no change in %d objects", len(after)))
	} else {
		for name, was := range before {
			if is := after[name]; is != was {
				t.Errorf("the operator's restart changed %s from %s to %s", name, was, is)
			}
		}
		for name := range after {
			if before[name] == "" {
				t.Errorf("the operator's restart made %s", name)
			}
		}
	}
}

// fingerprints returns the UID and resource version of the RaftCluster and of each of its objects. For a pod, it
// uses the restart count instead of the version, because the kubelet writes the pod's status.
func (s *suite) fingerprints(t *testing.T) map[string]string {
	t.Helper()
	cluster, err := s.cluster(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	prints := map[string]string{
		v1.KindRaftCluster + "/" + cluster.Name: string(cluster.UID) + " " + cluster.ResourceVersion,
	}
	objects, err := s.objects(t.Context(), sampleCluster, append(ownedKinds, pvcKind)...)
	if err != nil {
		t.Fatal(err)
	}
	for _, object := range objects {
		prints[object.Kind+"/"+object.Name] = string(object.UID) + " " + object.ResourceVersion
	}
	pods, err := s.pods(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	for _, pod := range pods {
		prints["Pod/"+pod.Name] = fmt.Sprintf("%s restarts=%d", pod.UID, pod.Status.ContainerStatuses[0].RestartCount)
	}
	return prints
}
