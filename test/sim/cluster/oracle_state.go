package cluster

import (
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

// This file checks the state machines against each other and against the model, the simulator's reference store.
// An entry's origin names its proposer and a sequence number, so that the store can detect a duplicate.

// appliedEntry returns the record for index i, and creates it if necessary.
func (o *oracle) appliedEntry(i raft.Index) *application {
	for int(i) >= len(o.applications) {
		o.applications = append(o.applications, application{})
	}
	return &o.applications[i]
}

// checkApplied compares the result of applying an entry with the other nodes' results. The first time that a
// command is applied, it also applies it to the model and compares the results.
func (o *oracle) checkApplied(n *node, e *raft.Entry, result config.Result) {
	a := o.appliedEntry(e.Index)
	if a.known && !sameResult(a.result, result) {
		o.w.fail("State Machine Safety: %v applies entry %s with %s, another had %s",
			n, positionText(e.Index, e.Term), resultText(result), resultText(a.result))
	}
	a.known = true
	a.result = result
	// No-op and membership entries carry no command.
	if len(e.Data) == 0 {
		return
	}
	// A run never copies commands, so the address of the first byte identifies the client's operation.
	op := o.commands[&e.Data[0]]
	a.operation = op
	o.checkOrigin(op, e)
	switch {
	case op == nil:
		o.w.fail("%v applies entry %s, which no client sent", n, positionText(e.Index, e.Term))
	case op.appliedAt != 0 && op.appliedAt != e.Index:
		o.checkDuplicate(op, e, result)
	// A command that was reported as rejected must not be in the log. The exception is a command that the state
	// machine itself rejected, because the access rules changed after it was authorized.
	case op.ended && op.record.Outcome == history.Rejected && !op.lostAccessRace():
		o.w.fail("client %d was told %q, and yet its command is applied at %d", op.client.number, op.record.Error, e.Index)
	}
	if op.appliedAt == 0 {
		o.checkFirstApplication(n, op, e, result)
	}
}

// checkFirstApplication applies an operation to the model, compares the model's result with the node's, and records
// it in the operation.
func (o *oracle) checkFirstApplication(n *node, op *operation, e *raft.Entry, result config.Result) {
	if config.PlainBytes(e.Data) > len(e.Data) {
		o.w.count(CompressedCommands)
	}
	want := o.model.applyIfAuthorized(op.request, op.authorization)
	// The model doesn't predict Current for a purge. checkFloors checks the purge's effect instead.
	if op.request.Kind == kindPurge && want.Outcome == config.OutcomeApplied {
		want.Current = result.Current
		o.w.count(Purges)
	}
	if !sameResult(want, result) {
		o.w.fail("client %d asked: %v; %v applies it at %d with %s, and the model with %s",
			op.client.number, op.request, n, e.Index, resultText(result), resultText(want))
	}
	op.appliedAt = e.Index
	op.appliedTime = o.w.now
	op.result = result
}

// bootID identifies one run of a member's process.
type bootID struct {
	member raft.MemberID
	boot   uint64
}

// bootProposals tracks the proposals from one run of a member's process.
type bootProposals struct {
	// operations holds the proposals by their sequence, nil where none was seen.
	operations []*operation
	// answered is the highest Origin.Answered seen in an entry. The proposer waits for no proposal up to this
	// sequence number.
	answered uint64
}

// checkOrigin checks that an entry's origin identifies only one command, and that Origin.Answered covers no
// proposal for which a client still waits.
func (o *oracle) checkOrigin(op *operation, e *raft.Entry) {
	if op == nil || e.Origin == (raft.Origin{}) {
		return
	}
	proposer := bootID{e.Origin.Member, e.Origin.Boot}
	proposals := o.proposals[proposer]
	if proposals == nil {
		proposals = &bootProposals{}
		o.proposals[proposer] = proposals
	}
	for uint64(len(proposals.operations)) <= e.Origin.Sequence {
		proposals.operations = append(proposals.operations, nil)
	}
	if other := proposals.operations[e.Origin.Sequence]; other != nil && other != op {
		o.w.fail("commands of clients %d and %d are both named %+v", other.client.number, op.client.number, e.Origin)
	}
	proposals.operations[e.Origin.Sequence] = op
	// Check each sequence number that this entry newly declares answered.
	for ; proposals.answered < e.Origin.Answered; proposals.answered++ {
		next := proposals.answered + 1
		if next >= uint64(len(proposals.operations)) {
			continue
		}
		if declared := proposals.operations[next]; declared != nil && !declared.ended {
			o.w.fail("entry %s calls %d answered, for which client %d waits",
				positionText(e.Index, e.Term), next, declared.client.number)
		}
	}
}

// checkDuplicate checks a second copy of a command in the log. The copy must return the first result, or
// OutcomeForgotten once the store has dropped that result.
func (o *oracle) checkDuplicate(op *operation, e *raft.Entry, result config.Result) {
	o.w.count(CopiesApplied)
	wasDeduplicated := sameResult(result, op.result) || result.Outcome == config.OutcomeForgotten
	if e.Origin == (raft.Origin{}) || !wasDeduplicated {
		o.w.fail("a command of client %d is carried out twice, at %d with %s and at %d with %s",
			op.client.number, op.appliedAt, resultText(op.result), e.Index, resultText(result))
	}
}

// checkPublished compares a node's published state with the model and with other nodes' states at the same
// index. It then schedules the notification of watches. A state that the simulator has corrupted (tampered) or
// restored from a lost history (forked) is expected to differ, so it is only traced.
func (o *oracle) checkPublished(n *node) {
	view := n.machine.View()
	if n.tampered || n.forkedState {
		o.w.trace.note(traceApplied, n, view.Index, uint64(view.Hash[0])|uint64(view.Hash[1])<<8, view.Revision)
		return
	}
	a := o.appliedEntry(raft.Index(view.Index))
	if a.hasHash && a.hash != view.Hash {
		o.w.fail("State Machine Safety: %v holds another state at index %d than was seen before", n, view.Index)
	}
	a.hash = view.Hash
	a.hasHash = true
	o.checkReleases(n, view)
	o.checkChannels(n, view)
	o.checkFloors(n, view)
	o.checkArchive(n, view)
	n.notifyWatches()
	o.w.trace.note(traceApplied, n, view.Index, uint64(view.Hash[0])|uint64(view.Hash[1])<<8, view.Revision)
}

// checkRestored checks a state that was restored from a snapshot.
func (o *oracle) checkRestored(n *node, index raft.Index) {
	if view := n.machine.View(); view.Index != uint64(index) {
		o.w.fail("%v restores a snapshot at %d and holds the state at %d", n, index, view.Index)
	}
	o.checkPublished(n)
}
