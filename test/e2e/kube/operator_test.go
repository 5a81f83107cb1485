package kube

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// operatorPods lists the operator's pods, including terminating ones.
func (s *suite) operatorPods(ctx context.Context) ([]corev1.Pod, error) {
	var list corev1.PodList
	err := s.client.List(ctx, &list, client.InNamespace(operatorNamespace), client.MatchingLabels{
		"app.kubernetes.io/name": "conclave-operator",
	})
	return list.Items, err
}

// operatorPod returns the operator's pod, and fails the test unless there is exactly one.
func (s *suite) operatorPod(t *testing.T) *corev1.Pod {
	t.Helper()
	pods, err := s.operatorPods(t.Context())
	if err != nil || len(pods) != 1 {
		t.Fatalf("want one operator: %d, %v", len(pods), err)
	}
	return &pods[0]
}

// replaceOperator deletes the operator's pod, and waits until the new one has reconciled a RaftCluster.
func (s *suite) replaceOperator(t *testing.T) {
	t.Helper()
	before := s.operatorPod(t)
	s.run(t, "kubectl", "--namespace", operatorNamespace, "delete", "pod", before.Name)
	s.await(t, "another operator to look at the cluster", settleTimeout, func(ctx context.Context) (bool, any) {
		pods, err := s.operatorPods(ctx)
		if err != nil || len(pods) != 1 || pods[0].UID == before.UID || !podReady(&pods[0]) {
			return false, fmt.Sprintf("%d pods, not ready, %v", len(pods), err)
		}
		reconciles, err := s.operatorReconciles(ctx, pods[0].Name)
		return reconciles > 0, fmt.Sprintf("%s has made %v passes, %v", pods[0].Name, reconciles, err)
	})
}

// operatorReconciles returns how many reconciles of RaftClusters an operator has finished without an error,
// according to its metrics.
func (s *suite) operatorReconciles(ctx context.Context, pod string) (float64, error) {
	metrics, err := s.clientset.CoreV1().Pods(operatorNamespace).ProxyGet("http", pod, "8080", "metrics", nil).DoRaw(ctx)
	if err != nil {
		return 0, err
	}
	var sum float64
	for lines := bufio.NewScanner(bytes.NewReader(metrics)); lines.Scan(); {
		line := lines.Text()
		ofClusters := strings.HasPrefix(line, `controller_runtime_reconcile_total{controller="raftcluster"`)
		if !ofClusters || strings.Contains(line, `result="error"`) {
			continue
		}
		value, err := strconv.ParseFloat(line[strings.LastIndex(line, " ")+1:], 64)
		if err != nil {
			return 0, fmt.Errorf("metric %q: %w", line, err)
		}
		sum += value
	}
	return sum, nil
}

// moveOperatorFrom moves the operator off a node that the row is about to cut off, so that the operator keeps
// updating the status.
func (s *suite) moveOperatorFrom(t *testing.T, node string) {
	t.Helper()
	if s.operatorPod(t).Spec.NodeName != node {
		return
	}
	s.run(t, "kubectl", "cordon", node)
	t.Cleanup(func() {
		_, _ = s.try(context.WithoutCancel(t.Context()), "", "kubectl", "uncordon", node) // for a step that failed
	})
	s.replaceOperator(t)
	s.run(t, "kubectl", "uncordon", node)
	if s.operatorPod(t).Spec.NodeName == node {
		t.Fatalf("the operator came back to %s", node)
	}
}
