package sizing

// memoryFor returns the memory that a member needs for a full store.
func memoryFor(s Store) int64 { return 128*mib + 3*(s.QuotaBytes+s.HistoryBytes) }

// IdempotencyBytes returns the space for the stored results of writes with an idempotency key. They take memory
// and snapshot space in addition to quota and history.
func (s Store) IdempotencyBytes() int64 { return min(256*mib, (s.QuotaBytes+s.HistoryBytes)/8) }

// Budgets divides a memory limit among a node's components. Zero means the component's own default.
type Budgets struct {
	// RuntimeBytes is the Go runtime's limit. The rest is for the program's code,
	// the kernel and pages that wait for the disk.
	RuntimeBytes int64
	// StateBytes limits keys, history, schemas and idempotency records together. A store that fits never reaches
	// it.
	StateBytes int64
	// IdempotencyBytes limits the stored results of writes with an idempotency key.
	IdempotencyBytes int64
	// BodyBytes bounds request bodies, and ReplyBytes replies to batches. Each
	// holds at least one of the largest size.
	BodyBytes, ReplyBytes int64
	// EventBytes bounds the encoded revisions that watches share.
	EventBytes int64
	// SchemaBytes bounds the documents of cached schemas.
	SchemaBytes int64
	// ReaderBytes bounds the leader's table of readers.
	ReaderBytes int64
	// Connections bounds the client connections. A waiting reader counts as a third of one.
	Connections int
}

// BudgetsFor divides a memory limit. For a limit of 0 all budgets are zero.
func BudgetsFor(memoryBytes int64) Budgets {
	if memoryBytes == 0 {
		return Budgets{}
	}
	// share returns memoryBytes/divisor, clamped to a range.
	share := func(divisor, minimum, maximum int64) int64 { return min(max(memoryBytes/divisor, minimum), maximum) }
	// outsideRuntime is the memory to leave free, unless the runtime would get less than three quarters.
	outsideRuntime := max(memoryBytes/8, 48*mib)
	return Budgets{
		RuntimeBytes:     max(memoryBytes-outsideRuntime, memoryBytes/4*3),
		StateBytes:       max(memoryBytes/8*5-48*mib, memoryBytes/4),
		IdempotencyBytes: memoryBytes / 16,
		BodyBytes:        share(32, 8*mib, 64*mib),
		ReplyBytes:       share(32, 16*mib, 64*mib),
		EventBytes:       share(64, mib, 32*mib),
		SchemaBytes:      share(256, mib/2, 4*mib),
		ReaderBytes:      share(16, mib, 256*mib),
		// Allow one connection for each 128 KiB.
		Connections: int(share(128<<10, 256, 24_000)),
	}
}
