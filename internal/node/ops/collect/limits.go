package collect

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/node/serving/limits"
	"github.com/conclave-dev/conclave/internal/system/metric"
)

var limitSample = metric.Gauge("conclave_limit_used_ratio",
	"Used share of a stored limit, for the fullest of each kind and up to 20 that are nearly full.",
	"limit", "store_namespace")

// Limits emits the use of the limits. The list may have only one disk, because no label names the member.
func Limits(ch chan<- prometheus.Metric, list []limits.Use) {
	for _, use := range list {
		limitSample.Emit(ch, use.Ratio(), use.Name, use.Namespace)
	}
}
