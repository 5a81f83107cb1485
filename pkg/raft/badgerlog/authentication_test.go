package badgerlog

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/internal/trust/diskkey"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// The changes in this file leave every plain checksum valid, so only authentication can detect them.

// openEncrypted returns an encrypted log with ten entries of term 3.
func openEncrypted(t *testing.T) *Log {
	t.Helper()
	l := openSmall(t, Options{Keys: []diskkey.Key{{1}}})
	save(t, l, raft.Write{HardState: raft.HardState{Term: 3, Vote: 9}, Entries: commands(3, 1, 10, 50)})
	return l
}

// changeFile changes the content of a file in place.
func changeFile(t *testing.T, path string, change func(data []byte)) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	change(data)
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestAlteredEntryFailsAuthentication(t *testing.T) {
	l := openEncrypted(t)
	var moved []byte
	if err := l.active.db.View(func(txn *badger.Txn) (err error) {
		moved, err = readRecord(txn, entryKey(4, 0))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	plain := commands(3, 7, 7, 50)[0]
	changeRecord(t, l, entryKey(5, 0), flipLastBit)
	changeRecord(t, l, entryKey(6, 0), func([]byte) []byte { return moved })
	changeRecord(t, l, entryKey(7, 0), func([]byte) []byte {
		return appendRecords(nil, &plain, plain.Data, l.chainOf(7))[0].value
	})
	for index, what := range map[raft.Index]string{5: "flipped bit", 6: "moved record", 7: "plain record"} {
		_, err := l.Entries(index, index+1, 1)
		wantDamaged(t, "Entries("+what+")", err, "fails authentication")
	}
	expectFaulty(t, restarted(t, l), 3, position{index: 10, term: 3})
}

func TestPlainHeadFailsAuthentication(t *testing.T) {
	l := openEncrypted(t)
	altered := l.head
	altered.hard.Term++
	changeRecord(t, l, headKey, func([]byte) []byte { return altered.encode() })
	l = restarted(t, l)
	expectFaulty(t, l, 0, position{index: 10, term: 3})
	if got := l.State().HardState; got.Term != 3 || got.Vote != 9 {
		t.Errorf("hard state = %+v, want the saved term 3 and vote 9", got)
	}
}

func TestAlteredWatermarkFailsAuthentication(t *testing.T) {
	l := openEncrypted(t)
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	changeFile(t, filepath.Join(l.dir, watermarkName), func(data []byte) {
		for _, offset := range []int{0, slotSpacing} {
			slot := data[offset : offset+slotBytes]
			slot[slotFixedBytes-1] ^= 1 // The vote is authenticated, though it is not encrypted.
			putChecksum(slot)
		}
	})
	l, err := open(l.dir, l.options, smallTables)
	if err == nil {
		defer l.Close()
	}
	wantDamaged(t, "Open()", err, "fails authentication")
}

func TestAlteredSnapshotFailsAuthentication(t *testing.T) {
	// Each change gets the header without its checksum, and the data of the two chunks.
	for name, change := range map[string]func(header, first, second []byte){
		"description": func(header, _, _ []byte) { flipLastBit(header) },
		"chunk":       func(_, first, _ []byte) { flipLastBit(first) },
		"order of chunks": func(_, first, second []byte) {
			saved := slices.Clone(first)
			copy(first, second)
			copy(second, saved)
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := openEncrypted(t)
			saveSnapshots(t, l, 5)
			meta := raft.SnapshotMeta{Index: 8, Term: 3}
			if _, err := l.SaveSnapshot(meta, func(w io.Writer) error {
				_, err := io.WriteString(w, strings.Repeat("a", chunkBytes)+strings.Repeat("b", chunkBytes))
				return err
			}); err != nil {
				t.Fatal(err)
			}
			changeFile(t, l.snapshotPath(meta, snapshotSuffix), func(data []byte) {
				const storedChunkBytes = chunkHeader + chunkBytes + sealOverhead
				headerEnd := snapshotFixedBytes + binary.BigEndian.Uint32(data[12:])
				header, chunks := data[:headerEnd], data[headerEnd+crc32.Size:]
				first, second := chunks[:storedChunkBytes], chunks[storedChunkBytes:2*storedChunkBytes]
				change(header, first[chunkHeader:], second[chunkHeader:])
				binary.BigEndian.PutUint32(data[headerEnd:], crc32.Checksum(header, castagnoli))
				binary.BigEndian.PutUint32(first[4:], chunkSum(0, first[chunkHeader:]))
				binary.BigEndian.PutUint32(second[4:], chunkSum(1, second[chunkHeader:]))
			})

			_, r, err := l.OpenSnapshot()
			if err == nil {
				defer r.Close()
				_, err = r.Read(make([]byte, 1))
			}
			wantDamaged(t, "the first read", err, "fails authentication")

			l = restarted(t, l)
			wantSnapshot(t, l, 5, "state")
			compare(t, l, commands(3, 6, 10, 50))
		})
	}
}
