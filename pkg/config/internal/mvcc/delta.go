package mvcc

import (
	"bytes"
	"sync"
	"unsafe"
	"weak"
)

// An old version of a file is a delta against an earlier, whole one. A chain of deltas would make old reads slow
// and pruning hard. Splitting versions into shared chunks costs more than it saves if a file changes in many
// places. A version stays whole unless its delta is at most a quarter of it. That choice needs only earlier
// versions, so a restart makes it while it reads the snapshot.

const (
	// deltaFromBytes is the size of the smallest entry that can have a delta, or be its base.
	deltaFromBytes = 4 << 10
	// deltaDivisor limits a delta to 1/deltaDivisor of its value's size. The base may exceed the value by the
	// same amount.
	deltaDivisor = 4
)

// Version is an entry as history keeps it. The zero value is no entry.
type Version struct {
	// Head is the entry. It lacks the value if Delta is set.
	Head  PackedEntry
	Delta *Delta
}

// Delta is a large value as edits of its base, an earlier version of the key that is kept
// whole. Deltas form no chains, so every read takes one step. A base stays in memory until
// its last delta is pruned. So a key's oldest base may outlive its own pruning, but never a purge.
//
// Only this process's memory depends on deltas: snapshots, hashes and limits see whole entries.
type Delta struct {
	run        deltaRun
	edits      []byte
	valueBytes int

	// mu guards materialized, which points to the full entry while any reader holds it. All readers share that
	// copy. The limits already cover it, because they count every version at its full size.
	mu           sync.Mutex
	materialized weak.Pointer[byte]
}

// deltaRun describes a base and the deltas that share it so far. versions counts them, and bytes is their stored
// size. Both include the base.
type deltaRun struct {
	base            []byte
	versions, bytes int
}

// run returns the run that the key's next version can join. It has no base if the version is small.
func (v Version) run() deltaRun {
	if v.Delta != nil {
		return v.Delta.run
	}
	if len(v.Head) < deltaFromBytes {
		return deltaRun{}
	}
	u, _ := v.Head.Unpack()
	return deltaRun{base: u.Value, versions: 1, bytes: len(u.Value)}
}

// AsDelta returns an entry as a delta, if that saves memory. previous is the key's version
// before it. The result shares no memory with p.
func (p PackedEntry) AsDelta(previous Version) (Version, bool) {
	r := previous.run()
	if r.base == nil {
		return Version{}, false
	}
	u, _ := p.Unpack()
	maxDeltaBytes := len(u.Value) / deltaDivisor
	// A delta keeps its base in memory, so the base must not be much larger than the value that the limits
	// count.
	if len(r.base) > len(u.Value)+maxDeltaBytes {
		return Version{}, false
	}
	// Later versions tend to differ more from the base, so their edits grow. Once the edits would exceed the
	// run's average bytes per version, it is cheaper to keep this version whole, as the base of a new run.
	averageBytes := r.bytes / r.versions
	edits, ok := findEdits(r.base, u.Value, min(maxDeltaBytes, averageBytes))
	if !ok {
		return Version{}, false
	}
	r.versions++
	r.bytes += len(edits)
	head := bytes.Clone(p[:len(p)-len(u.Value)])
	delta := &Delta{run: r, edits: edits, valueBytes: len(u.Value)}
	return Version{Head: head, Delta: delta}, true
}

// MayHaveDelta reports whether an entry is large, and was written after the namespace's floor (its oldest
// readable revision). A delta keeps an earlier version in memory as its base. For an entry at or below the
// floor, that version may have been purged, and must be freed.
func (h *History) MayHaveDelta(namespace string, p PackedEntry) bool {
	return len(p) >= deltaFromBytes && p.ModRevision() > h.Floor(namespace)
}

// Compact returns the form in which history stores a replaced entry: a delta if possible, or else p.
func (h *History) Compact(namespace string, p PackedEntry) Version {
	if h.MayHaveDelta(namespace, p) {
		if v, ok := p.AsDelta(h.Journal.previous(p)); ok {
			return v
		}
	}
	return Version{Head: p}
}

// ValueBytes returns the length of the value.
func (v Version) ValueBytes() int {
	if v.Delta != nil {
		return v.Delta.valueBytes
	}
	u, _ := v.Head.Unpack()
	return len(u.Value)
}

// Materialize returns the entry with its value.
func (v Version) Materialize() PackedEntry {
	d := v.Delta
	if d == nil {
		return v.Head
	}
	size := len(v.Head) + d.valueBytes
	d.mu.Lock()
	defer d.mu.Unlock()
	// The weak pointer points to the first byte of an earlier result, which has the same size.
	if first := d.materialized.Value(); first != nil {
		return unsafe.Slice(first, size)
	}
	p := v.AppendTo(make([]byte, 0, size))
	d.materialized = weak.Make(&p[0])
	return p
}

// Clone returns the entry with its value, in memory of its own.
func (v Version) Clone() PackedEntry {
	if v.Delta == nil {
		return bytes.Clone(v.Head)
	}
	return v.AppendTo(make([]byte, 0, len(v.Head)+v.Delta.valueBytes))
}

// AppendTo appends the whole entry.
func (v Version) AppendTo(out []byte) []byte {
	out = append(out, v.Head...)
	if v.Delta == nil {
		return out
	}
	return appendEdited(out, v.Delta.run.base, v.Delta.edits)
}
