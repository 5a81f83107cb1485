package rafttest

import (
	"bytes"
	"fmt"
	"io"
	"reflect"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// TestStorage runs the conformance tests that every Storage must pass. newDisk must return an empty disk that is
// removed when its test ends.
func TestStorage(t *testing.T, newDisk func(t *testing.T) StorageDisk) {
	for _, group := range [][]storageTest{logTests, snapshotTests, crashTests, faultTests, randomTests} {
		for _, test := range group {
			t.Run(test.name, func(t *testing.T) {
				k := &storageKit{t: t, disk: newDisk(t)}
				k.open()
				test.run(k)
				k.close()
			})
		}
	}
}

// storageTest tests one requirement of Storage.
type storageTest struct {
	name string
	run  func(k *storageKit)
}

// storageKit is the test fixture: a disk and the storage that is open on it. Its methods fail the test on an
// unexpected error or result.
type storageKit struct {
	t    *testing.T
	disk StorageDisk
	OpenedStorage
	// hard is the hard state that save adds to each write.
	hard raft.HardState
	// id is the ID of the last write.
	id raft.WriteID
}

func (k *storageKit) open() {
	k.t.Helper()
	var err error
	k.OpenedStorage, err = k.disk.Open()
	k.must(err, "open")
}

func (k *storageKit) close() {
	k.t.Helper()
	k.must(k.Close(), "close")
}

// reopen closes the storage and opens it again.
func (k *storageKit) reopen() {
	k.t.Helper()
	k.close()
	k.open()
}

// crash crashes the storage and opens it again.
func (k *storageKit) crash() {
	k.t.Helper()
	k.must(k.disk.Crash(), "crash")
	k.open()
}

func (k *storageKit) must(err error, doing string) {
	k.t.Helper()
	if err != nil {
		k.t.Fatalf("%s: %v", doing, err)
	}
}

// save saves a write with the kit's hard state.
func (k *storageKit) save(w raft.Write) {
	k.t.Helper()
	k.must(k.trySave(w), "save")
}

func (k *storageKit) trySave(w raft.Write) error {
	k.id++
	w.ID = k.id
	w.HardState = k.hard
	return k.Save(&w)
}

// saveHardState saves a write that holds only a hard state.
func (k *storageKit) saveHardState(hard raft.HardState) {
	k.t.Helper()
	k.hard = hard
	k.save(raft.Write{HardStateChanged: true})
}

// append saves commands from index first on, of one term.
func (k *storageKit) append(term raft.Term, first, last raft.Index) {
	k.t.Helper()
	k.save(raft.Write{Entries: commands(term, first, last)})
}

// commands returns the command entries from first to last. Each entry's data names its index and term.
func commands(term raft.Term, first, last raft.Index) []raft.Entry {
	var entries []raft.Entry
	for i := first; i <= last; i++ {
		entries = append(entries, raft.Entry{
			Index: i, Term: term, Kind: raft.EntryCommand, Data: fmt.Appendf(nil, "command %d of term %d", i, term),
		})
	}
	return entries
}

// wantEntries checks that the log ends with exactly these entries.
func (k *storageKit) wantEntries(want ...raft.Entry) {
	k.t.Helper()
	if len(want) == 0 {
		return
	}
	first, end := want[0].Index, want[len(want)-1].Index+1
	var got []raft.Entry
	for lo := first; lo < end; {
		part, err := k.Entries(lo, end, 1<<20)
		k.must(err, "read entries")
		if len(part) == 0 {
			k.t.Fatalf("Entries from %d returned nothing", lo)
		}
		got = append(got, part...)
		lo += raft.Index(len(part))
	}
	if len(got) != len(want) {
		k.t.Fatalf("got %d entries for the range [%d, %d)", len(got), first, end)
	}
	for i := range want {
		if !sameEntry(&got[i], &want[i]) {
			k.t.Fatalf("got %s; want %s", summarizeEntry(&got[i]), summarizeEntry(&want[i]))
		}
	}
	if _, err := k.Entries(end, end+1, 1<<20); err == nil {
		k.t.Fatalf("entry %d is readable, want an error beyond the end of the log", end)
	}
}

// summarizeEntry describes an entry without its data, which may be large.
func summarizeEntry(e *raft.Entry) string {
	return fmt.Sprintf("entry %d of term %d, kind %d, %d bytes, origin %+v, time %d ms, elapsed %d ms",
		e.Index, e.Term, e.Kind, len(e.Data), e.Origin, e.TimeMillis, e.ElapsedMillis)
}

// sameEntry compares two entries. Nil and empty data are equal.
func sameEntry(a, b *raft.Entry) bool {
	samePosition := a.Index == b.Index && a.Term == b.Term
	sameMetadata := a.Origin == b.Origin && a.TimeMillis == b.TimeMillis && a.ElapsedMillis == b.ElapsedMillis
	sameContent := a.Kind == b.Kind && bytes.Equal(a.Data, b.Data) && reflect.DeepEqual(a.Membership, b.Membership)
	return samePosition && sameMetadata && sameContent
}

// wantState checks the State that the storage returned when it was opened. It ignores chain hashes, which depend
// on the implementation.
func (k *storageKit) wantState(want raft.State) {
	k.t.Helper()
	got := k.State
	got.Snapshot.ChainHash = 0
	want.Snapshot.ChainHash = 0
	if len(got.Memberships) == 0 && len(want.Memberships) == 0 {
		got.Memberships = nil
		want.Memberships = nil
	}
	if !reflect.DeepEqual(got, want) {
		k.t.Fatalf("opened with\n%+v, expected\n%+v", got, want)
	}
}

// snapshot saves a snapshot and returns the first index that is left.
func (k *storageKit) snapshot(meta raft.SnapshotMeta, data string) raft.Index {
	k.t.Helper()
	first, err := k.SaveSnapshot(meta, func(w io.Writer) error {
		_, err := io.WriteString(w, data)
		return err
	})
	k.must(err, "save snapshot")
	return first
}

// wantSnapshot checks the newest snapshot's index and data, and returns its metadata.
func (k *storageKit) wantSnapshot(index raft.Index, data string) raft.SnapshotMeta {
	k.t.Helper()
	meta, r, err := k.OpenSnapshot()
	k.must(err, "open snapshot")
	got, err := io.ReadAll(r)
	k.must(err, "read snapshot")
	k.must(r.Close(), "close snapshot")
	if meta.Index != index || string(got) != data {
		k.t.Fatalf("the newest snapshot is at %d with %d bytes, expected at %d with %d bytes",
			meta.Index, len(got), index, len(data))
	}
	return meta
}

// voters returns a configuration of members with these IDs.
func voters(ids ...raft.MemberID) raft.Membership {
	m := raft.Membership{Voters: ids}
	for _, id := range ids {
		m.Members = append(m.Members, raft.Member{
			ID:      id,
			Name:    fmt.Sprintf("node-%d", id),
			Address: fmt.Sprintf("node-%d:8401", id),
		})
	}
	return m
}

// withMetadata returns the entry with an origin and timestamps.
func withMetadata(e raft.Entry) raft.Entry {
	e.Origin = raft.Origin{Member: 1<<63 | 2, Boot: 1<<62 | 3, Sequence: 1<<61 | 4, Answered: 1<<60 | 5}
	e.TimeMillis = 1<<59 | 6
	e.ElapsedMillis = 1<<58 | 7
	return e
}

// configuration returns an entry that holds m.
func configuration(i raft.Index, term raft.Term, m raft.Membership) raft.Entry {
	return raft.Entry{Index: i, Term: term, Kind: raft.EntryMembership, Membership: &m}
}
