package replica

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// A forwarded proposal without a reply may still be crossing a slow link, and the leader would append and replicate
// each copy. So a follower sends it again only on evidence of a loss. Proposals and their replies travel in order, so
// a reply to a later request is such evidence.
//
// There may be no later proposal, so the follower sends a probe: an empty proposal for the leader of term 0. A member
// of any version refuses it at once. A network that reorders messages can only cause a needless copy.

const (
	// resendTicks is the least time between a lost attempt and the next one. A full queue may have dropped the
	// proposal, and needs time to drain.
	resendTicks = 100
	// probeAfterTicks is how long a proposal waits for its reply before the probes start.
	probeAfterTicks = resendTicks / 2
	// resendScanTicks is the interval between scans for missing replies, and so between probes.
	resendScanTicks = resendTicks / 10
)

// recordReply records that a leader has replied to an attempt or a probe.
func (l *Loop) recordReply(id raft.RequestID) {
	if l.isOwnID(id) {
		l.proposals.newestReply = max(l.proposals.newestReply, id.Sequence)
	}
}

// isLost reports whether a proposal has no reply, although a later request has one.
func (p *proposals) isLost(prop *proposal) bool {
	return prop.state == proposalSent && prop.attempt.Sequence < p.newestReply
}

// needsProbe reports whether a proposal's reply is overdue, and may be either late or lost.
func (p *proposals) needsProbe(prop *proposal) bool {
	isOverdue := prop.state == proposalSent && p.ticks-prop.attemptTick >= probeAfterTicks
	return isOverdue && !p.isLost(prop)
}

// takeLost ends the lost attempts that are at least resendTicks old, and returns their proposals. A removed
// member may have no leader to probe, so all its unanswered attempts count as lost.
func (p *proposals) takeLost(isRemoved bool) (retries []*proposal) {
	for _, prop := range p.numbered {
		getsNoReply := p.isLost(prop) || (isRemoved && prop.state == proposalSent)
		if getsNoReply && p.ticks-prop.attemptTick >= resendTicks {
			// Perhaps only the reply was lost, so this attempt may be in the log.
			prop.uncertainTerm = prop.term
			retries = append(retries, p.endAttempt(prop))
		}
	}
	return retries
}

// probeLeaderIfOverdue sends a probe to the leader if any proposal needs one.
func (l *Loop) probeLeaderIfOverdue() {
	self, leader := l.options.Core.ID, l.Leader()
	if leader == raft.NoMember || leader == self {
		return // retryOlderTerms retries what an earlier leader has left unanswered.
	}
	if slices.ContainsFunc(l.proposals.numbered, l.proposals.needsProbe) {
		l.effects.Send = append(l.effects.Send, raft.Message{
			Kind: raft.KindPropose, From: self, To: leader, Term: 0, Proposals: []raft.Proposal{{ID: l.newID()}},
		})
	}
}
