package cluster

import (
	"errors"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// scheduleAdminRequest sends admin requests at random intervals, until the faults end.
func (w *world) scheduleAdminRequest() {
	if w.options.ChangeEvery == 0 {
		return
	}
	w.after(w.randomAround(w.options.ChangeEvery), func() {
		if w.faultsEnded {
			return
		}
		w.sendAdminRequest()
		w.scheduleAdminRequest()
	})
}

// sendAdminRequest requests a leadership transfer or a membership change, usually from the leader. The request
// fits the configuration that the receiving node knows.
func (w *world) sendAdminRequest() {
	n := w.leader()
	if n == nil || w.random.IntN(8) == 0 {
		n = w.randomRunningNode()
	}
	if n == nil || n.paused || w.hasFaultyDisk() {
		// An administrator doesn't change the membership while a disk has lost entries: in a smaller cluster,
		// the intact members might not be a majority.
		return
	}
	active := n.loop.Membership().Membership
	if len(active.Voters) > 1 && w.chance(0.2) {
		to := active.Voters[w.random.IntN(len(active.Voters))]
		if w.chance(0.2) {
			// Let the leader choose its successor.
			to = raft.NoMember
		}
		w.trace.logf(traceFault, n, "order: hand over to %s", memberText(to))
		n.submit(func(id raft.RequestID) replica.Event { return replica.TransferAsked{ID: id, To: to} },
			func(a replica.Answer) { w.countAdminResult(n, a, TransfersDone) })
		return
	}
	change, ok := w.drawChange(&active)
	if !ok {
		return
	}
	w.trace.logf(traceFault, n, "order: change %d of %s", change.Kind, memberText(change.Member.ID))
	n.submit(func(id raft.RequestID) replica.Event { return replica.ChangeAsked{ID: id, Change: change} },
		func(a replica.Answer) { w.countAdminResult(n, a, MembershipRequestsDone) })
	w.scenario.onMembershipChange(n)
}

// drawChange picks a random node, and returns a change that adds, promotes or removes it, or false for no
// change. Clusters thus shrink to a single voter now and then, and grow again.
func (w *world) drawChange(active *raft.Membership) (raft.Change, bool) {
	target := w.nodes[w.random.IntN(len(w.nodes))]
	_, known := active.Member(target.id)
	switch {
	case !known:
		return raft.Change{Kind: raft.AddLearner, Member: target.member()}, true
	case w.options.Scenario == scenarioAudience:
		// This scenario needs its learners to remain learners.
		return raft.Change{}, false
	case !active.IsVoter(target.id) && w.chance(0.8):
		return raft.Change{Kind: raft.Promote, Member: target.member()}, true
	case !active.IsVoter(target.id):
		return raft.Change{Kind: raft.Remove, Member: target.member()}, true
	// Remove a voter often if more than two exist, and otherwise rarely.
	case len(active.Voters) > 2 && w.chance(0.6), w.chance(0.1):
		return raft.Change{Kind: raft.Remove, Member: target.member()}, true
	default:
		return raft.Change{}, false
	}
}

// countAdminResult counts the result of an admin request. done is the counter for success.
func (w *world) countAdminResult(n *node, answer replica.Answer, done Counter) {
	var refused *replica.RefusedError
	switch {
	case answer.Err == nil:
		w.count(done)
	case errors.As(answer.Err, &refused):
		w.count(AdminRequestsRefused)
		w.trace.logf(traceFault, n, "order %v", answer.Err)
	default:
		w.count(AdminRequestsUnknown)
	}
}
