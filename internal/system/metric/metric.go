package metric

import "github.com/prometheus/client_golang/prometheus"

// Metric is a name, a help text, a type and label names.
type Metric struct {
	Desc *prometheus.Desc
	kind prometheus.ValueType
}

// Gauge declares a gauge.
func Gauge(name, help string, labels ...string) Metric {
	return Metric{prometheus.NewDesc(name, help, labels, nil), prometheus.GaugeValue}
}

// Counter declares a counter.
func Counter(name, help string, labels ...string) Metric {
	return Metric{prometheus.NewDesc(name, help, labels, nil), prometheus.CounterValue}
}

// Emit sends one value to a scrape.
func (m Metric) Emit(ch chan<- prometheus.Metric, v float64, labels ...string) {
	ch <- prometheus.MustNewConstMetric(m.Desc, m.kind, v, labels...)
}

// Bool returns 1 for true and 0 for false.
func Bool(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
