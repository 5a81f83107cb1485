package raft

import (
	"hash/maphash"
	"math/rand/v2"
	"reflect"
	"slices"
)

// This file has one member of the search in search_test.go: a real core, its disk, and a way to copy both.

var searchHashSeed = maphash.MakeSeed()

// hashWithNumbers extends a hash by some numbers.
func hashWithNumbers[N ~uint64](hash uint64, numbers ...N) uint64 {
	for _, number := range numbers {
		hash = maphash.Comparable(searchHashSeed, [2]uint64{hash, uint64(number)})
	}
	return hash
}

func hashWithFlags(hash uint64, flags ...bool) uint64 {
	var bits uint64
	for i, isSet := range flags {
		if isSet {
			bits |= 1 << i
		}
	}
	return hashWithNumbers(hash, bits)
}

// hashWithEntry extends a log's chain hash. Commands have no data in the search, because a term and an index
// identify an entry. After a restore they don't, so the time tells the two histories apart.
func hashWithEntry(hash uint64, e *Entry) uint64 {
	hash = hashWithNumbers(hash, uint64(e.Term), uint64(e.Kind), e.TimeMillis)
	if e.Membership == nil {
		return hash
	}
	for _, ids := range [][]MemberID{e.Membership.Voters, e.Membership.Outgoing, e.Membership.Learners} {
		hash = hashWithNumbers(hash, uint64(len(ids)))
		hash = hashWithNumbers(hash, ids...)
	}
	return hash
}

// searchDisk is a member's durable state. Copies share their entries, so nothing changes an entry in place.
type searchDisk struct {
	hardState HardState
	snapshot  SnapshotMeta
	entries   []Entry
	faulty    bool
	watermark LogPosition
}

func (d *searchDisk) end() LogPosition {
	if len(d.entries) == 0 {
		return LogPosition{Index: d.snapshot.Index, Term: d.snapshot.Term}
	}
	last := &d.entries[len(d.entries)-1]
	return LogPosition{Index: last.Index, Term: last.Term}
}

// Entries returns one entry, which is the least that a storage may return.
func (d *searchDisk) Entries(lo, _ Index, _ int) ([]Entry, error) {
	return []Entry{d.entries[lo-1-d.snapshot.Index]}, nil
}

func (d *searchDisk) ChainHash(index Index) (uint64, bool) {
	if index < d.snapshot.Index || index > d.end().Index {
		return 0, false
	}
	hash := d.snapshot.ChainHash
	for i := range index - d.snapshot.Index {
		hash = hashWithEntry(hash, &d.entries[i])
	}
	return hash, true
}

func (d *searchDisk) save(w *Write) {
	if w.NeedsDisk() {
		d.hardState = w.HardState
	}
	if w.Snapshot != nil {
		d.snapshot = *w.Snapshot
		d.entries = nil
	}
	if w.TruncateFrom != 0 {
		d.entries = d.entries[:w.TruncateFrom-1-d.snapshot.Index]
	}
	d.entries = append(slices.Clip(d.entries), w.Entries...)
	if d.faulty && d.end().UpToDate(d.watermark) {
		d.faulty = false
		d.watermark = LogPosition{}
	}
}

// corrupt loses all but the first entries, and records the loss as a real storage does.
func (d *searchDisk) corrupt(kept int) {
	if !d.faulty {
		d.faulty = true
		d.watermark = d.end()
	}
	d.entries = d.entries[:kept]
}

// load returns what a storage reports at a start.
func (d *searchDisk) load() State {
	state := State{
		HardState: d.hardState, Snapshot: d.snapshot, Base: d.snapshot.Index, Last: d.end().Index,
		Faulty: d.faulty, Watermark: d.watermark, Terms: []TermRun{{d.snapshot.Term, d.snapshot.Index}},
	}
	if state.Base > 0 {
		state.Memberships = []MembershipAt{{d.snapshot.MembershipIndex, d.snapshot.Membership}}
	}
	for _, e := range d.entries {
		if e.Term != state.Terms[len(state.Terms)-1].Term {
			state.Terms = append(state.Terms, TermRun{e.Term, e.Index})
		}
		if e.Membership != nil {
			state.Memberships = append(state.Memberships, MembershipAt{e.Index, *e.Membership})
		}
	}
	return state
}

type searchMember struct {
	core     Raft
	disk     searchDisk
	diskHung bool
	random   rand.PCG
	// The state machine is the chain hash of the entries up to applied.
	applied   Index
	stateHash uint64
}

// start replaces the core with one that knows only the disk. Each append has one entry, so that a lost message
// can end an exchange after any entry.
func (m *searchMember) start(id MemberID) {
	core, err := New(Config{
		ID: id, Boot: m.core.config.Boot + 1, Random: rand.New(&m.random), Log: &m.disk, Chain: &m.disk,
		MaxAppendBytes: 1, MaxInflightAppends: 1, ElectionTicksMin: 4, ElectionTicksMax: 8, HeartbeatTicks: 2,
	}, m.disk.load())
	if err != nil {
		panic(err)
	}
	m.core = *core
	m.diskHung = false
	m.restoreSnapshot()
}

func (m *searchMember) restoreSnapshot() {
	m.applied = m.disk.snapshot.Index
	m.stateHash = m.disk.snapshot.ChainHash
}

// takeSnapshot compacts all applied entries.
func (m *searchMember) takeSnapshot() {
	meta := m.core.SnapshotMeta(m.applied)
	meta.ChainHash, _ = m.disk.ChainHash(meta.Index)
	m.disk.entries = m.disk.entries[meta.Index-m.disk.snapshot.Index:]
	m.disk.snapshot = meta
	m.core.SnapshotSaved(meta, meta.Index)
}

func (m *searchMember) clone() *searchMember {
	c := *m
	unshare(reflect.ValueOf(&c.core).Elem())
	c.core.config.Log = &c.disk
	c.core.config.Chain = &c.disk
	c.core.config.Random = rand.New(&c.random)
	c.core.log.reader = &c.disk
	return &c
}

// immutableTypes have nothing that the core changes through a pointer or a slice.
var immutableTypes = []reflect.Type{
	reflect.TypeFor[Entry](), reflect.TypeFor[Membership](), reflect.TypeFor[Message](), reflect.TypeFor[Config](),
}

// unshare turns a shallow copy into a deep one. It uses reflection, so that it can't miss a new field of the core.
func unshare(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		if slices.Contains(immutableTypes, v.Type()) {
			return
		}
		for i := range v.NumField() {
			unshare(v.Field(i))
		}
	case reflect.Array:
		for i := range v.Len() {
			unshare(v.Index(i))
		}
	case reflect.Slice:
		if v.IsNil() {
			return
		}
		v = settable(v)
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		for i := range v.Len() {
			unshare(v.Index(i))
		}
	case reflect.Pointer:
		if v.IsNil() {
			return
		}
		v = settable(v)
		target := reflect.New(v.Type().Elem())
		target.Elem().Set(v.Elem())
		v.Set(target)
		unshare(v.Elem())
	case reflect.Map:
		panic("unshare can't copy the map " + v.Type().String())
	}
}

// settable gives access to an unexported field.
func settable(v reflect.Value) reflect.Value {
	return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
}
