package capacity

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/internal/node/member/memory"
	"github.com/conclave-dev/conclave/internal/system/metric"
	"github.com/conclave-dev/conclave/pkg/config"
)

var (
	memoryLimitSample = metric.Gauge("conclave_memory_limit_bytes", "The node's memory limit, or 0 without one.")
	memoryUsedSample  = metric.Gauge("conclave_memory_used_bytes", "Live heap and goroutine stacks.")
	pressureSample    = metric.Gauge("conclave_memory_pressure",
		"1 while the node slows writes and closes slow clients to free memory.")
	refusalsSample = metric.Counter("conclave_memory_refusals_total", "Requests refused for lack of memory.")
	shedSample     = metric.Counter("conclave_memory_shed_connections_total",
		"Client connections closed to free memory.")
	stateSample = metric.Gauge("conclave_state_bytes",
		"Bytes of keys, history, schemas and stored idempotent replies.")
	stateLimitSample = metric.Gauge("conclave_state_limit_bytes",
		"State size at which the node refuses writes, or 0 without a memory limit.")
	volumeSizeSample   = metric.Gauge("conclave_volume_size_bytes", "Size of the data directory's file system.")
	volumeFreeSample   = metric.Gauge("conclave_volume_free_bytes", "Free space on the data directory's file system.")
	settingsFitSample  = metric.Gauge("conclave_settings_fit", "1 if a full store fits this node's memory and volume.")
	quotaSample        = metric.Gauge("conclave_store_quota_bytes", "The store's quota for keys and values.")
	historySample      = metric.Gauge("conclave_store_history_bytes", "Bytes of history.")
	historyLimitSample = metric.Gauge("conclave_store_history_limit_bytes",
		"History size at which the store prunes the oldest revisions.")
)

// Collect emits the usage and the limits of the node's memory, volume and store.
func (m *Budget) Collect(ch chan<- prometheus.Metric, view *config.View, storeRefusals uint64) {
	c := m.Status()
	memoryLimitSample.Emit(ch, float64(c.MemoryLimitBytes))
	memoryUsedSample.Emit(ch, float64(memory.Used()))
	pressureSample.Emit(ch, metric.Bool(m.Guard.Pressure()))
	refusalsSample.Emit(ch, float64(storeRefusals+m.refusedDocuments.Load()))
	shedSample.Emit(ch, float64(m.shedConnections.Load()))
	stateSample.Emit(ch, float64(c.StateBytes))
	stateLimitSample.Emit(ch, float64(c.StateLimitBytes))
	volumeSizeSample.Emit(ch, float64(c.VolumeBytes))
	volumeFreeSample.Emit(ch, float64(c.VolumeFreeBytes))
	size := sizing.Store{QuotaBytes: view.Settings.QuotaBytes, HistoryBytes: view.Settings.HistoryBytes}
	limits := sizing.Limits{MemoryBytes: c.MemoryLimitBytes, VolumeBytes: c.VolumeBytes}
	settingsFitSample.Emit(ch, metric.Bool(limits.Holds(size)))
	quotaSample.Emit(ch, float64(size.QuotaBytes))
	historySample.Emit(ch, float64(view.HistoryBytes))
	historyLimitSample.Emit(ch, float64(size.HistoryBytes))
}
