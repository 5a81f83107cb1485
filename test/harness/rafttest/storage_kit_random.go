package rafttest

import (
	"fmt"
	"math/rand/v2"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// randomTests are the cases of TestStorage that compare the storage with a storageModel.
var randomTests = []storageTest{
	{"random operations agree with a plain model", func(k *storageKit) {
		seed := rand.Uint64()
		k.t.Logf("seed %#x", seed)
		walkStorage(k, seed, 200)
	}},
	{"random operations of fixed seeds agree with a plain model", func(k *storageKit) {
		for seed := range uint64(3) {
			k.t.Logf("seed %#x", seed)
			walkStorage(k, seed, 60)
		}
	}},
}

// storageModel is a simple reference model of a storage. It never deletes entries: base and last only limit the
// readable range.
type storageModel struct {
	hard raft.HardState
	// base describes the last compacted entry.
	base      raft.SnapshotMeta
	entries   map[raft.Index]raft.Entry
	last      raft.Index
	snapshots []raft.SnapshotMeta
	// data holds each snapshot's content, by its index.
	data map[raft.Index]string
}

func (m *storageModel) term(i raft.Index) raft.Term {
	if i == m.base.Index {
		return m.base.Term
	}
	return m.entries[i].Term
}

// membership returns the configuration that is active at an index.
func (m *storageModel) membership(i raft.Index) (raft.Index, raft.Membership) {
	for ; i > m.base.Index; i-- {
		if e := m.entries[i]; e.Kind == raft.EntryMembership {
			return i, *e.Membership
		}
	}
	return m.base.MembershipIndex, m.base.Membership
}

func (m *storageModel) newest() raft.SnapshotMeta {
	if len(m.snapshots) == 0 {
		return raft.SnapshotMeta{}
	}
	return m.snapshots[len(m.snapshots)-1]
}

func (m *storageModel) state() raft.State {
	s := raft.State{
		HardState: m.hard, Snapshot: m.newest(), Base: m.base.Index, Last: m.last,
		Terms: []raft.TermRun{{Term: m.base.Term, First: m.base.Index}},
	}
	if m.base.Index > 0 {
		s.Memberships = append(s.Memberships, raft.MembershipAt{Index: m.base.MembershipIndex, Membership: m.base.Membership})
	}
	for i := m.base.Index + 1; i <= m.last; i++ {
		e := m.entries[i]
		if e.Term != s.Terms[len(s.Terms)-1].Term {
			s.Terms = append(s.Terms, raft.TermRun{Term: e.Term, First: i})
		}
		if e.Membership != nil {
			s.Memberships = append(s.Memberships, raft.MembershipAt{Index: i, Membership: *e.Membership})
		}
	}
	return s
}

// walkStorage applies random operations to a storage and to a model, and compares the two after every reopening.
// It continues on the storage that an earlier walk left.
func walkStorage(k *storageKit, seed uint64, steps int) {
	k.t.Helper()
	w := &storageWalk{kit: k, rand: rand.New(rand.NewPCG(seed, seed)), model: k.newModel()}
	for range steps {
		switch n := w.rand.IntN(100); {
		case n < 60:
			w.write()
		case n < 72:
			w.checkRandomRange()
		case n < 82:
			w.takeSnapshot()
		case n < 85:
			w.installSnapshot()
		case n < 93:
			k.reopen()
			w.checkAfterOpen()
		default:
			k.crash()
			w.checkAfterOpen()
		}
	}
	k.reopen()
	w.checkAfterOpen()
}

// newModel returns a model that matches the storage. It first resets a non-empty storage by installing a
// snapshot.
func (k *storageKit) newModel() *storageModel {
	k.t.Helper()
	k.reopen()
	m := &storageModel{
		hard:    k.State.HardState,
		last:    k.State.Last,
		entries: map[raft.Index]raft.Entry{},
		data:    map[raft.Index]string{},
	}
	if k.State.Last > 0 {
		k.hard.Term = m.hard.Term + 1
		meta := snapshotAt(m.last+1000, k.hard.Term)
		k.receive(meta, "begin")
		k.save(raft.Write{HardStateChanged: true, Snapshot: &meta})
		m.hard = k.hard
		m.last = meta.Index
		m.base = meta
		m.snapshots = []raft.SnapshotMeta{meta}
		m.data[meta.Index] = "begin"
	}
	return m
}

// storageWalk is one run of walkStorage. Its methods apply an operation to both the storage and the model.
type storageWalk struct {
	// kit holds the storage under test.
	kit   *storageKit
	rand  *rand.Rand
	model *storageModel
}

// write saves any of: a new hard state, a truncation, some entries.
func (w *storageWalk) write() {
	w.kit.t.Helper()
	m := w.model
	savedCommit := m.hard.Commit
	var write raft.Write
	if w.rand.IntN(4) == 0 {
		m.hard.Term += raft.Term(1 + w.rand.IntN(3))
		m.hard.Vote = raft.MemberID(w.rand.IntN(4))
		write.HardStateChanged = true
	}
	// One write in five truncates, but never an entry that a snapshot covers.
	snapshotIndex := max(m.base.Index, m.newest().Index)
	if w.rand.IntN(5) == 0 && m.last > snapshotIndex {
		write.TruncateFrom = m.last - w.randomBelow(m.last-snapshotIndex)
		m.last = write.TruncateFrom - 1
	}
	for range w.rand.IntN(20) {
		m.last++
		e := w.entry(m.last)
		m.entries[m.last] = e
		write.Entries = append(write.Entries, e)
	}
	m.hard.Commit = min(m.last, m.hard.Commit+raft.Index(w.rand.IntN(10)))
	w.save(write)
	if !write.NeedsDisk() {
		// The storage must ignore this write, including its commit index.
		m.hard.Commit = savedCommit
	}
}

// save saves a write together with the model's hard state.
func (w *storageWalk) save(write raft.Write) {
	w.kit.t.Helper()
	w.kit.hard = w.model.hard
	w.kit.save(write)
}

// randomBelow returns a random number from 0 to n-1.
func (w *storageWalk) randomBelow(n raft.Index) raft.Index {
	return raft.Index(w.rand.Uint64N(uint64(n)))
}

// entry makes an entry of the current term: mostly a small command, now and
// then a configuration or a command of several records.
func (w *storageWalk) entry(i raft.Index) raft.Entry {
	e := raft.Entry{Index: i, Term: w.model.hard.Term, Kind: raft.EntryCommand}
	if w.rand.IntN(2) == 0 {
		e = withMetadata(e)
	}
	switch n := w.rand.IntN(60); {
	case n == 0:
		e.Data = pattern(w.rand.IntN(2 << 20))
	case n < 4:
		return configuration(i, e.Term, voters(raft.MemberID(1+w.rand.IntN(9)), 10))
	case n < 8:
		e.Kind = raft.EntryNoOp
	default:
		e.Data = fmt.Appendf(nil, "command %d of term %d", i, e.Term)
	}
	return e
}

// checkRandomRange reads a random part of the log.
func (w *storageWalk) checkRandomRange() {
	w.kit.t.Helper()
	m := w.model
	if m.last == m.base.Index {
		return
	}
	lo := m.base.Index + 1 + w.randomBelow(m.last-m.base.Index)
	hi := lo + 1 + w.randomBelow(m.last-lo+1)
	got, err := w.kit.Entries(lo, hi, 1+w.rand.IntN(4<<20))
	w.kit.must(err, "read entries")
	if len(got) == 0 {
		w.kit.t.Fatalf("Entries from %d returned nothing", lo)
	}
	for n := range got {
		want := m.entries[lo+raft.Index(n)]
		if !sameEntry(&got[n], &want) {
			w.kit.t.Fatalf("entry %d is %+v, expected %+v", lo+raft.Index(n), got[n], want)
		}
	}
}

// takeSnapshot saves a snapshot at a random index after the newest one. The storage must keep the previous
// snapshot, and compact the log up to it.
func (w *storageWalk) takeSnapshot() {
	w.kit.t.Helper()
	m := w.model
	snapshotIndex := max(m.base.Index, m.newest().Index)
	if m.last <= snapshotIndex {
		return
	}
	at := snapshotIndex + 1 + w.randomBelow(m.last-snapshotIndex)
	meta := raft.SnapshotMeta{Index: at, Term: m.term(at)}
	meta.MembershipIndex, meta.Membership = m.membership(at)
	m.data[at] = string(pattern(w.rand.IntN(1 << 19)))
	older := m.newest()
	m.snapshots = []raft.SnapshotMeta{meta}
	if older.Index > 0 {
		m.base = older
		m.snapshots = []raft.SnapshotMeta{older, meta}
	}
	if first := w.kit.snapshot(meta, m.data[at]); first != m.base.Index+1 {
		w.kit.t.Fatalf("the log begins at %d, expected %d", first, m.base.Index+1)
	}
}

// installSnapshot replaces the whole log by a snapshot from the leader of a new term.
func (w *storageWalk) installSnapshot() {
	w.kit.t.Helper()
	m := w.model
	at := m.newest().Index + 1 + raft.Index(w.rand.IntN(200))
	m.hard.Term++
	m.hard.Vote = raft.NoMember
	m.hard.Commit = at
	meta := raft.SnapshotMeta{Index: at, Term: m.hard.Term, MembershipIndex: at / 2, Membership: voters(1, 2)}
	m.data[at] = fmt.Sprintf("from the leader, at %d", at)
	w.kit.receive(meta, m.data[at])
	w.save(raft.Write{HardStateChanged: true, Snapshot: &meta})
	m.base = meta
	m.last = at
	m.snapshots = []raft.SnapshotMeta{meta}
}

// checkAfterOpen checks everything that the storage holds, right after opening it.
func (w *storageWalk) checkAfterOpen() {
	w.kit.t.Helper()
	m := w.model
	w.kit.wantState(m.state())
	if newest := m.newest(); newest.Index > 0 {
		w.kit.wantSnapshot(newest.Index, m.data[newest.Index])
	}
	var want []raft.Entry
	for i := m.base.Index + 1; i <= m.last; i++ {
		want = append(want, m.entries[i])
	}
	w.kit.wantEntries(want...)
}
