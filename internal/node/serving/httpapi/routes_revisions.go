package httpapi

import (
	"fmt"
	"net/http"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

var revisionsParameters = append([]string{"prefix", "before", "limit"}, readParameters...)

// listRevisions serves /v1/revisions/{namespace}: a page of the revisions that changed keys under a prefix.
func (h *Handler) listRevisions(w http.ResponseWriter, r *http.Request, to target) error {
	limit, err := readLimit(to.query)
	if err != nil {
		return err
	}
	if limit < 0 || limit > config.MaxListLimit {
		return errBadLimit(limit)
	}
	o := config.TimelineOptions{Prefix: to.query.Get("prefix"), Limit: min(limit, config.MaxTimelineLimit)}
	if to.query.Has("before") {
		if o.Before, err = readCursor("before", to.query.Get("before")); err != nil {
			return err
		}
	}
	view, meta, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("list the revisions of %s/%s: %w", to.namespace, o.Prefix, err)
	}
	page, err := view.Timeline(to.namespace, o)
	if err != nil {
		return err
	}
	out := newJSONWriter(w, meta, jsonMediaType)
	out.text(`{"revisions":[`)
	for i := range page.Revisions {
		if i > 0 {
			out.text(",")
		}
		out.value(describeRevision(&page.Revisions[i]))
	}
	out.text("]")
	if page.Next != 0 {
		out.revision("next", page.Next)
	}
	out.text("}")
	out.end()
	return nil
}

func describeRevision(r *config.RevisionSummary) client.RevisionSummary {
	body := client.RevisionSummary{
		Revision: r.Number,
		Author:   r.Author,
		Reason:   r.Reason,
		Changed:  r.Changed,
		Time:     timeOf(r.TimeMillis),
	}
	for _, change := range r.Changes {
		body.Changes = append(body.Changes, client.ChangedKey(change))
	}
	return body
}
