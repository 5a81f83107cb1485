package configsync

import (
	"strings"
	"sync"

	"github.com/prometheus/client_golang/prometheus"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// SyncedMetric has one series per resource. It reflects the reconciles rather than the status, because a status
// that the operator can't write may still say Ready.
var SyncedMetric = prometheus.NewGaugeVec(prometheus.GaugeOpts{
	Name: "conclave_config_synced", Help: "Whether a ConfigSet or ConfigExport is current: 1 or 0.",
}, []string{"kind", "namespace", "name"})

var registerMetrics = sync.OnceValue(func() error { return metrics.Registry.Register(SyncedMetric) })

func (k Kind) singular() string { return strings.TrimSuffix(k.Plural, "s") }

// measure records the result of a reconcile.
func (k Kind) measure(key client.ObjectKey, reason string, err error) {
	if k.Measure != nil {
		k.Measure(key, reason, err)
		return
	}
	MeasureSynced(k.singular(), key, reason, err)
}

// MeasureSynced records the result of a reconcile in SyncedMetric. An empty reason without an error means that
// the resource is gone.
func MeasureSynced(kind string, key client.ObjectKey, reason string, err error) {
	labels := []string{kind, key.Namespace, key.Name}
	switch {
	case err == nil && reason == "":
		SyncedMetric.DeleteLabelValues(labels...)
	case err == nil && reason == v1.ReasonSynced:
		SyncedMetric.WithLabelValues(labels...).Set(1)
	default:
		SyncedMetric.WithLabelValues(labels...).Set(0)
	}
}
