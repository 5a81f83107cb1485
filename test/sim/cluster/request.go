package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

const (
	// kindSettings changes the store's settings. The linearizability check omits it.
	kindSettings history.Kind = "settings"
	// outcomeKeyMisused is the outcome of a request that reuses another request's idempotency key.
	outcomeKeyMisused history.Outcome = "misused"
)

// request is a client's read or write. A request with an idempotency key may be resent to any node. Each attempt
// is an operation.
type request struct {
	history.Operation
	// stable is the release that a kindSetChannel names. It is zero to delete the channel.
	stable config.ReleaseRef
	// settings is the change that a kindSettings asks for.
	settings settingsChange
	// idempotencyKey is empty for a request that is never resent.
	idempotencyKey string
	// firstResult is the model's result of the first execution. It is set only with an idempotency key.
	firstResult config.Result
	// attempts holds one operation for each time that the request was sent.
	attempts []*operation
	// answered is set once an attempt has returned the request's result.
	answered bool
}

// String formats the request as one line.
func (r *request) String() string {
	text := fmt.Sprintf("%s %s %s", r.Kind, r.Key, r.Value)
	switch r.Kind {
	case history.Swap:
		text += fmt.Sprintf(" in place of revision %d", r.ExpectedRevision)
	case history.Txn:
		text = r.Txn.String()
	}
	if r.idempotencyKey != "" {
		text += " with the key of " + r.idempotencyKey
	}
	return text
}

// maxRemembered is how many requests with an idempotency key a client remembers for resending.
const maxRemembered = 16

// drawRequest returns a new random request.
func (c *client) drawRequest() *request {
	w, o := c.w, &c.w.options
	// The first client's first request sets the run's history limit.
	if c.number == 1 && o.HistoryRevisions > 0 && len(c.operations) == 0 {
		return &request{Operation: history.Operation{Worker: c.number, Kind: kindSettings}, settings: o.firstSettings()}
	}
	r := &request{Operation: history.Operation{Worker: c.number, Kind: history.Put, Key: c.key()}}
	switch {
	case o.AccessChanges > 0 && w.chance(o.AccessChanges):
		return c.drawAccess()
	case o.Releases > 0 && w.chance(o.Releases):
		return c.drawRelease()
	case o.Floors > 0 && w.chance(o.Floors):
		return c.drawPurgeOrFlood()
	case w.chance(o.Reads):
		r.Kind = history.Get
		return r
	case w.chance(o.Transactions):
		r.Kind = history.Txn
		r.Key = ""
		r.Txn = c.drawTxn()
	case w.chance(o.Deletes):
		r.Kind = history.Delete
	case w.chance(o.Swaps):
		r.Kind = history.Swap
		r.ExpectedRevision = c.lastSeen[r.Key].revision
		r.ExpectedValue = c.lastSeen[r.Key].value
	}
	if r.Kind == history.Put || r.Kind == history.Swap {
		r.Value = c.value()
	}
	if w.chance(o.Keyed) {
		r.idempotencyKey = fmt.Sprintf("client %d, request %d", c.number, len(c.operations))
		if len(c.resendable) == maxRemembered {
			c.resendable = append(c.resendable[:0], c.resendable[1:]...)
		}
		c.resendable = append(c.resendable, r)
	}
	return r
}

// key draws one of the keys.
func (c *client) key() string { return fmt.Sprintf("k%d", 1+c.w.random.IntN(c.w.options.Keys)) }

// value returns a value that is unique within the run.
func (c *client) value() string {
	if large := c.w.options.LargeValues; large > 0 && c.w.chance(large) {
		return c.smallValue() + strings.Repeat(".", 4<<10)
	}
	return c.smallValue()
}

func (c *client) smallValue() string {
	w := c.w
	w.sequence++
	value := fmt.Sprintf("v%d", w.sequence)
	if room := w.options.ValueBytes - len(value); room > 0 {
		value += strings.Repeat(".", w.random.IntN(room))
	}
	return value
}

// drawTxn returns a random transaction. Its conditions hold if the client's observations are current.
func (c *client) drawTxn() *history.Transaction {
	t := &history.Transaction{}
	for range c.w.random.IntN(3) {
		key := c.key()
		t.If = append(t.If, history.Condition{Key: key, Revision: c.lastSeen[key].revision})
	}
	t.Then = c.drawSteps(1)
	t.Else = c.drawSteps(0)
	return t
}

// drawSteps returns random steps for one branch, each on a different key.
func (c *client) drawSteps(minSteps int) (steps []history.Step) {
	random := c.w.random
	keys := random.Perm(c.w.options.Keys)
	for _, key := range keys[:min(len(keys), minSteps+random.IntN(3))] {
		s := history.Step{
			Kind: pick(random, history.Put, history.Put, history.Get, history.Delete),
			Key:  fmt.Sprintf("k%d", 1+key),
		}
		if s.Kind == history.Put {
			s.Value = c.value()
		}
		steps = append(steps, s)
	}
	return steps
}

