package raft

import (
	"fmt"
	"maps"
	"slices"
)

// This file has one state of the search in search_test.go, and its invariants. A violation panics, as the core's
// own assertions do.

const (
	// searchMaxHops bounds the messages and replies that may follow each other without a tick.
	searchMaxHops = 300
	// searchMaxTicks bounds the time that a cluster without further faults may need to commit an entry.
	searchMaxTicks = 3000
)

type searchCluster struct {
	// ids are 1, 2 and so on. They index members and owned.
	ids     []MemberID
	members [5]*searchMember
	// owned marks the members that no other state shares.
	owned [5]bool
	// left counts the events that may still happen.
	left searchBudget
	// delayed holds messages that can arrive in any later step.
	delayed []Message
	// restored is set if a majority went back to older disks, so that two histories exist.
	restored bool

	// stateHashes holds the first state hash that any member had at each index, from 1.
	stateHashes []uint64
	leaders     map[Term]MemberID
	// minReadIndex is the highest index that any member had applied when the read began.
	minReadIndex Index
}

// clone returns a copy that shares each member until either state edits it.
func (c *searchCluster) clone() *searchCluster {
	clear(c.owned[:])
	c.stateHashes = slices.Clip(c.stateHashes)
	copied := *c
	return &copied
}

func (c *searchCluster) edit(id MemberID) *searchMember {
	if !c.owned[id] {
		c.members[id] = c.members[id].clone()
		c.owned[id] = true
	}
	return c.members[id]
}

func (c *searchCluster) restart(id MemberID) {
	m := c.edit(id)
	m.start(id)
	if c.restored {
		m.core.SetTime(1, 0)
	}
	c.drive(id)
}

// drive does a member's pending work, checks safety, and returns the messages that the member sends.
func (c *searchCluster) drive(id MemberID) []Message {
	m := c.edit(id)
	var sent []Message
	for m.core.HasReady(!m.diskHung) {
		ready, err := m.core.Ready(!m.diskHung)
		if err != nil {
			panic(err)
		}
		sent = append(sent, ready.Messages...)
		if ready.Write != nil {
			m.disk.save(ready.Write)
			if ready.Write.Snapshot != nil {
				m.restoreSnapshot()
			}
			m.core.Saved(ready.Write.ID)
			sent = append(sent, ready.Write.Messages...)
		}
		for i := range ready.Committed {
			c.apply(m, &ready.Committed[i])
		}
		if m.core.out.install == nil {
			m.core.Applied(m.applied)
		}
		for _, read := range ready.Reads {
			assert(read.Reason != ReasonNone || read.Index >= c.minReadIndex, "a read is stale")
		}
	}
	assert(c.restored || !m.core.park.forked(), "a member is parked for a fork that doesn't exist")
	c.checkTransfers(&m.core, sent)
	if m.core.ForkBackupDue() {
		m.core.ForkBackupSaved()
	}
	if m.core.SnapshotWanted() && m.applied <= m.core.Durable() {
		m.takeSnapshot()
	}
	if m.core.role == Leader && c.leaders[m.core.term] != id {
		assert(c.leaders[m.core.term] == NoMember, "a term has two leaders")
		c.leaders = maps.Clone(c.leaders)
		c.leaders[m.core.term] = id
	}
	return sent
}

// checkTransfers checks that a leader asks a member to campaign only if that member has saved the leader's whole log.
func (c *searchCluster) checkTransfers(leader *Raft, sent []Message) {
	for _, m := range sent {
		if m.Kind != KindTimeoutNow {
			continue
		}
		disk := &c.members[m.To].disk
		assert(disk.faulty || disk.end().UpToDate(leader.logEnd()), "leadership goes to a member that lacks entries")
	}
}

func (c *searchCluster) apply(m *searchMember, e *Entry) {
	assert(e.Index == m.applied+1, "the applied entries have a gap")
	m.applied = e.Index
	m.stateHash = hashWithEntry(m.stateHash, e)
	if int(e.Index) > len(c.stateHashes) {
		c.stateHashes = append(c.stateHashes, m.stateHash)
	}
	assert(c.restored || c.stateHashes[e.Index-1] == m.stateHash, "two entries were applied at one index")
}

// deliver hands the reachable members their messages, loses the others, and returns the replies.
func (c *searchCluster) deliver(messages []Message, reachable ...MemberID) []Message {
	var replies []Message
	for _, m := range messages {
		arrives := slices.Contains(reachable, m.To)
		if m.Kind == KindInstallSnapshot {
			c.edit(m.From).core.SnapshotSent(m.To, arrives)
		}
		if arrives {
			c.edit(m.To).core.Step(m)
			replies = append(replies, c.drive(m.To)...)
		}
	}
	return replies
}

func (c *searchCluster) lose(messages []Message) {
	c.deliver(messages)
}

// settle delivers messages and their replies until none is left.
func (c *searchCluster) settle(messages []Message, reachable ...MemberID) {
	for hops := 0; len(messages) > 0; hops++ {
		assert(hops < searchMaxHops, "an exchange never ends")
		messages = c.deliver(messages, reachable...)
	}
}

