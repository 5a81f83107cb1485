package raftscript

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file implements the script commands that disturb a node or the network, such as "pause A" and "cut A B". A
// method's args are the words after the command, or after the node's name if the method gets that node.

// setDiskSpeed sets a disk's speed. A slow disk keeps Writes pending, and any other speed finishes them.
func (c *Cluster) setDiskSpeed(name, speed string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	n.slowDisk = speed == "slow"
	c.emit(Event{Kind: DiskChanged, Node: name, Text: speed})
	c.logf("the disk of %s is %s", name, speed)
	if !n.slowDisk && n.core != nil {
		c.FinishWrites(n)
	}
	return nil
}

// finishOldestWrites makes the oldest args[0] pending Writes durable, or all of them without an argument.
func (c *Cluster) finishOldestWrites(n *node, args []string) error {
	count := len(n.pendingWrites)
	if len(args) > 0 {
		v, err := strconv.Atoi(args[0])
		if err != nil || v < 1 || v > count {
			return fmt.Errorf("%q of %d Writes", args[0], count)
		}
		count = v
	}
	c.finishWrites(n, count)
	return nil
}

// wipe empties the disk of a stopped node. The node keeps its ID, whereas a real node would generate a new one.
func (c *Cluster) wipe(n *node, _ []string) error {
	if n.core != nil {
		return fmt.Errorf("%s runs", n.name)
	}
	n.disk = &disk{}
	c.logf("the disk of %s is empty", n.name)
	return nil
}

// seedLog replaces a stopped node's log after entry 1. Each argument after the node's name is an entry's term,
// or TERM*COUNT for several entries. Entries of the same index and term are the same on every node.
func (c *Cluster) seedLog(step *Step, args []string) error {
	n, err := c.node(args[0])
	if err != nil {
		return err
	}
	if n.core != nil {
		return fmt.Errorf("%s runs", n.name)
	}
	n.disk.entries = n.disk.entries[:1]
	for _, arg := range args[1:] {
		term, count, ok := parseTermRun(arg)
		last := n.disk.entries[len(n.disk.entries)-1]
		if !ok || raft.Term(term) < last.Term {
			return fmt.Errorf("%q after term %d", arg, last.Term)
		}
		for i := range count {
			n.disk.entries = append(n.disk.entries, raft.Entry{
				Index: last.Index + 1 + raft.Index(i), Term: raft.Term(term), Kind: raft.EntryCommand, Data: []byte("-"),
			})
		}
		n.disk.hardState.Term = raft.Term(term)
	}
	// The option term=N sets a current term other than the last entry's.
	for _, a := range step.CmdArgs {
		if a.Key == "term" {
			term, err := strconv.Atoi(a.Vals[0])
			if err != nil || raft.Term(term) < n.disk.hardState.Term {
				return fmt.Errorf("term %q", a.Vals[0])
			}
			n.disk.hardState.Term = raft.Term(term)
		}
	}
	return nil
}

// parseTermRun parses TERM or TERM*COUNT. For example, "2*100" stands for 100 entries of term 2.
func parseTermRun(arg string) (term, count int, ok bool) {
	termText, countText, _ := strings.Cut(arg, "*")
	term, err := strconv.Atoi(termText)
	if err != nil || term < 1 {
		return 0, 0, false
	}
	if countText == "" {
		return term, 1, true
	}
	count, err = strconv.Atoi(countText)
	if err != nil || count < 1 || count > 1_000_000 {
		return 0, 0, false
	}
	return term, count, true
}

// setPaused pauses or resumes a node, like SIGSTOP and SIGCONT. Messages to a paused node wait.
func (c *Cluster) setPaused(n *node, paused bool) error {
	if n.core == nil {
		return fmt.Errorf("%s does not run", n.name)
	}
	n.paused = paused
	if paused {
		c.logf("%s stands still", n.name)
	} else {
		c.logf("%s goes on", n.name)
	}
	return nil
}

// partition cuts every link between the groups in the arguments, such as "A,B C", and restores all other links.
// A node that isn't named joins the first group.
func (c *Cluster) partition(step *Step) error {
	group := map[raft.MemberID]int{}
	var sides []string
	for i, a := range step.CmdArgs {
		names := strings.Split(a.Key, ",")
		for _, name := range names {
			n, err := c.node(name)
			if err != nil {
				return err
			}
			group[n.id] = i
		}
		sides = append(sides, "{"+strings.Join(names, " ")+"}")
	}
	for _, a := range c.nodes {
		for _, b := range c.nodes {
			c.cutLinks[[2]raft.MemberID{a.id, b.id}] = group[a.id] != group[b.id]
		}
	}
	c.emit(Event{Kind: Partitioned, Text: strings.Join(sides, " and ")})
	c.logf("the network is cut into %s", strings.Join(sides, " and "))
	return nil
}

