package kube

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// scaleOperator scales the operator's Deployment, and waits until exactly that many pods exist and are ready.
func (s *suite) scaleOperator(t *testing.T, replicas int) {
	t.Helper()
	s.run(t, "kubectl", "--namespace", operatorNamespace, "scale",
		"deployment/"+release, "--replicas", strconv.Itoa(replicas))
	s.await(t, fmt.Sprintf("%d operators", replicas), settleTimeout, func(ctx context.Context) (bool, any) {
		pods, err := s.operatorPods(ctx)
		ready := 0
		for i := range pods {
			if podReady(&pods[i]) {
				ready++
			}
		}
		return err == nil && len(pods) == replicas && ready == replicas, fmt.Sprint(ready, " of ", len(pods), " ready, ", err)
	})
}

// resetOperatorOnCleanup scales the operator back to one replica when the row ends, even if it fails.
func (s *suite) resetOperatorOnCleanup(t *testing.T) {
	t.Cleanup(func() {
		_, _ = s.try(context.WithoutCancel(t.Context()), "", "kubectl", "--namespace", operatorNamespace,
			"scale", "deployment/"+release, "--replicas", "1")
	})
}

// runWithoutOperator scales the operator to zero, and then deletes the leader's pod.
func (s *suite) runWithoutOperator(t *testing.T) {
	tr := s.startFaultRun(t, "while-without-operator", "")
	leader := s.awaitLeader(t, sampleCluster+"-0", "")
	members, before := s.members(t), s.pod(t, testNamespace, leader)
	s.resetOperatorOnCleanup(t)
	s.scaleOperator(t, 0)
	tr.inject(t, func() { s.kubectl(t, "delete", "pod", leader) })
	s.await(t, leader+" to be ready again", settleTimeout, func(ctx context.Context) (bool, any) {
		pods, err := s.pods(ctx, sampleCluster)
		for i := range pods {
			if pods[i].Name == leader {
				return pods[i].UID != before.UID && podReady(&pods[i]), pods[i].Status.Phase
			}
		}
		return false, err
	})
	ready := time.Since(tr.since)
	tr.awaitWrites(t, enoughWrites)
	s.scaleOperator(t, 1)
	tr.awaitRecovery(t, 3)
	s.current.ready = ready
	s.checkMembers(t, members)
}

// leaseHolder returns the name of the operator pod that holds the leader election lease.
func (s *suite) leaseHolder(t *testing.T) string {
	t.Helper()
	names := s.run(t, "kubectl", "--namespace", operatorNamespace, "get", "lease",
		"--output", "jsonpath={.items[*].spec.holderIdentity}")
	holder, _, _ := strings.Cut(strings.TrimSpace(names), "_")
	return holder
}

// deleteOneOfTwoOperators force-deletes the active operator during a scale-out, so that it has no time to
// release its lease.
func (s *suite) deleteOneOfTwoOperators(t *testing.T) {
	s.resetOperatorOnCleanup(t)
	s.scaleOperator(t, 2)
	tr := s.startFaultRun(t, "while-two-operators", "")
	s.kubectl(t, "scale", "raftcluster", sampleCluster, "--replicas", "5")
	s.awaitOperation(t)
	holder := s.leaseHolder(t)
	tr.inject(t, func() {
		s.run(t, "kubectl", "--namespace", operatorNamespace, "delete", "pod", holder, "--grace-period=0", "--force")
	})
	tr.awaitSize(t, 5)
	ready := time.Since(tr.since)
	if now := s.leaseHolder(t); now == holder {
		t.Errorf("%s was deleted and still holds the lease", holder)
	}
	s.kubectl(t, "scale", "raftcluster", sampleCluster, "--replicas", "3")
	tr.awaitRecovery(t, 3)
	s.current.ready = ready
	s.scaleOperator(t, 1)
}

// scaleByHand scales the StatefulSet instead of the RaftCluster. The operator must undo that.
func (s *suite) scaleByHand(t *testing.T) {
	tr := s.startFaultRun(t, "while-scaling-by-hand", "")
	members := s.members(t)
	pvcs, err := s.objects(t.Context(), sampleCluster, pvcKind)
	if err != nil {
		t.Fatal(err)
	}
	generation := s.statefulSetGeneration(t)
	for _, replicas := range []string{"5", "1"} {
		tr.inject(t, func() { s.kubectl(t, "scale", "statefulset", sampleCluster, "--replicas", replicas) })
		s.await(t, "the operator to set the StatefulSet back", settleTimeout, func(ctx context.Context) (bool, any) {
			var replicas string
			replicas, err = s.try(ctx, "", "kubectl", "--namespace", testNamespace, "get",
				"statefulset", sampleCluster, "--output", "jsonpath={.spec.replicas}")
			return replicas == "3" && s.statefulSetGeneration(t) >= generation+2, fmt.Sprint(replicas, err)
		})
		generation = s.statefulSetGeneration(t)
		s.deleteStrayPVCs(t)
		s.awaitSize(t, 3)
		tr.awaitWrites(t, enoughWrites)
	}
	tr.awaitRecovery(t, 3)
	s.checkMembers(t, members)
	s.checkPVCs(t, pvcs)
}

// deleteStrayPVCs deletes the extra pods and PVCs from a manual scale-out of the StatefulSet. No member has used
// these PVCs, and the operator deletes only the PVC of a member that it has removed.
func (s *suite) deleteStrayPVCs(t *testing.T) {
	t.Helper()
	for _, ordinal := range []string{"-3", "-4"} {
		s.kubectl(t, "delete", "pod,persistentvolumeclaim", "--ignore-not-found", sampleCluster+ordinal,
			"data-"+sampleCluster+ordinal)
	}
}

