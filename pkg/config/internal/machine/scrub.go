package machine

import (
	"encoding/binary"
	"strconv"

	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// The scrub detects corrupt memory. At fixed log indexes, every member adds the same slice of its state to the
// state hash, so a member whose state differs gets another hash. A round covers the whole state, part by part.
// Each hash method resumes at the cursor, and stops when the slice is full.

const (
	// ScrubInterval is the number of log indexes between scrub steps. Each step adds a slice
	// of the state's contents to the hash.
	ScrubInterval = 1024
	// A slice ends with the item that reaches either of these limits.
	scrubItems = 4096
	scrubBytes = 1 << 20
)

// HashVersion identifies how a state's hash is computed. Raise it with any change that
// gives the same log another hash, whether in the hash's inputs or in a command's effect.
// Members of different versions then don't report each other as wrong during a rolling
// upgrade.
//
// Hashes are chained, and members start from snapshots of different indexes. So a state
// that a program of another version began has no comparable hash; see View.HashVersion.
// The release that raises the number must restart the chain at an index that all members
// share, such as a change of the feature level.
const HashVersion = 2

// The parts of the state, in the order in which a scrub round hashes them. Snapshots store these numbers.
const (
	// scrubLive are the live entries, by namespace and key.
	scrubLive = iota
	// scrubRules are the settings of the store and then, of each namespace, its
	// settings and its schemas.
	scrubRules
	// scrubJournal covers the revisions' changes and the entries that they replaced.
	scrubJournal
	// scrubIdempotency covers the idempotency records, by log index.
	scrubIdempotency
	// scrubSections is the first of the sections that feature levels add.
	scrubSections
)

// scrubCursor identifies the last hashed item. It is zero at the start of a round. At the start of a part, only
// part is set.
type scrubCursor struct {
	part           uint64
	namespace, key string
	// at is a position whose meaning depends on part. In scrubIdempotency, it is a log index. In scrubRules, it
	// counts the namespace's hashed items: first its settings, then each schema. In scrubJournal, it is the
	// revision to resume at, and key is that revision's last hashed change.
	at uint64
}

// cursorAtPosition returns the cursor of a part that is ordered by mvcc.Position. Its at is the revision of the last
// hashed item, and its key is the decimal index of the next change.
func cursorAtPosition(namespace string, p mvcc.Position) scrubCursor {
	return scrubCursor{namespace: namespace, at: p.Revision, key: strconv.FormatUint(p.Index+1, 10)}
}

// nextPosition returns the position at which a cursor from cursorAtPosition resumes.
func (c scrubCursor) nextPosition() mvcc.Position {
	index, _ := strconv.ParseUint(c.key, 10, 64) // The key is empty at the start, and after a purge. That gives 0.
	return mvcc.Position{Revision: c.at, Index: index}
}

// scrubber hashes one slice of the state, and counts its items and bytes.
type scrubber struct {
	machine     *Machine
	items, size int
}

// scrubSlice adds the next slice of the state to the hash, and starts over after the last slice. This detects
// corrupt memory, which a hash of only commands and results would miss.
//
// A full store of 256 MiB takes 256 slices, or 512 with the smallest entries. History of that size takes as many
// again. Sessions are skipped: their results were already hashed, and are soon replaced.
func (m *Machine) scrubSlice() {
	s := scrubber{machine: m}
	m.scratch = m.scratch[:0]
	for {
		switch m.scrub.part {
		case scrubLive:
			s.hashLive()
		case scrubRules:
			s.hashRules()
		case scrubJournal:
			s.hashJournal()
		case scrubIdempotency:
			s.hashIdempotencyRecords()
		default:
			sections[m.scrub.part-scrubSections].scrub(&s)
		}
		s.flush()
		if !s.hasBudget() {
			return
		}
		m.scrub.part++
		if m.scrub.part == scrubPartsAt(m.settings.FeatureLevel) {
			m.scrub = scrubCursor{} // The round is over.
			return
		}
		m.scrub = scrubCursor{part: m.scrub.part}
	}
}

// hasBudget reports whether the slice is still below its limits.
func (s *scrubber) hasBudget() bool { return s.items < scrubItems && s.size < scrubBytes }

// advance counts a hashed item and moves the cursor to it. It reports whether the slice may continue.
func (s *scrubber) advance(to scrubCursor, bytes int) bool {
	s.flush()
	to.part = s.machine.scrub.part
	s.machine.scrub = to
	s.items++
	s.size += bytes
	return s.hasBudget()
}

// hashLive hashes the live entries after the cursor.
func (s *scrubber) hashLive() {
	from := s.machine.scrub
	s.machine.namespaces.Ascend(from.namespace, func(name string, ns *mvcc.Namespace) bool {
		if ns.Entries.Len() == 0 {
			// An empty namespace counts as an item too, so that a slice can't visit any number of them.
			return s.advance(scrubCursor{namespace: name}, 0)
		}
		start := ""
		if name == from.namespace && from.key != "" {
			// This is the smallest string after the last hashed key.
			start = from.key + "\x00"
		}
		ns.Entries.Ascend(start, func(key string, p mvcc.PackedEntry) bool {
			s.addTexts(name, key)
			s.addBytes(p)
			return s.advance(scrubCursor{namespace: name, key: key}, len(p))
		})
		return s.hasBudget()
	})
}

// hashRules hashes settings and schemas. The store's settings come first, while the cursor names no namespace.
func (s *scrubber) hashRules() {
	from := s.machine.scrub
	if from.namespace == "" {
		settings := &s.machine.settings
		s.addNumbers(uint64(settings.QuotaBytes), settings.HistoryAgeMillis,
			settings.HistoryRevisions, uint64(settings.HistoryBytes),
			settings.IdempotencyWindowMillis, settings.FeatureLevel, s.machine.settingsRevision)
	}
	s.machine.namespaces.Ascend(from.namespace, func(name string, ns *mvcc.Namespace) bool {
		// done counts the namespace's hashed items: its settings, and then each schema.
		done := uint64(0)
		if name == from.namespace {
			done = from.at
		}
		if done == 0 {
			s.addNumbers(uint64(ns.Settings.QuotaBytes), ns.SettingsRevision, ns.SchemaRevision, uint64(len(ns.Schemas)))
			s.addTexts(name)
			done++
			s.advance(scrubCursor{namespace: name, at: done}, 0)
		}
		for s.hasBudget() && done <= uint64(len(ns.Schemas)) {
			a := ns.Schemas[done-1]
			s.addNumbers(a.Revision, a.TimeMillis)
			s.addTexts(a.Prefix)
			s.addBytes(a.Document)
			done++
			s.advance(scrubCursor{namespace: name, at: done}, len(a.Document))
		}
		return s.hasBudget()
	})
}

// hashJournal hashes the revisions in history. A slice may end within a revision.
func (s *scrubber) hashJournal() {
	from := s.machine.scrub
	for r := range s.machine.history.Journal.From(from.at) {
		// done counts r's hashed changes. If the last slice ended within r, it has hashed r's own fields too.
		done := 0
		if r.Number == from.at && from.key != "" {
			done = 1 + r.IndexOf(from.key)
		} else {
			s.addNumbers(r.Number, r.TimeMillis, r.AgeMillis, uint64(r.Changes))
			s.addTexts(r.Reason(), r.Namespace())
			if r.Author != 0 {
				s.addNumbers(r.Author)
			}
		}
		// The last change is hashed after the loop, because it moves the cursor to the next revision.
		for ; done < r.Changes-1; done++ {
			size := s.hashChange(r, done)
			if !s.advance(scrubCursor{at: r.Number, key: r.Key(done)}, size) {
				return
			}
		}
		size := 0
		if done < r.Changes {
			size = s.hashChange(r, done)
		}
		if !s.advance(scrubCursor{at: r.Number + 1}, size) {
			return
		}
	}
}

// hashChange hashes a change and the entry that it replaced. It returns that entry's size.
func (s *scrubber) hashChange(r mvcc.Revision, changeIndex int) int {
	before := r.Before(changeIndex)
	s.addTexts(r.Key(changeIndex))
	s.addBytes(before)
	if r.Deleted(changeIndex) {
		s.addBytes(s.machine.namespace(r.Namespace()).Written(&s.machine.history.Journal, r, changeIndex))
	} else {
		s.addNumbers(r.Number) // The written entry is hashed as a live entry, or with the change that replaced it.
	}
	return len(before)
}

func (s *scrubber) hashIdempotencyRecords() {
	s.machine.idempotency.byIndex.Ascend(s.machine.scrub.at+1, func(index uint64, k *idempotencyRecord) bool {
		r := &k.result
		s.addNumbers(k.index, k.ageMillis, packOutcome(*r), r.Revision, r.Current, r.CreateRevision, r.Version)
		s.addTexts(k.name.namespace, k.name.key)
		s.addBytes(k.fingerprint[:])
		if r.Txn != nil {
			s.addBytes(encodeTxnResult(r.Txn, nil))
		}
		return s.advance(scrubCursor{at: index}, int(k.chargeBytes()))
	})
}

// addNumbers adds numbers to the hash.
func (s *scrubber) addNumbers(numbers ...uint64) {
	for _, n := range numbers {
		s.machine.scratch = binary.BigEndian.AppendUint64(s.machine.scratch, n)
	}
}

// addTexts adds texts, each with its length in front.
func (s *scrubber) addTexts(texts ...string) {
	for _, t := range texts {
		s.addNumbers(uint64(len(t)))
		s.machine.scratch = append(s.machine.scratch, t...)
	}
}

// addBytes adds bytes, with their length in front.
func (s *scrubber) addBytes(bytes []byte) {
	s.addNumbers(uint64(len(bytes)))
	s.flush()
	if len(bytes) > 0 {
		s.machine.hasher.Write(bytes)
	}
}

// flush writes the buffered bytes to the hasher.
func (s *scrubber) flush() {
	s.machine.hasher.Write(s.machine.scratch)
	s.machine.scratch = s.machine.scratch[:0]
}
