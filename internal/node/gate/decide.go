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

// decision is the result of an access check, in rising severity.
type decision uint8

const (
	undecided decision = iota
	// unguarded means that all needs are in open mode.
	unguarded
	allowed
	wouldRefuse
	denied
)

var (
	errNotAdmitted   = errors.New("the handler used the store before it declared its needs")
	wouldRefuseValue = []string{"would-refuse"}
)

// Admit sets the request's needs and decides on them. Without needs, it checks only the
// credentials. Before it refuses, it catches up, because this member may lag behind a grant.
func (c *Call) Admit(ctx context.Context, needs []access.Need) error {
	c.needs = append(c.inline[:0], needs...)
	c.decide()
	if c.decision == denied {
		c.catchUp(ctx)
		c.decide()
	}
	if c.decision != denied {
		return c.held()
	}
	if err := c.gate.Ready(ctx); err != nil {
		// The rules of a starting or parked member prove nothing about the caller.
		c.decision = undecided
		return err
	}
	return c.refusal()
}

// May reports whether a further need would pass.
func (c *Call) May(need access.Need) bool {
	return c.decisionOf(c.policy.DecideFor(c.caller, need)) != denied
}

// Recheck checks and audits a long request under the newest rules.
func (c *Call) Recheck() error { return c.record(c.confirm(nil)) }

// decide is the access decision of every route. It looks at no key.
func (c *Call) decide() {
	c.decision = unguarded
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
	c.nameSensitive()
}

// decisionOf adds the credentials to the rules' decision. Invalid credentials never
// get the rights of anonymous, or the mistake would go unnoticed.
func (c *Call) decisionOf(d access.Decision) decision {
	if c.caller.Confined {
		d.Mode = access.Enforced
	}
	switch {
	case d.Mode == access.Open:
		return unguarded
	case d.Allowed && c.invalid == nil:
		return allowed
	case d.Mode == access.Report:
		return wouldRefuse
	}
	return denied
}

// held returns the error of Options.Hold for a request that needs the right to read.
// Admins pass, and so do ConfigSets and ConfigChannels, because the hold waits for their writes.
func (c *Call) held() error {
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

// check returns the refusal, if any, under the rules of a view. It decides again
// only if the rules changed or the credential is outdated.
func (c *Call) check(view *config.View) error {
	if c.decision == undecided {
		return errNotAdmitted
	}
	if policy := c.gate.policy(view); policy != c.policy || c.outdated() {
		c.identify(policy)
		c.decide()
	}
	if c.decision == denied {
		return c.refusal()
	}
	return nil
}

// confirm follows a read of the store that returned err. It checks the newest
// rules, which are at least as new as the data. A refusal replaces err.
func (c *Call) confirm(err error) error { return cmp.Or(c.check(c.gate.store.Current()), err) }

// flooredPolicy is a stored policy with InitialAccessMode applied.
type flooredPolicy struct{ stored, effective *access.Policy }

// policy returns the rules in force at a view. Unchanged rules keep their address.
func (g *Gate) policy(view *config.View) *access.Policy {
	stored := view.Access()
	if g.options.InitialAccessMode == "" || stored.MinimumMode() != "" {
		return stored
	}
	cached := g.floored.Load()
	if cached == nil || cached.stored != stored {
		var d access.Document
		if current := stored.Document(""); current != nil {
			d = *current
		}
		d.MinimumMode = g.options.InitialAccessMode
		cached = &flooredPolicy{stored, stored.With("", &d)}
		g.floored.Store(cached)
	}
	return cached.effective
}
