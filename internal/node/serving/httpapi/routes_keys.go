package httpapi

import (
	"net/http"
	"net/url"
	"strconv"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// listParameters are the query parameters of a listing.
var listParameters = append([]string{"prefix", "delimiter", "limit", "cursor", "values",
	"revision", "release", "search", "times"}, readParameters...)

// listKeys serves /v1/keys/{namespace}, a page at a time or as one stream.
func (h *Handler) listKeys(w http.ResponseWriter, r *http.Request, to target) error {
	list, err := listOptions(to.query)
	if err != nil {
		return err
	}
	readOpts, err := readOptions(to.query)
	if err != nil {
		return err
	}
	if _, err = readAsOf(to, &readOpts); err != nil {
		return err
	}
	times, err := readFlag(to.query, "times")
	if err != nil {
		return err
	}
	if prefers(r.Header["Accept"], streamMediaType, "application/json") {
		if times {
			return problem.Unsupported.Because("times is not supported on a stream; ask for application/json")
		}
		return h.streamKeys(w, r, to, list, readOpts)
	}
	search := to.query.Get("search")
	if err := checkSearch(search, list); err != nil {
		return err
	}
	page, meta, err := to.call.List(r.Context(), to.namespace, search, list, readOpts)
	if err != nil {
		return err
	}
	if wantsCompactPage(r, times) {
		reply := h.newListingReply(w, r)
		out := newJSONWriter(reply, meta, compactPageMediaType)
		writeCompactPage(out, to.namespace, &page, meta.Revision, list.Values)
		out.end()
		reply.end()
		return nil
	}
	// times=1 adds the time and the writer's message of each key's last change.
	var reasons []string
	if times {
		view, _, err := to.call.View(r.Context(), config.ReadOptions{Level: config.Local})
		if err != nil {
			return err
		}
		for _, e := range page.Entries {
			reasons = append(reasons, view.ReasonAt(e.ModRevision))
		}
	}
	reply := h.newListingReply(w, r)
	writePage(newJSONWriter(reply, meta, jsonMediaType).withFilter(sensitiveFilter(r, to)),
		to.namespace, &page, meta.Revision, list.Values, reasons)
	reply.end()
	return nil
}

func checkSearch(text string, list config.ListOptions) error {
	switch {
	case len(text) > config.MaxSearchBytes || !utf8.ValidString(text):
		return problem.Malformed.Because("search must be at most %d bytes of UTF-8", config.MaxSearchBytes)
	case text != "" && list.Delimiter != "":
		return problem.Unsupported.Because("use search or delimiter, not both")
	}
	return nil
}

// writePage sends one page of a listing. All pages have the same revision, and the last page has no next cursor.
// If reasons is not nil, each entry also gets its time and reason.
func writePage(out *jsonWriter, namespace string, page *config.Page, revision uint64, values bool, reasons []string) {
	out.text(`{"namespace":`)
	out.value(namespace)
	out.revision("revision", revision)
	out.array("entries", len(page.Entries), func(i int) {
		e := page.Entries[i]
		body := newEntryBody(namespace, e)
		if reasons != nil {
			body.Time, body.Reason = formatMillis(e.TimeMillis), reasons[i]
		}
		if values {
			out.objectWithValue(body, namespace, e)
		} else {
			out.value(body)
		}
	})
	out.field("prefixes", append([]string{}, page.Prefixes...))
	out.next(page.Next)
	out.text("}")
	out.end()
}

func listOptions(query url.Values) (config.ListOptions, error) {
	o := config.ListOptions{
		Prefix: query.Get("prefix"), Delimiter: query.Get("delimiter"), Cursor: query.Get("cursor"),
	}
	var err error
	if o.Values, err = readFlag(query, "values"); err != nil {
		return o, err
	}
	o.Limit, err = readLimit(query)
	return o, err
}

// readLimit parses the page size. It returns 0, meaning the default, if the parameter is absent.
func readLimit(query url.Values) (int, error) {
	if !query.Has("limit") {
		return 0, nil
	}
	limit, err := strconv.Atoi(query.Get("limit"))
	if err != nil || limit == 0 {
		return 0, problem.Malformed.Because("limit %.80q is not a number from 1 to %d",
			query.Get("limit"), config.MaxListLimit)
	}
	return limit, nil
}

// writeJSON sends a small JSON document.
func writeJSON(w http.ResponseWriter, meta config.Standing, document any) error {
	out := newJSONWriter(w, meta, jsonMediaType)
	out.value(document)
	out.end()
	return nil
}
