package raftscript

import (
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file simulates state machines that diverge. Each node's state is one string, the register. Nodes compare
// hashes of their states. A node whose state is wrong is parked (quarantined) until a snapshot repairs it.

// reportHash passes a node's state hash to its core at every multiple of hashEvery. The register's value serves
// as the hash.
func (c *Cluster) reportHash(n *node) {
	if c.hashEvery == 0 || n.applied%c.hashEvery != 0 {
		return
	}
	s := raft.StateHash{Index: n.applied}
	copy(s.Sum[:], n.value)
	n.core.StateHashed(s)
}

// hashText formats a state hash as the register value that it contains.
func hashText(s *raft.StateHash) string {
	value := string(s.Sum[:])
	for len(value) > 0 && value[len(value)-1] == 0 {
		value = value[:len(value)-1]
	}
	if value == "" {
		value = "none"
	}
	return fmt.Sprintf("%s at %d", value, s.Index)
}

// tamper changes a node's register without a log entry, to simulate a diverged state.
func (c *Cluster) tamper(n *node, args []string) error {
	if n.core == nil {
		return fmt.Errorf("%s does not run", n.name)
	}
	if args[0] == n.value {
		return errors.New("that is its value")
	}
	n.value = args[0]
	n.tampered = true
	c.logf("the value of %s turns into %s", n.name, n.value)
	return nil
}

// markStuck simulates a state machine that can't apply further entries.
func (c *Cluster) markStuck(n *node, _ []string) error {
	if n.core == nil {
		return fmt.Errorf("%s does not run", n.name)
	}
	c.logf("the state of %s can't follow the log any further", n.name)
	n.core.StateStuck()
	c.recordRole(n)
	return nil
}

// parkedText formats the part of a heartbeat reply that says whether the follower is parked, and which snapshot
// it wants.
func parkedText(m *raft.Message) string {
	switch {
	case !m.Parked:
		return ""
	case m.LogIndex == 0:
		return ", parked"
	default:
		return fmt.Sprintf(", parked: the right value is %s, a snapshot at %d or later is wanted",
			hashText(&m.State), m.LogIndex)
	}
}
