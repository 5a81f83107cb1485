package tour

import (
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/raftscript"
)

// This file words the events of a simulated Raft cluster for the console's tour. In a template, $who stands for
// the acting members and $whom for their peers. [one|many] gives the singular and the plural, to agree with
// $who. sentence.String fills them in.

// describe returns the template of an event's sentence, or "" if it needs no sentence.
// before is the state at the start of the round.
func describe(e raftscript.Event, before raftscript.View) string {
	previous := memberOf(before, e.Node)
	switch e.Kind {
	case raftscript.Started:
		return fmt.Sprintf("$who [starts as a follower|start as followers] in term %d[|, each] with a random election timeout", e.Term)
	case raftscript.Elected:
		return fmt.Sprintf("$who has won an election and leads term %d", e.Term)
	case raftscript.Crashed:
		return "$who crashes and keeps only what is on its disk"
	case raftscript.Partitioned:
		return "the network splits into " + e.Text
	case raftscript.Healed:
		return "the network heals"
	case raftscript.DiskChanged:
		if e.Text == "slow" {
			return "$who's disk slows down, so its writes have to wait"
		}
		return "$who's disk catches up"
	case raftscript.Asked:
		return "$whom sends " + e.Text + " to $who"
	case raftscript.RoleChanged:
		return describeRole(e, previous)
	case raftscript.Followed:
		return fmt.Sprintf("$who [hears|hear] from %s and [follows|follow] it as the leader of term %d", e.Peer, e.Term)
	case raftscript.Saved:
		return describeWrite(e.Write, previous)
	case raftscript.Applied:
		return describeCommit(e.Entry, previous)
	case raftscript.Answered:
		_, words := describeOutcome(e.Text)
		return "$who tells " + e.Peer + " that " + words
	case raftscript.Sent:
		// Putting the requester's name into the template keeps narrate from merging the messages of two
		// candidates or leaders.
		words := describeMessage(e.Message)
		if words.reply {
			return strings.ReplaceAll(words.template, "$whom", e.Peer)
		}
		return e.Node + " " + words.template
	default:
		return ""
	}
}

func describeRole(e raftscript.Event, previous raftscript.MemberView) string {
	switch {
	case e.Role == raft.PreCandidate:
		return "$who [hears|hear] no leader, and [its election timeout runs|their election timeouts run] out"
	case e.Role == raft.Candidate:
		return fmt.Sprintf("$who [becomes a candidate|become candidates] in term %d and [votes for itself|vote for themselves]", e.Term)
	case e.Role == raft.Leader:
		return fmt.Sprintf("$who has a majority of the votes and becomes the leader of term %d", e.Term)
	case e.Term > previous.Term:
		return fmt.Sprintf("$who [sees|see] the higher term %d and [becomes a follower|become followers]", e.Term)
	case previous.Role != raft.Leader.String():
		return "$who [gives|give] up the election and [becomes a follower|become followers]"
	case previous.SlowDisk:
		return "$who can't make progress and steps down"
	default:
		return "$who no longer hears from a majority and steps down"
	}
}

func describeWrite(w *raft.Write, previous raftscript.MemberView) string {
	switch {
	case w.TruncateFrom != 0:
		return fmt.Sprintf("$who [drops its|drop their] uncommitted log from entry %d on and [saves|save] the leader's entries instead", w.TruncateFrom)
	case len(w.Entries) == 0:
		return ""
	case previous.Role != raft.Leader.String():
		return "$who [saves|save] " + describeEntries(w.Entries) + " to disk"
	case len(w.Entries) == 1 && w.Entries[0].Kind == raft.EntryNoOp:
		return "$who opens its term with an empty entry, a no-op"
	default:
		return "$who appends " + describeEntries(w.Entries) + " to its log"
	}
}

func describeCommit(e *raft.Entry, previous raftscript.MemberView) string {
	text := fmt.Sprintf("$who [learns|learn] that entry %d is committed", e.Index)
	if previous.Role == raft.Leader.String() {
		text = fmt.Sprintf("a majority has saved entry %d, so $who commits it", e.Index)
	}
	if e.Kind == raft.EntryCommand {
		text += " and [applies|apply] " + string(e.Data)
	}
	return text
}

// describeOutcome converts the simulator's result of a write to the client's state and a phrase.
func describeOutcome(outcome string) (state, words string) {
	if reason, refused := strings.CutPrefix(outcome, "refused, "); refused {
		return "failed", "its write is refused: " + reason
	}
	switch {
	case outcome == "done":
		return "done", "its write succeeded"
	case strings.HasPrefix(outcome, "not done"):
		return "failed", "its write failed, because another entry took its place"
	default:
		return "unknown", "its write was " + outcome
	}
}

