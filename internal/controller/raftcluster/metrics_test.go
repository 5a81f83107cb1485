package raftcluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

// clusterLister holds RaftClusters to be listed, and nothing else.
type clusterLister struct {
	client.Reader
	clusters []v1.RaftCluster
}

// List implements client.Reader for RaftClusters.
func (s clusterLister) List(_ context.Context, list client.ObjectList, _ ...client.ListOption) error {
	list.(*v1.RaftClusterList).Items = s.clusters
	return nil
}

func TestMetricsExportConditions(t *testing.T) {
	well, ill := observeSettled(t), observeSettled(t)
	ill.Reports, ill.LeaderSeenLately = nil, false
	ill.Cluster.Status = plan.Status(ill, plan.Decide(ill, fixture.Image))
	ill.Cluster.Name = "ill"
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(conditionCollector{
		clusterLister{clusters: []v1.RaftCluster{*well.Cluster, *ill.Cluster}},
	})
	told := func() []string {
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		var lines []string
		for _, family := range families {
			for _, metric := range family.GetMetric() {
				var labels []string
				for _, pair := range metric.GetLabel() {
					labels = append(labels, pair.GetValue())
				}
				lines = append(lines, fmt.Sprint(strings.Join(labels, " "), " ", metric.GetGauge().GetValue()))
			}
		}
		return lines
	}
	want := []string{
		"Available cfg prod 1", "Available ill prod -1",
		"CapacityAtRisk cfg prod -1", "CapacityAtRisk ill prod -1",
		"IdentityReady cfg prod -1", "IdentityReady ill prod -1",
		"Ready cfg prod 1", "Ready ill prod -1",
		"Stalled cfg prod 0", "Stalled ill prod 0",
		"VolumesReady cfg prod 1", "VolumesReady ill prod 1",
	}
	lines := told()
	slices.Sort(lines)
	if !slices.Equal(lines, want) {
		t.Errorf("told are\n%q, want\n%q", lines, want)
	}
}

func TestAccessAlertSparesChosenModes(t *testing.T) {
	for _, test := range []struct {
		mode   v1.AccessMode
		reason string
		want   bool
	}{
		{"", v1.ReasonAccessUndeclared, true},
		{"", v1.ReasonAccessReported, false},
		{v1.AccessEnforced, v1.ReasonAccessPending, true},
		{v1.AccessReport, v1.ReasonAccessReported, false},
		{v1.AccessOpen, v1.ReasonAccessOpen, false},
	} {
		cluster := fixture.Cluster(3)
		if test.mode != "" {
			cluster.Spec.Access = &v1.AccessSpec{Mode: &test.mode}
		}
		guarded := metav1.Condition{Type: v1.ConditionAccessGuarded, Status: metav1.ConditionFalse, Reason: test.reason}
		if got := isMeasured(cluster, guarded); got != test.want {
			t.Errorf("isMeasured(mode %q, %s) = %t, want %t", test.mode, test.reason, got, test.want)
		}
	}
}
