package config

import (
	"bytes"
	"sync"
	"unsafe"
	"weak"
)

const (
	// deltaFromBytes is the size of the smallest entry that can have a delta, or be its base.
	deltaFromBytes = 4 << 10
	// A delta takes at most one part in deltaDivisor of its value. Its base is at most that much larger.
	deltaDivisor = 4
)

// version is an entry as history keeps it. The zero value is no entry.
type version struct {
	// head is the entry. It lacks the value if delta is set.
	head  packedEntry
	delta *delta
}

// delta is a large value as edits of its base, an earlier version of the key that is kept
// whole. Deltas form no chains, so every read takes one step. A base stays in memory until
// its last delta is pruned.
//
// Only this process's memory depends on deltas: snapshots, hashes and limits see whole entries.
type delta struct {
	run
	edits      []byte
	valueBytes int

	// joined points to the whole entry while any reader holds it. All readers share that copy,
	// and the limits count every version in full. So they have counted the copy already.
	mu     sync.Mutex
	joined weak.Pointer[byte]
}

// run is a base and its deltas so far. versions and bytes count both.
type run struct {
	base            []byte
	versions, bytes int
}

// run returns the run that the key's next version can join. It has no base if the version is small.
func (v version) run() run {
	if v.delta != nil {
		return v.delta.run
	}
	if len(v.head) < deltaFromBytes {
		return run{}
	}
	u, _ := v.head.unpack()
	return run{base: u.value, versions: 1, bytes: len(u.value)}
}

// asDelta returns an entry as a delta, if that saves memory. previous is the key's version
// before it. The result shares no memory with p.
func (p packedEntry) asDelta(previous version) (version, bool) {
	r := previous.run()
	if r.base == nil {
		return version{}, false
	}
	u, _ := p.unpack()
	share := len(u.value) / deltaDivisor
	if len(r.base) > len(u.value)+share {
		return version{}, false
	}
	// Edits add up. Once they cost more than the run's average, a new base is cheaper.
	edits, ok := findEdits(r.base, u.value, min(share, r.bytes/r.versions))
	if !ok {
		return version{}, false
	}
	r.versions++
	r.bytes += len(edits)
	head := bytes.Clone(p[:len(p)-len(u.value)])
	return version{head, &delta{run: r, edits: edits, valueBytes: len(u.value)}}, true
}

// mayHaveDelta reports whether an entry is large, and its previous version is above the
// namespace's floor. A delta must not keep a purged value in memory.
func (h *history) mayHaveDelta(namespace string, p packedEntry) bool {
	return len(p) >= deltaFromBytes && p.modRevision() > h.floor(namespace)
}

// keep returns an entry that was just replaced as a version.
func (h *history) keep(namespace string, p packedEntry) version {
	if h.mayHaveDelta(namespace, p) {
		if v, ok := p.asDelta(h.journal.previous(p)); ok {
			return v
		}
	}
	return version{head: p}
}

// valueBytes returns the length of the value.
func (v version) valueBytes() int {
	if v.delta != nil {
		return v.delta.valueBytes
	}
	u, _ := v.head.unpack()
	return len(u.value)
}

// whole returns the entry with its value.
func (v version) whole() packedEntry {
	d := v.delta
	if d == nil {
		return v.head
	}
	size := len(v.head) + d.valueBytes
	d.mu.Lock()
	defer d.mu.Unlock()
	if first := d.joined.Value(); first != nil {
		return unsafe.Slice(first, size)
	}
	p := v.appendTo(make([]byte, 0, size))
	d.joined = weak.Make(&p[0])
	return p
}

// appendTo appends the whole entry.
func (v version) appendTo(out []byte) []byte {
	out = append(out, v.head...)
	if v.delta == nil {
		return out
	}
	return appendEdited(out, v.delta.base, v.delta.edits)
}