// campaign runs an election among members whose election timeout has passed. The winner's first appends are lost.
func (c *searchCluster) campaign(candidate MemberID, voters []MemberID) {
	for _, id := range voters {
		core := &c.edit(id).core
		if core.role == Leader {
			core.becomeFollower(core.term, NoMember)
		}
		core.leader = NoMember
	}
	c.edit(candidate).core.startPreVote()
	messages := c.drive(candidate)
	for len(messages) > 0 && c.members[candidate].core.role != Leader {
		messages = c.deliver(messages, voters...)
	}
	c.lose(messages)
}

// heartbeat returns a leader's heartbeats, at a time when its timers for one follower have expired.
func (c *searchCluster) heartbeat(leader, follower MemberID) []Message {
	core := &c.edit(leader).core
	p := core.follower(follower)
	p.lossCheckTicks = searchMaxTicks
	p.progressed = false
	p.repairBackoffTicks = 0
	core.broadcastHeartbeat()
	return c.drive(leader)
}

// logsKey identifies the members' logs, terms and roles.
func (c *searchCluster) logsKey() uint64 {
	var key uint64
	for _, id := range c.ids {
		m := c.members[id]
		r := &m.core
		chain, _ := m.disk.ChainHash(m.disk.end().Index)
		key = hashWithNumbers(key, chain, uint64(r.park.fork.leader))
		key = hashWithNumbers(key, r.term, r.log.lastTerm(), r.watermark.Term)
		key = hashWithNumbers(key, r.log.base, r.log.committed, r.log.last, r.watermark.Index)
		key = hashWithFlags(key, r.role == Leader, r.transfer != nil)
	}
	return key
}

// key identifies a state. It leaves out timers, flow control and counters, which would make the search endless.
func (c *searchCluster) key() uint64 {
	key := hashWithNumbers(c.logsKey(), uint64(c.minReadIndex), uint64(len(c.stateHashes)))
	key = hashWithNumbers(key, c.left[:]...)
	for _, id := range c.ids {
		m := c.members[id]
		r := &m.core
		key = hashWithNumbers(key, r.vote, r.leader)
		key = hashWithNumbers(key, r.config.Boot, uint64(m.disk.hardState.Term), uint64(m.disk.hardState.Commit))
		key = hashWithFlags(key, r.role == Candidate, m.diskHung, r.historyAccepted,
			len(r.reads.waiting) > 0, len(r.out.messagesAfterSync) > 0)
		if r.transfer != nil {
			key = hashWithNumbers(key, r.transfer.target)
			key = hashWithFlags(key, r.transfer.timeoutNowSent)
		}
		for i := range r.followers {
			p := &r.followers[i]
			key = hashWithNumbers(key, uint64(p.match), uint64(p.history.result.State), p.history.suspectRound)
			key = hashWithNumbers(key, p.ackedRound, p.boot)
		}
	}
	for _, m := range c.delayed {
		key = hashWithNumbers(key, m.From, m.To)
		key = hashWithNumbers(key, m.LogIndex, m.Commit)
		key = hashWithNumbers(key, uint64(m.Kind), uint64(m.Term), uint64(m.History.State), m.Boot, m.Round)
		key = hashWithFlags(key, m.Reject, len(m.Entries) > 0)
	}
	return key
}

// hasQuorumWithout reports whether each configuration that may still count has a majority of living members whose
// logs aren't corrupt.
func (c *searchCluster) hasQuorumWithout(dead MemberID) bool {
	health := func(id MemberID) ballot {
		if id == dead || c.members[id].core.faulty {
			return ballotRefused
		}
		return ballotGranted
	}
	for _, id := range c.ids {
		r := &c.members[id].core
		committed := r.membershipAt(r.log.committed)
		for _, at := range r.memberships {
			if at.Index >= committed.Index && tally(&at.Membership, health) != outcomeWon {
				return false
			}
		}
	}
	return true
}

// checkLiveness runs real ticks without further faults, until all living members have applied a new entry.
// dead may be NoMember.
func (c *searchCluster) checkLiveness(dead MemberID) {
	living := slices.DeleteFunc(slices.Clone(c.ids), func(id MemberID) bool { return id == dead })
	proposed := map[MemberID]LogPosition{}
	for range searchMaxTicks {
		for _, id := range living {
			m := c.edit(id)
			m.diskHung = false
			m.core.Tick()
			if m.core.role == Leader && proposed[id].Term != m.core.term {
				m.core.Propose(Proposal{})
				proposed[id] = m.core.logEnd()
			}
			c.settle(c.drive(id), living...)
			stillLeads := m.core.role == Leader && proposed[id].Term == m.core.term
			if stillLeads && m.applied >= proposed[id].Index && c.hasConverged(m, dead) {
				return
			}
		}
	}
	panic(fmt.Sprintf("the members %d make no progress", living))
}

func (c *searchCluster) hasConverged(leader *searchMember, dead MemberID) bool {
	for _, member := range leader.core.membership().Members {
		m := c.members[member.ID]
		isCurrent := m.stateHash == leader.stateHash && !m.core.faulty && !m.core.park.parked()
		if member.ID != dead && !isCurrent {
			return false
		}
	}
	return !leader.core.membership().IsJoint()
}
