package httpapi

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// differenceHead is a changed key in a diff, without its entries.
type differenceHead struct {
	Key    string `json:"key"`
	Change string `json:"change"`
	// Reason is the message of the key's last change up to the diff's end revision.
	Reason string `json:"reason,omitempty"`
}

func newDifferenceHead(view *config.View, namespace string, d config.Difference, to uint64) differenceHead {
	head := differenceHead{Key: d.Key, Change: changeName(d.Before, d.After)}
	// History yields the newest version first, and only that one is needed.
	for e := range view.History(namespace, d.Key, to) {
		head.Reason = view.ReasonAt(e.ModRevision)
		break
	}
	return head
}

// diffParameters are the query parameters of a diff.
var diffParameters = append([]string{"from", "to", "from-release", "to-release", "prefix", "limit", "cursor"},
	readParameters...)

// readDiff parses a diff's query. A To of 0 means the newest revision.
func readDiff(to target) (o config.DiffOptions, err error) {
	query := to.query
	o.Prefix = query.Get("prefix")
	if err := config.CheckPrefix(o.Prefix); err != nil {
		return o, err
	}
	if o.FromRelease, err = readRelease(query, "from-release", "from"); err != nil {
		return o, err
	}
	if o.ToRelease, err = readRelease(query, "to-release", "to"); err != nil {
		return o, err
	}
	if query.Has("from") {
		if o.From, err = readCursor("from", query.Get("from")); err != nil {
			return o, err
		}
	} else if o.FromRelease == "" {
		return o, problem.Malformed.Because("from is missing: give the revision to compare with, or from-release")
	}
	if query.Has("to") {
		if o.To, err = readCursor("to", query.Get("to")); err != nil {
			return o, err
		}
		if o.To == 0 {
			return o, problem.Malformed.Because("to must be at least 1; omit it for the current revision")
		}
	}
	if o.Limit, err = readLimit(query); err != nil {
		return o, err
	}
	if query.Has("cursor") {
		err = readDiffCursor(query.Get("cursor"), &o)
	}
	return o, err
}

// getDiff serves /v1/diff/{namespace}.
func (h *Handler) getDiff(w http.ResponseWriter, r *http.Request, to target) error {
	o, err := readDiff(to)
	if err != nil {
		return err
	}
	readOpts, err := readOptions(to.query)
	if err != nil {
		return err
	}
	// This member must have the later of the two revisions. View fails otherwise.
	if o.FromRelease == "" && o.ToRelease == "" {
		readOpts.At = max(o.From, o.To)
		readOpts.ReleaseNamespace = to.namespace
	}
	view, meta, err := to.call.View(r.Context(), readOpts)
	if err != nil {
		return fmt.Errorf("diff of %s/%s: %w", to.namespace, o.Prefix, err)
	}
	if o.To == 0 && o.ToRelease == "" {
		o.To = view.Revision
	}
	meta.Revision = view.Revision
	return writeDiff(w, view, meta, to.namespace, o, sensitiveFilter(r, to))
}

// writeDiff sends one page of the diff between two revisions.
func writeDiff(
	w http.ResponseWriter,
	view *config.View,
	meta config.Standing,
	namespace string,
	o config.DiffOptions,
	hides hideFunc,
) error {
	page, err := view.Diff(namespace, o)
	if err != nil {
		return fmt.Errorf("diff of %s/%s: %w", namespace, o.Prefix, err)
	}
	o.From, o.To = page.From, page.To
	out := newJSONWriter(w, meta, jsonMediaType).withFilter(hides)
	out.text(`{"namespace":`)
	out.value(namespace)
	out.revision("from", o.From)
	out.revision("to", o.To)
	out.array("changes", len(page.Differences), func(i int) {
		difference := page.Differences[i]
		out.openObject(newDifferenceHead(view, namespace, difference, o.To))
		out.beforeAndAfter(namespace, difference.Before, difference.After)
		out.text("}")
	})
	if page.Next != "" {
		out.next(diffCursor(o, page.Next))
	}
	out.text("}")
	out.end()
	return nil
}

// diffCursor encodes the last key compared and the diff's two revisions, so that all pages compare the same
// revisions.
func diffCursor(o config.DiffOptions, last string) string {
	return base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, "%d %d %s", o.From, o.To, last))
}

// readDiffCursor parses a cursor into o. The cursor must belong to a diff with the same options.
func readDiffCursor(cursor string, o *config.DiffOptions) error {
	if len(cursor) > 2*config.MaxKeyBytes {
		return errBadCursor("it is too long")
	}
	text, err := base64.RawURLEncoding.DecodeString(cursor)
	if err != nil {
		return errBadCursor(err.Error())
	}
	parts := strings.SplitN(string(text), " ", 3)
	if len(parts) != 3 {
		return errBadCursor("not a cursor of this store; pass next from the previous page unchanged")
	}
	from, fromErr := strconv.ParseUint(parts[0], 10, 64)
	to, toErr := strconv.ParseUint(parts[1], 10, 64)
	lastKey := parts[2]
	if fromErr != nil || toErr != nil || config.CheckKey(lastKey) != nil {
		return errBadCursor("not a cursor of this store; pass next from the previous page unchanged")
	}
	// The cursor must agree with the revisions that the query names, and its key must lie under the prefix.
	fromDiffers := o.FromRelease == "" && from != o.From
	toDiffers := o.To != 0 && to != o.To
	if fromDiffers || toDiffers || !strings.HasPrefix(lastKey, o.Prefix) {
		return errBadCursor(fmt.Sprintf("it belongs to another diff, from %d to %d", from, to))
	}
	o.From = from
	o.To = to
	o.After = lastKey
	return nil
}
