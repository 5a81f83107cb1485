package mvcc

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// prose returns lines that compress, but repeat nothing long.
func prose(random *rand.Rand, size int) string {
	var text []byte
	for len(text) < size {
		text = fmt.Appendf(text, "setting-%d: https://service.example.com/api/%d\n", random.Uint32(), random.IntN(100))
	}
	return string(text[:size])
}

func FuzzEditsRebuildTheValue(f *testing.F) {
	f.Add([]byte("new"), uint16(100), uint16(200), uint16(500))
	f.Add([]byte{}, uint16(3000), uint16(10), uint16(20))
	f.Add(make([]byte, 700), uint16(0), uint16(0), uint16(5000))
	text := []byte(prose(rand.New(rand.NewPCG(1, 1)), 4000))
	f.Fuzz(func(t *testing.T, added []byte, from, to, limit uint16) {
		base := slices.Concat(text, added[:len(added)/2])
		value := slices.Concat(base[:int(from)%len(base)], added, base[int(to)%len(base):])
		edits, ok := findEdits(base, value, int(limit))
		if ok && (len(edits) > int(limit) || !bytes.Equal(appendEdited(nil, base, edits), value)) {
			t.Errorf("the edits %q are too long, or give another value", edits)
		}
		appendEdited(nil, base, added) // Damaged edits must not panic.
	})
}
