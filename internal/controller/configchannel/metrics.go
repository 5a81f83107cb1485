package configchannel

import (
	"sync"

	metric "github.com/prometheus/client_golang/prometheus"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
)

// StatusMetric has one series per ConfigChannel.
var StatusMetric = metric.NewGaugeVec(metric.GaugeOpts{
	Name: "conclave_configchannel_status", Help: "1 for the reason of a ConfigChannel's condition Ready, or for Unknown after a failed pass.",
}, []string{"namespace", "name", "reason"})

var registerMetrics = sync.OnceValue(func() error { return metrics.Registry.Register(StatusMetric) })

// reportedReasons maps each resource to the reason label of its series.
var reportedReasons sync.Map

// recordMetrics sets a resource's series. It deletes the old series last, and only if the reason changed, so
// that no scrape misses the resource.
func recordMetrics(key client.ObjectKey, reason string, err error) {
	if err != nil {
		reason = "Unknown"
	}
	old, known := reportedReasons.LoadAndDelete(key)
	if reason != "" {
		StatusMetric.WithLabelValues(key.Namespace, key.Name, reason).Set(1)
		reportedReasons.Store(key, reason)
	}
	if known && old != reason {
		StatusMetric.DeleteLabelValues(key.Namespace, key.Name, old.(string))
	}
}
