package raft

import "slices"

// Propose asks to append commands to the replicated log. A later Ready's Results answers
// each one; see ProposalResult. A follower forwards the proposals to its leader, and that
// answer may be lost.
//
// A proposal can enter the log only in the current term. If it hasn't been applied when an
// entry of a later term is, it never will be. IDs must increase from call to call.
func (r *Raft) Propose(proposals ...Proposal) {
	switch {
	case r.role == Leader && !r.isMember(r.id):
		// A removed leader leads until its removal is committed, and would never learn the outcome of later
		// entries.
		r.out.results = append(r.out.results, refuseAll(proposals, ReasonNotMember)...)
	case r.role == Leader:
		r.out.results = append(r.out.results, r.appendProposals(proposals)...)
	case r.leader == NoMember:
		r.out.results = append(r.out.results, refuseAll(proposals, ReasonNoLeader)...)
	default:
		r.forwardProposals(proposals)
	}
}

// forwardProposals sends proposals to the leader in batches of up to MaxAppendBytes, each with at least one
// proposal.
func (r *Raft) forwardProposals(proposals []Proposal) {
	for len(proposals) > 0 {
		n, bytes := 0, 0
		for n < len(proposals) {
			bytes += len(proposals[n].Data) + entryOverheadBytes
			if n > 0 && bytes > r.config.MaxAppendBytes {
				break
			}
			n++
		}
		r.send(Message{Kind: KindPropose, To: r.leader, Proposals: slices.Clone(proposals[:n])})
		proposals = proposals[n:]
	}
}

// appendProposals appends commands to the leader's log. For each proposal it returns the position in the log, or
// the reason for a rejection.
func (r *Raft) appendProposals(proposals []Proposal) []ProposalResult {
	results := make([]ProposalResult, len(proposals))
	for i, p := range proposals {
		results[i] = ProposalResult{ID: p.ID}
		switch {
		case r.role != Leader:
			results[i].Reason = ReasonNotLeader
		case r.transfer != nil:
			results[i].Reason = ReasonTransferring
		case len(p.Data) > r.config.MaxCommandBytes:
			results[i].Reason = ReasonTooLarge
		case r.reclaiming && !r.hasSpace(p.FreesSpace):
			// The driver is freeing disk space, so the proposer should retry.
			results[i].Reason = ReasonNotReady
		case !r.hasSpace(p.FreesSpace):
			results[i].Reason = ReasonDiskFull
		case r.uncommittedBytes > 0 && r.uncommittedBytes+len(p.Data) > r.config.MaxUncommittedBytes:
			results[i].Reason = ReasonOverloaded
		case r.log.exceedsCache(r.config.MaxUncommittedBytes):
			// The local disk is slow. Followers can commit entries without it, but they stay in memory until it
			// has written them.
			results[i].Reason = ReasonOverloaded
		case r.repeatsSlowEntry(&p):
			results[i].Reason = ReasonOverloaded
		default:
			e := r.appendEntry(Entry{Kind: EntryCommand, Data: p.Data, Origin: p.Origin})
			r.recordIfLarge(&e)
			results[i].Index = e.Index
			results[i].Term = e.Term
			r.out.announceEntries = true
		}
	}
	return results
}

// forwarder records the last proposal that a leader has seen from one member, to detect duplicates.
type forwarder struct {
	member MemberID
	last   RequestID
}

// maxForwarders limits how many members a leader accepts proposals from in one term. It allows for the current
// members and some that were removed.
const maxForwarders = 4 * maxMembers

// handlePropose handles proposals that another member has forwarded.
//
// They are addressed to the leader of one term and can enter the log only in that term, so the sender knows when
// a retry is safe. Within the term, the leader drops duplicate and overtaken messages, which makes its rejections
// final. ReasonNotLeader is the exception: it may be the reply to a duplicate of a proposal that this member
// appended before it stepped down.
func (r *Raft) handlePropose(m *Message) {
	reply := Message{Kind: KindProposeReply, To: m.From}
	if r.role != Leader || r.term != m.Term {
		reply.Results = refuseAll(m.Proposals, ReasonNotLeader)
		r.send(reply)
		return
	}
	if isNew := r.recordIfNew(m); !isNew {
		return
	}
	if r.isMember(m.From) {
		reply.Results = r.appendProposals(m.Proposals)
	} else {
		// A removed member stops receiving entries, so it might never learn the outcome.
		reply.Results = refuseAll(m.Proposals, ReasonNotMember)
	}
	r.send(reply)
}

// refuseAll returns results that refuse all proposals for one reason.
func refuseAll(proposals []Proposal, reason Reason) []ProposalResult {
	results := make([]ProposalResult, len(proposals))
	for i := range proposals {
		results[i] = ProposalResult{ID: proposals[i].ID, Reason: reason}
	}
	return results
}

// isMember reports whether id is a voter or learner in the active configuration.
func (r *Raft) isMember(id MemberID) bool {
	_, ok := r.membership().Member(id)
	return ok
}

// recordIfNew reports whether m's proposals are newer than all earlier ones from its sender, and if so records
// the last ID. It relies on increasing IDs. It also returns false for a new sender beyond maxForwarders.
func (r *Raft) recordIfNew(m *Message) bool {
	if len(m.Proposals) == 0 {
		return false
	}
	first := m.Proposals[0].ID
	last := m.Proposals[len(m.Proposals)-1].ID
	for i := range r.forwarders {
		f := &r.forwarders[i]
		if f.member != m.From {
			continue
		}
		if first.Boot < f.last.Boot || (first.Boot == f.last.Boot && first.Sequence <= f.last.Sequence) {
			return false
		}
		f.last = last
		return true
	}
	if len(r.forwarders) == maxForwarders {
		return false
	}
	r.forwarders = append(r.forwarders, forwarder{member: m.From, last: last})
	return true
}
