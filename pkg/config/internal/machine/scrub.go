package machine

import (
	"encoding/binary"

	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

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

// scrubber hashes one slice of the state, and counts its items and bytes.
type scrubber struct {
	*Machine
	items, size int
}

// scrubSlice adds the next slice of the state to the hash, and starts over after the last slice. This detects
// corrupt memory, which a hash of only commands and results would miss.
//
// A full store of 256 MiB takes 256 slices, or 512 with the smallest entries. History of that size takes as many
// again. Sessions are skipped: their results were already hashed, and are soon replaced.
func (m *Machine) scrubSlice() {
	b := scrubber{Machine: m}
	m.scratch = m.scratch[:0]
	for {
		switch m.scrub.part {
		case scrubLive:
			b.hashLive()
		case scrubRules:
			b.hashRules()
		case scrubJournal:
			b.hashJournal()
		case scrubIdempotency:
			b.hashIdempotencyRecords()
		default:
			sections[m.scrub.part-scrubSections].scrub(&b)
		}
		b.flush()
		if !b.hasBudget() {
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
func (b *scrubber) hasBudget() bool { return b.items < scrubItems && b.size < scrubBytes }

// advance counts a hashed item and moves the cursor to it. It reports whether the slice may continue.
func (b *scrubber) advance(to scrubCursor, bytes int) bool {
	b.flush()
	to.part = b.scrub.part
	b.scrub = to
	b.items++
	b.size += bytes
	return b.hasBudget()
}

func (b *scrubber) hashLive() {
	from := b.scrub
	b.namespaces.Ascend(from.namespace, func(name string, ns *mvcc.Namespace) bool {
		if ns.Entries.Len() == 0 {
			return b.advance(scrubCursor{namespace: name}, 0)
		}
		start := ""
		if name == from.namespace && from.key != "" {
			start = from.key + "\x00"
		}
		ns.Entries.Ascend(start, func(key string, p mvcc.PackedEntry) bool {
			b.addTexts(name, key)
			b.addBytes(p)
			return b.advance(scrubCursor{namespace: name, key: key}, len(p))
		})
		return b.hasBudget()
	})
}

func (b *scrubber) hashRules() {
	from := b.scrub
	if from.namespace == "" {
		set := &b.settings
		b.addNumbers(uint64(set.QuotaBytes), set.HistoryAgeMillis, set.HistoryRevisions, uint64(set.HistoryBytes),
			set.IdempotencyWindowMillis, set.FeatureLevel, b.settingsRevision)
	}
	b.namespaces.Ascend(from.namespace, func(name string, ns *mvcc.Namespace) bool {
		done := uint64(0)
		if name == from.namespace {
			done = from.at
		}
		if done == 0 {
			b.addNumbers(uint64(ns.Settings.QuotaBytes), ns.SettingsRevision, ns.SchemaRevision, uint64(len(ns.Schemas)))
			b.addTexts(name)
			done++
			b.advance(scrubCursor{namespace: name, at: done}, 0)
		}
		for b.hasBudget() && done <= uint64(len(ns.Schemas)) {
			a := ns.Schemas[done-1]
			b.addNumbers(a.Revision, a.TimeMillis)
			b.addTexts(a.Prefix)
			b.addBytes(a.Document)
			done++
			b.advance(scrubCursor{namespace: name, at: done}, len(a.Document))
		}
		return b.hasBudget()
	})
}

func (b *scrubber) hashJournal() {
	from := b.scrub
	for r := range b.history.Journal.From(from.at) {
		done := 0
		if r.Number == from.at && from.key != "" {
			done = 1 + r.IndexOf(from.key)
		} else {
			b.addNumbers(r.Number, r.TimeMillis, r.AgeMillis, uint64(r.Changes))
			b.addTexts(r.Reason(), r.Namespace())
			if r.Author != 0 {
				b.addNumbers(r.Author)
			}
		}
		for ; done < r.Changes-1; done++ {
			if !b.advance(scrubCursor{at: r.Number, key: r.Key(done)}, b.hashChange(r, done)) {
				return
			}
		}
		size := 0
		if done < r.Changes {
			size = b.hashChange(r, done)
		}
		if !b.advance(scrubCursor{at: r.Number + 1}, size) {
			return
		}
	}
}

// hashChange hashes a change and the entry that it replaced. It returns that entry's size.
func (b *scrubber) hashChange(r mvcc.Revision, changeIndex int) int {
	before := r.Before(changeIndex)
	b.addTexts(r.Key(changeIndex))
	b.addBytes(before)
	if r.Deleted(changeIndex) {
		b.addBytes(b.namespace(r.Namespace()).Written(&b.history.Journal, r, changeIndex))
	} else {
		b.addNumbers(r.Number) // The written entry is hashed as a live entry, or with the change that replaced it.
	}
	return len(before)
}

func (b *scrubber) hashIdempotencyRecords() {
	b.contents.idempotency.byIndex.Ascend(b.scrub.at+1, func(index uint64, k *idempotencyRecord) bool {
		r := &k.result
		b.addNumbers(k.index, k.ageMillis, packOutcome(*r), r.Revision, r.Current, r.CreateRevision, r.Version)
		b.addTexts(k.name.namespace, k.name.key)
		b.addBytes(k.fingerprint[:])
		if r.Txn != nil {
			b.addBytes(encodeTxnResult(r.Txn, nil))
		}
		return b.advance(scrubCursor{at: index}, int(k.chargeBytes()))
	})
}

// addNumbers adds numbers to the hash.
func (b *scrubber) addNumbers(numbers ...uint64) {
	for _, n := range numbers {
		b.scratch = binary.BigEndian.AppendUint64(b.scratch, n)
	}
}

// addTexts adds texts, each with its length in front.
func (b *scrubber) addTexts(texts ...string) {
	for _, t := range texts {
		b.addNumbers(uint64(len(t)))
		b.scratch = append(b.scratch, t...)
	}
}

// addBytes adds bytes, with their length in front.
func (b *scrubber) addBytes(bytes []byte) {
	b.addNumbers(uint64(len(bytes)))
	b.flush()
	if len(bytes) > 0 {
		b.hasher.Write(bytes)
	}
}

// flush writes the buffered bytes to the hasher.
func (b *scrubber) flush() {
	b.hasher.Write(b.scratch)
	b.scratch = b.scratch[:0]
}
