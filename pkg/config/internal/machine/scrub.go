package machine

import (
	"encoding/binary"

	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

const (
	// ScrubInterval is the number of log indexes between scrub steps. Each step adds a slice
	// of the state's contents to the hash.
	ScrubInterval = 1024
	// A slice ends with the item that brings it to so many items or bytes.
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

// The parts of the contents, in the order in which a round takes them in. Their
// numbers stand in snapshots.
const (
	// scrubLive are the live entries, by namespace and key.
	scrubLive = iota
	// scrubRules are the settings of the store and then, of each namespace, its
	// settings and its schemas.
	scrubRules
	// scrubJournal are the changes of the revisions, with what they replaced, and
	// scrubKept the results that are kept for idempotency keys, by the index that
	// made them.
	scrubJournal
	scrubKept
	// scrubSections is the first of the sections that feature levels add.
	scrubSections
)

// scrubCursor is the last item that the hash has taken in. All is zero at the
// beginning of a round, and all but part at the beginning of a part.
type scrubCursor struct {
	part           uint64
	namespace, key string
	// at is an index. Among the rules it counts those of the namespace that were taken
	// in, its settings the first. In the journal it is the revision to go on with, and
	// key the last one of its changes that was taken in.
	at uint64
}

// scrubber is one slice being taken in.
type scrubber struct {
	*Machine
	items, size int
}

// scrubSlice adds the next items to the hasher, round and round, and so finds what
// the hash of commands and results can't: contents that have changed by
// themselves, as when memory fails. A full store of 256 MiB takes 256 slices or,
// of the smallest entries, 512, and as much history as many again. Sessions are
// left out: what they hold was taken in as results, and is soon replaced.
func (m *Machine) scrubSlice() {
	b := scrubber{Machine: m}
	m.scratch = m.scratch[:0]
	for {
		switch m.scrub.part {
		case scrubLive:
			b.live()
		case scrubRules:
			b.rules()
		case scrubJournal:
			b.journal()
		case scrubKept:
			b.kept()
		default:
			sections[m.scrub.part-scrubSections].scrub(&b)
		}
		b.flush()
		if !b.more() {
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

// more tells whether the slice goes on.
func (b *scrubber) more() bool { return b.items < scrubItems && b.size < scrubBytes }

// took moves the cursor to an item of so many bytes and tells whether the slice
// goes on.
func (b *scrubber) took(to scrubCursor, bytes int) bool {
	b.flush()
	to.part = b.scrub.part
	b.scrub = to
	b.items++
	b.size += bytes
	return b.more()
}

func (b *scrubber) live() {
	from := b.scrub
	b.spaces.Ascend(from.namespace, func(name string, sp *mvcc.Namespace) bool {
		if sp.Entries.Len() == 0 {
			return b.took(scrubCursor{namespace: name}, 0)
		}
		start := ""
		if name == from.namespace && from.key != "" {
			start = from.key + "\x00"
		}
		sp.Entries.Ascend(start, func(key string, p mvcc.PackedEntry) bool {
			b.texts(name, key)
			b.bytes(p)
			return b.took(scrubCursor{namespace: name, key: key}, len(p))
		})
		return b.more()
	})
}

func (b *scrubber) rules() {
	from := b.scrub
	if from.namespace == "" {
		set := &b.settings
		b.numbers(uint64(set.QuotaBytes), set.HistoryAgeMillis, set.HistoryRevisions, uint64(set.HistoryBytes),
			set.IdempotencyWindowMillis, set.FeatureLevel, b.settingsRevision)
	}
	b.spaces.Ascend(from.namespace, func(name string, sp *mvcc.Namespace) bool {
		done := uint64(0)
		if name == from.namespace {
			done = from.at
		}
		if done == 0 {
			b.numbers(uint64(sp.Settings.QuotaBytes), sp.SettingsRevision, sp.SchemaRevision, uint64(len(sp.Schemas)))
			b.texts(name)
			done++
			b.took(scrubCursor{namespace: name, at: done}, 0)
		}
		for b.more() && done <= uint64(len(sp.Schemas)) {
			a := sp.Schemas[done-1]
			b.numbers(a.Revision, a.TimeMillis)
			b.texts(a.Prefix)
			b.bytes(a.Document)
			done++
			b.took(scrubCursor{namespace: name, at: done}, len(a.Document))
		}
		return b.more()
	})
}

func (b *scrubber) journal() {
	from := b.scrub
	for r := range b.history.Journal.From(from.at) {
		done := 0
		if r.Number == from.at && from.key != "" {
			done = 1 + r.IndexOf(from.key)
		} else {
			b.numbers(r.Number, r.TimeMillis, r.AgeMillis, uint64(r.Changes))
			b.texts(r.Reason(), r.Namespace())
			if r.Author != 0 {
				b.numbers(r.Author)
			}
		}
		for ; done < r.Changes-1; done++ {
			if !b.took(scrubCursor{at: r.Number, key: r.Key(done)}, b.change(r, done)) {
				return
			}
		}
		size := 0
		if done < r.Changes {
			size = b.change(r, done)
		}
		if !b.took(scrubCursor{at: r.Number + 1}, size) {
			return
		}
	}
}

// change adds a change of a revision with what it replaced, and returns its size.
func (b *scrubber) change(r mvcc.Revision, place int) int {
	before := r.Before(place)
	b.texts(r.Key(place))
	b.bytes(before)
	if r.Deleted(place) {
		b.bytes(b.space(r.Namespace()).Written(&b.history.Journal, r, place))
	} else {
		b.numbers(r.Number) // The rest is live, or another change's before.
	}
	return len(before)
}

func (b *scrubber) kept() {
	b.contents.kept.byIndex.Ascend(b.scrub.at+1, func(index uint64, k *keptResult) bool {
		r := &k.result
		b.numbers(k.index, k.ageMillis, packOutcome(*r), r.Revision, r.Current, r.CreateRevision, r.Version)
		b.texts(k.name.namespace, k.name.key)
		b.bytes(k.fingerprint[:])
		if r.Txn != nil {
			b.bytes(encodeTxnResult(r.Txn, nil))
		}
		return b.took(scrubCursor{at: index}, int(k.chargeBytes()))
	})
}

// numbers adds numbers to what is taken in.
func (b *scrubber) numbers(numbers ...uint64) {
	for _, n := range numbers {
		b.scratch = binary.BigEndian.AppendUint64(b.scratch, n)
	}
}

// texts adds texts, each with its length in front.
func (b *scrubber) texts(texts ...string) {
	for _, t := range texts {
		b.numbers(uint64(len(t)))
		b.scratch = append(b.scratch, t...)
	}
}

// bytes adds bytes, with their length in front.
func (b *scrubber) bytes(bytes []byte) {
	b.numbers(uint64(len(bytes)))
	b.flush()
	if len(bytes) > 0 {
		b.hasher.Write(bytes)
	}
}

// flush hands the hasher what was added.
func (b *scrubber) flush() {
	b.hasher.Write(b.scratch)
	b.scratch = b.scratch[:0]
}