// drawResend returns a request to resend, or nil. It usually picks the newest request if that request has no result
// yet, and sometimes an older one. Rarely, it returns a new request that misuses an old idempotency key.
func (c *client) drawResend() *request {
	w := c.w
	if len(c.resendable) == 0 {
		return nil
	}
	newest := c.resendable[len(c.resendable)-1]
	earlier := c.resendable[w.random.IntN(len(c.resendable))]
	switch {
	case !newest.answered && w.chance(0.9):
		return newest
	case w.chance(0.1):
		return earlier
	case earlier.answered && w.chance(0.02):
		return &request{
			Operation:      history.Operation{Worker: c.number, Kind: history.Put, Key: c.key(), Value: c.value()},
			idempotencyKey: earlier.idempotencyKey,
		}
	default:
		return nil
	}
}

// write passes the request to a store.
func (r *request) write(ctx context.Context, s *config.Store, o *Options) (err error) {
	switch r.Kind {
	case kindSettings:
		_, err = r.writeSettings(ctx, s, o)
	case kindAccess:
		_, err = s.SetAccess(ctx, r.setAccess())
	case kindMakeRelease, kindDeleteRelease:
		_, err = r.writeRelease(ctx, s)
	case kindPurge, kindFlood:
		_, err = r.writePurgeOrFlood(ctx, s)
	case kindSetChannel:
		_, err = r.writeChannel(ctx, s)
	case history.Txn:
		command := config.Txn{
			Namespace:   namespace,
			Idempotency: r.idempotencyKey,
			Then:        operations(r.Txn.Then),
			Else:        operations(r.Txn.Else),
		}
		for _, c := range r.Txn.If {
			command.If = append(command.If, config.Condition{Key: c.Key, Is: config.IfRevision(c.Revision)})
		}
		_, _, err = s.Txn(ctx, command)
	case history.Delete:
		_, err = s.Delete(ctx, config.Delete{Namespace: namespace, Key: r.Key, Idempotency: r.idempotencyKey})
	default:
		command := config.Put{Namespace: namespace, Key: r.Key, Value: []byte(r.Value), Idempotency: r.idempotencyKey}
		if r.Kind == history.Swap {
			command.If = config.IfRevision(r.ExpectedRevision)
		}
		_, err = s.Put(ctx, command)
	}
	return err
}

var operationKinds = map[history.Kind]config.OperationKind{
	history.Put: config.OperationPut, history.Delete: config.OperationDelete, history.Get: config.OperationGet,
}

func operations(steps []history.Step) (all []config.Operation) {
	for _, s := range steps {
		all = append(all, config.Operation{Kind: operationKinds[s.Kind], Key: s.Key, Value: []byte(s.Value)})
	}
	return all
}

// mergeAttempts merges a request's attempts into one operation for the linearizability checker. The operation
// lasts from the start of the first attempt until the first result that the client received.
//
// If the client never got a result, the simulator still knows whether a node applied the write. If one did, the
// operation ends at that moment. So the checker never has to guess an unknown outcome.
//
// ok is false if the request had neither a result nor an effect, misused an idempotency key, or is of a kind
// that the checker doesn't support.
func (r *request) mergeAttempts(w *world) (o history.Operation, ok bool) {
	if r.Kind == kindSettings || needsFeatureLevel(r.Kind) {
		return o, false
	}
	misusedKey := func(op *operation) bool { return op.ended && op.record.Outcome == outcomeKeyMisused }
	if slices.ContainsFunc(r.attempts, misusedKey) {
		return o, false
	}
	first := r.attempts[0]
	if answered := r.firstAnswered(); answered != nil {
		o = answered.record
		o.Start = first.record.Start
		return o, true
	}
	applied := r.firstApplied()
	if applied == nil {
		return o, false
	}
	o = first.record
	applied.recordResult(&o, applied.result)
	o.End = max(o.Start, applied.appliedTime)
	if o.Outcome == history.Done {
		w.count(WritesUnknownApplied)
	}
	return o, o.Outcome == history.Done
}

// firstAnswered returns the attempt whose result reached the client first, or nil if none had a result.
func (r *request) firstAnswered() (first *operation) {
	for _, op := range r.attempts {
		hasResult := op.ended && op.record.Outcome != history.Unknown && op.record.Outcome != history.Rejected
		if !hasResult {
			continue
		}
		if first == nil || op.record.End < first.record.End {
			first = op
		}
	}
	return first
}

// firstApplied returns the attempt that the store executed first, or nil if it executed none. An attempt that lost
// a race with an access change is in the log, but wasn't executed.
func (r *request) firstApplied() (first *operation) {
	for _, op := range r.attempts {
		if op.appliedAt == 0 || op.lostAccessRace() {
			continue
		}
		if first == nil || op.appliedAt < first.appliedAt {
			first = op
		}
	}
	return first
}

// checkHistory checks that the clients' operations are linearizable.
func (w *world) checkHistory() {
	var all history.History
	for _, c := range w.clients {
		for _, op := range c.operations {
			// Add each request only once, at its first attempt.
			if op != op.request.attempts[0] {
				continue
			}
			if o, ok := op.request.mergeAttempts(w); ok {
				all.Operations = append(all.Operations, o)
			}
		}
	}
	if err := all.Check(); err != nil {
		w.fail("the history is not linearizable: %v", err)
	}
}
