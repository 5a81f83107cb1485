package raft_test

import (
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/test/harness/rafttest"
)

// forkCluster drives three cores with disks in memory. Every step takes no time.
type forkCluster struct {
	t       *testing.T
	members map[raft.MemberID]*forkMember
	// clockMillis stamps the entries. Two clusters write equal logs until their clocks differ.
	clockMillis uint64
	// sent holds all messages so far, and queue those that are still to be delivered.
	sent  []raft.Message
	queue []raft.Message
	// drops, unless nil, selects messages to lose.
	drops func(m raft.Message) bool
}

type forkMember struct {
	disk    *rafttest.MemoryDisk
	storage rafttest.OpenedStorage
	// core is nil while the member is down.
	core *raft.Raft
	boot uint64
	// unchecked makes it behave like 0.5.0.
	unchecked bool
	// barriers counts the read barriers that it passed, and writes the Writes that reached its disk.
	barriers int
	writes   int
}

var forkMemberIDs = []raft.MemberID{1, 2, 3}

// newForkCluster returns a cluster that member 1 leads in term 1.
func newForkCluster(t *testing.T) *forkCluster {
	c := &forkCluster{t: t, members: map[raft.MemberID]*forkMember{}}
	first := raft.NewMembership(
		raft.Member{ID: 1, Name: "a", Address: "a:1"},
		raft.Member{ID: 2, Name: "b", Address: "b:1"},
		raft.Member{ID: 3, Name: "c", Address: "c:1"},
	)
	for _, id := range forkMemberIDs {
		disk := rafttest.NewMemoryDisk()
		storage, err := disk.Open()
		c.must(err)
		c.must(storage.Save(&raft.Write{Entries: []raft.Entry{{Index: 1, Kind: raft.EntryMembership, Membership: &first}}}))
		c.members[id] = &forkMember{disk: disk}
	}
	c.restart(1, 2, 3)
	c.elect(1)
	return c
}

func (c *forkCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *forkCluster) core(id raft.MemberID) *raft.Raft { return c.members[id].core }

// restart crashes members and starts them again.
func (c *forkCluster) restart(ids ...raft.MemberID) {
	for _, id := range ids {
		m := c.members[id]
		c.must(m.disk.Crash())
		var err error
		m.storage, err = m.disk.Open()
		c.must(err)
		m.boot++
		config := raft.Config{ID: id, Boot: m.boot, Log: m.storage, Random: rand.New(rand.NewPCG(uint64(id), m.boot))}
		if !m.unchecked {
			config.Chain = m.storage.Storage.(raft.ChainReader)
		}
		m.core, err = raft.New(config, m.storage.State)
		c.must(err)
		m.core.SetTime(c.clockMillis, 0)
	}
}

// elect advances only one member's clock, until it leads.
func (c *forkCluster) elect(id raft.MemberID) {
	c.t.Helper()
	for range 100 {
		c.core(id).Tick()
		c.settle()
		if c.core(id).Status().Role == raft.Leader {
			return
		}
	}
	c.t.Fatalf("member %d is a %v, want the leader", id, c.core(id).Status().Role)
}

// write commits commands through a member.
func (c *forkCluster) write(id raft.MemberID, count int, data string) {
	for range count {
		request := raft.RequestID{Boot: c.members[id].boot, Sequence: uint64(len(c.sent))}
		c.core(id).Propose(raft.Proposal{ID: request, Data: []byte(data)})
		c.settle()
	}
}

// run advances all clocks. Every member asks for a read barrier at each tick.
func (c *forkCluster) run(ticks int) {
	for range ticks {
		for _, id := range forkMemberIDs {
			if m := c.members[id]; m.core != nil {
				m.core.Tick()
				m.core.ReadIndex(raft.RequestID{Boot: m.boot, Sequence: uint64(len(c.sent))})
			}
		}
		c.settle()
	}
}

// settle does all pending work.
func (c *forkCluster) settle() {
	for {
		for _, id := range forkMemberIDs {
			c.drive(id)
		}
		if len(c.queue) == 0 {
			return
		}
		message := c.queue[0]
		c.queue = c.queue[1:]
		c.deliver(message)
	}
}

func (c *forkCluster) drive(id raft.MemberID) {
	m := c.members[id]
	if m.core == nil {
		return
	}
	for m.core.HasReady(true) {
		ready, err := m.core.Ready(true)
		c.must(err)
		messages := ready.Messages
		if w := ready.Write; w != nil {
			c.must(m.storage.Save(w))
			m.core.Saved(w.ID)
			messages = slices.Concat(messages, w.Messages)
			if w.NeedsDisk() {
				m.writes++
			}
		}
		if ready.Restore != nil {
			m.core.Applied(ready.Restore.Index)
		}
		for _, e := range ready.Committed {
			m.core.Applied(e.Index)
		}
		for _, read := range ready.Reads {
			if read.Reason == raft.ReasonNone && read.Index <= m.core.Status().Applied {
				m.barriers++
			}
		}
		c.sent = append(c.sent, messages...)
		c.queue = append(c.queue, messages...)
	}
	if m.core.SnapshotWanted() {
		c.snapshot(id)
	}
}

func (c *forkCluster) deliver(message raft.Message) {
	to := c.members[message.To]
	if to.core == nil || (c.drops != nil && c.drops(message)) {
		return
	}
	if message.Kind == raft.KindInstallSnapshot {
		meta, content, err := c.members[message.From].storage.OpenSnapshot()
		c.must(err)
		c.must(to.storage.ReceiveSnapshot(c.t.Context(), meta, content))
		c.core(message.From).SnapshotSent(message.To, true)
		message.Snapshot = &meta
	}
	to.core.Step(message)
}

// snapshot saves a snapshot, and compacts the log up to the previous one.
func (c *forkCluster) snapshot(id raft.MemberID) {
	m := c.members[id]
	meta := m.core.SnapshotMeta(m.core.Status().Applied)
	first, err := m.storage.SaveSnapshot(meta, func(io.Writer) error { return nil })
	c.must(err)
	m.core.SnapshotSaved(meta, first-1)
}

// wantOneHistory checks that all members have the same log, and pass read barriers.
func (c *forkCluster) wantOneHistory() {
	c.t.Helper()
	last := c.core(1).Status().Last
	want, _ := c.members[1].storage.Storage.(raft.ChainReader).ChainHash(last)
	for id, m := range c.members {
		m.barriers = 0
		c.run(1)
		status := m.core.Status()
		got, _ := m.storage.Storage.(raft.ChainReader).ChainHash(status.Last)
		if got != want {
			c.t.Errorf("member %d: chain hash = %x at %d, want %x at %d", id, got, status.Last, want, last)
		}
		if status.Parked != raft.ParkNone || m.barriers == 0 {
			c.t.Errorf("member %d: %v, %d barriers; want not parked, and a barrier", id, status.Parked, m.barriers)
		}
	}
}
