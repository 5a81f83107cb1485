package raft

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// TestTailEqualsASlice compares a tail of several chunks with a plain slice under random appends, truncations
// and evictions. It also checks that returned slices never change.
func TestTailEqualsASlice(t *testing.T) {
	type handed struct{ entries, copied []Entry }
	random := rand.New(rand.NewPCG(7, 8))
	for round := range 100 {
		l := newTail(1)
		var all []Entry // from entry 1 on
		var out []handed
		for term := range Term(60) {
			switch random.IntN(4) {
			case 0:
				if l.first <= l.last {
					from := l.first + Index(random.IntN(int(l.last-l.first)+1))
					l.truncate(from)
					all = all[:from-1]
				}
			case 1:
				if l.first <= l.last {
					l.evict(l.first + 1 + Index(random.IntN(int(l.last-l.first)+1)))
				}
			default:
				for range random.IntN(2 * chunkEntries) {
					e := Entry{Index: l.last + 1, Term: term, Data: make([]byte, random.IntN(9))}
					l.append(e)
					all = append(all, e)
				}
			}
			size := 0
			for i := l.first; i <= l.last; i++ {
				size += all[i-1].SizeBytes()
			}
			if int(l.last) != len(all) || l.bytes != size {
				t.Fatalf("round %d: the tail ends with %d and weighs %d, want %d and %d", round, l.last, l.bytes, len(all), size)
			}
			if l.first > l.last {
				continue
			}
			lo := l.first + Index(random.IntN(int(l.last-l.first)+1))
			hi := lo + Index(random.IntN(int(l.last-lo)+2))
			entries := l.slice(lo, hi)
			if !slices.EqualFunc(entries, all[lo-1:hi-1], sameEntry) {
				t.Fatalf("round %d: entries from %d to %d aren't those that were appended", round, lo, hi)
			}
			out = append(out, handed{entries, slices.Clone(entries)})
		}
		for _, h := range out {
			if !slices.EqualFunc(h.entries, h.copied, sameEntry) {
				t.Fatalf("round %d: entries that were handed out have changed", round)
			}
		}
	}
}

func sameEntry(a, b Entry) bool {
	return a.Index == b.Index && a.Term == b.Term && len(a.Data) == len(b.Data)
}
