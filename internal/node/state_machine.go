package node

import (
	"io"
	"sync"

	"github.com/conclave-dev/conclave/internal/node/member/memory"
	"github.com/conclave-dev/conclave/internal/node/ops/capacity"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// machine adapts a config.State to replica.StateMachine.
type machine struct {
	state  *config.State
	hashes *stateHashes
	// onMembership is called with each applied membership.
	onMembership func(*raft.Membership)
	// parked reports whether the replica is quarantined, because its state is wrong or is being replaced.
	parked func() bool
	// commandOf returns an entry's command. Tests replace it to make the state diverge.
	commandOf func(*raft.Entry) []byte
	// guard delays entries under memory pressure. It never changes their result.
	guard *memory.Guard
	// fitsTwoStates reports whether the old state may stay in memory, and serve reads, while a snapshot is
	// loaded.
	fitsTwoStates func() bool
	// saving is held while a snapshot is written, which keeps its state in memory.
	saving *sync.Mutex
}

func (n *node) machine() machine {
	return machine{
		state:         n.state,
		hashes:        &n.hashes,
		onMembership:  n.observeMembership,
		parked:        n.replicator.Parked,
		commandOf:     n.options.commandOf,
		guard:         n.options.MemoryGuard,
		fitsTwoStates: func() bool { return capacity.FitsTwoStates(n.options.budgets(), n.state.View()) },
		saving:        new(sync.Mutex),
	}
}

// applyChunkBytes is how many bytes of uncompressed commands Apply applies between two memory checks. A batch of
// compressed commands can expand to gigabytes.
const applyChunkBytes = 1 << 20

// Apply implements replica.StateMachine. It applies the entries in chunks, and slows down under memory pressure.
func (m machine) Apply(entries []raft.Entry) []any {
	results := make([]any, 0, len(entries))
	for len(entries) > 0 {
		count := 0
		size := 0
		for ; count < len(entries) && size < applyChunkBytes; count++ {
			size += config.PlainBytes(entries[count].Data)
		}
		m.guard.Throttle(int64(size))
		// A snapshot that is being written keeps replaced values in memory. So if memory is nearly full, wait
		// for it.
		m.guard.Pause(m.saving)
		results = m.applyChunk(results, entries[:count])
		entries = entries[count:]
	}
	return results
}

// applyChunk applies and publishes entries, and appends their results.
func (m machine) applyChunk(results []any, entries []raft.Entry) []any {
	for i := range entries {
		e := &entries[i]
		result := m.state.Apply(uint64(e.Index), stampOf(e), originOf(e), m.commandOf(e))
		results = append(results, result)
		m.hashes.afterEntry(m.state, e)
		if e.Membership != nil {
			m.onMembership(e.Membership)
		}
	}
	m.state.Publish()
	return results
}

// This fails to compile unless the store remembers as many proposals as Raft allows in flight.
var _ [config.MaxUnanswered]struct{} = [raft.MaxUnanswered]struct{}{}

// stampOf returns the time at which the leader accepted an entry, as a config.Stamp.
func stampOf(e *raft.Entry) config.Stamp {
	return config.Stamp{TimeMillis: e.TimeMillis, ElapsedMillis: e.ElapsedMillis}
}

// originOf returns the proposer of an entry, as a config.Origin.
func originOf(e *raft.Entry) config.Origin {
	o := &e.Origin
	return config.Origin{Member: uint64(o.Member), Boot: o.Boot, Sequence: o.Sequence, Answered: o.Answered}
}

// Snapshot implements replica.StateMachine. It captures the state at once, and returns a function that writes it
// while further entries are applied.
func (m machine) Snapshot() func(io.Writer) error {
	snapshot := m.state.Snapshot()
	return func(w io.Writer) error {
		m.saving.Lock()
		defer m.saving.Unlock()
		_, err := snapshot.WriteTo(w)
		return err
	}
}

// Restore implements replica.StateMachine. It replaces the state with a snapshot.
func (m machine) Restore(r io.Reader) error {
	m.hashes.reset()
	// An index above 0 means that there is an old state, which competes with the new one for memory.
	if m.state.View().Index > 0 {
		if !m.fitsTwoStates() {
			// Free the old state first. Wait for a snapshot that is being written, which would keep that state
			// in memory.
			m.saving.Lock()
			m.state.Discard()
			m.saving.Unlock()
		}
		// Responses to slow clients may still refer to the old state. Load slowly under memory pressure, so that
		// the guard has time to disconnect those clients.
		r = m.guard.ThrottleReader(r)
	}
	if m.parked() {
		// Correct is like Restore, but also makes open watches start over, because they may have seen wrong
		// data.
		return m.state.Correct(r)
	}
	if m.state.View().Index > 0 {
		return m.state.Restore(r)
	}
	// Turn garbage collection off for the first load. No client is served yet, and most of the allocated memory
	// stays live. The runtime still collects at its memory limit.
	resumeGC := memory.PauseGC()
	defer resumeGC()
	return m.state.Restore(r)
}

// Check implements replica.SelfCheck. It returns the new hashes to compare with the other members. stuck is true
// if the state can't apply the log, as after an unknown command.
func (m machine) Check() (hashes []raft.StateHash, stuck bool) {
	return m.hashes.takeUnreported(), m.state.Fault() != nil
}

// commandOf returns the command that an entry holds, nil when it holds no command.
func commandOf(e *raft.Entry) []byte {
	if e.Kind != raft.EntryCommand {
		return nil
	}
	return e.Data
}
