package badgerlog

import (
	"errors"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// wantDamaged requires that a call has failed with ErrDamaged and the given text.
func wantDamaged(t *testing.T, call string, err error, text string) {
	t.Helper()
	if !errors.Is(err, ErrDamaged) {
		t.Errorf("%s = %v, want ErrDamaged", call, err)
		return
	}
	wantError(t, call, err, text)
}

// changeRecord replaces the stored value of a key in the newest segment.
func changeRecord(t *testing.T, l *Log, key []byte, change func(value []byte) []byte) {
	t.Helper()
	if err := l.active.db.Update(func(txn *badger.Txn) error {
		value, err := readRecord(txn, key)
		if err != nil {
			return err
		}
		return txn.Set(key, change(value))
	}); err != nil {
		t.Fatal(err)
	}
}

func flipLastBit(value []byte) []byte {
	value[len(value)-1] ^= 1
	return value
}

func TestLargeEntryWithWrongPartIsCorrupt(t *testing.T) {
	const size = partBytesMax + 100
	// partOf replaces a record with an intact part of any entry.
	partOf := func(index raft.Index, term raft.Term, size, part int) func([]byte) []byte {
		e := commands(term, index, index, size)[0]
		return func([]byte) []byte { return appendRecords(nil, &e, e.Data, 0)[part].value }
	}
	for _, c := range []struct {
		name   string
		change func([]byte) []byte
		want   string
	}{
		{"flipped bit", flipLastBit, "entry 5, part 1: wrong checksum"},
		{"other index", partOf(4, 3, size, 1), "it belongs to another entry"},
		{"other term", partOf(5, 2, size, 1), "it belongs to another entry"},
		{"other part number", partOf(5, 3, partBytesMax+size, 2), "it belongs to another entry"},
		{"other length", partOf(5, 3, size-1, 1), "but its header says"},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := openSmall(t, Options{})
			entries := append(commands(3, 1, 4, 50), commands(3, 5, 5, size)...)
			save(t, l, raft.Write{HardState: raft.HardState{Term: 3}, Entries: entries})
			changeRecord(t, l, entryKey(5, 1), c.change)
			_, err := l.Entries(5, 6, 1)
			wantDamaged(t, "Entries(5, 6)", err, c.want)

			l = restarted(t, l)
			if s := l.State(); !s.Faulty || s.Last >= 5 {
				t.Errorf("State() = %+v, want a faulty member without entry 5", s)
			}
			expectConsistent(t, l)
		})
	}
}
