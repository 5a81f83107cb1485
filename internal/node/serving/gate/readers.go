package gate

import (
	"context"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/access"
)

// A reader is a client that names itself in the header Conclave-Reader of its renders. That header is its
// report: it says whether the reader has accepted or rejected its document. The leader keeps the reports in a
// table, and decides on rollouts from them.

// Report sends a reader's report to the leader under the caller's identity. It drops the report unless the
// newest rules allow the call.
//
// r.Revision shows the leader how recent the reader's values are. It arrives as the store's revision at the
// render, or 0 if the reader's document is outdated. That is too high for a reader of a release (a named copy of
// the keys), so Report corrects it. For example, if the store is at 90 and the release copied revision 40, the
// reader is at 40. If the keys are known to have had the same values at revision 70, stableThrough is 70, and so
// is the result. With the store's revision, "readers wait" would succeed for a change that the reader never got.
func (c *Call) Report(r readertable.Report, release string, stableThrough uint64) {
	if c.gate.options.Readers == nil || c.accessErrorOr(nil) != nil {
		return
	}
	if release != "" && r.Revision != 0 {
		view, err := c.gate.store.Current().AtRelease(r.Request.Namespace, release)
		if err != nil {
			return
		}
		r.Revision = max(view.Pinned().Revision, stableThrough)
	}
	// Only verified credentials give a report an identity and teams.
	r.Identity = ""
	r.Teams = ""
	if c.caller.Name != access.Anonymous && c.authErr == nil {
		r.Identity = c.caller.Name
		r.Teams = strings.Join(c.caller.Teams.Names(), "\n")
	}
	c.gate.options.Readers.Report(r)
}

// Readers returns a page of readers. The call must have been admitted for the query's prefix.
//
// It omits the readers of the channels that the caller may not see. The prefix alone doesn't keep environments
// apart: prod's readers render the shared layer base/, which staging may read.
func (c *Call) Readers(ctx context.Context, q readertable.Query) (readertable.Page, error) {
	for _, channel := range c.gate.store.Current().Channels(q.Namespace) {
		isSelected := q.Channel == "" || q.Channel == channel.Name
		if isSelected && !c.maySeeChannel(q.Namespace, channel) {
			q.Hidden = append(q.Hidden, channel.Name)
		}
	}
	page := readertable.Page{Incomplete: "this server keeps no reports"}
	var err error
	if c.gate.options.Readers != nil {
		page, err = c.gate.options.Readers.List(ctx, q)
	}
	if err := c.accessErrorOr(err); err != nil {
		return readertable.Page{}, err
	}
	return page, nil
}
