package config

import (
	"crypto/sha512"
	"fmt"
	"weak"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/machine"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// NewStateWithQuota returns an empty state whose quota is small enough for a
// test to fill.
func NewStateWithQuota(bytes int64) *State {
	return NewStateWithLimits(bytes, model.DefaultHistoryAgeMillis, model.DefaultHistoryRevisions,
		model.DefaultHistoryBytes)
}

// NewStateWithLimits returns an empty state with limits of its quota and its
// history that are small enough for a test to reach.
func NewStateWithLimits(quota int64, ageMillis, revisions uint64, historyBytes int64) *State {
	s := NewState()
	s.internals().Settings.QuotaBytes, s.internals().Settings.HistoryBytes = quota, historyBytes
	s.internals().Settings.HistoryAgeMillis, s.internals().Settings.HistoryRevisions = ageMillis, revisions
	return s
}

// RunAnotherVersion makes the state hash as a program of another HashVersion may.
func (s *State) RunAnotherVersion() {
	machine.SetHasherForTest(s.machine, sha512.New512_256(), HashVersion+1)
}

// PruneSteps is how many changes an index that adds nothing prunes at most.
const PruneSteps = mvcc.PruneSteps

// PurgeSteps replaces PruneSteps during a purge. MaxFloors limits the namespaces with their own floor.
const (
	PurgeSteps = machine.PurgeSteps
	MaxFloors  = mvcc.MaxFloors
)

// MaxChangeSteps limits a rollback's scan. MaxPageSteps limits the keys that a page skips.
const (
	MaxChangeSteps = model.MaxChangeSteps
	MaxPageSteps   = maxPageSteps
)

// ChangeListMax is the number of changed keys beyond which the hub wakes all watches.
const ChangeListMax = model.MaxListedChanges

// Topics returns how many scopes are watched, for tests that look for leaks.
func (s *Store) Topics() int { return s.state.hub.Topics() }

// DemandLevel makes the current layout of puts require a feature level until the test ends.
func DemandLevel(t interface{ Cleanup(func()) }, level uint64) {
	layouts := logcmd.Table[logcmd.KindPut].Layouts
	newest := &layouts[len(layouts)-1]
	before := newest.Level
	newest.Level = level
	t.Cleanup(func() { newest.Level = before })
}

// CountersOf returns a state's running totals.
func CountersOf(s *State) Counters { return machine.CountersForTest(s.machine) }

type Counters = machine.Counters

// DamageChannel flips a bit in the first channel of a namespace.
func DamageChannel(s *State, namespace string) {
	s.internals().Namespace(namespace).Channels[0].Rollout.Cut ^= 1
}

// DamageSettings flips a bit in the settings of a state, and DamageNamespace in
// those of a namespace.
func DamageSettings(s *State) { s.internals().Settings.HistoryBytes ^= 1 << 20 }

func DamageNamespace(s *State, name string) {
	s.internals().Namespace(name).Settings.QuotaBytes ^= 1 << 20
}

// DamageTombstone flips a bit in the tombstone of a key and DamageRevision in a revision,
// DamageChange puts the changes of a revision into another namespace, and DamageKey gives its
// first one another key.
func DamageTombstone(s *State, namespace, key string) {
	tombstone, _ := s.internals().Namespace(namespace).Tombstones.Get(key)
	tombstone[len(tombstone)-3] ^= 1 // the time
}

func DamageRevision(s *State, number uint64) { past(s, number).TimeMillis ^= 1 }

func DamageChange(s *State, number uint64, namespace string) {
	mvcc.CorruptNamespaceForTest(past(s, number), namespace)
}

func DamageKey(s *State, number uint64) {
	mvcc.CorruptKeyForTest(past(s, number))
}

func past(s *State, number uint64) mvcc.Revision {
	r, ok := s.internals().History.Journal.Get(number)
	if !ok {
		panic(fmt.Sprintf("no revision %d", number))
	}
	return r
}

// SetLevel gives a state a feature level, as a program that knows it would.
func SetLevel(s *State, level uint64) { s.internals().Settings.FeatureLevel = level }

// MaxConfiguredNamespaces is how many namespaces may have settings.
const MaxConfiguredNamespaces = machine.MaxConfiguredNamespaces

// FollowSteps is how many changes a follower looks at in one go.
const FollowSteps = followSteps

// Validated wraps a command in the WriteMeta of a validation against v, or marks it as never validated.
func Validated(command []byte, v *View, never bool) []byte {
	fields, err := logcmd.Decode(command, nil, FeatureLevel, FeatureLevel)
	if err != nil {
		panic(err)
	}
	var namespace string
	var g logcmd.WriteMeta
	switch f := fields.(type) {
	case *logcmd.Put:
		namespace = f.Namespace
	case *logcmd.Delete:
		namespace = f.Namespace
	case *logcmd.Txn:
		namespace = f.Namespace
	case *logcmd.Rollback:
		namespace = f.Namespace
	case *logcmd.AttachSchema:
		g.Namespace, g.Validated = f.Namespace, v.Revision
	case *logcmd.DetachSchema:
		namespace = f.Namespace
	case *logcmd.WithMeta:
		g.Idempotency, command, namespace = f.Idempotency, f.Command, f.Namespace
		copy(g.Fingerprint[:], f.Fingerprint)
		if logcmd.Kind(command[0]) == logcmd.KindAttachSchema {
			g.Namespace, g.Validated, namespace = namespace, v.Revision, ""
		}
	default:
		return command
	}
	if namespace != "" {
		g.Namespace, g.Validated = namespace, mvcc.SchemaRevisionOf(v.namespace(namespace))
	}
	if never {
		g.Validated = logcmd.NeverValidated
	}
	command, err = g.Wrap(command)
	if err != nil {
		panic(err)
	}
	return command
}

// Permitted gives a command the permit of an author, decided at a view. With a
// nil view the command is exempt.
func Permitted(command []byte, author string, v *View) []byte {
	fields, err := logcmd.Decode(command, nil, FeatureLevel, FeatureLevel)
	if err != nil {
		panic(err)
	}
	if f, ok := fields.(*logcmd.WithPermit); ok {
		return Permitted(f.Command, author, v)
	}
	p := logcmd.Permit{Author: author, Exempt: v == nil}
	if namespace, _ := fields.AccessScope(); v != nil {
		p.Basis = v.access.Basis(logcmd.Kind(command[0]), namespace)
	}
	if command, err = p.Wrap(command); err != nil {
		panic(err)
	}
	return command
}

// DamageAccess changes the last access document.
func DamageAccess(s *State) {
	_, d, _ := s.internals().Access.Documents.Max()
	d.Encoded = "\x01" + d.Encoded[1:]
}

// DamageAuthor changes the last author's name.
func DamageAuthor(s *State) {
	_, a, _ := s.internals().Authors.Names.Max()
	a.Name = "x" + a.Name[1:]
}

// CommandOfBlock returns the compressed command with an S2 block.
func CommandOfBlock(block []byte) []byte {
	command, err := logcmd.Encode(logcmd.KindCompressed, &logcmd.Compressed{Block: block}, len(block))
	if err != nil {
		panic(err)
	}
	return command
}

func deltas(s *State) (all []*mvcc.Delta) {
	for r := range s.internals().History.Journal.From(0) {
		for place := range r.Changes {
			if d := r.Replaced(place).Delta; d != nil {
				all = append(all, d)
			}
		}
	}
	return all
}

// Deltas counts the versions that history keeps as deltas.
func Deltas(s *State) int { return len(deltas(s)) }

// WatchDeltas returns a function that counts how many of history's current edits and bases are still in memory.
func WatchDeltas(s *State) func() int {
	var parts []weak.Pointer[byte]
	for _, d := range deltas(s) {
		base, edits := mvcc.DeltaBuffersForTest(d)
		parts = append(parts, weak.Make(&base[0]), weak.Make(&edits[0]))
	}
	return func() (kept int) {
		for _, part := range parts {
			if part.Value() != nil {
				kept++
			}
		}
		return kept
	}
}

func (s *State) internals() machine.Internals { return machine.InternalsForTest(s.machine) }
