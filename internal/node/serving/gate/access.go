package gate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/internal/node/serving/limits"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// An access document holds the access mode and the rules of a namespace, or of the whole store under the
// namespace "". The access mode says how the rules apply: open ignores them, report serves a violation but
// audits it, and enforced denies it.

// maxAccessAttempts limits the retries of a change while others replace the document.
const maxAccessAttempts = 8

// InvalidAccess returns the error for an invalid access document.
func InvalidAccess(reason string) error {
	return &config.InvalidError{What: "access document", Reason: reason}
}

// SetAccess replaces an access document, or removes it if set.Document is nil. Omitted fields keep their values.
func (c *Call) SetAccess(ctx context.Context, set config.SetAccess, dryRun bool) (result config.Result, err error) {
	ctx, cancel := c.StartWrite(ctx)
	defer cancel()
	for range maxAccessAttempts {
		if result, err = c.setAccessOnce(ctx, set, dryRun); !errors.Is(err, config.ErrAccessRace) {
			break
		}
	}
	return result, problem.WithResult(result, err)
}

// setAccessOnce fills omitted fields from the current document, and writes the result. If another request
// replaces the document in between, the copied fields are outdated, and it fails with config.ErrAccessRace.
func (c *Call) setAccessOnce(ctx context.Context, set config.SetAccess, dryRun bool) (config.Result, error) {
	view, _, err := c.View(ctx, config.ReadOptions{})
	if err != nil {
		return config.Result{}, problem.NotApplied(err)
	}
	current, revision := view.AccessDocument(set.Namespace)
	warning := ""
	if set.Document != nil {
		set.Document, warning, err = c.completeAccess(set.Namespace, set.Document, current)
		if err != nil {
			return config.Result{}, err
		}
	}
	ctx, cancel := c.writeContext(ctx, func(view *config.View) error {
		if _, currentRevision := view.AccessDocument(set.Namespace); currentRevision != revision {
			return config.ErrAccessRace
		}
		return c.checkModes(view, &set)
	})
	defer cancel()
	var result config.Result
	if dryRun {
		result, err = c.gate.store.TrySetAccess(ctx, set)
		err = problem.NotApplied(err)
	} else {
		result, err = c.gate.store.SetAccess(ctx, set)
	}
	if err == nil && warning != "" && c.request.ReplyHeader != nil {
		c.request.ReplyHeader.Add("Conclave-Warning", warning)
	}
	return result, err
}

// completeAccess returns the checked document that replaces current, which may be nil. It fills in the omitted
// fields. If the result is too large, it drops the dead tokens and revocations, and returns a warning of that. They
// stay as long as there is space, so that a token's holder gets "expired" instead of "unknown".
func (c *Call) completeAccess(
	namespace string, requested, current *access.Document,
) (_ *access.Document, warning string, _ error) {
	if err := requested.CheckWildcards(current); err != nil {
		return nil, "", InvalidAccess(err.Error())
	}
	whole := requested.Inherit(current)
	checkErr := whole.Check(namespace)
	if checkErr == nil {
		return whole, "", nil
	}
	if !isOverfull(whole) {
		return nil, "", InvalidAccess(checkErr.Error())
	}
	live := c.gate.options.Identity.WithoutDead(whole)
	if len(live.Revocations) > access.MaxRevocations {
		return nil, "", InvalidAccess(fmt.Sprintf("%d revocations may still match a credential, and the limit is %d; %s",
			len(live.Revocations), access.MaxRevocations, limits.RevocationAdvice))
	}
	if len(live.Tokens) > access.MaxTokens {
		return nil, "", InvalidAccess(fmt.Sprintf("%d tokens haven't expired, and the limit is %d; %s",
			len(live.Tokens), access.MaxTokens, limits.TokenAdvice))
	}
	if err := live.Check(namespace); err != nil {
		return nil, "", InvalidAccess(err.Error())
	}
	warning = fmt.Sprintf("the access document is full, so it loses what can no longer match a credential: %d of its tokens and %d of its revocations",
		len(whole.Tokens)-len(live.Tokens), len(whole.Revocations)-len(live.Revocations))
	return live, warning, nil
}

// HasDeadEntries reports whether SetAccess could drop a token or a revocation of the store's document.
func (c *Call) HasDeadEntries(d *access.Document) bool {
	live := c.gate.options.Identity.WithoutDead(d)
	return len(live.Tokens) < len(d.Tokens) || len(live.Revocations) < len(d.Revocations)
}

