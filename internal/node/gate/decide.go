package gate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A call's needs are the permissions that it requires, each on a key or prefix. The access mode says how the
// rules apply: open ignores them, report serves a violation but audits it, and enforced denies it. For a
// confined caller, the rules are enforced in every mode.

// decision is the result of an access check, in rising severity.
type decision uint8

const (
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
		// A starting or parked (quarantined) member may have wrong rules, so this is no denial.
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
func (c *Call) Recheck() error { return c.record(c.reauthorize(nil)) }

// decide sets c.decision to the most severe decision on any of c.needs, and sets the matching response headers.
// Every route uses it. It reads no key.
func (c *Call) decide() {
	c.decision = unchecked
	if len(c.needs) == 0 {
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

// decisionOf combines the rules' decision with the access mode and the credentials' validity. Invalid
// credentials never get the permissions of anonymous, or the mistake would go unnoticed.
func (c *Call) decisionOf(d access.Decision) decision {
	if c.caller.Confined {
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

// checkReadsBlocked returns the error of Options.Hold, which blocks reads after a restore, if the request needs
// the read permission. Admins are exempt. So are ConfigSets and ConfigChannels, because the block lasts until
// they have written.
func (c *Call) checkReadsBlocked() error {
	hold := c.gate.options.Hold
	if hold == nil {
		return nil
	}
	err := hold()
	if err == nil || c.caller.Name == access.Admin || strings.HasPrefix(c.caller.Name, access.ConfigSets+":") ||
		strings.HasPrefix(c.caller.Name, access.ConfigChannels+":") ||
		!slices.ContainsFunc(c.needs, func(n access.Need) bool { return n.Right == access.Read }) {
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

// reauthorize checks the call again after a read of the store that returned err. It uses the newest rules, which
// are at least as new as the data. It returns the denial, if any, and otherwise err.
func (c *Call) reauthorize(err error) error {
	return cmp.Or(c.checkAccess(c.gate.store.Current()), err)
}

// effectivePolicy is a stored policy with InitialAccessMode applied.
type effectivePolicy struct{ stored, effective *access.Policy }

// policy returns the rules in force at a view. It returns the same pointer while the rules don't change.
func (g *Gate) policy(view *config.View) *access.Policy {
	stored := view.Access()
	if g.options.InitialAccessMode == "" || stored.MinimumMode() != "" {
		return stored
	}
	cached := g.cachedPolicy.Load()
	if cached == nil || cached.stored != stored {
		var d access.Document
		if current := stored.Document(""); current != nil {
			d = *current
		}
		d.MinimumMode = g.options.InitialAccessMode
		cached = &effectivePolicy{stored, stored.With("", &d)}
		g.cachedPolicy.Store(cached)
	}
	return cached.effective
}
