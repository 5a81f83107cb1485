package config

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/machine"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// MemoryOptions fit a Store to its member's memory. They are local: a Store
// checks them before it proposes a write, and Apply never does. The zero value
// adds no limit to those of Apply.
type MemoryOptions struct {
	// MaxStateBytes bounds View.StateBytes. A write that could exceed it fails
	// with ErrMemoryFull. Deletes, settings and access changes are never refused for it.
	MaxStateBytes int64
	// MaxKeptBytes bounds View.KeptBytes. At the limit, a write with a new idempotency key
	// fails with ErrIdempotencyFull. From feature level 5, a namespace may fill only three
	// quarters of what the others leave of it, or of Apply's 256 MiB if that is less.
	MaxKeptBytes int64
	// MaxCachedSchemaBytes bounds the documents of compiled schemas in the cache.
	// The default is 4 MiB.
	MaxCachedSchemaBytes int64
	// Reserve grants memory to validate, patch and render large values.
	Reserve Reserve
}

// StateBytes returns the bytes of keys, releases, history, schemas, kept answers, access
// documents and authors, as their limits count them.
func (v *View) StateBytes() int64 {
	return v.LiveBytes + v.HistoryBytes + v.SchemaBytes + v.KeptBytes + v.AccessBytes + v.AuthorBytes
}

// admission refuses writes that the member's memory can't hold.
type admission struct {
	MemoryOptions
	// pending is the growth of admitted writes that have not returned yet.
	pending  atomic.Int64
	refusals atomic.Uint64
	answers  pendingAnswers
}

// MemoryRefusals counts the writes that MemoryOptions have refused.
func (s *Store) MemoryRefusals() uint64 { return s.memory.refusals.Load() }

// admit checks that the state has room for growth beside other admitted writes.
// After a nil error the caller must call done.
func (a *admission) admit(v *View, growth int64) error {
	if a.check(v, a.pending.Add(growth)) == nil {
		return nil
	}
	a.done(growth)
	a.refusals.Add(1)
	if err := a.check(v, growth); err != nil {
		return err
	}
	return fmt.Errorf("%w: concurrent writes may need the rest of this member's memory; retry", ErrOverloaded)
}

// check returns ErrMemoryFull if the state has no room for growth.
func (a *admission) check(v *View, growth int64) error {
	// Quota and pruning stop the growth of keys and history by themselves.
	room := max(v.Settings.QuotaBytes-v.LiveBytes, 0) + max(v.Settings.HistoryBytes-v.HistoryBytes, 0)
	if a.MaxStateBytes == 0 || v.StateBytes()+min(growth, room) <= a.MaxStateBytes {
		return nil
	}
	return fmt.Errorf("%w: the store takes %d MiB (keys %d MiB, history %d MiB), and this member's memory limit allows %d MiB; "+
		"deleted values count until historyBytes prunes them",
		ErrMemoryFull, v.StateBytes()>>20, v.LiveBytes>>20, v.HistoryBytes>>20, a.MaxStateBytes>>20)
}

func (a *admission) done(growth int64) { a.pending.Add(-growth) }

// keptPerFreeByte is how many bytes of kept answers a namespace may hold for each free
// byte. So it fills at most three quarters of the room that the others leave.
const keptPerFreeByte = 3

// pendingAnswers counts the answers of admitted writes that have not returned yet.
// Without it, a burst of writes would pass the check together and take the others' room.
type pendingAnswers struct {
	mu          sync.Mutex
	bytes       int64
	byNamespace map[string]int64
}

// keptLimit is the lower of the member's limit and that of Apply.
func (a *admission) keptLimit() int64 {
	return min(cmp.Or(a.MaxKeptBytes, machine.MaxIdempotencyBytes), machine.MaxIdempotencyBytes)
}

// admitAnswer reserves room for the answer of a keyed write, and returns the bytes to
// pass to answerDone. It returns 0 if the namespace has used its share.
func (a *admission) admitAnswer(v *View, g logcmd.WriteMeta, command []byte) int64 {
	bytes := machine.IdempotencyOverheadBytes + int64(len(g.Namespace)+len(g.Idempotency))
	if logcmd.Kind(command[0]) == logcmd.KindTxn {
		bytes += machine.IdempotencyOperationBytes * int64(min(len(command), MaxLargeTxnOperations)) // An upper bound.
	}
	held, _ := v.keptShares.Get(g.Namespace)
	pending := &a.answers
	pending.mu.Lock()
	defer pending.mu.Unlock()
	full := a.MaxKeptBytes != 0 && v.KeptBytes >= a.MaxKeptBytes
	if v.Settings.FeatureLevel >= model.IdempotencyShareLevel {
		full = held+pending.byNamespace[g.Namespace] >= keptPerFreeByte*(a.keptLimit()-v.KeptBytes-pending.bytes)
	}
	if full {
		return 0
	}
	if pending.byNamespace == nil {
		pending.byNamespace = map[string]int64{}
	}
	pending.bytes += bytes
	pending.byNamespace[g.Namespace] += bytes
	return bytes
}

func (a *admission) answerDone(namespace string, bytes int64) {
	if bytes == 0 {
		return
	}
	pending := &a.answers
	pending.mu.Lock()
	defer pending.mu.Unlock()
	pending.bytes -= bytes
	pending.byNamespace[namespace] -= bytes
	if pending.byNamespace[namespace] == 0 {
		delete(pending.byNamespace, namespace)
	}
}

func (a *admission) refuseKey(v *View, namespace string) error {
	a.refusals.Add(1)
	if v.Settings.FeatureLevel < model.IdempotencyShareLevel {
		return fmt.Errorf("%w: this member's memory limit allows %d MiB of kept answers; "+
			"wait until older ones expire, send the write without a key, or raise the memory limit", ErrIdempotencyFull, a.MaxKeptBytes>>20)
	}
	held, _ := v.keptShares.Get(namespace)
	remedy := "wait until older ones expire, or send the write without a key"
	if a.keptLimit() < machine.MaxIdempotencyBytes {
		remedy = "wait until older ones expire, send the write without a key, or raise the memory limit"
	}
	return fmt.Errorf("%w: namespace %s has used its share of this member's %d MiB for kept answers, with %d KiB and its writes in progress; %s",
		ErrIdempotencyFull, namespace, a.keptLimit()>>20, held>>10, remedy)
}

const (
	// MaxIdempotencyKeyBytes is the length of the longest idempotency key.
	MaxIdempotencyKeyBytes = model.MaxIdempotencyKeyBytes // 255
	// MaxKeptResults is how many results of writes with an idempotency key are
	// kept in one namespace.
	MaxKeptResults = machine.MaxKeptResults // 65536
)

// CheckIdempotencyKey returns an InvalidError unless s is an idempotency key: 1
// to 255 bytes of printable ASCII.
func CheckIdempotencyKey(s string) error { return model.CheckIdempotencyKey(s) }
