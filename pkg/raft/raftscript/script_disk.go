package raftscript

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file implements the script commands that simulate disk faults, such as "damage A 5". Each method gets the
// node that the command names, and the remaining arguments.

// requireStopped returns an error if the node is running.
func requireStopped(n *node) error {
	if n.core != nil {
		return fmt.Errorf("%s runs", n.name)
	}
	return nil
}

// corruptLog makes a stopped node's disk lose its log from the index in args[0] on.
func (c *Cluster) corruptLog(n *node, args []string) error {
	v, err := strconv.ParseUint(args[0], 10, 64)
	first := raft.Index(v)
	if err != nil || first <= n.disk.base.Index || first > n.disk.last() {
		return fmt.Errorf("there is no entry %q on the disk of %s", args[0], n.name)
	}
	if err := requireStopped(n); err != nil {
		return err
	}
	rest := *n.disk
	rest.entries = slices.Clone(rest.entries[:first-rest.base.Index-1])
	n.disk.replaceLog(rest)
	c.logf("the disk of %s loses the log from entry %d on", n.name, first)
	return nil
}

// backUpDisk saves a copy of a node's disk for rollBack.
func (c *Cluster) backUpDisk(n *node, _ []string) error {
	backup := *n.disk
	backup.entries = slices.Clone(backup.entries)
	n.disk.backup = &backup
	return nil
}

// rollBack restores the log that backUpDisk saved.
func (c *Cluster) rollBack(n *node, _ []string) error {
	if n.disk.backup == nil {
		return fmt.Errorf("the disk of %s was not kept", n.name)
	}
	if err := requireStopped(n); err != nil {
		return err
	}
	rest := *n.disk.backup
	rest.entries = slices.Clone(rest.entries)
	n.disk.replaceLog(rest)
	end := n.disk.end()
	c.logf("the disk of %s comes back with an older log, which ends with %s", n.name, positionText(end.Index, end.Term))
	return nil
}

// setSpace sets the level of free space on a node's disk.
func (c *Cluster) setSpace(n *node, args []string) error {
	for _, space := range []raft.Space{raft.SpacePlenty, raft.SpaceLow, raft.SpaceFull} {
		if space.String() != args[0] {
			continue
		}
		n.disk.space = space
		if n.core != nil {
			n.core.SetSpace(space)
		}
		c.logf("the room on the disk of %s: %s", n.name, space)
		return nil
	}
	return fmt.Errorf("unknown word %q", args[0])
}

// problemsText lists the problems with a node's disk or state that its core reports.
func problemsText(s *raft.Status) string {
	var all []string
	if s.Faulty {
		all = append(all, "lost the log up to "+positionText(s.Watermark.Index, s.Watermark.Term))
	}
	if s.Space != raft.SpacePlenty {
		all = append(all, "room on disk "+s.Space.String())
	}
	if s.Stalled {
		all = append(all, "disk stalled")
	}
	if s.Parked != raft.ParkNone {
		all = append(all, "parked: "+s.Parked.String())
	}
	if s.Disagreement != 0 {
		all = append(all, fmt.Sprintf("states differ at %d", s.Disagreement))
	}
	return strings.Join(all, ", ")
}
