package gate

import (
	"context"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// The activity feed lists recent revisions, filtered to the keys that the caller may read. So a request's
// permissions are known only after the read, and Admit checks them then.

// viewIfAnyReadable returns a view if the client may read at least one key of a namespace. The calling code must
// then pass the keys that it uses to Admit.
func (c *Call) viewIfAnyReadable(
	ctx context.Context, namespace string, readOpts config.ReadOptions,
) (*config.View, config.Standing, error) {
	c.request.AllowAnonymous = true
	if err := c.Admit(ctx, nil); err != nil {
		return nil, config.Standing{}, err
	}
	view, meta, err := c.View(ctx, readOpts)
	readAll := access.Need{Right: access.Read, Namespace: namespace, Prefix: true}
	switch {
	case err != nil:
	case namespace == "":
		// A missing token must not look like a store without activity.
		if c.caller.Name == access.Anonymous && len(c.VisibleNamespaces(view, "", 1)) == 0 {
			err = c.RequireIdentity(ctx)
		}
	// A caller that may read everything is admitted for the whole namespace, and one that may read nothing gets
	// the denial. For any other caller, the keys are checked later.
	case c.May(readAll) || !c.mayReadPart(namespace):
		err = c.Admit(ctx, []access.Need{readAll})
	}
	return view, meta, err
}

// mayReadPart reports whether the caller may read any key of a namespace: either the rules aren't enforced for
// it, or a rule grants it the read permission.
func (c *Call) mayReadPart(namespace string) bool {
	reads := func(g access.Grant) bool { return slices.Contains(g.May, access.Read) }
	return (c.policy.Mode(namespace) != access.Enforced && !c.caller.Confined) ||
		(c.authErr == nil && slices.ContainsFunc(c.policy.GrantsFor(c.caller, namespace), reads))
}

// ActivityPage is a page whose changes have no values. Summarize reads them one at a time.
type ActivityPage struct {
	config.Activity
	view *config.View
}

// Activity returns a page of the changes that the caller may read. It passes the page's keys to Admit, so that
// the audit log has them. If events is set, the page includes the events that the caller may see.
func (c *Call) Activity(
	ctx context.Context, o config.ActivityOptions, events bool, readOpts config.ReadOptions,
) (ActivityPage, config.Standing, error) {
	view, meta, err := c.viewIfAnyReadable(ctx, o.Namespace, readOpts)
	if err != nil {
		return ActivityPage{}, meta, err
	}
	meta.Revision = view.Revision
	o.Caller, o.Readable = c.author(), func(namespace, key string) bool {
		return c.May(access.Need{Right: access.Read, Namespace: namespace, Name: key, Prefix: key == ""})
	}
	if events {
		o.Visible = c.maySee
	}
	o.WithoutValues = true
	page, err := view.Activity(o)
	var needs []access.Need
	for _, r := range page.Revisions {
		for _, change := range r.Changes {
			needs = append(needs, access.Need{Right: access.Read, Namespace: r.Namespace, Name: change.Key})
		}
	}
	if len(needs) > 0 {
		c.recorded = undecided // Audit again, because a long poll has recorded its decision without these keys.
		err = c.Admit(ctx, needs)
	}
	return ActivityPage{page, view}, meta, err
}

// maySee reports whether the caller may read the channel, schema or access rules that an event is about.
func (c *Call) maySee(namespace string, e config.Event) bool {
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
	// Sensitive changes have no Summary.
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
