package raftcluster

import (
	"context"
	"fmt"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

const (
	// sharedListMaxAge is how long a sharedList is reused. A zone's outage strands volumes of many clusters at once.
	sharedListMaxAge = 15 * time.Second
	// fullNodesPerPage limits the memory for one response. A Node with its list of images takes about 20 KiB.
	fullNodesPerPage = 200
)

// sharedList caches a list of cluster-scoped objects for all clusters. The operator needs such lists only while a
// volume is stranded, so it doesn't watch them.
type sharedList[T any] struct {
	mu       sync.Mutex
	items    []T
	listedAt time.Time
}

// current returns a recent result of list. The caller must not change it.
func (s *sharedList[T]) current(
	ctx context.Context, reader client.Reader, now time.Time, list func(context.Context, client.Reader) ([]T, error),
) ([]T, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.listedAt) < sharedListMaxAge {
		return s.items, nil
	}
	items, err := list(ctx, reader)
	if err != nil {
		return nil, err
	}
	s.items = items
	s.listedAt = now
	return items, nil
}

// listNodes returns all nodes, with only the fields that scheduling uses.
func listNodes(ctx context.Context, reader client.Reader) ([]corev1.Node, error) {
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
