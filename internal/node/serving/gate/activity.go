package gate

import (
	"context"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// The activity feed lists recent revisions, filtered to the keys that the caller may read. Other requests pass
// their keys to Admit, which checks the permissions, and then read. Here the keys are known only after the read.
// So a request calls Admit twice: without keys to get a view, and then with the keys that it found.

// viewIfAnyReadable returns a view if the client may read at least one key of a namespace. The namespace ""
// stands for all. The calling code must then pass the keys that it uses to Admit.
func (c *Call) viewIfAnyReadable(
	ctx context.Context, namespace string, readOpts config.ReadOptions,
) (*config.View, config.Standing, error) {
	// Check only that the credentials, if any, are valid. A rule may let anonymous callers read some keys.
	c.request.AllowAnonymous = true
	if err := c.Admit(ctx, nil); err != nil {
		return nil, config.Standing{}, err
	}
	view, meta, err := c.View(ctx, readOpts)
	if err != nil {
		return view, meta, err
	}

	if namespace == "" {
		// A client that forgot its token would get an empty feed, as if nothing had happened. Deny it instead.
		if c.caller.Name == access.Anonymous && len(c.VisibleNamespaces(view, "", 1)) == 0 {
			err = c.RequireIdentity(ctx)
		}
		return view, meta, err
	}

	// A caller that may read everything is admitted for the whole namespace, and a caller that may read nothing gets
	// the denial. For any other caller, the keys are checked later.
	readAll := access.Need{Right: access.Read, Namespace: namespace, Prefix: true}
	if c.May(readAll) || !c.mayReadPart(namespace) {
		err = c.Admit(ctx, []access.Need{readAll})
	}
	return view, meta, err
}

// mayReadPart reports whether the caller may read at least one key of a namespace: either a rule grants it the
// read permission, or the namespace doesn't enforce its rules. For a Confined caller, the rules are always
// enforced.
func (c *Call) mayReadPart(namespace string) bool {
	if c.policy.Mode(namespace) != access.Enforced && !c.caller.Confined {
		return true
	}
	if c.authErr != nil {
		return false
	}
	grantsRead := func(g access.Grant) bool { return slices.Contains(g.May, access.Read) }
	return slices.ContainsFunc(c.policy.GrantsFor(c.caller, namespace), grantsRead)
}

// ActivityPage is a page of the feed. Its changes carry no values. Summarize looks those up in view, one at a
// time.
type ActivityPage struct {
	config.Activity
	view *config.View
}

// Activity returns a page of the changes that the caller may read. If withEvents is set, the page also has the
// events that the caller may see: changes of channels, schemas and access rules.
func (c *Call) Activity(
	ctx context.Context, o config.ActivityOptions, withEvents bool, readOpts config.ReadOptions,
) (ActivityPage, config.Standing, error) {
	view, meta, err := c.viewIfAnyReadable(ctx, o.Namespace, readOpts)
	if err != nil {
		return ActivityPage{}, meta, err
	}
	meta.Revision = view.Revision
	o.Caller = c.author()
	o.Readable = func(namespace, key string) bool {
		// The empty key stands for the whole namespace.
		return c.May(access.Need{Right: access.Read, Namespace: namespace, Name: key, Prefix: key == ""})
	}
	if withEvents {
		o.Visible = c.maySeeEvent
	}
	o.WithoutValues = true
	page, err := view.Activity(o)
	// The page is already filtered. Its keys go to Admit so that the audit log can record them.
	var needs []access.Need
	for _, r := range page.Revisions {
		for _, change := range r.Changes {
			needs = append(needs, access.Need{Right: access.Read, Namespace: r.Namespace, Name: change.Key})
		}
	}
	if len(needs) > 0 {
		// A call's decision is audited only once, and a long poll may already have done that, before it found
		// these keys. Forget that it did.
		c.recorded = undecided
		err = c.Admit(ctx, needs)
	}
	return ActivityPage{Activity: page, view: view}, meta, err
}

// maySeeEvent reports whether the caller may read the channel, schema or access rules that an event is about. A
// channel with Layers covers only those prefixes.
func (c *Call) maySeeEvent(namespace string, e config.Event) bool {
	if len(e.Layers) > 0 {
		return c.mayReadAll(namespace, e.Layers...)
	}
	may := func(right access.Right) bool {
		return c.May(access.Need{Right: right, Namespace: namespace, Name: e.Prefix, Prefix: true})
	}
	if slices.Contains(e.Kinds, "access") {
		return may(access.Access)
	}
	return may(access.Read)
}

// ChangeSummary describes one change of a page of activity.
type ChangeSummary struct {
	config.Summary
	// Sensitive is set if the access rules mark the key as sensitive. Summary, which shows values, is then
	// empty.
	Sensitive bool
}

// Summarize returns a summary for each change of each revision. Unless withValues is set, it only marks the
// sensitive changes.
func (c *Call) Summarize(ctx context.Context, page ActivityPage, withValues bool) ([][]ChangeSummary, error) {
	if withValues && len(page.Revisions) > 0 {
		ctx, cancel := context.WithTimeout(ctx, c.gate.options.ReadTimeout)
		defer cancel()
		if err := c.gate.EnterParser(ctx); err != nil {
			return nil, err
		}
		defer c.gate.LeaveParser()
	}
	summarize := c.gate.store.ActivitySummarizer(page.view)
	summaries := make([][]ChangeSummary, len(page.Revisions))
	for i, r := range page.Revisions {
		for _, change := range r.Changes {
			summary := ChangeSummary{Sensitive: c.IsSensitive(r.Namespace, change.Key)}
			if withValues && !summary.Sensitive {
				summary.Summary = summarize(r.Number, change)
			}
			summaries[i] = append(summaries[i], summary)
		}
	}
	return summaries, nil
}

// RevisionIn returns the revision of a namespace at a time.
func (c *Call) RevisionIn(
	ctx context.Context, namespace string, t time.Time, readOpts config.ReadOptions,
) (uint64, config.Standing, error) {
	view, meta, err := c.viewIfAnyReadable(ctx, namespace, readOpts)
	if err != nil {
		return 0, meta, err
	}
	revision, err := view.RevisionIn(namespace, t)
	return revision, meta, err
}
