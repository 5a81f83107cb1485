package raftcluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// measuredConditions lists the conditions that are exported for alerting. Each adds a time series for every
// cluster, so most conditions that Ready summarizes are left out.
var measuredConditions = []string{
	v1.ConditionReady, v1.ConditionAvailable, v1.ConditionVolumesReady, v1.ConditionStalled, v1.ConditionCapacityAtRisk,
	v1.ConditionIdentityReady, v1.ConditionBackupsCurrent, v1.ConditionCABundlesCurrent,
}

// conditionValues maps a condition's status to the metric's value.
var conditionValues = map[metav1.ConditionStatus]float64{
	metav1.ConditionTrue:    1,
	metav1.ConditionFalse:   0,
	metav1.ConditionUnknown: -1,
}

var conditionMetric = prometheus.NewDesc("conclave_raftcluster_condition",
	"Status of a RaftCluster condition: 1 is True, 0 is False, -1 is Unknown.",
	[]string{"namespace", "name", "condition"}, nil)

var (
	backupTimeMetric = prometheus.NewDesc("conclave_raftcluster_backup_timestamp_seconds",
		"Unix time of a RaftCluster's last verified backup.", []string{"namespace", "name"}, nil)
	singlePointMetric = prometheus.NewDesc("conclave_raftcluster_single_point_of_failure",
		"Present, with value 1, while losing the node or zone in the label place would stop a RaftCluster's writes.",
		[]string{"namespace", "name", "place"}, nil)
	backupSizeMetric = prometheus.NewDesc("conclave_raftcluster_backup_size_bytes",
		"Size in bytes of a RaftCluster's last verified backup.", []string{"namespace", "name"}, nil)
)

// isMeasured reports whether a condition is exported. AccessGuarded is left out where the admin has chosen not to
// enforce the rules, because False is normal there.
func isMeasured(cluster *v1.RaftCluster, condition metav1.Condition) bool {
	if condition.Type == v1.ConditionAccessGuarded {
		access := cluster.Spec.Access
		wantsEnforced := access != nil && access.Mode != nil && *access.Mode == v1.AccessEnforced
		return wantsEnforced || condition.Status == metav1.ConditionTrue || condition.Reason == v1.ReasonAccessUndeclared
	}
	return slices.Contains(measuredConditions, condition.Type)
}

// collectTimeout limits how long a scrape waits for the cache.
const collectTimeout = 5 * time.Second

// conditionCollector exports the conditions of all RaftClusters. It reads the cache at each scrape, so a deleted
// cluster leaves no series to clean up.
type conditionCollector struct{ reader client.Reader }

// RegisterMetrics adds the operator's metrics to the manager's endpoint while the controllers run, so a standby
// exports none. The registry is global, so only one manager of a process may have them at a time.
func RegisterMetrics(mgr ctrl.Manager) error {
	collector := conditionCollector{reader: mgr.GetClient()}
	return mgr.Add(manager.RunnableFunc(func(ctx context.Context) error {
		if err := metrics.Registry.Register(collector); err != nil {
			return fmt.Errorf("register the RaftClusters' metrics: %w", err)
		}
		defer metrics.Registry.Unregister(collector)
		<-ctx.Done()
		return nil
	}))
}

// Describe implements prometheus.Collector.
func (c conditionCollector) Describe(descriptions chan<- *prometheus.Desc) {
	descriptions <- conditionMetric
	descriptions <- backupTimeMetric
	descriptions <- backupSizeMetric
	descriptions <- singlePointMetric
}

// Collect implements prometheus.Collector.
func (c conditionCollector) Collect(samples chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), collectTimeout)
	defer cancel()
	var clusters v1.RaftClusterList
	if err := c.reader.List(ctx, &clusters, client.UnsafeDisableDeepCopy); err != nil {
		return // The operator is stopping, or its cache hasn't synced yet.
	}
	for i := range clusters.Items {
		cluster := &clusters.Items[i]
		if backup := cluster.Status.Backup; backup != nil && backup.Name != "" {
			samples <- prometheus.MustNewConstMetric(backupTimeMetric, prometheus.GaugeValue,
				float64(backup.Time.Unix()), cluster.Namespace, cluster.Name)
			samples <- prometheus.MustNewConstMetric(backupSizeMetric, prometheus.GaugeValue,
				float64(backup.SizeBytes), cluster.Namespace, cluster.Name)
		}
		if place := cluster.Status.SinglePointOfFailure; place != "" {
			samples <- prometheus.MustNewConstMetric(singlePointMetric, prometheus.GaugeValue,
				1, cluster.Namespace, cluster.Name, place)
		}
		for _, condition := range cluster.Status.Conditions {
			if isMeasured(cluster, condition) {
				samples <- prometheus.MustNewConstMetric(conditionMetric, prometheus.GaugeValue, conditionValues[condition.Status],
					cluster.Namespace, cluster.Name, condition.Type)
			}
		}
	}
}
