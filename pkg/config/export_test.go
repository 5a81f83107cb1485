package config

import (
	"crypto/sha512"
	"fmt"
	"weak"
)

// NewStateWithQuota returns an empty state whose quota is small enough for a
// test to fill.
func NewStateWithQuota(bytes int64) *State {
	return NewStateWithLimits(bytes, defaultHistoryAgeMillis, defaultHistoryRevisions, defaultHistoryBytes)
}

// NewStateWithLimits returns an empty state with limits of its quota and its
// history that are small enough for a test to reach.
func NewStateWithLimits(quota int64, ageMillis, revisions uint64, historyBytes int64) *State {
	s := NewState()
	s.settings.QuotaBytes, s.settings.HistoryBytes = quota, historyBytes
	s.settings.HistoryAgeMillis, s.settings.HistoryRevisions = ageMillis, revisions
	return s
}

// RunAnotherVersion makes the state hash as a program of another HashVersion may.
func (s *State) RunAnotherVersion() {
	s.hasher, s.hashVersion = sha512.New512_256(), HashVersion+1
}

// PruneSteps is how many changes an index that adds nothing prunes at most.
const PruneSteps = pruneSteps

// PurgeSteps is PruneSteps during a purge, and MaxFloors the most floors.
const (
	PurgeSteps = purgeSteps
	MaxFloors  = maxFloors
)

// MaxChangeSteps is how much a rollback looks at, and MaxPageSteps how much that
// it doesn't show a page passes over.
const (
	MaxChangeSteps = maxChangeSteps
	MaxPageSteps   = maxPageSteps
)

// ChangeListMax is the number of changes that the hub tells apart.
const ChangeListMax = changeListMax

// Topics returns how many scopes are watched, for tests that look for leaks.
func (s *Store) Topics() int {
	h := &s.state.hub
	h.topicsMu.Lock()
	defer h.topicsMu.Unlock()
	n := len(h.keys)
	for _, p := range h.prefixes {
		n += len(p.topics)
	}
	if h.all != nil {
		n++
	}
	return n
}

// DemandLevel makes puts of the layout that is written now demand a feature
// level until the test ends.
func DemandLevel(t interface{ Cleanup(func()) }, level uint64) {
	layouts := commands[kindPut].layouts
	newest := &layouts[len(layouts)-1]
	before := newest.level
	newest.level = level
	t.Cleanup(func() { newest.level = before })
}

// Counters are what a state counts as it goes on.
type Counters struct {
	AccessBytes, AuthorBytes                        int64
	AuthorUses                                      []uint64
	Keys, Configured, KeptResults                   int
	Bytes, SchemaBytes, HistoryBytes, KeptBytes     int64
	NamespaceKeys, NamespaceResults, NamespaceOlder map[string]int
	NamespaceBytes                                  map[string]int64
}

// CountersOf returns those of a state.
func CountersOf(s *State) Counters {
	c := Counters{
		Keys: s.keys, Configured: s.configured, KeptResults: len(s.kept.byName),
		Bytes: s.bytes, SchemaBytes: s.schemaBytes, HistoryBytes: s.history.bytes, KeptBytes: s.kept.bytes,
		NamespaceKeys: map[string]int{}, NamespaceResults: s.kept.counts, NamespaceOlder: map[string]int{}, NamespaceBytes: map[string]int64{},
	}
	s.spaces.Scan(func(name string, sp *space) bool {
		c.NamespaceKeys[name], c.NamespaceOlder[name], c.NamespaceBytes[name] = sp.entries.Len(), sp.deleted.Len(), sp.bytes
		return true
	})
	c.AccessBytes, c.AuthorBytes = s.access.bytes, s.authors.bytes
	for _, a := range s.authors.names.Values() {
		c.AuthorUses = append(c.AuthorUses, a.uses)
	}
	return c
}

// DamageChannel flips a bit in the first channel of a namespace.
func DamageChannel(s *State, namespace string) { s.space(namespace).channels[0].Rollout.Cut ^= 1 }

// DamageSettings flips a bit in the settings of a state, and DamageNamespace in
// those of a namespace.
func DamageSettings(s *State) { s.settings.HistoryBytes ^= 1 << 20 }

func DamageNamespace(s *State, name string) { s.space(name).settings.QuotaBytes ^= 1 << 20 }

