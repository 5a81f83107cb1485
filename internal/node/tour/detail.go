package tour

import (
	"slices"

	"github.com/conclave-dev/conclave/internal/raftscript"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// isDetail reports whether an event is a pre-vote, a follower's disk write, or about a no-op.
// The page shows those only on request. v is the state after the event.
func isDetail(e raftscript.Event, v raftscript.View) bool {
	member := memberOf(v, e.Node)
	isCommand := func(entry raft.Entry) bool { return entry.Kind == raft.EntryCommand }
	isNoOp := func(index raft.Index) bool {
		return !slices.ContainsFunc(member.Log, func(entry raftscript.EntryView) bool {
			return entry.Index == index && entry.Command != ""
		})
	}
	switch e.Kind {
	case raftscript.Saved:
		appended := member.Role == raft.Leader.String() && slices.ContainsFunc(e.Write.Entries, isCommand)
		return !appended && e.Write.TruncateFrom == 0
	case raftscript.Applied:
		return !isCommand(*e.Entry)
	case raftscript.Sent:
		switch m := e.Message; m.Kind {
		case raft.KindPreVote, raft.KindPreVoteReply:
			return true
		case raft.KindAppendEntries:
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
