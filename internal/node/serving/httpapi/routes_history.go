package httpapi

import (
	"fmt"
	"net/http"
	"strconv"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// historicEntry is one version in a key's history, without its value.
type historicEntry struct {
	Revision uint64 `json:"revision"`
	Op       string `json:"op"`
	Time     string `json:"time"`
	// Reason is the writer's message.
	Reason         string `json:"reason,omitempty"`
	CreateRevision uint64 `json:"createRevision,omitempty"`
	Version        uint64 `json:"version,omitempty"`
	Type           string `json:"type,omitempty"`
	By             string `json:"by,omitempty"`
}

func newHistoricEntry(view *config.View, e *config.Entry) historicEntry {
	return historicEntry{
		Revision:       e.ModRevision,
		Reason:         view.ReasonAt(e.ModRevision),
		Op:             operationName(e),
		Time:           time.UnixMilli(int64(e.TimeMillis)).UTC().Format(time.RFC3339Nano),
		CreateRevision: e.CreateRevision,
		Version:        e.Version,
		Type:           e.MediaType,
		By:             e.Author,
	}
}

// historyParameters are the query parameters of a history.
var historyParameters = append([]string{"limit", "cursor"}, readParameters...)

// getHistory serves /v1/history/{namespace}/{key}. The cursor of a page is the
// newest revision that it may show.
func (h *Handler) getHistory(w http.ResponseWriter, r *http.Request, to target) error {
	limit, err := readLimit(to.query)
	if err != nil {
		return err
	}
	if limit < 0 || limit > config.MaxListLimit {
		return errBadLimit(limit)
	}
	readOpts, err := readOptions(to.query)
	if err != nil {
		return err
	}
	cursor := to.query.Get("cursor")
	view, meta, err := to.call.View(r.Context(), readOpts)
	if err != nil {
		return fmt.Errorf("history of %s/%s: %w", to.namespace, to.name, err)
	}
	upTo := view.Revision
	if cursor != "" {
		if upTo, err = strconv.ParseUint(cursor, 10, 64); err != nil {
			return errBadCursor("not a cursor of this store; pass next from the previous page unchanged")
		}
	}
	entries, next := historyPage(view, to, upTo, limit)
	if len(entries) == 0 && cursor == "" {
		return &absentError{meta: meta, etag: etag(0, formRaw)}
	}
	writeHistory(newJSONWriter(w, meta, jsonMediaType).withFilter(sensitiveFilter(r, to)), view, to, entries, next)
	return nil
}

// historyPage reads a page. It ends before its values exceed config.MaxValueBytes
// together, and holds at least one entry if there is one. next is the cursor of the
// next page, empty on the last one.
func historyPage(view *config.View, to target, upTo uint64, limit int) (entries []*config.Entry, next string) {
	if limit == 0 {
		limit = config.DefaultListLimit
	}
	size := 0
	for e := range view.History(to.namespace, to.name, upTo) {
		n := len(entries)
		size += len(e.Value)
		if n == limit || (n > 0 && size > config.MaxValueBytes) {
			return entries, strconv.FormatUint(e.ModRevision, 10)
		}
		entries = append(entries, e)
	}
	return entries, ""
}

// writeHistory sends a page of a key's versions, newest first.
func writeHistory(out *jsonWriter, view *config.View, to target, entries []*config.Entry, next string) {
	out.text(`{"namespace":`)
	out.value(to.namespace)
	out.field("key", to.name)
	out.revision("revision", view.Revision)
	out.array("entries", len(entries), func(i int) {
		head := newHistoricEntry(view, entries[i])
		if entries[i].Deleted() {
			out.value(head)
		} else {
			out.objectWithValue(head, to.namespace, entries[i])
		}
	})
	out.next(next)
	out.text("}")
	out.end()
}

func errBadLimit(limit int) error {
	return &config.InvalidError{What: "limit", Reason: fmt.Sprintf("%d is outside 1 to %d", limit, config.MaxListLimit)}
}

func errBadCursor(reason string) error { return &config.InvalidError{What: "cursor", Reason: reason} }
