package capacity

import (
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/internal/node/member/memory"
	"github.com/conclave-dev/conclave/internal/node/serving/clientport"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// reserveTimeout is how long work on a document waits for memory.
	reserveTimeout = 2 * time.Second
	// shedAnyAfter is how long memory pressure lasts before the node also closes connections that aren't slow.
	shedAnyAfter = 5 * time.Second
	// idleBytes is the heap of a node with an empty store.
	idleBytes = 24 << 20
	// shedLogInterval is the least time between two log lines about shedding.
	shedLogInterval = 10 * time.Second
)

// Budget applies the node's memory limit. It reserves memory for parsing and rendering documents. Under
// pressure, when live memory is near the limit, it drops caches and closes client connections.
type Budget struct {
	// LimitBytes is the memory limit, or 0 if there is no limit.
	LimitBytes int64
	Guard      *memory.Guard
	// Volume returns the size and the free space of the node's volume.
	Volume func() (sizeBytes, freeBytes int64)
	Logger *slog.Logger
	State  *config.State
	Ports  *clientport.Ports
	// loggedAt is the time of the last log line about shedding. Only the guard's goroutine uses it.
	loggedAt time.Time

	refusedDocuments, shedConnections atomic.Uint64
}

// StoreOptions returns the store's share of the memory limit.
func (m *Budget) StoreOptions() config.MemoryOptions {
	b := sizing.BudgetsFor(m.LimitBytes)
	return config.MemoryOptions{
		MaxStateBytes: b.StateBytes, MaxKeptBytes: b.IdempotencyBytes,
		MaxCachedSchemaBytes: b.SchemaBytes, Reserve: m.reserve,
	}
}

// reserve implements config.Reserve. It fails at once if bytes can't fit next to the state. Otherwise it waits
// briefly, and then drops the caches and waits again.
func (m *Budget) reserve(bytes int64) (release func(), err error) {
	guard := m.Guard
	if available := guard.Reservable() - idleBytes - m.State.View().StateBytes(); bytes > available {
		m.refusedDocuments.Add(1)
		return nil, fmt.Errorf("%w: the document needs up to %s, and the memory limit of %s leaves %s; "+
			"use a smaller value or prefix, use JSON instead of YAML, or raise the memory limit",
			config.ErrMemoryFull, sizing.MiB(bytes), sizing.MiB(m.LimitBytes), sizing.MiB(max(available, 0)))
	}
	if !guard.Reserve(bytes, reserveTimeout/8) {
		m.Ports.API.DropCaches()
		if !guard.Reserve(bytes, reserveTimeout) {
			m.refusedDocuments.Add(1)
			return nil, fmt.Errorf("%w: the document needs up to %s of memory, which is in use; retry, or raise the memory limit of %s",
				config.ErrOverloaded, sizing.MiB(bytes), sizing.MiB(m.LimitBytes))
		}
	}
	return func() { guard.Release(bytes) }, nil
}

// FitsTwoStates reports whether the current state may stay in memory while a
// snapshot is loaded. The snapshot's state may be as large as the settings allow.
func FitsTwoStates(budgets sizing.Budgets, v *config.View) bool {
	limit := budgets.StateBytes
	return limit == 0 || v.StateBytes()+v.Settings.QuotaBytes+v.Settings.HistoryBytes <= limit
}

// KernelBytes implements memory.Load.
func (m *Budget) KernelBytes() int64 { return m.Ports.Connections.KernelBytes() }

// Shed implements memory.Load. It drops the caches and closes slow connections. It also closes healthy ones if
// memory is critical, or if none was slow, the pressure has lasted for shedAnyAfter, and closing can end it.
func (m *Budget) Shed(lasted time.Duration, critical bool) {
	m.Ports.API.DropCaches()
	closed := m.Ports.Connections.ShedSlow()
	isLasting := closed == 0 && lasted > shedAnyAfter
	if critical || (isLasting && !m.stateCausesPressure()) {
		closed += m.Ports.Connections.ShedAny()
	}
	m.shedConnections.Add(uint64(closed))
	if closed > 0 && time.Since(m.loggedAt) > shedLogInterval {
		m.loggedAt = time.Now()
		m.Logger.Warn("memory is short, so the node closes client connections; raise the memory limit if this repeats",
			"closed", closed, "limit", sizing.MiB(m.LimitBytes))
	}
}

// stateCausesPressure reports whether the pressure would last without any connection, as after the memory limit
// was lowered below the store's size. All members hold the same state, so they would all close healthy connections
// as fast as the clients reconnect, and gain nothing.
func (m *Budget) stateCausesPressure() bool {
	budget := sizing.BudgetsFor(m.LimitBytes).RuntimeBytes
	return budget > 0 && idleBytes+m.State.View().StateBytes() > memory.PressureThreshold(budget)
}

// Status returns the node's limits and usage.
func (m *Budget) Status() *admin.Capacity {
	c := &admin.Capacity{
		MemoryLimitBytes: m.LimitBytes, StateBytes: m.State.View().StateBytes(),
		StateLimitBytes: sizing.BudgetsFor(m.LimitBytes).StateBytes,
	}
	c.VolumeBytes, c.VolumeFreeBytes = m.Volume()
	return c
}
