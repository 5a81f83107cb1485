package raft

import "slices"

// chunkEntries is the number of entries in a full chunk.
const chunkEntries = 256

// tail holds the newest entries of the log in memory. It stores them in chunks, so that appending and evicting
// never copy the whole tail: with tens of thousands of entries, such a copy would block the member. Slices that
// it has returned are never modified.
type tail struct {
	// first and last are the indexes of the oldest and newest entry. The tail is empty if last < first.
	first Index
	last  Index
	bytes int
	// chunks holds the entries. Every chunk but the last has chunkEntries slots.
	chunks [][]Entry
	// origin is the log index of the first chunk's first slot. The slots from origin up to first are empty.
	origin Index
}

// newTail returns an empty tail whose next entry will have the index first.
func newTail(first Index) tail { return tail{first: first, last: first - 1, origin: first} }

// at returns entry i.
func (t *tail) at(i Index) *Entry {
	offset := i - t.origin
	return &t.chunks[offset/chunkEntries][offset%chunkEntries]
}

// append adds the entry after last.
func (t *tail) append(e Entry) {
	n := len(t.chunks)
	switch {
	case n == 0:
		t.chunks = append(t.chunks, nil) // The first chunk grows on demand, because many logs are short.
	case len(t.chunks[n-1]) == chunkEntries:
		t.chunks = append(t.chunks, make([]Entry, 0, chunkEntries))
	}
	chunk := &t.chunks[len(t.chunks)-1]
	*chunk = append(*chunk, e)
	t.last = e.Index
	t.bytes += e.SizeBytes()
}

// truncate removes the entries from index i on. i must be at least t.first.
func (t *tail) truncate(i Index) {
	if i == t.first {
		*t = newTail(i)
		return
	}
	for ; t.last >= i; t.last-- {
		t.bytes -= t.at(t.last).SizeBytes()
	}
	offset := int(t.last - t.origin)
	t.chunks = t.chunks[:offset/chunkEntries+1]
	// Clip the chunk, so that later appends can't overwrite entries that slice has returned.
	chunk := &t.chunks[offset/chunkEntries]
	*chunk = slices.Clip((*chunk)[:offset%chunkEntries+1])
}

// evict drops the entries before first.
func (t *tail) evict(first Index) {
	if first > t.last {
		*t = newTail(first)
		return
	}
	for ; t.first < first; t.first++ {
		t.bytes -= t.at(t.first).SizeBytes()
	}
	evictedChunks := int(t.first-t.origin) / chunkEntries
	t.chunks = slices.Clone(t.chunks[evictedChunks:])
	t.origin += Index(evictedChunks * chunkEntries)
	// Copy the first chunk without its evicted entries, so that their data can be garbage collected. Clearing
	// them in place would modify slices that callers still hold.
	empty := int(t.first - t.origin)
	chunk := make([]Entry, len(t.chunks[0]), chunkEntries)
	copy(chunk[empty:], t.chunks[0][empty:])
	t.chunks[0] = chunk
}

// slice returns the entries in [lo, hi). It copies them only if they span several chunks.
func (t *tail) slice(lo, hi Index) []Entry {
	if lo >= hi {
		return nil
	}
	from, to := int(lo-t.origin), int(hi-t.origin)
	begin := from / chunkEntries * chunkEntries
	if to <= begin+chunkEntries {
		return t.chunks[begin/chunkEntries][from-begin : to-begin : to-begin]
	}
	entries := make([]Entry, 0, to-from)
	for len(entries) < to-from {
		offset := from + len(entries)
		chunk := t.chunks[offset/chunkEntries][offset%chunkEntries:]
		entries = append(entries, chunk[:min(len(chunk), to-offset)]...)
	}
	return entries
}
