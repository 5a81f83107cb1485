package machine

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"

	"github.com/tidwall/btree"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// Machine is the replicated state machine. One goroutine calls all of its methods.
type Machine struct {
	contents
	// maxLevel is the newest feature level that the state accepts.
	maxLevel uint64

	// touched names the namespaces that changed since the last Freeze, and
	// changes the keys.
	touched map[string]struct{}
	changes model.ChangeList
	turn    turn

	hasher hash.Hash
	// scratch is used by chain and the scrubber alone, again and again, and room by the
	// value of one put after the other, and plain by one decompressed command after the other.
	scratch []byte
	room    []byte
	plain   []byte
	fault   error
	// setBacks counts the restores that led to an earlier index.
	setBacks uint64
	// restores counts the snapshots that replaced the state.
	restores uint64
	// corrections counts those in the place of a wrong state.
	corrections uint64
}

// contents is all that the log determines: what a snapshot holds and a restore
// replaces.
type contents struct {
	index    uint64
	revision uint64
	hash     Hash
	// hashVersion is the HashVersion of all who made the hash, 0 when they had several.
	hashVersion uint32
	bytes       int64
	keys        int
	settings    model.Settings
	// settingsRevision is the revision that last changed settings, 0 before the
	// first, and configured the number of namespaces that have settings.
	settingsRevision uint64
	configured       int
	// schemaBytes is what all schemas count together.
	schemaBytes int64
	// spaces holds the namespaces that have anything, now or within history.
	spaces  btree.Map[string, *mvcc.Namespace]
	history mvcc.History
	scrub   scrubCursor
	// sessions holds what is remembered of members that propose.
	sessions map[uint64]*session
	// kept holds what writes with an idempotency key came to.
	kept keptResults
	// frozen holds what of spaces was published.
	frozen btree.Map[string, *mvcc.Namespace]

	authors mvcc.AuthorTable
	access  AccessSet
	// frozenAccess is the published copy of access, or nil after a change.
	frozenAccess *AccessView
}

// space returns the content of a namespace, nil when it has none.
func (c *contents) space(name string) *mvcc.Namespace {
	sp, _ := c.spaces.Get(name)
	return sp
}

// Stamp is the time at which the leader appended a log entry.
type Stamp struct {
	// TimeMillis is the leader's wall clock, in Unix milliseconds. Apply stores it, and never
	// depends on it.
	TimeMillis uint64
	// ElapsedMillis is the time since the leader's previous entry, by a monotonic clock. The
	// age of history is the sum of these times.
	ElapsedMillis uint64
}

// turn is what belongs to the index that is being applied.
type turn struct {
	stamp Stamp
	// namespace is that of the command, or empty.
	namespace string
	// added is how many bytes it added to history.
	added int64
	// validated is what guard says of the command, 0 without one.
	validated uint64
	logcmd.Permit
	// reason is the writer's, for the revision.
	reason string
	// wrapped is true inside a guard or permit, and compressed inside a compressed command.
	wrapped, compressed bool
}

// New returns an empty machine that accepts feature levels up to maxLevel.
func New(maxLevel uint64) *Machine {
	return &Machine{
		contents: contents{
			hashVersion: HashVersion, settings: model.InitialSettings, sessions: map[uint64]*session{},
			kept: newKeptResults(),
		},
		touched:  map[string]struct{}{},
		hasher:   sha256.New(),
		maxLevel: max(maxLevel, model.FirstFeatureLevel),
	}
}

// MaxLevel returns the newest feature level that the machine accepts.
func (m *Machine) MaxLevel() uint64 { return m.maxLevel }

// PendingChanges returns the changed keys that watchers don't know of yet. The caller empties the list.
func (m *Machine) PendingChanges() *model.ChangeList { return &m.changes }

// Apply applies the log's next index and returns the result. config.State.Apply has the contract.
func (m *Machine) Apply(index uint64, stamp Stamp, from Origin, command []byte) model.Result {
	if m.fault != nil {
		return model.Result{Outcome: model.OutcomeUnknownCommand, Revision: m.revision}
	}
	if index != m.index+1 {
		panic(fmt.Sprintf("config: index %d applied after %d", index, m.index))
	}
	m.turn = turn{stamp: stamp}
	// A change that follows a long silence is not as old as the silence.
	m.history.AgeMillis += stamp.ElapsedMillis
	m.kept.expire(m.history.AgeMillis, m.settings.IdempotencyWindowMillis)
	result := model.Result{Revision: m.revision}
	if len(command) > 0 {
		result = m.executeOnce(index, from, command)
	}
	if m.fault == nil {
		m.index = index
		m.prune()
		m.chain(from, command, result)
	}
	return result
}

// chain adds an index to the hash.
func (m *Machine) chain(from Origin, command []byte, result model.Result) {
	numbers := m.scratch[:0]
	for _, n := range [17]uint64{
		m.index, packOutcome(result), result.Revision, result.Current,
		result.CreateRevision, result.Version, uint64(m.bytes),
		from.Member, from.Boot, from.Sequence, from.Answered,
		m.turn.stamp.TimeMillis, m.history.AgeMillis,
		m.history.Oldest, uint64(m.history.Bytes),
		uint64(m.kept.byIndex.Len()), uint64(m.kept.bytes),
	} {
		numbers = binary.BigEndian.AppendUint64(numbers, n)
	}
	m.scratch = numbers
	m.hasher.Reset()
	m.hasher.Write(m.hash[:])
	m.hasher.Write(numbers)
	if result.Txn != nil {
		m.hasher.Write(encodeTxnResult(result.Txn, nil))
	}
	m.hasher.Write(command)
	if m.index%ScrubInterval == 0 {
		m.scrubSlice()
	}
	m.hasher.Sum(m.hash[:0])
}

// Hash covers all commands and their results up to an index. Members at the same index
// have the same hash, unless one of them is wrong.
type Hash [32]byte
