package node

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// logStartupProblems logs the problems of the data directory and the settings that waiting won't solve.
func (n *node) logStartupProblems() {
	space := n.log.Space()
	headroom, _ := n.log.Headroom()
	// A volume with enough bytes may lack inodes. The log reports that itself.
	if space != raft.SpacePlenty && headroom < 0 {
		n.options.Logger.Warn("the volume's free space is below the reserve; enlarge the volume, or writes will fail",
			"dir", n.options.DataDir, "missing_bytes", -headroom)
	}
	if state := n.log.State(); state.Faulty {
		n.options.Logger.Error("the log is corrupt", "remedy", lostLogReason(state, n.self.ID))
	}
	if warning := n.plaintextWarning(); warning != "" {
		n.options.Logger.Warn("ports without TLS", "detail", warning)
	}
	n.logClusterProblems()
}

// isFaultySoleVoter reports whether the log has lost entries, and names no other voter that could resend them.
func isFaultySoleVoter(state raft.State, self raft.MemberID) bool {
	if !state.Faulty || len(state.Memberships) == 0 {
		return false
	}
	last := state.Memberships[len(state.Memberships)-1].Membership
	return !last.IsJoint() && slices.Equal(last.Voters, []raft.MemberID{self})
}

// lostLogReason returns why a member with a corrupt log isn't ready, and the remedy.
func lostLogReason(state raft.State, self raft.MemberID) string {
	const cause = "the disk lost acknowledged log entries"
	const waiting = cause + "; waiting for a leader to resend them"
	switch {
	case isFaultySoleVoter(state, self):
		return cause + ", and the remaining log names no other voter that could resend them. If there is none, " +
			"restore a backup, or stop the node and run `node recover` to keep the remaining entries"
	case len(state.Memberships) == 0:
		return waiting + ". If this was the only member, no leader will come: restore a backup"
	}
	return waiting
}
