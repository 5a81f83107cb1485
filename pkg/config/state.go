package config

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"sync/atomic"

	"github.com/tidwall/btree"
)

// State is the deterministic machine that the log drives. One goroutine calls
// Apply, Publish, Snapshot and Restore; View, Fault and watches may be used by
// any. A State starts no goroutine and reads no clock.
type State struct {
	contents
	// maxLevel is the newest feature level that the state accepts.
	maxLevel uint64

	// touched names the namespaces that changed since the last Publish, and
	// changes the keys.
	touched map[string]struct{}
	changes changeList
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
	view        atomic.Pointer[View]
	hub         hub
	// accessChanged is closed and replaced when a new policy is published.
	accessChanged atomic.Pointer[chan struct{}]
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
	settings    Settings
	// settingsRevision is the revision that last changed settings, 0 before the
	// first, and configured the number of namespaces that have settings.
	settingsRevision uint64
	configured       int
	// schemaBytes is what all schemas count together.
	schemaBytes int64
	// spaces holds the namespaces that have anything, now or within history.
	spaces  btree.Map[string, *space]
	history history
	scrub   scrubCursor
	// sessions holds what is remembered of members that propose.
	sessions map[uint64]*session
	// kept holds what writes with an idempotency key came to.
	kept keptResults
	// frozen holds what of spaces was published.
	frozen btree.Map[string, *space]

	authors authorTable
	access  accessSet
	// frozenAccess is the published copy of access, or nil after a change.
	frozenAccess *accessView
}

// space returns the content of a namespace, nil when it has none.
func (c *contents) space(name string) *space {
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
	permit
	// reason is the writer's, for the revision.
	reason string
	// wrapped is true inside a guard or permit, and compressed inside a compressed command.
	wrapped, compressed bool
}

// NewState returns an empty state at index 0.
func NewState() *State {
	s := &State{
		contents: contents{hashVersion: HashVersion, settings: initialSettings, sessions: map[uint64]*session{}, kept: newKeptResults()},
		touched:  map[string]struct{}{},
		hasher:   sha256.New(),
		maxLevel: FeatureLevel,
	}
	s.hub.init()
	s.publish()
	return s
}

// Apply applies the log's next index and returns the result. It must see every index:
// command is nil for a no-op or a membership change. It panics if an index is out of
// order. It keeps no part of command. Readers see the effect after the next Publish.
//
// Copies of a proposal have the same member, boot and sequence in from. Apply executes the
// first. Later copies change nothing and return its result, or OutcomeForgotten once no
// caller can be waiting for it.
func (s *State) Apply(index uint64, stamp Stamp, from Origin, command []byte) Result {
	if s.fault != nil {
		return Result{Outcome: OutcomeUnknownCommand, Revision: s.revision}
	}
	if index != s.index+1 {
		panic(fmt.Sprintf("config: index %d applied after %d", index, s.index))
	}
	s.turn = turn{stamp: stamp}
	// A change that follows a long silence is not as old as the silence.
	s.history.ageMillis += stamp.ElapsedMillis
	s.kept.expire(s.history.ageMillis, s.settings.IdempotencyWindowMillis)
	result := Result{Revision: s.revision}
	if len(command) > 0 {
		result = s.executeOnce(index, from, command)
	}
	if s.fault == nil {
		s.index = index
		s.prune()
		s.chain(from, command, result)
	}
	return result
}

// Publish makes the applied commands visible to readers and wakes watches. Call it after
// each batch and before returning its results, so that a writer can read its own write.
// Its cost doesn't depend on the number of keys or readers.
func (s *State) Publish() { s.publish() }

// View returns the last published view.
func (s *State) View() *View { return s.view.Load() }

// Fault returns why the state stopped applying the log, or nil. The error is an
// ErrUnknownCommand. Another version may know the command, so skipping it could make
// members diverge. The state stays at the previous index and refuses all later ones. The
// member must stop serving. A program that knows the command can start from the same log.
func (s *State) Fault() error { return s.view.Load().fault }

// publish builds the next view from the spaces that were touched.
func (s *State) publish() {
	for name := range s.touched {
		if sp := s.space(name); sp != nil {
			s.frozen.Set(name, sp.freeze())
		} else {
			s.frozen.Delete(name)
		}
	}
	clear(s.touched)
	view := &View{
		Index: s.index, Revision: s.revision, Hash: s.hash, HashVersion: s.hashVersion, LiveBytes: s.bytes, Keys: s.keys,
		HistoryBytes: s.history.bytes, Settings: s.settings, SettingsRevision: s.settingsRevision, KeptResults: s.kept.byIndex.Len(), oldest: s.history.oldest,
		KeptBytes: s.kept.bytes, keptShares: s.kept.freezeShares(), SchemaBytes: s.schemaBytes,
		spaces: s.frozen.Copy(), journal: s.history.journal.freeze(), fault: s.fault, setBacks: s.setBacks, corrections: s.corrections,
	}
	view.restores = s.restores
	view.floors, view.highestFloor = s.history.floors.byName.Copy(), s.history.highestFloor()
	view.shares, view.Purged = s.history.shares.byName.Copy(), s.history.purge.Purged
	view.cleanupMillis = s.cleanupMillis()
	view.journal.authors, view.AuthorBytes = s.authors.freeze(), s.authors.bytes
	accessChanged := s.frozenAccess == nil
	if accessChanged {
		s.frozenAccess = s.access.freeze()
	}
	view.access, view.AccessRevision, view.AccessBytes = s.frozenAccess, s.access.revision, s.access.bytes
	s.view.Store(view)
	if accessChanged {
		s.announceAccess()
	}
	s.hub.announce(&s.changes, s.revision)
}

// chain adds an index to the hash.
func (s *State) chain(from Origin, command []byte, result Result) {
	numbers := s.scratch[:0]
	for _, n := range [17]uint64{
		s.index, result.verdict(), result.Revision, result.Current,
		result.CreateRevision, result.Version, uint64(s.bytes),
		from.Member, from.Boot, from.Sequence, from.Answered,
		s.turn.stamp.TimeMillis, s.history.ageMillis,
		s.history.oldest, uint64(s.history.bytes),
		uint64(s.kept.byIndex.Len()), uint64(s.kept.bytes),
	} {
		numbers = binary.BigEndian.AppendUint64(numbers, n)
	}
	s.scratch = numbers
	s.hasher.Reset()
	s.hasher.Write(s.hash[:])
	s.hasher.Write(numbers)
	if result.Txn != nil {
		s.hasher.Write(result.Txn.encode(nil))
	}
	s.hasher.Write(command)
	if s.index%ScrubInterval == 0 {
		s.scrubSlice()
	}
	s.hasher.Sum(s.hash[:0])
}
