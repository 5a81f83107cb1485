package cluster

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file checks the preconditions of membership changes, campaigns and leadership transfers. Breaking one
// need not lose data: promoting a learner that lags, for example, only stalls commits. The other checks could
// miss such a bug, so these rules are checked directly.
//
// The checks run after each step, in which node n has handled a batch of events. disk is the oracle's own record
// of the data that n has saved and sent.

// maxPromotionLag is how many entries a learner may lack when it is promoted to voter.
const maxPromotionLag = 256

// checkMembershipChange checks a configuration that a leader has just appended. The leader must have committed
// an entry of its term, and new voters must have nearly caught up.
func (o *oracle) checkMembershipChange(n *node, disk *shadowDisk, e *raft.Entry) {
	s := n.loop.Status()
	// The node may have been deposed since it appended e. Its status then no longer shows what it knew as the
	// leader.
	if s.Role != raft.Leader || s.Term != e.Term {
		return
	}
	lead := o.byTerm[e.Term]
	// The oracle learns of a leader from its messages and commits, and may not have seen this one yet.
	if lead == nil {
		lead = &leadership{term: e.Term, leader: n.id}
	}
	if t, ok := o.leaderEntryTerm(lead, disk, s.Committed); ok && t != e.Term {
		o.w.fail("%v changes the membership by entry %s, and has committed no entry of its term",
			n, positionText(e.Index, e.Term))
	}
	// Only a joint configuration adds voters. Its Voters are the new set, and Outgoing is the old set.
	if !e.Membership.IsJoint() {
		return
	}
	for _, id := range e.Membership.Voters {
		if slices.Contains(e.Membership.Outgoing, id) {
			continue
		}
		// In a short log, even a learner without entries is within maxPromotionLag. But that learner has never
		// matched the leader's log, so it must not be promoted either.
		if lastIndex := o.disks[id].lastIndexWithLost(); lastIndex == 0 || lastIndex+maxPromotionLag < e.Index-1 {
			o.w.fail("%v makes %s a voter by entry %s, whose log ends with %d",
				n, memberText(id), positionText(e.Index, e.Term), lastIndex)
		}
	}
}

// lastIndexWithLost returns the log's last index, counting entries that a disk fault has since removed. A
// leader acts on acknowledgements: if a member acknowledged entry 90 and then lost entries 81 to 90, the leader
// is right to assume 90 until it learns of the loss.
func (s *shadowDisk) lastIndexWithLost() raft.Index {
	longest := s.last()
	for former := s.beforeLoss; former != nil; former = former.beforeLoss {
		longest = max(longest, former.last())
	}
	return longest
}

// recordVoteRejection records m for checkCandidacy if m rejects a candidate with a stale log.
func (s *shadowDisk) recordVoteRejection(m *raft.Message) {
	if m.Reason != raft.ReasonLogBehind {
		return
	}
	s.rejectedStaleLog = true
	s.heardLeaderSinceRejection = false
}

// recordReceived records m for checkCandidacy if a leader of the node's term, or of a later one, sent it.
func (o *oracle) recordReceived(n *node, m *raft.Message) {
	disk := o.disks[n.id]
	if !disk.rejectedStaleLog {
		return
	}
	isFromLeader := m.Kind == raft.KindAppendEntries || m.Kind == raft.KindHeartbeat || m.Kind == raft.KindInstallSnapshot
	if isFromLeader && m.Term >= n.loop.Status().Term {
		disk.heardLeaderSinceRejection = true
	}
}

// checkCandidacy checks that a node may campaign. That is allowed in two cases:
//   - It is a voter in any configuration on its disk, or in the active one. Older configurations count, because
//     a leader that appended its own removal and was then deposed may have the only complete log.
//   - It is a learner that has refused its vote to a candidate with a stale log, and hasn't accepted a leader
//     since. The candidate's log may hold an uncommitted promotion of the learner. The candidate may then need a
//     vote that it can never get, and only the learner, with its newer log, can win the election.
func (o *oracle) checkCandidacy(n *node, disk *shadowDisk) {
	for i := range disk.memberships {
		if disk.memberships[i].Membership.IsVoter(n.id) {
			return
		}
	}
	active := n.loop.Membership()
	isLearnerWithNewerLog := disk.rejectedStaleLog && slices.Contains(active.Membership.Learners, n.id)
	if !active.Membership.IsVoter(n.id) && !isLearnerWithNewerLog {
		o.w.fail("%v stands for election, and has a vote in no configuration of its log", n)
	}
}

// checkTransfer checks a TimeoutNow message. The target of a leadership transfer must have every entry that the
// leader had written or sent by its previous step.
func (o *oracle) checkTransfer(n *node, disk *shadowDisk, m *raft.Message) {
	// prevLastIndex is a position in this leader's log only if the node already led this term at its previous
	// step.
	if to := o.disks[m.To]; disk.prevLeaderTerm == m.Term && to.lastIndexWithLost() < disk.prevLastIndex {
		o.w.fail("%v hands over to %s, whose log ends with %d, its own with %d",
			n, memberText(m.To), to.lastIndexWithLost(), disk.prevLastIndex)
	}
}

// recordStep saves a node's configuration and log position for the checks of its next step.
func (o *oracle) recordStep(n *node, disk *shadowDisk) {
	disk.prevMembership = n.loop.Membership()
	disk.prevLastIndex = disk.lastPlanned()
	disk.prevLeaderTerm = 0
	if lead := o.lastLeadership(n.id); lead != nil {
		disk.prevLeaderTerm = lead.term
		disk.prevLastIndex = max(disk.prevLastIndex, raft.Index(len(lead.log)))
	}
}
