package config

import "github.com/tidwall/btree"

// space is the content of one namespace, in trees whose copies share what they
// have in common.
type space struct {
	name string
	// entries holds what is live, in byte order of the keys.
	entries btree.Map[string, packedEntry]
	// deleted holds the tombstones of the keys that were deleted within history.
	// It stands apart so that nobody who reads what is live ever walks over it.
	deleted btree.Map[string, packedEntry]
	// bytes is what the live entries, releases and channels count, the namespace's own overhead included.
	bytes int64
	// settings are the namespace's own, and settingsRevision the revision that
	// last changed them, 0 while there are none.
	settings         NamespaceSettings
	settingsRevision uint64
	// schemas holds the attached ones in order of their prefixes; the list is
	// replaced when one changes. schemaRevision is the revision that last changed
	// it, 0 while it is empty.
	schemas        []*AttachedSchema
	schemaRevision uint64
	// releases is ordered by creation. A change replaces the list.
	releases []*Release
	// channels is sorted by name. A change replaces the list.
	channels []*Channel
}

// entriesDegree is that of the tree of entries. A put copies a node at each level, so
// that smaller ones than the library's cost it less.
const entriesDegree = 16

func newSpace(name string) *space {
	return &space{name: name, entries: *btree.NewMap[string, packedEntry](entriesDegree)}
}

// get returns the live entry of a key, without its author, or nil. A nil space is an empty one.
func (s *space) get(key string) *Entry { return s.getWithAuthor(key, nil) }

func (s *space) getWithAuthor(key string, authors *authorNames) (e *Entry) {
	if s == nil {
		return nil
	}
	// Not by Get, which returns no key: one copy of it is enough.
	s.entries.Ascend(key, func(first string, p packedEntry) bool {
		if first == key {
			e = p.entry(first, authors)
		}
		return false
	})
	return e
}

// at returns the entry that a key had at a revision within history, or nil if it was
// absent.
func (s *space) at(j *journal, key string, revision uint64) *Entry {
	return s.packedAt(j, key, revision).entry(key, j.authors)
}

func (s *space) packedAt(j *journal, key string, revision uint64) packedEntry {
	if p := s.last(j, key, revision); p != nil && !p.deleted() {
		return p
	}
	return nil
}

// last returns what was last made of a key up to a revision within history, a
// tombstone if it was deleted, or nil.
func (s *space) last(j *journal, key string, revision uint64) packedEntry {
	if s == nil {
		return nil
	}
	p, live := s.entries.Get(key)
	if !live {
		p, _ = s.deleted.Get(key)
	}
	if p == nil || p.modRevision() <= revision {
		return p
	}
	// Back from what the key is, and at the same time on from the revision to what
	// replaced the entry: the one isn't far where a key seldom changes, the other
	// where it often does.
	for r := range j.from(revision + 1) {
		for place := range r.changes {
			if r.key(place) == key && r.namespace() == s.name {
				return r.before(place)
			}
			later := p
			p = j.beforeHead(later)
			if p == nil || p.modRevision() <= revision {
				return j.before(later)
			}
		}
	}
	return nil
}

// made returns what a change made of its key, a tombstone if it deleted it.
func (s *space) made(j *journal, r pastRevision, place int) packedEntry {
	return s.madeVersion(j, r, place).whole()
}

// madeVersion is made as history keeps it.
func (s *space) madeVersion(j *journal, r pastRevision, place int) version {
	if s == nil {
		return version{}
	}
	if r.in.made != nil {
		return version{head: r.in.made[r.first+place]}
	}
	next := &r.in.next[r.first+place]
	// One that came after the journal was copied has changed nothing here.
	if later, ok := j.get(next.revision.Load()); ok {
		return later.replaced(int(next.place.Load()))
	}
	p, live := s.entries.Get(r.key(place))
	if !live {
		p, _ = s.deleted.Get(r.key(place))
	}
	return version{head: p}
}

// empty tells whether the space holds nothing, live or older, no settings, no
// schemas, no releases and no channels.
func (s *space) empty() bool {
	return s.entries.Len() == 0 && s.deleted.Len() == 0 && s.settingsRevision == 0 && len(s.schemas) == 0 && len(s.releases) == 0 && len(s.channels) == 0
}

// open returns the content of a namespace, made if it has none, to be changed.
func (s *State) open(namespace string) *space {
	sp := s.space(namespace)
	if sp == nil {
		sp = newSpace(namespace)
		s.spaces.Set(sp.name, sp)
	}
	s.touched[sp.name] = struct{}{}
	return sp
}

// release forgets a namespace that holds nothing any more.
func (s *State) release(sp *space) {
	if sp.empty() {
		s.spaces.Delete(sp.name)
	}
}

// freeze returns a view of the space that later changes of it leave alone. It
// costs the same whatever the size; nodes are copied when they are changed.
func (s *space) freeze() *space {
	frozen := &space{
		name: s.name, entries: *s.entries.Copy(), bytes: s.bytes, settings: s.settings, settingsRevision: s.settingsRevision,
		schemas: s.schemas, schemaRevision: s.schemaRevision, releases: s.releases, channels: s.channels,
	}
	if s.deleted.Len() > 0 {
		frozen.deleted = *s.deleted.Copy()
	}
	return frozen
}
