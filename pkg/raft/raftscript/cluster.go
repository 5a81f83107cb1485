package raftscript

import (
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// TickMillis is the virtual duration of one tick.
const TickMillis = 10

// Cluster is a set of Raft cores on virtual time, whose network and disks a script controls. It writes a
// transcript to Out, one line per event.
type Cluster struct {
	Out   io.Writer
	nodes []*node
	// inFlight holds the undelivered messages, in the order in which they were sent.
	inFlight []raft.Message
	// cutLinks marks the directed links, as {from, to}, that drop all messages.
	cutLinks map[[2]raft.MemberID]bool
	// holdRules lists the rules that delay messages.
	holdRules []holdRule
	// held contains the delayed messages until the script releases them.
	held []raft.Message
	// quiet marks the kinds of message that the transcript omits.
	quiet map[raft.MessageKind]bool
	// observe, unless nil, receives every event.
	observe func(Event)
	// checkHistory is set by Runner.CheckHistory, or by the option history=checked.
	checkHistory bool
	// mute omits all events from the transcript.
	mute bool
	// millis is the virtual time.
	millis int
	// limits is the template for every node's configuration.
	limits  raft.Config
	checker safetyChecker
	// transcript is the output since the last expect command.
	transcript []byte
	// hashEvery is the number of entries between comparisons of state hashes, or 0 for no comparisons.
	hashEvery raft.Index
	// requestCount counts client requests, to give each an ID.
	requestCount uint64
	// boots counts the starts of all nodes, to give each start a boot number.
	boots uint64
}

// node is one member: a core, its disk and its state machine. The state machine is a single register, which the
// command "SET value" writes.
type node struct {
	name string
	id   raft.MemberID
	// spare nodes are not part of the first configuration.
	spare bool
	// core is nil while the node is down.
	core   *raft.Raft
	disk   *disk
	random *scriptedRandom
	// value is the register's value after the entry at applied.
	value   string
	applied raft.Index
	// tampered is set if a script has changed value without a log entry.
	tampered bool
	// role and leader are as recordRole last saw them.
	role    raft.Role
	leader  raft.MemberID
	waiting []waiter
	// outcomes maps each client to the result of its last request.
	outcomes map[string]string
	// slowDisk keeps Writes pending until the script finishes them.
	slowDisk bool
	// pendingWrites holds the Writes that are not durable yet.
	pendingWrites []*raft.Write
	// unapplied holds committed entries, which wait while a pending Write installs a snapshot.
	unapplied []raft.Entry
	// waitingSnapshotBase is set while a snapshot waits for the disk. The log will be compacted up to that index.
	waitingSnapshotBase *raft.Index
	// A paused node gets no ticks and no messages.
	paused bool
}

// waiter is a client with a pending request. index and term are set once the leader has appended its entry.
type waiter struct {
	client string
	id     raft.RequestID
	index  raft.Index
	term   raft.Term
}

// scriptedRandom is a random source whose results a script can set.
type scriptedRandom struct {
	// nextDraws holds the next results.
	nextDraws []int
	// laterDraw, unless nil, is the result once nextDraws is empty.
	laterDraw *int
	// fallback supplies all other results.
	fallback *rand.Rand
}

// IntN returns the next scripted result, or else a random one.
func (r *scriptedRandom) IntN(n int) int {
	if len(r.nextDraws) == 0 {
		if r.laterDraw != nil {
			return min(*r.laterDraw, n-1)
		}
		return r.fallback.IntN(n)
	}
	v := r.nextDraws[0]
	r.nextDraws = r.nextDraws[1:]
	return min(v, n-1)
}

// NewCluster returns a cluster of voters with the given names.
func NewCluster(out io.Writer, seed uint64, names ...string) *Cluster {
	c := &Cluster{
		Out:      out,
		cutLinks: map[[2]raft.MemberID]bool{},
		quiet:    map[raft.MessageKind]bool{},
		checker:  newSafetyChecker(),
	}
	var members []raft.Member
	for _, name := range names {
		n := c.addNode(name, seed)
		members = append(members, raft.Member{ID: n.id, Name: name, Address: name})
	}
	membership := raft.NewMembership(members...)
	for _, n := range c.nodes {
		n.disk.entries = []raft.Entry{{Index: 1, Kind: raft.EntryMembership, Membership: &membership}}
	}
	return c
}

func (c *Cluster) addNode(name string, seed uint64) *node {
	id := raft.MemberID(len(c.nodes) + 1)
	n := &node{
		name: name, id: id, disk: &disk{},
		random: &scriptedRandom{fallback: rand.New(rand.NewPCG(seed, uint64(id)))}, outcomes: map[string]string{},
	}
	c.nodes = append(c.nodes, n)
	return n
}

// Start starts a node from its disk.
func (c *Cluster) Start(name string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	if n.core != nil {
		return fmt.Errorf("%s runs already", name)
	}
	c.boots++
	config := c.limits
	config.ID = n.id
	config.Boot = c.boots
	config.Random = n.random
	config.Log = n.disk
	if c.checkHistory {
		config.Chain = n.disk
	}
	n.core, err = raft.New(config, n.disk.state())
	if err != nil {
		return err
	}
	n.core.SetSpace(n.disk.space)
	n.value = n.disk.value
	n.applied = n.disk.snapshot.Index
	n.role = raft.Follower
	n.leader = raft.NoMember
	n.tampered = n.disk.tampered
	c.replayCommitted(n)
	s := n.core.Status()
	c.emit(Event{Kind: Started, Node: name, Term: s.Term})
	c.logf("%s starts as %s in term %d, election timeout %d ms", n.name, s.Role, s.Term, s.TimeoutTicks*TickMillis)
	return nil
}

// replayCommitted applies the committed entries that a starting node has on its disk.
func (c *Cluster) replayCommitted(n *node) {
	for n.core.HasReady(true) {
		ready, _ := n.core.Ready(true)
		for i := range ready.Committed {
			c.checker.checkApplyOrder(n, &ready.Committed[i])
			n.apply(&ready.Committed[i])
			c.reportHash(n)
		}
		c.sendAll(ready.Messages)
		n.core.Applied(n.applied)
	}
}

// Crash stops a node at once. Its pending Writes are lost.
func (c *Cluster) Crash(name string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	n.core = nil
	n.pendingWrites = nil
	n.unapplied = nil
	n.waitingSnapshotBase = nil
	n.waiting = nil
	n.paused = false
	c.emit(Event{Kind: Crashed, Node: name})
	c.logf("%s crashes", name)
	return nil
}

func (c *Cluster) node(name string) (*node, error) {
	i := slices.IndexFunc(c.nodes, func(n *node) bool { return n.name == name })
	if i < 0 {
		return nil, fmt.Errorf("no node is named %q", name)
	}
	return c.nodes[i], nil
}

func (c *Cluster) byID(id raft.MemberID) *node {
	return c.nodes[id-1]
}

func (c *Cluster) nameOf(id raft.MemberID) string {
	if id == raft.NoMember {
		return "nobody"
	}
	return c.byID(id).name
}

// logf writes one line to the transcript, with the virtual time.
func (c *Cluster) logf(format string, args ...any) {
	if !c.mute {
		fmt.Fprintf(c.Out, "%5d ms  %s\n", c.millis, fmt.Sprintf(format, args...))
	}
}

// Tick advances the named nodes by one tick, or all running nodes if none is named.
func (c *Cluster) Tick(names ...string) {
	// An observer groups events into rounds. A tick is a round of its own, so end one round before it and one
	// after.
	c.emit(Event{Kind: RoundEnded})
	defer c.emit(Event{Kind: RoundEnded})
	c.millis += TickMillis
	for _, n := range c.nodes {
		isSelected := len(names) == 0 || slices.Contains(names, n.name)
		if isSelected && n.core != nil && !n.paused {
			n.core.Tick()
			c.recordRole(n)
		}
	}
}

// recordRole reports any change of a node's role or leader, and checks that its term has only one leader.
func (c *Cluster) recordRole(n *node) {
	s := n.core.Status()
	if s.Role != n.role {
		c.emit(Event{Kind: RoleChanged, Node: n.name, Role: s.Role, Term: s.Term})
		switch s.Role {
		case raft.PreCandidate:
			c.logf("%s hears no leader for its timeout: it becomes PreCandidate and asks who would vote for it", n.name)
		case raft.Candidate:
			c.logf("%s becomes Candidate in term %d and votes for itself", n.name, s.Term)
		case raft.Leader:
			c.logf("%s becomes Leader of term %d", n.name, s.Term)
		case raft.Follower:
			c.logf("%s becomes Follower in term %d, election timeout %d ms", n.name, s.Term, s.TimeoutTicks*TickMillis)
		}
	}
	if s.Leader != n.leader && s.Leader != raft.NoMember && s.Leader != n.id {
		c.emit(Event{Kind: Followed, Node: n.name, Peer: c.nameOf(s.Leader), Term: s.Term})
		c.logf("%s follows %s in term %d", n.name, c.nameOf(s.Leader), s.Term)
	}
	n.role = s.Role
	n.leader = s.Leader
	if s.Role == raft.Leader {
		c.checker.checkLeader(n, s.Term)
	}
}

// Process handles one Ready, a core's batch of pending work, and reports whether the node had one.
func (c *Cluster) Process(n *node) (bool, error) {
	if n.core == nil || n.paused || !n.core.HasReady(true) {
		return false, nil
	}
	// With true, the core hands out a Write even while earlier ones are pending. A slow disk queues them.
	ready, err := n.core.Ready(true)
	if err != nil {
		return false, err
	}
	c.sendAll(ready.Messages)
	if ready.Write != nil {
		n.pendingWrites = append(n.pendingWrites, ready.Write)
		if !n.slowDisk {
			c.FinishWrites(n)
		}
	}
	n.unapplied = append(n.unapplied, ready.Committed...)
	c.applyCommitted(n)
	for _, result := range ready.Results {
		c.handleResult(n, result)
	}
	for _, read := range ready.Reads {
		c.resolveRead(n, read)
	}
	c.recordRole(n)
	c.takeDueSnapshot(n)
	return true, nil
}

// FinishWrites makes a node's outstanding Writes durable.
func (c *Cluster) FinishWrites(n *node) { c.finishWrites(n, len(n.pendingWrites)) }

// finishWrites makes the oldest outstanding Writes durable.
func (c *Cluster) finishWrites(n *node, count int) {
	for _, w := range n.pendingWrites[:count] {
		n.pendingWrites = n.pendingWrites[1:]
		c.checker.checkSave(n, w)
		before := n.disk.hardState
		n.disk.save(w)
		c.emit(Event{Kind: Saved, Node: n.name, Write: w})
		if text := writeText(c, w, before); text != "" {
			c.logf("%s saves %s", n.name, text)
		}
		if w.Snapshot != nil {
			n.value = n.disk.value
			n.applied = w.Snapshot.Index
			n.tampered = false
			n.core.Applied(n.applied)
		}
		// These messages, such as votes, had to wait until the Write was durable.
		c.sendAll(w.Messages)
		n.core.Saved(w.ID)
		c.recordRole(n)
	}
}

// applyCommitted applies a node's committed entries, unless they must wait for a snapshot that is not durable
// yet.
func (c *Cluster) applyCommitted(n *node) {
	if slices.ContainsFunc(n.pendingWrites, func(w *raft.Write) bool { return w.Snapshot != nil }) {
		return
	}
	for i := range n.unapplied {
		c.applyEntry(n, &n.unapplied[i])
	}
	n.unapplied = nil
	n.core.Applied(n.applied)
}

// applyEntry applies a committed entry and answers the client that waits.
func (c *Cluster) applyEntry(n *node, e *raft.Entry) {
	c.checker.checkApplyOrder(n, e)
	n.apply(e)
	c.emit(Event{Kind: Applied, Node: n.name, Entry: e})
	switch e.Kind {
	case raft.EntryCommand:
		c.logf("%s commits and applies entry %d: %s", n.name, e.Index, commandText(e.Data))
	case raft.EntryNoOp:
		c.logf("%s commits entry %d, which opened term %d", n.name, e.Index, e.Term)
	case raft.EntryMembership:
		c.logf("%s commits entry %d: %s", n.name, e.Index, membershipText(e.Membership))
	}
	c.checker.checkApplied(c.nodes, n, e)
	c.reportHash(n)
	c.answerWaiters(n, e)
}

func (n *node) apply(e *raft.Entry) {
	if value, ok := strings.CutPrefix(string(e.Data), "SET "); ok {
		n.value = value
	}
	n.applied = e.Index
}

// Settle processes nodes and delivers messages until the cluster is idle.
func (c *Cluster) Settle() error {
	const limit = 1000
	for range limit {
		busy := false
		for _, n := range c.nodes {
			processed, err := c.Process(n)
			if err != nil {
				return err
			}
			busy = busy || processed
		}
		delivered := c.Deliver()
		if !delivered && !busy {
			return nil
		}
	}
	return fmt.Errorf("still busy after %d rounds", limit)
}
