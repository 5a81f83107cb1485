package gate

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A call's needs are the permissions that it requires, each on a key or prefix. The access mode says how the
// rules apply: open ignores them, report serves a violation but audits it, and enforced denies it.

// decision is the result of an access check, in rising severity.
type decision uint8

const (
	// undecided means that Admit hasn't decided yet, so the call may not use the store.
	undecided decision = iota
	// unchecked means that open mode applies to all keys of the request.
	unchecked
	allowed
	// wouldRefuse means that report mode serves a request that enforced mode would deny.
	wouldRefuse
	denied
)

var (
	errNotAdmitted   = errors.New("the handler used the store before it declared its needs")
	wouldRefuseValue = []string{"would-refuse"}
)

// Admit checks that the caller has the permissions in needs, and saves them for later rechecks. Without needs,
// it checks only the credentials. Before it denies a request, it fetches the newest rules, because this member
// may lack a recent grant.
func (c *Call) Admit(ctx context.Context, needs []access.Need) error {
	// Copy needs into the call's own array, which avoids an allocation for short lists.
	c.needs = append(c.inlineNeeds[:0], needs...)
	c.decide()
	if c.decision == denied {
		c.catchUp(ctx)
		c.decide()
	}
	if c.decision != denied {
		return c.checkReadsBlocked()
	}
	if err := c.gate.Ready(ctx); err != nil {
		// A starting or parked (quarantined) member may have wrong rules. Clients take a denial as final, so
		// return the member's own error instead, which makes them try another member.
		c.decision = undecided
		return err
	}
	if err := c.checkReadsBlocked(); err != nil {
		// The operator may be about to write the rule, or to deliver the key that verifies the caller's token.
		c.decision = undecided
		return err
	}
	return c.denialError()
}

// May reports whether Admit would accept an additional permission. It records nothing.
func (c *Call) May(need access.Need) bool {
	return c.decisionOf(c.policy.DecideFor(c.caller, need)) != denied
}

// Recheck checks and audits a long request under the newest rules.
func (c *Call) Recheck() error { return c.recordDecision(c.accessErrorOr(nil)) }

// decide sets c.decision to the most severe decision on any of c.needs, and sets the matching response headers.
func (c *Call) decide() {
	c.decision = unchecked
	if len(c.needs) == 0 {
		// No rule applies. The caller only needs an identity, unless the route accepts anonymous callers.
		c.decision = c.decisionOf(access.Decision{
			Mode: c.policy.DefaultMode(), Allowed: c.request.AllowAnonymous || c.caller.Name != access.Anonymous,
		})
	}
	for _, need := range c.needs {
		c.decision = max(c.decision, c.decisionOf(c.policy.DecideFor(c.caller, need)))
	}
	if header := c.request.ReplyHeader; c.decision == wouldRefuse && header != nil {
		header["Conclave-Access"] = wouldRefuseValue
	} else {
		delete(header, "Conclave-Access")
	}
	c.setSensitiveHeader()
}

// decisionOf combines the rules' decision with the access mode and the credentials' validity. A caller with
// invalid credentials is named anonymous, so a rule for anonymous may match it. That rule doesn't count, or the
// client would never notice that its credentials are invalid.
func (c *Call) decisionOf(d access.Decision) decision {
	if c.caller.Confined {
		// For example, the operator acts for a resource in another Kubernetes namespace. That always needs a
		// rule.
		d.Mode = access.Enforced
	}
	switch {
	case d.Mode == access.Open:
		return unchecked
	case d.Allowed && c.authErr == nil:
		return allowed
	case d.Mode == access.Report:
		return wouldRefuse
	}
	return denied
}

// checkReadsBlocked returns an error if the request needs the read permission while reads are blocked. In a new
// or restored store, Options.Hold blocks reads until the operator has written the declared rules, and the contents
// of its ConfigSets and ConfigChannels. So the requests for those resources are exempt, and so are admins.
func (c *Call) checkReadsBlocked() error {
	hold := c.gate.options.Hold
	if hold == nil {
		return nil
	}
	err := hold()
	if err == nil {
		return nil
	}
	isExempt := c.caller.Name == access.Admin ||
		strings.HasPrefix(c.caller.Name, access.ConfigSets+":") ||
		strings.HasPrefix(c.caller.Name, access.ConfigChannels+":")
	needsRead := slices.ContainsFunc(c.needs, func(n access.Need) bool { return n.Right == access.Read })
	if isExempt || !needsRead {
		return nil
	}
	return err
}

// checkAccess returns an error if a view's rules deny the call. It decides again only if the rules have changed,
// or the credential must be verified again.
func (c *Call) checkAccess(view *config.View) error {
	if c.decision == undecided {
		return errNotAdmitted
	}
	if policy := c.gate.policy(view); policy != c.policy || c.mustReauthenticate() {
		c.identify(policy)
		c.decide()
	}
	if c.decision == denied {
		return c.denialError()
	}
	return nil
}

// accessErrorOr checks the call against this member's newest rules. It returns the denial if there is one, and
// otherwise err, which may be nil.
//
// Call it after a read, with the read's error. The rules are then at least as new as the data, so a caller never
// sees what was written after it lost its permission, not even in an error.
func (c *Call) accessErrorOr(err error) error {
	if denial := c.checkAccess(c.gate.store.Current()); denial != nil {
		return denial
	}
	return err
}

// effectivePolicy is a stored policy with InitialAccessMode applied.
type effectivePolicy struct{ stored, effective *access.Policy }

// policy returns the rules in force at a view. Until the store has a minimum access mode, the node's
// InitialAccessMode takes its place. checkAccess compares policies by pointer, so the modified policy is cached.
func (g *Gate) policy(view *config.View) *access.Policy {
	stored := view.Access()
	if g.options.InitialAccessMode == "" || stored.MinimumMode() != "" {
		return stored
	}
	cached := g.cachedPolicy.Load()
	if cached == nil || cached.stored != stored {
		var d access.Document
		// The document of the namespace "" applies to the whole store.
		if current := stored.Document(""); current != nil {
			d = *current
		}
		d.MinimumMode = g.options.InitialAccessMode
		cached = &effectivePolicy{stored: stored, effective: stored.With("", &d)}
		g.cachedPolicy.Store(cached)
	}
	return cached.effective
}