// statefulSetGeneration returns the StatefulSet's generation, which counts the changes of its spec.
func (s *suite) statefulSetGeneration(t *testing.T) int64 {
	t.Helper()
	sets, err := s.objects(t.Context(), sampleCluster, ownedKinds[0])
	if err != nil || len(sets) != 1 {
		t.Fatalf("%d StatefulSets, %v", len(sets), err)
	}
	return sets[0].Generation
}

// scaleQuickly asks for five, one and three members. In between, it waits only until an operation is in
// progress.
func (s *suite) scaleQuickly(t *testing.T) {
	tr := s.startFaultRun(t, "while-scaling-quickly", "")
	tr.inject(t, func() {
		for _, replicas := range []string{"5", "1"} {
			s.kubectl(t, "scale", "raftcluster", sampleCluster, "--replicas", replicas)
			s.awaitOperation(t)
		}
	})
	s.kubectl(t, "scale", "raftcluster", sampleCluster, "--replicas", "3")
	tr.awaitRecovery(t, 3)
}

// scaleInLeader makes the last of five members the leader, and then scales to three.
func (s *suite) scaleInLeader(t *testing.T) {
	s.kubectl(t, "scale", "raftcluster", sampleCluster, "--replicas", "5")
	s.awaitSize(t, 5)
	last := sampleCluster + "-4"
	// The command reaches only one member, which must be the leader.
	leader := s.awaitLeader(t, sampleCluster+"-0", "")
	if _, err := s.execInMember(t.Context(), leader, "members", "transfer", last); err != nil {
		t.Fatal(err)
	}
	s.await(t, last+" to lead", settleTimeout, func(ctx context.Context) (bool, any) {
		status, err := s.memberStatus(ctx, sampleCluster+"-0")
		return err == nil && status.Leader == last, fmt.Sprint(status, err)
	})
	tr := s.startFaultRun(t, "while-scaling-in-leader", "")
	tr.inject(t, func() { s.kubectl(t, "scale", "raftcluster", sampleCluster, "--replicas", "3") })
	tr.awaitRecovery(t, 3)
}

// otherNamespace holds a second cluster with the sample cluster's name.
const otherNamespace = testNamespace + "-2"

// otherClusterID waits until the cluster in otherNamespace is Ready, and returns its cluster ID.
func (s *suite) otherClusterID(t *testing.T) string {
	t.Helper()
	s.run(t, "kubectl", "--namespace", otherNamespace, "wait",
		"--for=condition=Ready", "raftcluster/"+sampleCluster, "--timeout=90s")
	return s.run(t, "kubectl", "--namespace", otherNamespace, "get", "raftcluster",
		sampleCluster, "--output", "jsonpath={.status.clusterID}")
}

// createOtherCluster makes the cluster of the same name in the other namespace.
func (s *suite) createOtherCluster(t *testing.T) {
	t.Helper()
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{
		Name: otherNamespace, Labels: map[string]string{"pod-security.kubernetes.io/enforce": "restricted"},
	}}
	if err := s.client.Create(t.Context(), namespace); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = client.IgnoreNotFound(s.client.Delete(context.WithoutCancel(t.Context()), namespace))
	})
	s.applySampleIn(t, otherNamespace)
}

// awaitOtherGone waits until otherNamespace is deleted.
func (s *suite) awaitOtherGone(t *testing.T) {
	t.Helper()
	s.await(t, otherNamespace+" to be gone", settleTimeout, func(ctx context.Context) (bool, any) {
		namespace := new(corev1.Namespace)
		err := s.client.Get(ctx, client.ObjectKey{Name: otherNamespace}, namespace)
		return apierrors.IsNotFound(err), fmt.Sprint(namespace.Status, err)
	})
}

// reuseClusterName makes a cluster of the same name in another namespace.
func (s *suite) reuseClusterName(t *testing.T) {
	tr := s.startFaultRun(t, "while-of-same-name", "")
	if _, err := s.execInMember(t.Context(), sampleCluster+"-0", "put", "app",
		"whose", "--value", "the first's"); err != nil {
		t.Fatal(err)
	}
	first, err := s.cluster(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	members := s.members(t)
	tr.inject(t, func() { s.createOtherCluster(t) })
	if id := s.otherClusterID(t); id == "" || id == first.Status.ClusterID {
		t.Errorf("both clusters have the ID %q", id)
	}
	ready := time.Since(tr.since)
	value, err := s.try(t.Context(), "", "kubectl", "--namespace", otherNamespace,
		"exec", sampleCluster+"-0", "--container", "node", "--",
		"/conclave", "get", "app", "whose")
	if err == nil {
		t.Errorf("the second cluster holds what was written to the first: %q", value)
	}
	tr.awaitRecovery(t, 3)
	s.current.ready = ready
	s.checkMembers(t, members)
	s.run(t, "kubectl", "delete", "namespace", otherNamespace, "--wait=false")
	s.awaitOtherGone(t)
}

// deleteNamespace deletes a namespace with a cluster in it while no operator runs.
func (s *suite) deleteNamespace(t *testing.T) {
	s.createOtherCluster(t)
	s.otherClusterID(t)
	tr := s.startFaultRun(t, "while-deleting-namespace", "")
	members := s.members(t)
	s.resetOperatorOnCleanup(t)
	s.scaleOperator(t, 0)
	tr.inject(t, func() { s.run(t, "kubectl", "delete", "namespace", otherNamespace, "--wait=false") })
	s.awaitOtherGone(t)
	gone := time.Since(tr.since)
	s.recordMeasurement("namespace deleted without an operator -> gone", gone)
	s.scaleOperator(t, 1)
	tr.awaitRecovery(t, 3)
	s.current.ready = gone
	s.checkMembers(t, members)
}
