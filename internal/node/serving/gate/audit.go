package gate

import (
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/serving/audit"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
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
		Allowed:         c.decisions[allowed].Load(),
		Refused:         c.decisions[denied].Load(),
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
	c.auditPermissions(err)

	if err != nil && c.requestID != "" {
		return &auditedError{error: err, requestID: c.requestID}
	}
	return err
}

// auditPermissions writes the request's audit lines, at most one for each permission. err is the request's result.
func (c *Call) auditPermissions(err error) {
	brokeRules := c.decision == wouldRefuse || c.decision == denied
	wasServed := c.decision != denied

	// A request that needs no permission can still be refused for its credentials.
	if len(c.needs) == 0 && brokeRules {
		c.audit(access.Need{}, c.decision, "", err)
	}

	denialAudited := false
	for _, need := range c.needs {
		if !brokeRules && !c.shouldAudit(need) {
			continue // No line is due, so save the lookup in the rules.
		}
		byRules := c.policy.DecideFor(c.caller, need)
		needDecision := c.decisionOf(byRules)

		switch {
		case needDecision == wouldRefuse:
			// In report mode, every missing permission gets a line, because rules are suggested from those lines.
			c.audit(need, wouldRefuse, byRules.Rule(), err)
		case needDecision == denied && !denialAudited:
			// A denial is audited with only its first missing permission.
			denialAudited = true
			c.audit(need, denied, byRules.Rule(), err)
		case wasServed && c.shouldAudit(need):
			c.audit(need, needDecision, byRules.Rule(), err)
		}
	}
}

// shouldAudit reports whether the use of a granted permission goes to the audit log.
func (c *Call) shouldAudit(need access.Need) bool {
	switch need.Right {
	case access.Read:
		// The approval of a rollout needs no other permission, and would otherwise leave no line.
		return c.policy.AuditsReads(need.Namespace) || c.request.Method == rollout.ActionApprove
	case access.Write:
		// A write of keys needs no line, because the keys' history already records its author.
		return c.request.Changes && c.targetsReleaseOrChannel()
	default:
		return c.request.Changes
	}
}

// targetsReleaseOrChannel reports whether the request is about a release (a named copy of some keys), or
// about a channel, which serves releases to readers.
func (c *Call) targetsReleaseOrChannel() bool {
	return c.request.Release != "" || c.request.Channel != ""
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
	entry.RequestID = c.requestID
	entry.Decision = auditDecisions[decided]
	entry.Rule = rule
	entry.Cause = string(c.authFailureCause())
	entry.Outcome = "ok"
	// For these requests, the permission doesn't show what was done. For example, a purge needs the same
	// permission as a change of access rules.
	if c.targetsReleaseOrChannel() || c.request.Method == ActionPurge {
		entry.Release = c.request.Release
		entry.Channel = c.request.Channel
		entry.Method = c.request.Method
	}
	if err != nil {
		entry.Outcome = problem.KindOf(err).Code
	}
	c.gate.options.Audit.Record(entry)
}