// DamageTombstone flips a bit in the tombstone of a key and DamageRevision in a revision,
// DamageChange puts the changes of a revision into another namespace, and DamageKey gives its
// first one another key.
func DamageTombstone(s *State, namespace, key string) {
	tombstone, _ := s.space(namespace).deleted.Get(key)
	tombstone[len(tombstone)-3] ^= 1 // the time
}

func DamageRevision(s *State, number uint64) { past(s, number).timeMillis ^= 1 }

func DamageChange(s *State, number uint64, namespace string) {
	r := past(s, number)
	r.namespaceAt = r.in.name(namespace)
}

func DamageKey(s *State, number uint64) {
	r := past(s, number)
	r.in.keys[r.first] += "x"
}

func past(s *State, number uint64) pastRevision {
	r, ok := s.history.journal.get(number)
	if !ok {
		panic(fmt.Sprintf("no revision %d", number))
	}
	return r
}

// SetLevel gives a state a feature level, as a program that knows it would.
func SetLevel(s *State, level uint64) { s.settings.FeatureLevel = level }

// MaxConfiguredNamespaces is how many namespaces may have settings.
const MaxConfiguredNamespaces = maxConfiguredSpaces

// FollowSteps is how many changes a follower looks at in one go.
const FollowSteps = followSteps

// Validated puts the guard of its namespace around a command, of what a view has.
func Validated(command []byte, v *View, never bool) []byte {
	fields, err := decodeCommand(command, nil, FeatureLevel, FeatureLevel)
	if err != nil {
		panic(err)
	}
	var namespace string
	var g guard
	switch f := fields.(type) {
	case *putFields:
		namespace = f.Namespace
	case *deleteFields:
		namespace = f.Namespace
	case *txnFields:
		namespace = f.Namespace
	case *rollbackFields:
		namespace = f.Namespace
	case *attachFields:
		g.namespace, g.validated = f.Namespace, v.Revision
	case *detachFields:
		namespace = f.Namespace
	case *guardedFields:
		g.idempotency, command, namespace = f.Idempotency, f.Command, f.Namespace
		copy(g.fingerprint[:], f.Fingerprint)
		if commandKind(command[0]) == kindAttachSchema {
			g.namespace, g.validated, namespace = namespace, v.Revision, ""
		}
	default:
		return command
	}
	if namespace != "" {
		g.namespace, g.validated = namespace, schemasOf(v.space(namespace))
	}
	if never {
		g.validated = neverValidated
	}
	command, err = g.around(command)
	if err != nil {
		panic(err)
	}
	return command
}

// Permitted gives a command the permit of an author, decided at a view. With a
// nil view the command is exempt.
func Permitted(command []byte, author string, v *View) []byte {
	fields, err := decodeCommand(command, nil, FeatureLevel, FeatureLevel)
	if err != nil {
		panic(err)
	}
	if f, ok := fields.(*permittedFields); ok {
		return Permitted(f.Command, author, v)
	}
	p := permit{author: author, exempt: v == nil}
	if namespace, _ := fields.ruledBy(); v != nil {
		p.basis = v.access.basis(commandKind(command[0]), namespace)
	}
	if command, err = p.around(command); err != nil {
		panic(err)
	}
	return command
}

// DamageAccess changes the last access document.
func DamageAccess(s *State) {
	_, d, _ := s.access.documents.Max()
	d.encoded = "\x01" + d.encoded[1:]
}

// DamageAuthor changes the last author's name.
func DamageAuthor(s *State) {
	_, a, _ := s.authors.names.Max()
	a.name = "x" + a.name[1:]
}

// CommandOfBlock returns the compressed command with an S2 block.
func CommandOfBlock(block []byte) []byte {
	command, err := encodeCommand(kindCompressed, &compressedFields{block}, len(block))
	if err != nil {
		panic(err)
	}
	return command
}

func deltas(s *State) (all []*delta) {
	for r := range s.history.journal.from(0) {
		for place := range r.changes {
			if d := r.replaced(place).delta; d != nil {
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
		parts = append(parts, weak.Make(&d.base[0]), weak.Make(&d.edits[0]))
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

// The two directions of a delta's edits.
var (
	FindEdits    = findEdits
	AppendEdited = appendEdited
)
