package raft

import (
	"errors"
	"fmt"
)

// State is the content of a member's storage at startup. The storage verifies it while
// opening, and New trusts it.
type State struct {
	HardState HardState
	// Snapshot describes the newest snapshot; its Index is 0 when there is
	// none.
	Snapshot SnapshotMeta
	// Base is the index of the last entry that was compacted away, 0 when the
	// log is complete. The log holds the entries after Base up to Last; Last
	// equals Base when it is empty.
	Base Index
	Last Index
	// Terms gives the term of every index from Base to Last, inclusive.
	Terms []TermRun
	// Memberships are the configurations in the log, oldest first. If Base isn't 0, the
	// first is the one that was active at Base.
	Memberships []MembershipAt
	// Faulty is set if the storage has lost entries that it had acknowledged. Watermark is
	// then the last entry that it is known to have held, and zero otherwise. The remaining
	// log may be a prefix of the lost one, or an older log. fault.go describes the recovery.
	Faulty    bool
	Watermark LogPosition
}

// validate returns an error if no correct member could have stored this state.
func (s *State) validate() error {
	for _, m := range s.Memberships {
		if err := m.Membership.Validate(); err != nil {
			return fmt.Errorf("configuration at index %d: %w", m.Index, err)
		}
	}
	var last Term
	if n := len(s.Terms); n > 0 {
		last = s.Terms[n-1].Term
	}
	switch {
	case s.Base > s.Last:
		return fmt.Errorf("the log begins after %d and ends at %d", s.Base, s.Last)
	case s.Snapshot.Index < s.Base || s.Snapshot.Index > s.Last:
		return fmt.Errorf("the newest snapshot is at %d, the log begins after %d and ends at %d",
			s.Snapshot.Index, s.Base, s.Last)
	case last > s.HardState.Term:
		return fmt.Errorf("the log ends with term %d, the member is in term %d", last, s.HardState.Term)
	case s.Faulty && s.Watermark.Term > s.HardState.Term:
		return fmt.Errorf("the watermark is of term %d, the member is in term %d", s.Watermark.Term, s.HardState.Term)
	default:
		return nil
	}
}

// LogPosition is where a log ends: its last entry's index and term.
type LogPosition struct {
	Index Index
	Term  Term
}

// UpToDate reports whether a log that ends at p is at least as up to date as a log that ends at q (section
// 5.4.1). The later last term wins. If the terms are equal, the longer log wins.
func (p LogPosition) UpToDate(q LogPosition) bool {
	return p.Term > q.Term || (p.Term == q.Term && p.Index >= q.Index)
}

// TermRun means that the entries from First on, up to the next run, are of Term.
type TermRun struct {
	Term  Term
	First Index
}

// MembershipAt is a configuration and the index of the entry that holds it.
type MembershipAt struct {
	Index      Index
	Membership Membership
}

// ErrCompacted means that a LogReader no longer has the entry lo. The storage has saved a
// snapshot and compacted the log, but the driver hasn't called SnapshotSaved yet.
var ErrCompacted = errors.New("the requested log entry was compacted")

// LogReader reads entries that have left the core's memory. They are durable,
// and the core never asks for an index that a pending Write may still change.
type LogReader interface {
	// Entries returns the entries in [lo, hi), up to a total of maxBytes, but at least one.
	// Any error other than ErrCompacted stops the member.
	Entries(lo, hi Index, maxBytes int) ([]Entry, error)
}
