package raft

import "slices"

// A client that gets no answer repeats its command at another member. On a slow link, each copy in the log would delay
// all later commands again. So the leader refuses a copy while it is still replicating the original. Two callers may
// also propose equal commands on purpose, which is why the leader refuses only after replication has proved slow.

// largeEntryBytes is the size from which the leader looks for copies of a command.
const largeEntryBytes = 256 << 10

// recordIfLarge adds the leader's new entry to r.largeAppends if it is large.
func (r *Raft) recordIfLarge(e *Entry) {
	if len(e.Data) < largeEntryBytes {
		return
	}
	r.largeAppends = slices.DeleteFunc(r.largeAppends, r.isCommitted)
	r.largeAppends = append(r.largeAppends, appendTime{index: e.Index, tick: r.ticks})
}

func (r *Raft) isCommitted(appended appendTime) bool { return appended.index <= r.log.committed }

// repeatsSlowEntry reports whether another proposal has brought the same large command, and that entry has been
// uncommitted for an election timeout.
func (r *Raft) repeatsSlowEntry(p *Proposal) bool {
	if len(p.Data) < largeEntryBytes {
		return false
	}
	for _, appended := range r.largeAppends {
		isRecent := r.ticks-appended.tick < uint64(r.config.ElectionTicksMin)
		if isRecent || r.isCommitted(appended) {
			continue
		}
		e := r.log.tail.at(appended.index)
		// A member that resends its own proposal after a loss would answer a rejection with yet another copy.
		isResent := e.Origin.Member == p.Origin.Member && e.Origin.Boot == p.Origin.Boot &&
			e.Origin.Sequence == p.Origin.Sequence
		if !isResent && slices.Equal(e.Data, p.Data) {
			return true
		}
	}
	return false
}
