package node

import (
	"io"
	"runtime/debug"
	"sync"

	"github.com/conclave-dev/conclave/internal/node/memory"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// machine lets the replica drive a config.State.
type machine struct {
	state  *config.State
	hashes *hashes
	// joined takes each configuration that was applied.
	joined func(*raft.Membership)
	// parked tells whether the replica's state was found to be wrong, or is being replaced.
	parked func() bool
	// commandOf is the function of that name but in tests, which alter what is applied.
	commandOf func(*raft.Entry) []byte
	// guard delays entries under memory pressure. It never changes their result.
	guard *memory.Guard
	// roomForTwo reports whether the state may serve reads while a snapshot is loaded.
	roomForTwo func() bool
	// saving is held while a snapshot is written, which keeps its state in memory.
	saving *sync.Mutex
}

func (n *node) machine() machine {
	return machine{
		state: n.state, hashes: &n.hashes, joined: n.sawMembership, parked: n.replicator.parked, commandOf: n.options.commandOf,
		guard: n.options.MemoryGuard, roomForTwo: func() bool { return roomForTwoStates(n.options.budgets(), n.state.View()) },
		saving: new(sync.Mutex),
	}
}

// applyRunBytes of plain commands are applied between two looks at the memory. A batch of
// compressed commands can hold gigabytes.
const applyRunBytes = 1 << 20

// Apply implements replica.StateMachine.
func (m machine) Apply(entries []raft.Entry) []any {
	results := make([]any, 0, len(entries))
	for len(entries) > 0 {
		count, size := 0, 0
		for ; count < len(entries) && size < applyRunBytes; count++ {
			size += config.PlainBytes(entries[count].Data)
		}
		m.guard.Throttle(int64(size))
		m.guard.Pause(m.saving) // A snapshot keeps the values that these entries would prune.
		results, entries = m.applyRun(results, entries[:count]), entries[count:]
	}
	return results
}

// applyRun applies and publishes entries, and appends their results.
func (m machine) applyRun(results []any, entries []raft.Entry) []any {
	for i := range entries {
		results = append(results, m.state.Apply(uint64(entries[i].Index), stamp(&entries[i]), origin(&entries[i]), m.commandOf(&entries[i])))
		m.hashes.afterEntry(m.state, &entries[i])
		if entries[i].Membership != nil {
			m.joined(entries[i].Membership)
		}
	}
	m.state.Publish()
	return results
}

// What the log may have under way is what the store remembers.
var _ [config.MaxUnanswered]struct{} = [raft.MaxUnanswered]struct{}{}

// stamp says in the store's words when the leader took an entry.
func stamp(e *raft.Entry) config.Stamp {
	return config.Stamp{TimeMillis: e.TimeMillis, ElapsedMillis: e.ElapsedMillis}
}

// origin says in the store's words who proposed an entry.
func origin(e *raft.Entry) config.Origin {
	o := &e.Origin
	return config.Origin{Member: uint64(o.Member), Boot: o.Boot, Sequence: o.Sequence, Answered: o.Answered}
}

// Snapshot implements replica.StateMachine.
func (m machine) Snapshot() func(io.Writer) error {
	snapshot := m.state.Snapshot()
	return func(w io.Writer) error {
		m.saving.Lock()
		defer m.saving.Unlock()
		_, err := snapshot.WriteTo(w)
		return err
	}
}

// Restore implements replica.StateMachine.
func (m machine) Restore(r io.Reader) error {
	m.hashes.forget()
	if m.state.View().Index > 0 {
		if !m.roomForTwo() {
			m.saving.Lock()
			m.state.Discard()
			m.saving.Unlock()
		}
		// Slow clients may still hold the old state. The guard needs time to shed them.
		r = m.guard.ThrottleReader(r)
	}
	if m.parked() {
		return m.state.Correct(r)
	}
	if m.state.View().Index > 0 {
		return m.state.Restore(r)
	}
	// Nobody is served yet, and most of what a restore allocates stays. The runtime still
	// collects at its memory limit.
	collection.Lock()
	defer collection.Unlock()
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	return m.state.Restore(r)
}

// collection is held by the one of a process's nodes that has switched the collection of
// garbage off.
var collection sync.Mutex

// Check implements replica.SelfCheck.
func (m machine) Check() (hashes []raft.StateHash, stuck bool) {
	return m.hashes.news(), m.state.Fault() != nil
}

// commandOf returns the command that an entry holds, nil when it holds none.
func commandOf(e *raft.Entry) []byte {
	if e.Kind != raft.EntryCommand {
		return nil
	}
	return e.Data
}
