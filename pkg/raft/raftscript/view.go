package raftscript

import (
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// View is a copy of a cluster's state.
type View struct {
	Millis  int          `json:"millis"`
	Members []MemberView `json:"members"`
	// QuietHeartbeats is set while heartbeats produce no events.
	QuietHeartbeats bool `json:"quietHeartbeats,omitempty"`
}

// Down is the role of a member that doesn't run.
const Down = "Down"

// MemberView is one member's state. For a member that is down, it describes the disk.
type MemberView struct {
	Name  string    `json:"name"`
	Role  string    `json:"role"`
	Term  raft.Term `json:"term"`
	Vote  string    `json:"vote,omitempty"`
	Value string    `json:"value,omitempty"`
	// Side identifies the member's side of a partition: it is the index in Members of the first member that it
	// can reach.
	Side     int  `json:"side"`
	SlowDisk bool `json:"slowDisk,omitempty"`
	// TimeoutMillis is the election timeout, or 0 if no election timer runs.
	TimeoutMillis int `json:"timeoutMillis"`
	// LeftMillis is the time until that timeout.
	LeftMillis int `json:"leftMillis"`
	// Log omits entry 1, the first membership.
	Log []EntryView `json:"log"`
}

// EntryView is one log entry. Command is empty unless a client wrote it.
type EntryView struct {
	Index     raft.Index `json:"index"`
	Term      raft.Term  `json:"term"`
	Command   string     `json:"command,omitempty"`
	Saved     bool       `json:"saved,omitempty"`
	Committed bool       `json:"committed,omitempty"`
}

// View returns the current state. It needs a cluster step first.
func (r *Runner) View() (View, error) {
	c := r.cluster
	v := View{Millis: c.millis, QuietHeartbeats: c.quiet[raft.KindHeartbeat]}
	for _, n := range c.nodes {
		m, err := c.viewOf(n)
		if err != nil {
			return View{}, fmt.Errorf("log of %s: %w", n.name, err)
		}
		v.Members = append(v.Members, m)
	}
	return v, nil
}

func (c *Cluster) viewOf(n *node) (m MemberView, err error) {
	m = MemberView{Name: n.name, Role: Down, Term: n.disk.hardState.Term, SlowDisk: n.slowDisk, Log: []EntryView{}}
	m.Side = slices.IndexFunc(c.nodes, func(to *node) bool { return !c.cutLinks[[2]raft.MemberID{n.id, to.id}] })
	vote := n.disk.hardState.Vote
	entries := n.disk.entries
	committed := n.applied
	if n.core != nil {
		s := n.core.Status()
		m.Role = s.Role.String()
		m.Term = s.Term
		m.Value = n.value
		vote = s.Vote
		committed = s.Committed
		if s.Role != raft.Leader {
			m.TimeoutMillis = s.TimeoutTicks * TickMillis
			m.LeftMillis = max(s.TimeoutTicks-s.ElapsedTicks, 0) * TickMillis
		}
		if entries, err = n.core.Entries(s.Base+1, s.Last+1); err != nil {
			return m, err
		}
	}
	if vote != raft.NoMember {
		m.Vote = c.nameOf(vote)
	}
	for _, e := range entries {
		if e.Index > 1 {
			m.Log = append(m.Log, EntryView{
				Index: e.Index, Term: e.Term, Command: commandText(e.Data),
				Saved: n.disk.hasEntry(e.Index, e.Term), Committed: e.Index <= committed,
			})
		}
	}
	return m, nil
}
