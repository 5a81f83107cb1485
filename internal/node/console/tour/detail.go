package tour

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/raftscript"
)

// isDetail reports whether an event of the simulated Raft cluster is minor: a pre-vote, a follower's disk write,
// or about the no-op entry that starts a term. The tour's page shows those only on request. view is the state
// after the event.
func isDetail(e raftscript.Event, view raftscript.View) bool {
	member := memberOf(view, e.Node)
	switch e.Kind {
	case raftscript.Saved:
		leaderAppendsCommand := member.Role == raft.Leader.String() && slices.ContainsFunc(e.Write.Entries, isCommand)
		truncatesLog := e.Write.TruncateFrom != 0
		return !leaderAppendsCommand && !truncatesLog
	case raftscript.Applied:
		return !isCommand(*e.Entry)
	case raftscript.Sent:
		return isDetailMessage(e.Message, member)
	default:
		return false
	}
}

// isDetailMessage reports whether a message belongs to a pre-vote, or to the replication of a no-op.
func isDetailMessage(m *raft.Message, sender raftscript.MemberView) bool {
	switch m.Kind {
	case raft.KindPreVote, raft.KindPreVoteReply:
		return true
	case raft.KindAppendEntries:
		if len(m.Entries) == 0 {
			return !hasCommandAt(sender, m.Commit) // The message only announces a commit.
		}
		return !slices.ContainsFunc(m.Entries, isCommand)
	case raft.KindAppendEntriesReply:
		return !m.Reject && !hasCommandAt(sender, m.LogIndex)
	default:
		return false
	}
}

func isCommand(entry raft.Entry) bool { return entry.Kind == raft.EntryCommand }

// hasCommandAt reports whether a member's log has a client's command at index.
func hasCommandAt(member raftscript.MemberView, index raft.Index) bool {
	return slices.ContainsFunc(member.Log, func(entry raftscript.EntryView) bool {
		return entry.Index == index && entry.Command != ""
	})
}

// memberOf returns the state of a member, or the zero value.
func memberOf(v raftscript.View, name string) raftscript.MemberView {
	if i := slices.IndexFunc(v.Members, func(m raftscript.MemberView) bool { return m.Name == name }); i >= 0 {
		return v.Members[i]
	}
	return raftscript.MemberView{}
}
