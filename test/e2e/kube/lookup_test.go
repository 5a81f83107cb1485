package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	conclave "github.com/conclave-dev/conclave/pkg/client"
)

// settleTimeout bounds the wait for a cluster to match its spec. It is generous, because the rows measure the
// times that matter separately.
const settleTimeout = 90 * time.Second

// cluster reads a RaftCluster.
func (s *suite) cluster(ctx context.Context, name string) (*v1.RaftCluster, error) {
	cluster := new(v1.RaftCluster)
	err := s.client.Get(ctx, client.ObjectKey{Namespace: testNamespace, Name: name}, cluster)
	return cluster, err
}

// awaitCondition waits until a condition of a RaftCluster's present generation
// has a status, and returns it.
func (s *suite) awaitCondition(
	t *testing.T, name, conditionType string, status metav1.ConditionStatus,
) metav1.Condition {
	t.Helper()
	var found metav1.Condition
	s.await(t, fmt.Sprintf("%s of %s to be %s", conditionType, name, status),
		settleTimeout, func(ctx context.Context) (bool, any) {
			cluster, err := s.cluster(ctx, name)
			if err != nil {
				return false, err
			}
			condition := meta.FindStatusCondition(cluster.Status.Conditions, conditionType)
			if condition == nil {
				return false, "no such condition"
			}
			found = *condition
			return condition.Status == status && condition.ObservedGeneration == cluster.Generation, found
		})
	return found
}

// pods lists a cluster's pods.
func (s *suite) pods(ctx context.Context, cluster string) ([]corev1.Pod, error) {
	var list corev1.PodList
	err := s.client.List(ctx, &list, client.InNamespace(testNamespace), client.MatchingLabels{v1.LabelCluster: cluster})
	return list.Items, err
}

// pod reads a pod, and fails the test on an error.
func (s *suite) pod(t *testing.T, namespace, name string) *corev1.Pod {
	t.Helper()
	pod := new(corev1.Pod)
	if err := s.client.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: name}, pod); err != nil {
		t.Fatal(err)
	}
	return pod
}

// podReady reports whether a pod is ready and isn't going away.
func podReady(pod *corev1.Pod) bool {
	for _, condition := range pod.Status.Conditions {
		if condition.Type == corev1.PodReady {
			return condition.Status == corev1.ConditionTrue && pod.DeletionTimestamp == nil
		}
	}
	return false
}

// execInMember runs the command line inside a member's pod, against that member
// alone.
func (s *suite) execInMember(ctx context.Context, pod string, args ...string) (string, error) {
	command := []string{"--namespace", testNamespace, "exec", pod, "--container", "node", "--", "/conclave"}
	return s.try(ctx, "", "kubectl", append(command, args...)...)
}

// memberStatus returns one member's view of the cluster.
func (s *suite) memberStatus(ctx context.Context, pod string) (*conclave.Cluster, error) {
	output, err := s.execInMember(ctx, pod, "status", "--output", "json")
	if err != nil {
		return nil, err
	}
	status := new(conclave.Cluster)
	if err := json.Unmarshal([]byte(output), status); err != nil {
		return nil, fmt.Errorf("%s: status: %w", pod, err)
	}
	return status, nil
}

// awaitLeader waits until a member names a leader other than the one given, and
// returns it.
func (s *suite) awaitLeader(t *testing.T, asked, otherThan string) string {
	t.Helper()
	leader := ""
	s.await(t, "a leader", settleTimeout, func(ctx context.Context) (bool, any) {
		status, err := s.memberStatus(ctx, asked)
		if err != nil {
			return false, err
		}
		leader = status.Leader
		return leader != "" && leader != otherThan, fmt.Sprintf("%s follows %q in term %d", asked, leader, status.Term)
	})
	return leader
}

// ownedKinds lists the kinds of object that a cluster owns. pvcKind is separate, because PVCs may outlive the
// cluster.
var (
	ownedKinds = []schema.GroupVersionKind{
		{Group: "apps", Version: "v1", Kind: "StatefulSet"},
		{Version: "v1", Kind: "Pod"},
		{Version: "v1", Kind: "Service"},
		{Version: "v1", Kind: "ConfigMap"},
		{Version: "v1", Kind: "Secret"},
		{Version: "v1", Kind: "ServiceAccount"},
		{Group: "policy", Version: "v1", Kind: "PodDisruptionBudget"},
	}
	pvcKind = schema.GroupVersionKind{Version: "v1", Kind: "PersistentVolumeClaim"}
)

// objects lists a cluster's objects of some kinds.
func (s *suite) objects(
	ctx context.Context, cluster string, kinds ...schema.GroupVersionKind,
) ([]metav1.PartialObjectMetadata, error) {
	var objects []metav1.PartialObjectMetadata
	for _, kind := range kinds {
		list := new(metav1.PartialObjectMetadataList)
		list.SetGroupVersionKind(kind)
		err := s.client.List(ctx, list, client.InNamespace(testNamespace), client.MatchingLabels{v1.LabelCluster: cluster})
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", kind.Kind, err)
		}
		for _, object := range list.Items {
			object.SetGroupVersionKind(kind) // a list leaves it out
			objects = append(objects, object)
		}
	}
	return objects, nil
}

// awaitGone waits until a cluster has no objects of the given kinds.
func (s *suite) awaitGone(t *testing.T, cluster string, kinds ...schema.GroupVersionKind) {
	t.Helper()
	s.await(t, "the objects of "+cluster+" to be gone", settleTimeout, func(ctx context.Context) (bool, any) {
		objects, err := s.objects(ctx, cluster, kinds...)
		if err != nil {
			return false, err
		}
		var left []string
		for _, object := range objects {
			left = append(left, object.Kind+"/"+object.Name)
		}
		return len(left) == 0, left
	})
}
