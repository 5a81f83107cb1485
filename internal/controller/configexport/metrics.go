package configexport

import (
	"errors"
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// The metrics of spec.rollout.
var (
	RolloutMetric = prometheus.NewGaugeVec(prometheus.GaugeOpts{
		Name: "conclave_configexport_rollout", Help: "1 while a ConfigExport's condition Ready has a reason that comes from spec.rollout.",
	}, []string{"namespace", "name", "reason"})
	RejectionsMetric = prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "conclave_configexport_rejections_total", Help: "Candidates that a ConfigExport has rejected.",
	}, []string{"namespace", "name"})
)

var registerMetrics = sync.OnceValue(func() error {
	return errors.Join(metrics.Registry.Register(RolloutMetric), metrics.Registry.Register(RejectionsMetric))
})

// rolloutReasons are the Ready reasons that RolloutMetric shows. They count as synced, because the export's
// object has the content that the channel prescribes.
var rolloutReasons = []string{
	v1.ReasonProgressing, v1.ReasonCandidateBlocked, v1.ReasonRolloutUnavailable, v1.ReasonWorkloadFailing,
}

// recordMetrics records the result of a reconcile. An empty reason without an error means that the export is
// gone.
func recordMetrics(key client.ObjectKey, reason string, err error) {
	if err == nil {
		for _, other := range rolloutReasons {
			if other != reason {
				RolloutMetric.DeleteLabelValues(key.Namespace, key.Name, other)
			}
		}
	}
	if slices.Contains(rolloutReasons, reason) {
		RolloutMetric.WithLabelValues(key.Namespace, key.Name, reason).Set(1)
		RejectionsMetric.WithLabelValues(key.Namespace, key.Name) // A series must start at 0 to show its first increase.
		reason = v1.ReasonSynced
	} else if reason == "" && err == nil {
		RejectionsMetric.DeleteLabelValues(key.Namespace, key.Name)
	}
	configsync.MeasureSynced("configexport", key, reason, err)
}
