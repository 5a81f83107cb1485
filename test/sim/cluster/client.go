package cluster

import (
	"errors"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

// namespace holds the keys that clients read and write.
const namespace = "sim"

// client is a simulated client. It runs one operation at a time, on any node.
type client struct {
	w      *world
	number int
	// preferredSlot is the index of the node that gets most of its requests.
	preferredSlot int
	// lastSeen holds the client's latest observation of each key.
	lastSeen map[string]observation
	// current is the operation in flight, or nil.
	current *operation
	// operations holds all operations that the client has started.
	operations []*operation
	// resendable holds the newest requests with an idempotency key, which may be sent again.
	resendable []*request
}

// observation is a key's value and revision. Revision 0 means that the key doesn't exist.
type observation struct {
	value    string
	revision uint64
}

// operation is one attempt to run a request on one node, with its result.
type operation struct {
	client  *client
	request *request
	node    *node
	// incarnation identifies the run of the node's process to which the request was sent.
	incarnation int
	id          raft.RequestID
	// submitted is set once the node has the request. ended is set once the client has a response or has stopped
	// waiting.
	submitted, ended bool
	// command is the encoded write, or nil for a read.
	command []byte
	// authorization records the access documents that the node had when it encoded the write.
	authorization accessDecision
	// commitAtStart is the cluster's commit index when the operation began. A successful response must reflect
	// at least this index.
	commitAtStart raft.Index
	// record is the attempt as the client saw it, in the form that the linearizability checker takes.
	record history.Operation
	// appliedAt is the log index of the command, or 0 until a node applies it.
	appliedAt raft.Index
	// appliedTime is when the command was first applied.
	appliedTime time.Duration
	// result is the state machine's result at appliedAt.
	result config.Result
}

func newClient(w *world) *client {
	return &client{
		w:             w,
		number:        len(w.clients) + 1,
		preferredSlot: w.random.IntN(len(w.nodes)),
		lastSeen:      map[string]observation{},
	}
}

// scheduleNext starts the next operation after a random think time.
func (c *client) scheduleNext() { c.w.after(c.w.randomAround(c.w.options.Think), c.startNext) }

// startNext picks a node, and sends it a new or repeated request. It does nothing once the faults have ended.
func (c *client) startNext() {
	if c.w.faultsEnded {
		return
	}
	n := c.w.nodes[c.preferredSlot]
	// Move to a random node if the preferred one is down (it has no loop), and now and then anyway.
	if n.loop == nil || c.w.random.IntN(6) == 0 {
		n = c.w.randomRunningNode()
	}
	if n == nil {
		c.scheduleNext()
		return
	}
	c.preferredSlot = n.slot
	r := c.drawResend()
	if r == nil {
		r = c.drawRequest()
	} else if c.w.chance(0.7) {
		// A repeated request usually goes to a random node, which must recognize its idempotency key too.
		n = c.w.randomRunningNode()
	}
	c.startOperation(n, r)
}

// startOperation sends a request to a node and starts the timeout.
func (c *client) startOperation(n *node, r *request) {
	w := c.w
	op := &operation{
		client:        c,
		request:       r,
		node:          n,
		incarnation:   n.incarnation,
		commitAtStart: w.oracle.commitIndex(),
		record:        r.Operation,
	}
	if len(r.attempts) > 0 {
		w.count(Repetitions)
	}
	r.attempts = append(r.attempts, op)
	op.record.Start = w.now
	c.current = op
	c.operations = append(c.operations, op)
	if r.Kind != history.Get {
		var err error
		op.command, err = op.encode()
		n.must(err)
		// The oracle recognizes the command in log entries by the address of its first byte.
		w.oracle.commands[&op.command[0]] = op
	}
	// The request reaches the node as a separate event, 1 ns later.
	n.after(1, op.submit)
	w.after(w.options.RequestTimeout, op.onTimeout)
}

// submit passes the request to the node's loop.
func (op *operation) submit() {
	if op.ended {
		return
	}
	op.submitted = true
	op.client.w.trace.logf(traceRequest, op.node, "client %d asks: %v", op.client.number, op.request)
	op.node.submit(func(id raft.RequestID) replica.Event {
		op.id = id
		if op.record.Kind == history.Get {
			return replica.ReadAsked{ID: id}
		}
		return replica.Proposed{ID: id, Data: op.command, FreesSpace: op.record.Kind == history.Delete}
	}, op.handleResponse)
}

// onTimeout cancels the request. If the node can't process a cancellation, the operation ends with an unknown
// outcome.
func (op *operation) onTimeout() {
	switch n := op.node; {
	case op.ended:
	case n.incarnation == op.incarnation && op.submitted && !n.paused:
		n.handle(replica.Cancelled{ID: op.id})
	default:
		op.finishUnknown("the node says nothing")
	}
}

// finishUnknown ends an operation that got no response.
func (op *operation) finishUnknown(reason string) {
	if op.ended {
		return
	}
	if op.node.pending != nil && op.node.incarnation == op.incarnation {
		delete(op.node.pending, op.id)
	}
	op.finish(history.Unknown, reason)
}

// dropRequests ends the operations in flight on a node whose process has exited.
func (w *world) dropRequests(n *node) {
	for _, c := range w.clients {
		if c.current != nil && c.current.node == n {
			c.current.finishUnknown("the node is gone")
		}
	}
}

// handleResponse checks the node's response and ends the operation.
func (op *operation) handleResponse(a replica.Answer) {
	if op.ended {
		return
	}
	// A node whose state the simulator has corrupted may answer anything, so its result isn't checked.
	discarded := op.discardIfTampered(a)
	if discarded {
		return
	}
	switch {
	case errors.Is(a.Err, replica.ErrOutcomeUnknown):
		op.finish(history.Unknown, a.Err.Error())
	case a.Err != nil:
		op.handleRejection(a.Err)
	case op.record.Kind == history.Get:
		op.checkRead(a)
	default:
		op.checkWrite(a)
	}
}

// handleRejection ends an operation with an error that guarantees it had no effect, and checks that guarantee.
func (op *operation) handleRejection(err error) {
	w := op.client.w
	if op.appliedAt != 0 {
		w.fail("client %d was told %q by %v, but its command was applied at %d", op.client.number, err, op.node, op.appliedAt)
	}
	if errors.Is(err, replica.ErrDiskFull) {
		w.count(WritesRefusedFull)
	}
	op.finish(history.Rejected, err.Error())
}

// checkRead checks that a read sees everything that was committed before it began, and ends the operation.
func (op *operation) checkRead(a replica.Answer) {
	w, view := op.client.w, op.node.machine.View()
	if a.Index < op.commitAtStart || view.Index < uint64(a.Index) {
		w.fail("a stale read: client %d reads at %v as of index %d, state %d; committed when it asked was %d",
			op.client.number, op.node, a.Index, view.Index, op.commitAtStart)
	}
	if op.node.loop.Leader() != op.node.id {
		w.count(ReadsElsewhere)
	}
	op.record.StoreRevision = view.Revision
	if e := view.Get(namespace, op.record.Key); e != nil {
		op.record.Value = string(e.Value)
		op.record.Revision = e.ModRevision
	}
	op.finish(history.Done, "")
}

// checkWrite checks that a write was applied at the index and with the result that the response gives, and ends
// the operation.
func (op *operation) checkWrite(a replica.Answer) {
	w := op.client.w
	result, ok := a.Result.(config.Result)
	if !ok || w.oracle.appliedEntry(a.Index).operation != op || !sameResult(op.result, result) {
		w.fail("client %d is told by %v that its write is entry %d with %s; applied it was at %d with %s",
			op.client.number, op.node, a.Index, resultText(result), op.appliedAt, resultText(op.result))
	}
	if op.appliedAt <= op.commitAtStart {
		w.fail("client %d is told by %v that its write is entry %d; when it asked, %d was committed",
			op.client.number, op.node, a.Index, op.commitAtStart)
	}
	if op.lostAccessRace() {
		w.count(AccessRaces)
	}
	op.recordResult(&op.record, result)
	op.finish(op.record.Outcome, "")
}

// recordResult translates the store's result into the fields of o.
func (op *operation) recordResult(o *history.Operation, r config.Result) {
	switch r.Outcome {
	case config.OutcomeApplied:
		o.Outcome = history.Done
		o.Revision = r.Revision
	case config.OutcomeConflict, config.OutcomeReleaseExists, config.OutcomeReleaseInUse, config.OutcomeFeatureLevel:
		o.Outcome = history.Conflict
		o.Revision = r.Current
	case config.OutcomeNotFound, config.OutcomeNoRelease:
		o.Outcome = history.Absent
		o.Revision = 0
	case config.OutcomeIdempotencyReused:
		o.Outcome = outcomeKeyMisused
		o.Revision = 0
	default:
		o.Outcome = history.Rejected
		o.Revision = 0
	}
	if o.Kind == history.Txn && r.Txn != nil {
		op.recordTxnResult(o, r)
	}
}

// recordTxnResult adds to o which branch its transaction took, and what that branch read.
func (op *operation) recordTxnResult(o *history.Operation, r config.Result) {
	// A transaction that changed nothing has no revision of its own.
	o.Revision = 0
	if r.Changes > 0 {
		o.Revision = r.Revision
	}
	t := *o.Txn
	t.Succeeded = r.Txn.Succeeded
	t.Results = nil
	for i, stepResult := range r.Txn.Operations {
		observed := history.Observation{}
		if t.Branch()[i].Kind == history.Get {
			// The result has only the revision that was read, so the value comes from the model.
			observed = history.Observation{
				Revision: stepResult.Revision,
				Value:    op.client.w.oracle.model.at(t.Branch()[i].Key, stepResult.Revision).value,
			}
		}
		t.Results = append(t.Results, observed)
	}
	o.Txn = &t
	o.StoreRevision = r.Revision
}

// finish records the outcome and schedules the client's next operation.
func (op *operation) finish(outcome history.Outcome, text string) {
	c := op.client
	w := c.w
	op.ended = true
	op.record.Outcome = outcome
	op.record.Error = text
	op.record.End = w.now
	op.count()
	w.trace.logf(traceResponse, op.node, "client %d is told: %s %s, revision %d %s",
		c.number, op.record.Kind, outcome, op.record.Revision, text)
	if outcome != history.Unknown && outcome != history.Rejected && !op.request.answered {
		op.request.answered = true
		op.updateLastSeen()
	}
	if c.current == op {
		c.current = nil
		c.scheduleNext()
	}
}

// updateLastSeen records the key states that the response revealed to the client.
func (op *operation) updateLastSeen() {
	lastSeen, o := op.client.lastSeen, &op.record
	switch {
	// The client learns nothing from a conflict, which reveals no value. Nor does it learn from the kinds of
	// request that need a feature level, such as releases and purges, because they don't touch its keys.
	case o.Outcome != history.Done && o.Outcome != history.Absent, needsFeatureLevel(o.Kind):
	case o.Kind == history.Delete:
		lastSeen[o.Key] = observation{}
	case o.Kind != history.Txn:
		lastSeen[o.Key] = observation{o.Value, o.Revision}
	default:
		for i, s := range o.Txn.Branch() {
			switch s.Kind {
			case history.Get:
				lastSeen[s.Key] = observation{o.Txn.Results[i].Value, o.Txn.Results[i].Revision}
			case history.Put:
				lastSeen[s.Key] = observation{s.Value, o.Revision}
			default:
				lastSeen[s.Key] = observation{}
			}
		}
	}
}

// count adds the operation's outcome to the run's statistics.
func (op *operation) count() {
	w, get := op.client.w, op.record.Kind == history.Get
	switch op.record.Outcome {
	case history.Unknown, history.Rejected:
		switch {
		case get:
			w.count(ReadsRefused)
		case op.record.Outcome == history.Unknown:
			w.count(WritesUnknown)
		default:
			w.count(WritesRefused)
		}
	case history.Conflict:
		w.count(Conflicts)
	case outcomeKeyMisused:
		w.count(KeysMisused)
	default:
		if get {
			w.count(ReadsAnswered)
		} else {
			w.count(WritesAcknowledged)
		}
		if op.record.Kind == history.Txn {
			w.count(Transactions)
		}
	}
}
