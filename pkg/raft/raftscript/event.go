package raftscript

import "github.com/conclave-dev/conclave/pkg/raft"

// EventKind says what happened, and which fields of an Event are set.
type EventKind int

// The kinds are in causal order: within a round, an event can cause the kinds that are listed after it. Each
// comment names the fields that are set.
const (
	Started     EventKind = iota // Node, Term
	Elected                      // Node, Term; the election itself has no events
	Crashed                      // Node
	Partitioned                  // Text lists the sides
	Healed                       // no fields
	DiskChanged                  // Node; Text is slow or fast
	Asked                        // Node; Peer is the client and Text its command
	RoleChanged                  // Node, Role, Term
	Followed                     // Node, Term; Peer is the leader
	Saved                        // Node, Write
	Applied                      // Node, Entry
	Answered                     // Node; Peer is the client and Text the outcome
	Sent                         // Node, Peer, Message, Lost; not for quiet kinds of message
	RoundEnded                   // ends a tick, a round of processing or a step
	Delivered                    // ends a round of deliveries
)

// Event is one thing that happened in a Cluster.
type Event struct {
	Kind       EventKind
	Node, Peer string
	Text       string
	Role       raft.Role
	Term       raft.Term
	Write      *raft.Write
	Entry      *raft.Entry
	Message    *raft.Message
	Lost       bool
}

// Node exports the node type for package rafttest.
type Node = node

func (c *Cluster) emit(e Event) {
	if c.observe != nil {
		c.observe(e)
	}
}
