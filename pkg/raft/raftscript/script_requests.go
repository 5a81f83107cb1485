package raftscript

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file implements the script commands that send requests to a node, such as "promote A D". A method's n is
// the node that gets the request (A), and its args are the remaining words (D).

// operator is the name of the client that requests membership changes and leadership transfers.
const operator = "the operator"

// addSpare adds a node with an empty disk that is part of no configuration.
func (c *Cluster) addSpare(name string, seed uint64) { c.addNode(name, seed).spare = true }

// flood submits proposals from args[1] clients at once to the node args[0]. The option bytes sets each command's
// size.
func (c *Cluster) flood(step *Step, args []string) error {
	n, err := c.node(args[0])
	if err != nil {
		return err
	}
	count, err := strconv.Atoi(args[1])
	if err != nil || count < 1 || count > 100_000 {
		return fmt.Errorf("%q clients", args[1])
	}
	bytes := 8
	for _, a := range step.CmdArgs {
		if a.Key == "bytes" {
			if bytes, err = strconv.Atoi(a.Vals[0]); err != nil || bytes < 1 || bytes > 8<<20 {
				return fmt.Errorf("%q bytes", a.Vals[0])
			}
		}
	}
	if n.core == nil {
		return fmt.Errorf("%s does not run", n.name)
	}
	c.logf("%d clients ask %s, %d bytes each", count, n.name, bytes)
	for i := range count {
		id := c.addWaiter(n, fmt.Sprintf("flood-%d", i+1))
		n.core.Propose(raft.Proposal{ID: id, Data: []byte(strings.Repeat("x", bytes))})
	}
	return nil
}

func (c *Cluster) addLearner(n *node, args []string) error {
	other, err := c.node(args[0])
	if err != nil {
		return err
	}
	member := raft.Member{ID: other.id, Name: other.name, Address: other.name}
	return c.changeMembership(n, raft.Change{Kind: raft.AddLearner, Member: member}, "to let "+other.name+" learn")
}

func (c *Cluster) promote(n *node, args []string) error {
	other, err := c.node(args[0])
	if err != nil {
		return err
	}
	return c.changeMembership(n, raft.Change{Kind: raft.Promote, Member: raft.Member{ID: other.id}},
		"to make "+other.name+" a voter")
}

func (c *Cluster) remove(n *node, args []string) error {
	other, err := c.node(args[0])
	if err != nil {
		return err
	}
	return c.changeMembership(n, raft.Change{Kind: raft.Remove, Member: raft.Member{ID: other.id}},
		"to remove "+other.name)
}

// changeMembership submits a membership change to n. what describes it in the transcript.
func (c *Cluster) changeMembership(n *node, change raft.Change, what string) error {
	if n.core == nil {
		return fmt.Errorf("%s does not run", n.name)
	}
	c.logf("the operator asks %s %s", n.name, what)
	n.core.ChangeMembership(c.addWaiter(n, operator), change)
	return nil
}

// transfer asks n to transfer its leadership to the node args[0], or without an argument to a node of its
// choice.
func (c *Cluster) transfer(n *node, args []string) error {
	if n.core == nil {
		return fmt.Errorf("%s does not run", n.name)
	}
	to, name := raft.NoMember, "whom it likes"
	if len(args) > 0 {
		other, err := c.node(args[0])
		if err != nil {
			return err
		}
		to = other.id
		name = other.name
	}
	c.logf("the operator asks %s to hand over to %s", n.name, name)
	n.core.TransferLeadership(c.addWaiter(n, operator), to)
	c.recordRole(n)
	return nil
}

// snapshot takes a snapshot of the node args[0] and compacts its log. The optional args[1] is the number of applied
// entries to keep. The snapshot waits for the disk, as a replica's does. With the option wait=log, it doesn't wait for
// the term. Data directories of releases up to 0.11.0 may hold such a snapshot.
func (c *Cluster) snapshot(step *Step, args []string) error {
	n, err := c.node(argOr(args, 0, ""))
	if err != nil {
		return err
	}
	if n.core == nil {
		return fmt.Errorf("%s does not run", n.name)
	}
	keep, err := strconv.Atoi(argOr(args, 1, "0"))
	if err != nil || keep < 0 || raft.Index(keep) > n.applied-n.disk.base.Index {
		return fmt.Errorf("%q entries of %d", argOr(args, 1, "0"), n.applied-n.disk.base.Index)
	}
	base := n.applied - raft.Index(keep)
	durable := n.core.Durable()
	if step.hasOption("wait", "log") {
		durable = n.core.Status().Durable
	}
	if durable < n.applied {
		c.logf("the snapshot of %s waits for its disk", n.name)
		n.waitingSnapshotBase = &base
		return nil
	}
	c.takeSnapshot(n, base)
	return nil
}

// takeDueSnapshot takes a snapshot that waits for the disk, or that a parked (quarantined) follower needs for its
// repair. The latter compacts nothing.
func (c *Cluster) takeDueSnapshot(n *node) {
	switch {
	case n.core.Durable() < n.applied:
	case n.waitingSnapshotBase != nil:
		// A leader's snapshot may have moved the base meanwhile.
		c.takeSnapshot(n, max(*n.waitingSnapshotBase, n.disk.base.Index))
	case n.core.SnapshotWanted():
		c.takeSnapshot(n, n.disk.base.Index)
	}
}

// takeSnapshot saves a node's state, and compacts its log up to an index.
func (c *Cluster) takeSnapshot(n *node, baseIndex raft.Index) {
	n.waitingSnapshotBase = nil
	meta := n.core.SnapshotMeta(n.applied)
	base := n.core.SnapshotMeta(baseIndex)
	meta.ChainHash, _ = n.disk.ChainHash(meta.Index)
	base.ChainHash, _ = n.disk.ChainHash(base.Index)
	n.disk.saveSnapshot(meta, base, n.value, n.tampered)
	n.core.SnapshotSaved(meta, base.Index)
	c.logf("%s takes a snapshot at %s with %s, and compacts its log up to %d",
		n.name, positionText(meta.Index, meta.Term), membershipText(&meta.Membership), base.Index)
}
