package gate

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/conclave-dev/conclave/internal/node/audit"
	"github.com/conclave-dev/conclave/internal/node/identity"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/access"
)

// This file counts and audits access decisions. In rising severity, a decision is unchecked (open mode ignores
// the rules), allowed, wouldRefuse (report mode serves the request despite the rules) or denied. Each permission
// that a request requires (c.needs) has its own decision, and the request's (c.decision) is the most severe of
// them.

// Decisions counts requests by their access decision, except for unchecked ones. A watch or long poll counts
// again when its decision changes.
type Decisions struct {
	Allowed, Refused, WouldRefuse uint64
	// Unauthenticated counts invalid credentials by cause, in every mode.
	Unauthenticated map[string]uint64
}

// decisionCounts holds the counters behind Decisions. mu guards causes.
type decisionCounts struct {
	decisions [denied + 1]atomic.Uint64
	mu        sync.Mutex
	causes    map[string]uint64
}

// Decisions returns the counts since New.
func (g *Gate) Decisions() Decisions {
	c := &g.decisions
	c.mu.Lock()
	defer c.mu.Unlock()
	return Decisions{
		Allowed: c.decisions[allowed].Load(), Refused: c.decisions[denied].Load(),
		WouldRefuse:     c.decisions[wouldRefuse].Load(),
		Unauthenticated: maps.Clone(c.causes),
	}
}

// add counts one decision. cause says why the credentials were invalid, or is empty.
func (c *decisionCounts) add(decided decision, cause identity.Cause) {
	if decided != unchecked {
		c.decisions[decided].Add(1)
	}
	if cause != "" {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.causes[string(cause)]++
	}
}

// requestIDs generates IDs for failed and audited requests, so that a client's error can be found in the log.
// The prefix is random, so IDs differ between members and restarts.
type requestIDs struct {
	prefix uint64
	last   atomic.Uint32
}

func (r *requestIDs) next() string { return fmt.Sprintf("%016x-%08x", r.prefix, r.last.Add(1)) }

// auditedError carries the request ID of an audit line to the reply.
type auditedError struct {
	error
	requestID string
}

func (e *auditedError) Unwrap() error { return e.error }

// RequestID returns the ID of the error's audit line, or else a new ID.
func (g *Gate) RequestID(err error) string {
	if audited, ok := errors.AsType[*auditedError](err); ok {
		return audited.requestID
	}
	return g.requestIDs.next()
}

// recordDecision counts and audits the access decision, unless it is already recorded. It returns err, wrapped
// with the request ID if the call has an audit line.
func (c *Call) recordDecision(err error) error {
	if c.decision == c.recorded {
		return err
	}
	c.recorded = c.decision
	c.gate.decisions.add(c.decision, c.authFailureCause())
	// A request that needs no permission can still be refused for its credentials.
	if len(c.needs) == 0 && c.decision >= wouldRefuse {
		c.audit(access.Need{}, c.decision, "", err)
	}
	denialAudited := false
	for _, need := range c.needs {
		// The request broke no rule, and this permission isn't audited. Skip the lookup in the rules.
		if c.decision < wouldRefuse && !c.shouldAudit(need) {
			continue
		}
		byRules := c.policy.DecideFor(c.caller, need)
		// A permission gets an audit line if:
		//   - it is missing in report mode, because rules are suggested from those lines;
		//   - it is the request's first denied permission; or
		//   - the request was served, and shouldAudit selects the permission.
		if needDecision := c.decisionOf(byRules); needDecision == wouldRefuse ||
			(needDecision == denied && !denialAudited) ||
			(c.decision != denied && c.shouldAudit(need)) {
			denialAudited = denialAudited || needDecision == denied
			c.audit(need, needDecision, byRules.Rule(), err)
		}
	}
	if err != nil && c.requestID != "" {
		return &auditedError{err, c.requestID}
	}
	return err
}

// shouldAudit reports whether the use of a granted permission goes to the audit log:
//   - Read is audited if the namespace's rules ask for that. It is also audited for the approval of a rollout,
//     which needs no other permission, and would otherwise leave no line.
//   - Write is audited if the request changes a release or a channel. A write of keys isn't, because the keys'
//     history already records its author.
//   - Any other permission is audited if the request changes the store.
func (c *Call) shouldAudit(need access.Need) bool {
	if need.Right == access.Read {
		return c.policy.AuditsReads(need.Namespace) || c.request.Method == ActionApprove
	}
	return c.request.Changes && (need.Right != access.Write || c.request.Release != "" || c.request.Channel != "")
}

var auditDecisions = [...]string{
	unchecked:   audit.Allowed,
	allowed:     audit.Allowed,
	wouldRefuse: audit.WouldRefuse,
	denied:      audit.Refused,
}

// audit writes one line to the audit log. rule names the access rule that matched, if any, and err is the
// request's result.
func (c *Call) audit(need access.Need, decided decision, rule string, err error) {
	if c.requestID == "" {
		c.requestID = c.gate.requestIDs.next()
	}
	caller := c.caller
	// An expired or revoked credential counts as anonymous, but the line should name its holder.
	if invalid, ok := errors.AsType[*identity.Error](c.authErr); ok && invalid.Caller.Name != "" {
		caller = invalid.Caller
	}
	entry := audit.For(caller, need)
	entry.RequestID, entry.Decision, entry.Rule, entry.Cause, entry.Outcome =
		c.requestID, auditDecisions[decided], rule, string(c.authFailureCause()), "ok"
	// For these requests, the permission doesn't show what was done. For example, a purge needs the same
	// permission as a change of access rules.
	if c.request.Release != "" || c.request.Channel != "" || c.request.Method == ActionPurge {
		entry.Release, entry.Channel, entry.Method = c.request.Release, c.request.Channel, c.request.Method
	}
	if err != nil {
		entry.Outcome = problem.KindOf(err).Code
	}
	c.gate.options.Audit.Record(entry)
}
