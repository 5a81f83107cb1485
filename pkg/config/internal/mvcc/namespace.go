package mvcc

import (
	"slices"
	"strings"

	"github.com/tidwall/btree"

	"github.com/conclave-dev/conclave/pkg/config/internal/channel"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// Namespace is the content of one namespace, in trees whose copies share what they
// have in common.
type Namespace struct {
	Name string
	// Entries holds what is live, in byte order of the keys.
	Entries btree.Map[string, PackedEntry]
	// Tombstones holds the tombstones of the keys that were deleted within history.
	// It stands apart so that nobody who reads what is live ever walks over it.
	Tombstones btree.Map[string, PackedEntry]
	// Bytes is what the live entries, releases and channels count, the namespace's own overhead included.
	Bytes int64
	// Settings are the namespace's own, and SettingsRevision the revision that
	// last changed them, 0 while there are none.
	Settings         model.NamespaceSettings
	SettingsRevision uint64
	// Schemas holds the attached ones in order of their prefixes; the list is
	// replaced when one changes. SchemaRevision is the revision that last changed
	// it, 0 while it is empty.
	Schemas        []*AttachedSchema
	SchemaRevision uint64
	// Releases is ordered by creation. A change replaces the list.
	Releases []*Release
	// Channels is sorted by name. A change replaces the list.
	Channels []*channel.Channel
}

// entriesDegree is that of the tree of entries. A put copies a node at each level, so
// that smaller ones than the library's cost it less.
const entriesDegree = 16

// NewNamespace returns an empty namespace.
func NewNamespace(name string) *Namespace {
	return &Namespace{Name: name, Entries: *btree.NewMap[string, PackedEntry](entriesDegree)}
}

// Get returns the live entry of a key, without its author, or nil. A nil space is an empty one.
func (s *Namespace) Get(key string) *model.Entry { return s.GetWithAuthor(key, nil) }

// GetWithAuthor is Get, and also sets the entry's Author.
func (s *Namespace) GetWithAuthor(key string, authors *AuthorNames) (e *model.Entry) {
	if s == nil {
		return nil
	}
	// Not by Get, which returns no key: one copy of it is enough.
	s.Entries.Ascend(key, func(first string, p PackedEntry) bool {
		if first == key {
			e = p.Entry(first, authors)
		}
		return false
	})
	return e
}

// At returns the entry that a key had at a revision within history, or nil if it was
// absent.
func (s *Namespace) At(j *Journal, key string, revision uint64) *model.Entry {
	return s.PackedAt(j, key, revision).Entry(key, j.Authors)
}

// PackedAt is At without unpacking the entry.
func (s *Namespace) PackedAt(j *Journal, key string, revision uint64) PackedEntry {
	if p := s.LastVersion(j, key, revision); p != nil && !p.Deleted() {
		return p
	}
	return nil
}

// LastVersion returns what was last made of a key up to a revision within history, a
// tombstone if it was deleted, or nil.
func (s *Namespace) LastVersion(j *Journal, key string, revision uint64) PackedEntry {
	if s == nil {
		return nil
	}
	p, live := s.Entries.Get(key)
	if !live {
		p, _ = s.Tombstones.Get(key)
	}
	if p == nil || p.ModRevision() <= revision {
		return p
	}
	// Back from what the key is, and at the same time on from the revision to what
	// replaced the entry: the one isn't far where a key seldom changes, the other
	// where it often does.
	for r := range j.From(revision + 1) {
		for place := range r.Changes {
			if r.Key(place) == key && r.Namespace() == s.Name {
				return r.Before(place)
			}
			later := p
			p = j.BeforeHead(later)
			if p == nil || p.ModRevision() <= revision {
				return j.Before(later)
			}
		}
	}
	return nil
}

// Written returns what a change made of its key, a tombstone if it deleted it.
func (s *Namespace) Written(j *Journal, r Revision, place int) PackedEntry {
	return s.WrittenVersion(j, r, place).Materialize()
}

// WrittenVersion is made as history keeps it.
func (s *Namespace) WrittenVersion(j *Journal, r Revision, place int) Version {
	if s == nil {
		return Version{}
	}
	if r.in.made != nil {
		return Version{Head: r.in.made[r.first+place]}
	}
	next := &r.in.next[r.first+place]
	// One that came after the journal was copied has changed nothing here.
	if later, ok := j.Get(next.revision.Load()); ok {
		return later.Replaced(int(next.place.Load()))
	}
	p, live := s.Entries.Get(r.Key(place))
	if !live {
		p, _ = s.Tombstones.Get(r.Key(place))
	}
	return Version{Head: p}
}

// Empty tells whether the space holds nothing, live or older, no settings, no
// schemas, no releases and no channels.
func (s *Namespace) Empty() bool {
	return s.Entries.Len() == 0 && s.Tombstones.Len() == 0 && s.SettingsRevision == 0 && len(s.Schemas) == 0 &&
		len(s.Releases) == 0 && len(s.Channels) == 0
}

// Freeze returns a view of the space that later changes of it leave alone. It
// costs the same whatever the size; nodes are copied when they are changed.
func (s *Namespace) Freeze() *Namespace {
	frozen := &Namespace{
		Name: s.Name, Entries: *s.Entries.Copy(), Bytes: s.Bytes, Settings: s.Settings,
		SettingsRevision: s.SettingsRevision,
		Schemas:          s.Schemas, SchemaRevision: s.SchemaRevision, Releases: s.Releases, Channels: s.Channels,
	}
	if s.Tombstones.Len() > 0 {
		frozen.Tombstones = *s.Tombstones.Copy()
	}
	return frozen
}

// Write replaces the entry of one key.
type Write struct {
	// Old is the live entry, nil when the key is absent.
	Old *model.Entry
	// Next is of the revision that is being made; a tombstone deletes the key.
	Next *model.Entry
}

// Growth is what writes of different keys add to the live bytes of a space. A
// nil space is an empty one.
func (s *Namespace) Growth(writes ...Write) (bytes int64) {
	before := 0
	if s != nil {
		before = s.Entries.Len()
	}
	after := before
	for _, w := range writes {
		if w.Old != nil {
			bytes -= model.EntryBytes(w.Old)
			after--
		}
		if !w.Next.Deleted() {
			bytes += model.EntryBytes(w.Next)
			after++
		}
	}
	if before == 0 && after > 0 {
		bytes += model.NamespaceOverheadBytes
	}
	if before > 0 && after == 0 {
		bytes -= model.NamespaceOverheadBytes
	}
	return bytes
}

// AttachedSchema is a schema that applies under a prefix. It is read-only.
type AttachedSchema struct {
	Prefix   string
	Document []byte
	// Revision is the revision that attached it.
	Revision uint64
	// TimeMillis is the leader's wall clock at that revision, in Unix milliseconds. It is
	// informational.
	TimeMillis uint64
}

// Schema returns the place of a prefix among the schemas, and the schema that is
// attached to it, nil for none. A nil space is an empty one.
func (s *Namespace) Schema(prefix string) (int, *AttachedSchema) {
	if s == nil {
		return 0, nil
	}
	at, found := slices.BinarySearchFunc(s.Schemas, prefix, func(a *AttachedSchema, prefix string) int {
		return strings.Compare(a.Prefix, prefix)
	})
	if !found {
		return at, nil
	}
	return at, s.Schemas[at]
}

// SchemaRevisionOf returns the revision of the schemas of a space, 0 when it has none.
func SchemaRevisionOf(sp *Namespace) uint64 {
	if sp == nil {
		return 0
	}
	return sp.SchemaRevision
}

// AllChannels returns the channels, sorted by name. A nil space has none.
func (s *Namespace) AllChannels() []*channel.Channel {
	if s == nil {
		return nil
	}
	return s.Channels
}

// Channel returns a channel, or nil, and its place in the list.
func (s *Namespace) Channel(name string) (int, *channel.Channel) {
	at, found := slices.BinarySearchFunc(s.AllChannels(), name,
		func(c *channel.Channel, name string) int { return strings.Compare(c.Name, name) })
	if !found {
		return at, nil
	}
	return at, s.Channels[at]
}

// Serves reports whether a channel needs a release.
func (s *Namespace) Serves(release string) bool {
	return slices.ContainsFunc(s.Channels, func(c *channel.Channel) bool { return c.Serves(release) })
}

// ScanChannels yields the channels of all namespaces, sorted by namespace and name.
func ScanChannels(spaces *btree.Map[string, *Namespace], yield func(namespace string, c *channel.Channel) bool) {
	for name, sp := range spaces.Scan {
		for _, c := range sp.Channels {
			if !yield(name, c) {
				return
			}
		}
	}
}

// CheckQuota returns OutcomeApplied when the quotas allow a space, nil for an empty
// one, in a store of so many live bytes to grow, and otherwise the refusal. What
// shrinks them is always allowed.
func CheckQuota(set *model.Settings, sp *Namespace, liveBytes, growth int64) model.Outcome {
	switch {
	case growth <= 0:
		return model.OutcomeApplied
	case sp != nil && sp.Settings.QuotaBytes != 0 && sp.Bytes+growth > sp.Settings.QuotaBytes:
		return model.OutcomeNamespaceQuota
	case liveBytes+growth > set.QuotaBytes:
		return model.OutcomeQuota
	default:
		return model.OutcomeApplied
	}
}
