package raftscript

import (
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file simulates a script's clients. After "propose A client-1 SET 5", client-1 waits at node A until the
// request is refused, or A applies the entry at its index. The answer goes into the script's transcript.

// Propose submits a client's command to a node.
func (c *Cluster) Propose(name, client, command string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	if n.core == nil {
		return fmt.Errorf("%s does not run", name)
	}
	c.emit(Event{Kind: Asked, Node: name, Peer: client, Text: command})
	c.logf("%s asks %s: %s", client, name, command)
	n.core.Propose(raft.Proposal{ID: c.addWaiter(n, client), Data: []byte(command)})
	return nil
}

// Read asks a node for a read barrier on behalf of a client.
func (c *Cluster) Read(name, client string) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	if n.core == nil {
		return fmt.Errorf("%s does not run", name)
	}
	c.logf("a client asks %s for a fresh read", name)
	n.core.ReadIndex(c.addWaiter(n, client))
	return nil
}

// addWaiter registers a client's request with a node, and returns the request's ID.
func (c *Cluster) addWaiter(n *node, client string) raft.RequestID {
	c.requestCount++
	id := raft.RequestID{Boot: uint64(n.id), Sequence: c.requestCount}
	n.waiting = append(n.waiting, waiter{client: client, id: id})
	delete(n.outcomes, client)
	return id
}

// handleResult handles the leader's result for a client's request. It replies at once after a rejection or a
// leadership transfer. Otherwise the client waits until its entry is applied.
func (c *Cluster) handleResult(n *node, result raft.ProposalResult) {
	i := slices.IndexFunc(n.waiting, func(w waiter) bool { return w.id == result.ID })
	if i < 0 {
		return
	}
	w := &n.waiting[i]
	if result.Reason != raft.ReasonNone {
		c.replyToClient(n, w.client, "refused, "+result.Reason.String())
		n.waiting = slices.Delete(n.waiting, i, i+1)
		return
	}
	// A success without an entry is the result of a leadership transfer.
	if result.Index == 0 {
		c.replyToClient(n, w.client, fmt.Sprintf("handed over to term %d", result.Term))
		n.waiting = slices.Delete(n.waiting, i, i+1)
		return
	}
	w.index = result.Index
	w.term = result.Term
	leader, _ := n.core.Leader()
	c.logf("%s's change is entry %d of term %d in the log of %s, uncommitted", w.client, w.index, w.term, c.nameOf(leader))
}

// answerWaiters replies to the clients that wait for the index of an applied entry, and removes them.
func (c *Cluster) answerWaiters(n *node, e *raft.Entry) {
	n.waiting = slices.DeleteFunc(n.waiting, func(w waiter) bool {
		if w.index != e.Index {
			return false
		}
		if w.term == e.Term {
			c.replyToClient(n, w.client, "done")
		} else {
			c.replyToClient(n, w.client, "not done, another entry took its place")
		}
		return true
	})
}

// resolveRead replies to the client that requested a read barrier.
func (c *Cluster) resolveRead(n *node, read raft.ReadResult) {
	i := slices.IndexFunc(n.waiting, func(w waiter) bool { return w.id == read.ID })
	if i < 0 {
		return
	}
	client := n.waiting[i].client
	n.waiting = slices.Delete(n.waiting, i, i+1)
	if read.Reason != raft.ReasonNone {
		c.replyToClient(n, client, "refused, "+read.Reason.String())
		return
	}
	c.replyToClient(n, client, fmt.Sprintf("read at index %d", read.Index))
}

// replyToClient records and reports the outcome of a client's request.
func (c *Cluster) replyToClient(n *node, client, outcome string) {
	n.outcomes[client] = outcome
	c.emit(Event{Kind: Answered, Node: n.name, Peer: client, Text: outcome})
	c.logf("%s answers %s: %s", n.name, client, outcome)
}