// isOverfull reports whether a document exceeds one of the limits that tokens and revocations fill.
func isOverfull(d *access.Document) bool {
	encoded, _ := json.Marshal(d) // Check reports a document that can't be encoded.
	return len(d.Tokens) > access.MaxTokens || len(d.Revocations) > access.MaxRevocations ||
		len(encoded) > access.MaxDocumentBytes
}

// checkModes refuses two kinds of change, even if the caller may manage access. The first is a deletion that
// would weaken a namespace's protection: without its document, a namespace has the store's default mode, and no
// sensitive prefixes. The second is a change of minimumMode, the lower bound on all modes, by anyone but admin.
func (c *Call) checkModes(view *config.View, set *config.SetAccess) error {
	mode, defaultMode := c.policy.Mode(set.Namespace), c.policy.DefaultMode()
	switch {
	case set.Document == nil && access.Stricter(mode, defaultMode) != defaultMode:
		return InvalidAccess(fmt.Sprintf("deleting it would lower the mode of %s from %s to %s; set that mode first",
			set.Namespace, mode, defaultMode))
	case set.Document == nil && len(c.policy.Sensitive(access.Need{Namespace: set.Namespace})) > 0:
		return InvalidAccess(fmt.Sprintf("deleting it would expose the sensitive prefixes of %s; remove them first", set.Namespace))
	case set.Namespace == "" && set.Document.MinimumMode != view.Access().MinimumMode() && c.caller.Name != access.Admin:
		return problem.Forbidden.Because("only admin changes minimumMode; omit the field")
	}
	return nil
}

// VisibleNamespaces returns up to count sorted namespaces, starting at from. It omits the enforced namespaces in
// which the caller has no permission.
func (c *Call) VisibleNamespaces(view *config.View, from string, count int) []string {
	hasPermission := func(name string) bool { return c.authErr == nil && len(c.policy.GrantsFor(c.caller, name)) > 0 }
	hasStoreWideRule := hasPermission("")
	var names []string
	// First, the namespaces without an access document, which have the default mode.
	if hasStoreWideRule || c.policy.DefaultMode() != access.Enforced {
		for n := range view.NamespacesFrom(from) {
			// Skip a namespace of which only history remains.
			onlyHistory := n.Bytes == 0 && n.Schemas == 0 && n.SettingsRevision == 0
			if onlyHistory || c.policy.Document(n.Name) != nil {
				continue
			}
			names = append(names, n.Name)
			if len(names) == count {
				break
			}
		}
	}
	// Then, the namespaces with one.
	for _, name := range c.policy.Namespaces() {
		if name < from {
			continue
		}
		if hasStoreWideRule || c.policy.Mode(name) != access.Enforced || hasPermission(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names[:min(len(names), count)]
}

// RequireIdentity repeats the access check of a request that was admitted with AllowAnonymous, but without that
// exemption. So it denies an anonymous caller if the store's default mode is enforced.
func (c *Call) RequireIdentity(ctx context.Context) error {
	c.request.AllowAnonymous = false
	return c.Admit(ctx, nil)
}

// AdmitQuestion is Admit for the routes whoami and can-i, with which callers ask about their own access. It
// first fetches the newest rules that this member can get. It refuses invalid credentials in every mode, so that
// callers can test them before the rules are enforced.
func (c *Call) AdmitQuestion(ctx context.Context, namespace string, needs []access.Need) (config.Standing, error) {
	c.request.Changes = false
	c.catchUp(ctx)
	if err := c.Admit(ctx, needs); err != nil {
		return config.Standing{}, err
	}
	_, meta, err := c.View(ctx, config.ReadOptions{Level: config.Local})
	if err != nil || c.authErr == nil {
		return meta, err
	}

	// Admit tolerates invalid credentials in the modes open and report, so deny them here. The exception is a
	// valid token that was sent without TLS (Plaintext), which those modes accept.
	if c.authFailureCause() == identity.Plaintext && c.policy.Mode(namespace) != access.Enforced {
		return meta, nil
	}
	c.decision = denied
	// In report mode, Admit has set this header to say that the request is served despite a violation.
	c.request.ReplyHeader.Del("Conclave-Access")
	return meta, c.denialError()
}
