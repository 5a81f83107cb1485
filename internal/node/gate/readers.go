package gate

import (
	"context"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/access"
)

// Readers is the way to the leader's table of readers.
type Readers interface {
	// Report queues a report for the leader, and returns at once.
	Report(readertable.Report)
	// List asks the leader.
	List(context.Context, readertable.Query) (readertable.Page, error)
}

// Report passes on a reader's report under the caller's identity. It drops the report
// unless the newest rules admit the call. A reader of a release gets the revision of the
// release's keys, however far the store has moved on, or through if that is later.
func (c *Call) Report(r readertable.Report, release string, through uint64) {
	if c.gate.options.Readers == nil || c.confirm(nil) != nil {
		return
	}
	if release != "" && r.Revision != 0 {
		view, err := c.gate.store.Current().AtRelease(r.Request.Namespace, release)
		if err != nil {
			return
		}
		r.Revision = max(view.Pinned().Revision, through)
	}
	r.Identity = ""
	r.Teams = ""
	if c.caller.Name != access.Anonymous && c.invalid == nil {
		r.Identity, r.Teams = c.caller.Name, strings.Join(c.caller.Teams.Names(), "\n")
	}
	c.gate.options.Readers.Report(r)
}

// Readers returns a page of readers. The call's needs must cover the query's prefix.
func (c *Call) Readers(ctx context.Context, q readertable.Query) (readertable.Page, error) {
	page := readertable.Page{Incomplete: "this server keeps no reports"}
	var err error
	if c.gate.options.Readers != nil {
		page, err = c.gate.options.Readers.List(ctx, q)
	}
	if err := c.confirm(err); err != nil {
		return readertable.Page{}, err
	}
	return page, nil
}
