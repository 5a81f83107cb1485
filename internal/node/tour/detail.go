package tour

import (
	"slices"

	"github.com/conclave-dev/conclave/internal/raftscript"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// isDetail reports whether an event of the simulated Raft cluster is minor: a pre-vote, a follower's disk write,
// or about the no-op entry that starts a term. The tour's page shows those only on request. view is the state
// after the event.
func isDetail(e raftscript.Event, view raftscript.View) bool {
	member := memberOf(view, e.Node)
	isCommand := func(entry raft.Entry) bool { return entry.Kind == raft.EntryCommand }
	isNoOp := func(index raft.Index) bool {
		return !slices.ContainsFunc(member.Log, func(entry raftscript.EntryView) bool {
			return entry.Index == index && entry.Command != ""
		})
	}
	switch e.Kind {
	case raftscript.Saved:
		// A disk write matters if a leader appends a client's command, or if it truncates the log.
		appended := member.Role == raft.Leader.String() && slices.ContainsFunc(e.Write.Entries, isCommand)
		return !appended && e.Write.TruncateFrom == 0
	case raftscript.Applied:
		return !isCommand(*e.Entry)
	case raftscript.Sent:
		switch m := e.Message; m.Kind {
		case raft.KindPreVote, raft.KindPreVoteReply:
			return true
		case raft.KindAppendEntries:
			// The message carries only no-ops, or is empty and announces the commit of a no-op.
			return !slices.ContainsFunc(m.Entries, isCommand) && (len(m.Entries) > 0 || isNoOp(m.Commit))
		case raft.KindAppendEntriesReply:
			return !m.Reject && isNoOp(m.LogIndex)
		default:
			return false
		}
	default:
		return false
	}
}

// memberOf returns the state of a member, or the zero value.
func memberOf(v raftscript.View, name string) raftscript.MemberView {
	if i := slices.IndexFunc(v.Members, func(m raftscript.MemberView) bool { return m.Name == name }); i >= 0 {
		return v.Members[i]
	}
	return raftscript.MemberView{}
}