// link returns the directed link from the node args[0] to the node args[1].
func (c *Cluster) link(args []string) ([2]raft.MemberID, error) {
	from, err := c.node(args[0])
	if err != nil {
		return [2]raft.MemberID{}, err
	}
	to, err := c.node(args[1])
	if err != nil {
		return [2]raft.MemberID{}, err
	}
	return [2]raft.MemberID{from.id, to.id}, nil
}

// setLinkCut cuts or restores a link in one direction.
func (c *Cluster) setLinkCut(args []string, cut bool) error {
	link, err := c.link(args)
	if err != nil {
		return err
	}
	c.cutLinks[link] = cut
	if cut {
		c.logf("nothing from %s reaches %s", args[0], args[1])
	} else {
		c.logf("%s reaches %s again", args[0], args[1])
	}
	return nil
}

func (c *Cluster) healAll() error {
	clear(c.cutLinks)
	c.emit(Event{Kind: Healed})
	c.logf("the network is whole again")
	return nil
}

// kindNames maps the script's names for kinds of message to those kinds.
var kindNames = map[string]raft.MessageKind{
	"pre-vote": raft.KindPreVote, "pre-vote-reply": raft.KindPreVoteReply,
	"vote": raft.KindRequestVote, "vote-reply": raft.KindRequestVoteReply,
	"append": raft.KindAppendEntries, "append-reply": raft.KindAppendEntriesReply,
	"heartbeat": raft.KindHeartbeat, "heartbeat-reply": raft.KindHeartbeatReply,
	"snapshot": raft.KindInstallSnapshot, "timeout-now": raft.KindTimeoutNow,
	"propose": raft.KindPropose, "propose-reply": raft.KindProposeReply,
	"read": raft.KindReadIndex, "read-reply": raft.KindReadIndexReply,
	"state-hash": raft.KindStateHash,
}

// holdLink delays the messages on a link, or only the kinds that args[2:] names.
func (c *Cluster) holdLink(args []string) error {
	link, err := c.link(args)
	if err != nil {
		return err
	}
	h := holdRule{link: link}
	for _, name := range args[2:] {
		kind, ok := kindNames[name]
		if !ok {
			return fmt.Errorf("there is no kind of message %q", name)
		}
		h.kinds = append(h.kinds, kind)
	}
	c.holdRules = append(c.holdRules, h)
	return nil
}

// releaseHeld handles the delayed messages of a link according to mode:
//
//   - "" sends them in order.
//   - "backwards" sends them in reverse order.
//   - "again" sends copies, and keeps the originals.
//   - "never" drops them.
//
// Every mode except "again" also stops delaying messages on the link.
func (c *Cluster) releaseHeld(args []string, mode string) error {
	link, err := c.link(args)
	if err != nil {
		return err
	}
	var freed, rest []raft.Message
	for _, m := range c.held {
		if link == [2]raft.MemberID{m.From, m.To} {
			freed = append(freed, m)
		} else {
			rest = append(rest, m)
		}
	}
	if len(freed) == 0 {
		return fmt.Errorf("nothing waits from %s to %s", args[0], args[1])
	}
	switch mode {
	case "":
	case "backwards":
		slices.Reverse(freed)
	case "again":
		c.inFlight = append(c.inFlight, freed...)
		c.logf("%d messages from %s to %s arrive, and will again", len(freed), args[0], args[1])
		return nil
	case "never":
		c.logf("%d messages from %s to %s are lost", len(freed), args[0], args[1])
		for i := range freed {
			if freed[i].Kind == raft.KindInstallSnapshot {
				c.snapshotSent(&freed[i], false)
			}
		}
		freed = nil
	default:
		return fmt.Errorf("unknown word %q", mode)
	}
	if len(freed) > 0 {
		c.logf("%d messages from %s reach %s", len(freed), args[0], args[1])
	}
	c.inFlight = append(c.inFlight, freed...)
	c.held = rest
	c.holdRules = slices.DeleteFunc(c.holdRules, func(h holdRule) bool { return h.link == link })
	return nil
}