// describeWait returns the sentence for time that has passed. It names the members whose election timeouts
// expire at the next tick, or else the leaders.
func describeWait(millis int, v raftscript.View) string {
	text := fmt.Sprintf("%d ms pass", millis)
	if millis >= 2000 {
		text = fmt.Sprintf("%d seconds pass", millis/1000)
	}
	var due, leaders []string
	for _, m := range v.Members {
		if m.LeftMillis == raftscript.TickMillis {
			due = append(due, m.Name)
		}
		if m.Role == raft.Leader.String() {
			leaders = append(leaders, fmt.Sprintf("%s leads term %d", m.Name, m.Term))
		}
	}
	switch {
	case len(due) > 0:
		return text + ", and the election timeout has almost run out on " + joinNames(due) + "."
	case len(leaders) > 0:
		return text + " while " + joinNames(leaders) + "."
	default:
		return text + " without a leader."
	}
}

// describeEntries returns a phrase for one or more consecutive entries, such as "entries 2 to 4".
func describeEntries(all []raft.Entry) string {
	switch first := all[0]; {
	case len(all) > 1:
		return fmt.Sprintf("entries %d to %d", first.Index, all[len(all)-1].Index)
	case first.Kind == raft.EntryCommand:
		return fmt.Sprintf("entry %d (%s)", first.Index, first.Data)
	default:
		return fmt.Sprintf("entry %d", first.Index)
	}
}

// messageWords describes a message. kind and label are for its animation. A request's template omits the sender.
type messageWords struct {
	kind, label, template string
	reply                 bool
}

func describeMessage(m *raft.Message) messageWords {
	request := func(kind, label, template string) messageWords {
		return messageWords{kind: kind, label: label, template: template}
	}
	reply := func(kind, label, accepted, refused string) messageWords {
		if !m.Reject {
			return messageWords{kind: kind, label: label, template: "$who " + accepted, reply: true}
		}
		if m.Reason != raft.ReasonNone {
			refused += " (" + m.Reason.String() + ")"
		}
		return messageWords{kind: kind, label: "no", template: "$who " + refused, reply: true}
	}
	switch m.Kind {
	case raft.KindPreVote:
		return request("vote", "pre-vote?", fmt.Sprintf("asks $whom whether they would vote for it in term %d", m.Term))
	case raft.KindPreVoteReply:
		return reply("vote", "yes", "[replies|reply] that [it|they] would vote for $whom", "would not vote for $whom")
	case raft.KindRequestVote:
		return request("vote", "vote?", fmt.Sprintf("asks $whom for their votes in term %d", m.Term))
	case raft.KindRequestVoteReply:
		return reply("vote", "vote", "[votes|vote] for $whom and [restarts its timeout|restart their timeouts]",
			"[refuses|refuse] to vote for $whom")
	case raft.KindAppendEntries:
		if len(m.Entries) == 0 && !m.Told {
			return request("log", "check", fmt.Sprintf("asks $whom to confirm entry %d", m.LogIndex))
		}
		if len(m.Entries) == 0 {
			return request("log", "commit", fmt.Sprintf("tells $whom that the log is committed up to entry %d", m.Commit))
		}
		label := fmt.Sprint("entry ", m.Entries[0].Index)
		if len(m.Entries) > 1 {
			label = fmt.Sprint(len(m.Entries), " entries")
		} else if m.Entries[0].Kind == raft.EntryCommand {
			label = string(m.Entries[0].Data)
		}
		return request("log", label, "sends "+describeEntries(m.Entries)+" to $whom")
	case raft.KindAppendEntriesReply:
		return reply("log", "stored", fmt.Sprintf("[confirms|confirm] to $whom that entry %d is on disk", m.LogIndex),
			"[rejects|reject] the request from $whom")
	case raft.KindHeartbeat:
		return request("heartbeat", "beat", fmt.Sprintf("sends a heartbeat for term %d to $whom", m.Term))
	case raft.KindHeartbeatReply:
		return reply("heartbeat", "ok", "[answers|answer] $whom and [restarts its election timeout|restart their election timeouts]",
			"[rejects|reject] the heartbeat from $whom")
	case raft.KindPropose:
		return request("client", "write", "forwards the write to its leader, $whom")
	case raft.KindProposeReply:
		return request("client", "reply", "answers the forwarded write from $whom")
	case raft.KindTimeoutNow:
		return request("vote", "take over", "asks $whom to take over as leader")
	default:
		return request("log", "message", "sends a message to $whom")
	}
}
