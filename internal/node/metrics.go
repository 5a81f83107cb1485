package node

import (
	"context"
	"runtime"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/conclave-dev/conclave/internal/node/ops/collect"
	"github.com/conclave-dev/conclave/internal/node/serving/limits"
	"github.com/conclave-dev/conclave/internal/system/metric"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

// metrics collects /metrics. It reads most values at each scrape; the log reports its
// writes as they happen. docs/reference/metrics.md lists all metrics.
type metrics struct {
	node         *node
	registry     *prometheus.Registry
	sync         prometheus.Histogram
	batchEntries prometheus.Histogram
	entries      prometheus.Counter
	bytes        prometheus.Counter
	advisor      limits.Advisor
}

func newMetrics(n *node) *metrics {
	m := &metrics{
		node:     n,
		registry: prometheus.NewRegistry(),
		sync: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "conclave_log_sync_seconds",
			Help:    "Time to write and sync a batch of log entries.",
			Buckets: prometheus.ExponentialBuckets(0.0001, 2, 16),
		}),
		batchEntries: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "conclave_log_batch_entries",
			Help:    "Entries in each write to the log.",
			Buckets: prometheus.ExponentialBuckets(1, 2, 14),
		}),
		entries: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "conclave_log_entries_total", Help: "Entries written to the log.",
		}),
		bytes: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "conclave_log_bytes_total", Help: "Bytes written to the log, excluding storage overhead.",
		}),
	}
	m.registry.MustRegister(m.sync, m.batchEntries, m.entries, m.bytes, m,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return m
}

// observeSave records the metrics of one write to the log.
func (m *metrics) observeSave(r badgerlog.SaveReport) {
	m.sync.Observe(r.Sync.Seconds())
	if r.Entries > 0 {
		m.batchEntries.Observe(float64(r.Entries))
	}
	m.entries.Add(float64(r.Entries))
	m.bytes.Add(float64(r.Bytes))
}

var (
	buildSample = metric.Gauge("conclave_build_info", "Always 1. The labels name the version of the program and of Go.",
		"goversion", "version")
	readySample    = metric.Gauge("conclave_ready", "1 while the node is ready for clients.")
	revisionSample = metric.Gauge("conclave_store_revision", "Revision of the store on this node.")
	keysSample     = metric.Gauge("conclave_store_keys", "Keys in the store.")
	liveSample     = metric.Gauge("conclave_store_live_bytes",
		"Bytes of the keys and values in the store, as quotas count them.")
	plaintextSample = metric.Gauge("conclave_plaintext_ports",
		"Ports that listen beyond loopback without TLS. It is 0 with --insecure, and under the operator.")
)

// Describe implements prometheus.Collector. A node that forms its cluster has
// fewer metrics than a running node, so only Collect knows the full set.
func (m *metrics) Describe(ch chan<- *prometheus.Desc) { ch <- readySample.Desc }

// Collect implements prometheus.Collector. It omits the log, peer and Raft metrics until the replica exists.
func (m *metrics) Collect(ch chan<- prometheus.Metric) {
	ready, _ := operations{m.node}.Ready()
	readySample.Emit(ch, metric.Bool(ready))
	buildSample.Emit(ch, 1, runtime.Version(), m.node.options.Version)
	plaintextSample.Emit(ch, float64(len(m.node.plaintextPorts())))
	view := m.node.state.View()
	revisionSample.Emit(ch, float64(view.Revision))
	keysSample.Emit(ch, float64(view.Keys))
	liveSample.Emit(ch, float64(view.LiveBytes))
	m.node.memory.Collect(ch, view, m.node.store.MemoryRefusals())
	m.node.ports.Collect(ch)
	m.node.collectStaleness(ch)
	m.node.collectDroppedLines(ch)
	m.node.unknownPeers.Collect(ch)
	collectForwarding(ch, m.node.forwarder.Counts())
	m.node.encryption.Collect(ch)
	m.node.accessMode.Collect(ch, view.Access())
	collect.Rollouts(ch, view, time.Now())
	collect.Limits(ch, m.listLimits(view))
	running := m.node.replicator.Replica.Load()
	if running == nil {
		return
	}
	collect.Replica(ch, running)
	collect.Storage(ch, m.node.log)
	at := running.Membership()
	collect.Peers(ch, m.node.network, &at.Membership)
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	if s, err := running.Status(ctx); err == nil {
		collect.Core(ch, &s)
	}
}

// listLimits returns the use of the store's limits and of this node's disk.
func (m *metrics) listLimits(view *config.View) []limits.Use {
	size, free := m.node.usableVolume()
	return limits.List(limits.Options{
		View:        view,
		Disks:       []limits.Disk{{Member: m.node.identity.Name, UsedBytes: size - free, SizeBytes: size}},
		May:         func(access.Need) bool { return true },
		WithoutDead: m.node.ports.Callers.WithoutDead,
		Advisor:     &m.advisor,
	})
}
