package raft

import (
	"fmt"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// TestSearch explores the states of real cores breadth first, so a failure prints a shortest path.
//
// One step is an election, a request, a fault, or an exchange between two members, which may break off after any
// message. Every step checks safety. From each new combination of logs, the cluster must also make progress with all
// members, and without any one of them.
//
// The search is no proof. Each row bounds the steps of a path and its events. There are three voters, and at most one
// learner. An election is one step, and states that differ only in timers and flow control count as one.
func TestSearch(t *testing.T) {
	tier.Long(t)
	rows := []struct {
		name   string
		start  func() *searchCluster
		depth  int
		budget searchBudget
	}{
		{"elections", startVoters, 6, searchBudget{searchElect: 2, searchPropose: 1}},
		{"corruption", startVoters, 5, searchBudget{searchElect: 1, searchPropose: 1, searchCorrupt: 1, searchCompact: 1}},
		{"learner", startWithLearner, 5, searchBudget{searchElect: 1, searchChange: 1}},
		{"removals", startVoters, 5, searchBudget{searchElect: 1, searchChange: 2, searchCrash: 1}},
		{"hung disk", startVoters, 5, searchBudget{searchElect: 1, searchPropose: 1, searchHang: 1, searchCrash: 1}},
		{"read", startVoters, 5, searchBudget{searchElect: 1, searchPropose: 1, searchRead: 1}},
		{"late read", startVoters, 4, searchBudget{searchElect: 1, searchRead: 1, searchDelay: 1}},
		{"transfer", startVoters, 5, searchBudget{searchTransfer: 1, searchPropose: 1, searchElect: 1}},
		{"late transfer", startVoters, 4, searchBudget{searchTransfer: 1, searchCorrupt: 1, searchDelay: 1}},
		{"transfer and removal", startWithLearner, 4, searchBudget{searchTransfer: 1, searchChange: 1}},
		{"restore and delay", startRestored, 11, searchBudget{searchElect: 2, searchDelay: 1}},
		{"restore and crash", startRestored, 5, searchBudget{searchElect: 2, searchCrash: 1, searchCompact: 1}},
	}
	for _, row := range rows {
		t.Run(row.name, func(t *testing.T) {
			first := row.start()
			first.left = row.budget
			s := &search{seen: map[uint64]bool{}, live: map[uint64]bool{}}
			s.run(t, first, row.depth)
			t.Logf("%d states within %d steps, with %d combinations of logs", len(s.seen), row.depth, len(s.live))
		})
	}
}

// searchEvent is a kind of step that a path may take only a few times.
type searchEvent int

const (
	searchElect searchEvent = iota
	searchPropose
	searchChange
	searchRead
	searchTransfer
	searchCompact
	searchCrash
	searchCorrupt
	searchHang
	searchDelay
	searchEvents
)

type searchBudget [searchEvents]uint64

func startVoters() *searchCluster {
	return startSearchCluster(1, 2, 3)
}

func startWithLearner() *searchCluster {
	return startSearchCluster(1, 2, 3, 4)
}

// startSearchCluster returns a cluster that member 1 leads. The first three members vote.
func startSearchCluster(ids ...MemberID) *searchCluster {
	c := &searchCluster{ids: ids, leaders: map[Term]MemberID{}}
	first := Membership{Voters: ids[:3], Learners: ids[3:]}
	for _, id := range ids {
		first.Members = append(first.Members, Member{ID: id, Name: id.String(), Address: "member:1"})
	}
	for _, id := range ids {
		c.members[id] = &searchMember{}
		c.members[id].random.Seed(uint64(id), 0)
		c.members[id].disk.entries = []Entry{{Index: 1, Kind: EntryMembership, Membership: &first}}
		c.restart(id)
	}
	c.campaign(1, ids)
	c.replicateFromFirst()
	return c
}

func (c *searchCluster) replicateFromFirst() {
	for _, id := range c.ids[1:] {
		c.settle(c.heartbeat(1, id), c.ids...)
	}
}

// startRestored returns a cluster whose members 1 and 2 have disks from before two elections and two commands.
func startRestored() *searchCluster {
	c := startVoters()
	backup := c.clone()
	for range 2 {
		c.campaign(1, c.ids)
		c.replicateFromFirst()
	}
	for range 2 {
		c.edit(1).core.Propose(Proposal{})
		c.replicateFromFirst()
	}
	c.restored = true
	c.leaders = map[Term]MemberID{}
	c.edit(1).disk = backup.members[1].disk
	c.edit(2).disk = backup.members[2].disk
	for _, id := range c.ids {
		c.restart(id)
	}
	return c
}

type searchState struct {
	cluster *searchCluster
	path    string
}

type search struct {
	// seen has the key of each visited state, and live each logsKey whose liveness was checked.
	seen, live map[uint64]bool
	// from is the state being expanded, and step describes the step being taken from it.
	from searchState
	step string
	// next collects the states of the next level, unless this level is the last.
	next        []searchState
	isLastLevel bool
}

func (s *search) run(t *testing.T, first *searchCluster, depth int) {
	defer func() {
		violation := recover()
		if violation != nil {
			t.Fatalf("%v, after:%s\n%s\n\n%s", violation, s.from.path, s.step, debug.Stack())
		}
	}()
	s.step = "the start"
	s.visit(first)
	for level := 1; level <= depth; level++ {
		states := s.next
		s.next = nil
		s.isLastLevel = level == depth
		for _, state := range states {
			s.from = state
			s.expand()
		}
	}
}

func (s *search) visit(c *searchCluster) {
	key := c.key()
	if s.seen[key] {
		return
	}
	s.seen[key] = true
	if !s.isLastLevel {
		s.next = append(s.next, searchState{c, s.from.path + "\n" + s.step})
	}
	logs := c.logsKey()
	if s.live[logs] {
		return
	}
	s.live[logs] = true
	for _, dead := range append([]MemberID{NoMember}, c.ids...) {
		// A fork already costs the cluster one member.
		isSecondFault := c.restored && dead != NoMember
		if !isSecondFault && c.hasQuorumWithout(dead) {
			c.clone().checkLiveness(dead)
		}
	}
}

// take visits the state after a step.
func (s *search) take(step string, act func(*searchCluster)) {
	s.step = step
	c := s.from.cluster.clone()
	act(c)
	s.visit(c)
}

// spend takes a member's step if the budget allows the event.
func (s *search) spend(event searchEvent, id MemberID, step string, act func(*searchCluster)) {
	if s.from.cluster.left[event] == 0 {
		return
	}
	s.take(fmt.Sprintf("%d %s", id, step), func(c *searchCluster) {
		c.left[event]--
		act(c)
	})
}

// exchange visits the state after each hop between two members, with the next messages lost, and with them delayed.
func (s *search) exchange(subject string, a, b MemberID, begin func(*searchCluster) []Message) {
	s.step = fmt.Sprintf("%d sends %s to %d", a, subject, b)
	step := s.step
	c := s.from.cluster.clone()
	messages := begin(c)
	for hops := 1; ; hops++ {
		assert(hops < searchMaxHops, "an exchange never ends")
		lost := c.clone()
		lost.lose(messages)
		s.visit(lost)
		if len(messages) == 0 {
			return
		}
		delayable := c.delayable(messages, a, b)
		if len(delayable) > 0 {
			late := lost.clone()
			late.left[searchDelay]--
			late.delayed = delayable
			s.step += ", and the next hop is delayed"
			s.visit(late)
		}
		s.step = fmt.Sprintf("%s, for %d hops", step, hops)
		messages = c.deliver(messages, a, b)
	}
}

// delayable returns the messages between two members that the search may delay. After a restore, these are only the
// messages that report a fork, because the paths there are too long to try each delay.
func (c *searchCluster) delayable(messages []Message, a, b MemberID) []Message {
	if c.left[searchDelay] == 0 {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(messages), func(m Message) bool {
		isForAnother := m.To != a && m.To != b
		return isForAnother || (c.restored && m.History.State != HistoryForked)
	})
}

// expand takes every possible step from s.from.
func (s *search) expand() {
	delayed := s.from.cluster.delayed
	if len(delayed) > 0 {
		s.take("the delayed messages arrive", func(c *searchCluster) {
			c.delayed = nil
			c.settle(delayed, delayed[0].From, delayed[0].To)
		})
	}
	for _, id := range s.from.cluster.ids {
		m := s.from.cluster.members[id]
		s.expandElections(m)
		s.expandDisk(m)
		if m.core.role == Leader {
			s.expandLeader(&m.core)
		}
		if m.core.leader != NoMember && s.from.cluster.left[searchRead] > 0 {
			s.exchange("a read", id, m.core.leader, func(c *searchCluster) []Message {
				c.left[searchRead]--
				c.minReadIndex = Index(len(c.stateHashes))
				c.edit(id).core.ReadIndex(RequestID{})
				return c.drive(id)
			})
		}
	}
}

func (s *search) expandElections(m *searchMember) {
	r := &m.core
	// A learner campaigns only after several timeouts, which the search doesn't count. So any learner may try.
	isHealthyLearner := slices.Contains(r.membership().Learners, r.id) && !r.faulty
	mayCampaign := r.mayCampaign() || isHealthyLearner
	if !mayCampaign || m.diskHung || s.from.cluster.left[searchElect] == 0 {
		return
	}
	for _, voters := range smallestQuorums(r, []MemberID{r.id}, s.from.cluster.ids) {
		s.step = fmt.Sprintf("%d campaigns among %d", r.id, voters)
		c := s.from.cluster.clone()
		c.left[searchElect]--
		c.campaign(r.id, voters)
		candidate := &c.members[r.id].core
		if candidate.role != Leader && candidate.term > r.term {
			// The first attempt may only have taught the candidate the current term.
			c.campaign(r.id, voters)
		}
		if candidate.role == Candidate || candidate.role == Leader {
			s.visit(c)
		}
	}
}

// smallestQuorums returns each way to add others to the chosen members, in order, until they are a quorum.
func smallestQuorums(r *Raft, chosen, others []MemberID) [][]MemberID {
	if r.isQuorum(func(id MemberID) bool { return slices.Contains(chosen, id) }) {
		return [][]MemberID{chosen}
	}
	var quorums [][]MemberID
	for i, id := range others {
		if id != r.id {
			quorums = append(quorums, smallestQuorums(r, append(slices.Clip(chosen), id), others[i+1:])...)
		}
	}
	return quorums
}

func (s *search) expandLeader(r *Raft) {
	for _, p := range r.followers {
		if p.id != r.id {
			s.exchange("a heartbeat", r.id, p.id, func(c *searchCluster) []Message { return c.heartbeat(r.id, p.id) })
		}
	}
	s.expandTransfers(r)
	s.spend(searchPropose, r.id, "proposes", func(c *searchCluster) {
		c.edit(r.id).core.Propose(Proposal{})
		c.lose(c.drive(r.id))
	})
	if s.from.cluster.left[searchChange] == 0 {
		return
	}
	for _, member := range r.membership().Members {
		s.change(r, "removes", Change{Kind: Remove, Member: member})
		s.change(r, "promotes", Change{Kind: Promote, Member: member})
	}
}

// expandTransfers starts a transfer to each member, or lets the running transfer time out.
func (s *search) expandTransfers(r *Raft) {
	if r.transfer != nil {
		s.take(fmt.Sprintf("the transfer of %d times out", r.id), func(c *searchCluster) {
			core := &c.edit(r.id).core
			core.transfer.ticks = core.config.ElectionTicksMax
			core.tickTransfer()
		})
		return
	}
	if s.from.cluster.left[searchTransfer] == 0 {
		return
	}
	for _, to := range s.from.cluster.ids {
		if r.checkTransfer(to) != ReasonNone {
			continue
		}
		s.exchange("its leadership", r.id, to, func(c *searchCluster) []Message {
			c.left[searchTransfer]--
			c.edit(r.id).core.TransferLeadership(RequestID{}, to)
			return c.drive(r.id)
		})
	}
}

func (s *search) change(r *Raft, verb string, change Change) {
	_, refusal := r.planChange(change)
	if refusal != ReasonNone {
		return
	}
	s.spend(searchChange, r.id, fmt.Sprintf("%s %d", verb, change.Member.ID), func(c *searchCluster) {
		c.edit(r.id).core.ChangeMembership(RequestID{}, change)
		c.lose(c.drive(r.id))
	})
}

func (s *search) expandDisk(m *searchMember) {
	id := m.core.id
	s.spend(searchCrash, id, "restarts", func(c *searchCluster) { c.restart(id) })
	if m.diskHung {
		s.take(fmt.Sprintf("%d syncs again", id), func(c *searchCluster) {
			c.edit(id).diskHung = false
			c.settle(c.drive(id), id, m.core.leader)
		})
	} else {
		s.spend(searchHang, id, "stops syncing", func(c *searchCluster) { c.edit(id).diskHung = true })
	}
	hasNewState := m.applied > m.core.snapshot.Index && m.applied <= m.core.Durable()
	if hasNewState && !m.core.park.parked() {
		s.spend(searchCompact, id, "compacts its log", func(c *searchCluster) { c.edit(id).takeSnapshot() })
	}
	if len(m.disk.entries) == 0 {
		return
	}
	s.spend(searchCorrupt, id, "loses its log", func(c *searchCluster) {
		c.edit(id).disk.corrupt(0)
		c.restart(id)
	})
	s.spend(searchCorrupt, id, "loses its last entry", func(c *searchCluster) {
		c.edit(id).disk.corrupt(len(m.disk.entries) - 1)
		c.restart(id)
	})
}
