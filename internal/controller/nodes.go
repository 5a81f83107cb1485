package controller

import (
	"context"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	// nodesMaxAge is how long a list of all nodes is reused. A zone's outage strands volumes of many clusters at once.
	nodesMaxAge = 15 * time.Second
	// fullNodesPerPage limits the memory for one response. A Node with its list of images takes about 20 KiB.
	fullNodesPerPage = 200
)

// nodeSource lists all nodes, once for all clusters. The operator needs the list only while a volume is stranded.
type nodeSource struct {
	mu       sync.Mutex
	nodes    []corev1.Node
	listedAt time.Time
}

// current returns all nodes, with only the fields that scheduling uses. The caller must not change them.
func (s *nodeSource) current(ctx context.Context, reader client.Reader, now time.Time) ([]corev1.Node, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.listedAt) < nodesMaxAge {
		return s.nodes, nil
	}
	var nodes []corev1.Node
	for next := ""; ; {
		var page corev1.NodeList
		if err := reader.List(ctx, &page, client.Limit(fullNodesPerPage), client.Continue(next)); err != nil {
			return nil, fmt.Errorf("list nodes: %w", err)
		}
		for i := range page.Items {
			nodes = append(nodes, trimNode(&page.Items[i]))
		}
		next = page.Continue
		if next == "" {
			s.nodes = nodes
			s.listedAt = now
			return nodes, nil
		}
	}
}

// trimNode returns a node with only its name, labels, taints, cordon and readiness.
func trimNode(node *corev1.Node) corev1.Node {
	var trimmed corev1.Node
	trimmed.Name = node.Name
	trimmed.Labels = node.Labels
	trimmed.Spec.Taints = node.Spec.Taints
	trimmed.Spec.Unschedulable = node.Spec.Unschedulable
	trimmed.Status.Allocatable = node.Status.Allocatable
	for _, condition := range node.Status.Conditions {
		if condition.Type == corev1.NodeReady {
			trimmed.Status.Conditions = []corev1.NodeCondition{{Type: condition.Type, Status: condition.Status}}
		}
	}
	return trimmed
}
