package raftcluster

import (
	"context"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

const (
	// The operator lists the nodes every zonesInterval, or every zonesIntervalMin while a pod is on an unknown
	// node.
	zonesInterval    = 10 * time.Minute
	zonesIntervalMin = 30 * time.Second
	zonesTimeout     = 5 * time.Second
	nodesPerPage     = 500
)

// zoneSource reads the nodes' zones, once for all clusters. It doesn't watch nodes:
// a watch would keep an operator with only namespaced permissions from starting.
type zoneSource struct {
	mu          sync.Mutex
	last        plan.Zones
	lastAttempt time.Time
}

// current returns the cached zones, and first refreshes them if a refresh is due. A failed refresh keeps the last
// result.
func (s *zoneSource) current(ctx context.Context, reader client.Reader, o *plan.Observed) plan.Zones {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isRefreshDue(o) {
		return s.last
	}
	s.lastAttempt = o.Now
	zones, err := listZones(ctx, reader)
	if err != nil {
		ctrl.LoggerFrom(ctx).V(1).Info("Could not list the nodes' zones", "error", err.Error())
		s.last.Unknown = s.last.OfNode == nil
		return s.last
	}
	s.last = zones
	return zones
}

// isRefreshDue reports whether to list the nodes again. The caller holds s.mu.
func (s *zoneSource) isRefreshDue(o *plan.Observed) bool {
	age := o.Now.Sub(s.lastAttempt)
	for _, pod := range o.Pods {
		if pod.Spec.NodeName == "" {
			continue // Only a scheduled pod causes a refresh.
		}
		interval := zonesInterval
		if _, known := s.last.OfNode[pod.Spec.NodeName]; !known {
			interval = zonesIntervalMin
		}
		if age >= interval {
			return true
		}
	}
	return false
}

// listZones reads the zone label of every node. It requests only the nodes' metadata.
func listZones(ctx context.Context, reader client.Reader) (plan.Zones, error) {
	ctx, cancel := context.WithTimeout(ctx, zonesTimeout)
	defer cancel()
	ofNode := map[string]string{}
	names := map[string]bool{}
	for next := ""; ; {
		page := &metav1.PartialObjectMetadataList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "NodeList"}}
		if err := reader.List(ctx, page, client.Limit(nodesPerPage), client.Continue(next)); err != nil {
			return plan.Zones{}, err
		}
		for i := range page.Items {
			zone := page.Items[i].Labels[corev1.LabelTopologyZone]
			ofNode[page.Items[i].Name] = zone
			names[zone] = true
		}
		next = page.Continue
		if next == "" {
			delete(names, "")
			return plan.Zones{OfNode: ofNode, Count: len(names)}, nil
		}
	}
}
