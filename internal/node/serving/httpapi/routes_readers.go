package httpapi

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A reader is a client that reports its name and state with each render, such as whether it has accepted
// its document. The leader keeps these reports in a table, which /v1/readers lists.

// readersParameters are the query parameters of /v1/readers.
var readersParameters = append([]string{"prefix", "channel", "state", "behind", "limit", "cursor"}, readParameters...)

// readerStates are the states that a listing shows.
var readerStates = []readertable.State{
	readertable.Applying, readertable.Accepted, readertable.Rejected, readertable.Leaving, readertable.Silent,
}

// listReaders serves GET and HEAD of /v1/readers/{namespace}.
func (h *Handler) listReaders(w http.ResponseWriter, r *http.Request, to target) error {
	query, err := readReadersQuery(to.namespace, to.query)
	if err != nil {
		return err
	}
	// The table is in the leader's memory. A linearizable read first proves that the leader still has a quorum.
	view, meta, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("list the readers of %s: %w", to.namespace, err)
	}

	c := view.Channel(to.namespace, query.Channel)
	if c != nil {
		// StableSince identifies the current stable release, so that the table can say which readers fail on
		// it.
		query.Stable = c.StableSince
	}
	if c == nil || !to.call.CanSee(query.Prefix, gate.ChannelExtent(c)) {
		// The route also admits a caller that may read only the channel's layers, the folders that it
		// serves. That check may have used an older state, and doesn't hold in this view. So require the
		// permission on the query's whole prefix.
		if err := permissionsOn(queryPrefix, access.Read).admit(r.Context(), to); err != nil {
			return err
		}
	}

	page, err := to.call.Readers(r.Context(), query)
	if err != nil {
		return fmt.Errorf("list the readers of %s: %w", to.namespace, err)
	}
	body := describeReaders(to.call, &page)
	for i, warning := range to.call.ReaderWarnings(r.Context(), view, page.Rows) {
		if body.Readers[i].Layers != nil {
			body.Readers[i].Warning = warning
		}
	}
	return writeJSON(w, meta, body)
}

// describeReaders converts a page of the leader's table to its response body.
func describeReaders(call *gate.Call, page *readertable.Page) client.ReaderPage {
	body := client.ReaderPage{
		Complete:   page.Incomplete == "",
		Incomplete: page.Incomplete,
		Matching:   page.Matching,
		Counts:     map[client.ReaderState]int{},
		Readers:    make([]client.Reader, len(page.Rows)),
	}
	for _, state := range readerStates {
		body.Counts[client.ReaderState(state)] = page.Counts[state]
	}
	for i := range page.Rows {
		body.Readers[i] = describeReader(call, &page.Rows[i])
		body.Readers[i].AgeMillis = page.Now.Sub(page.Rows[i].Seen).Milliseconds()
	}
	for _, d := range page.Documents {
		if mayReadLayers(call, d.Request) {
			body.Documents = append(body.Documents, client.DocumentReaders{
				Name:           d.Request.Name(),
				Readers:        d.Readers,
				Working:        d.Working,
				Failing:        d.Failing,
				FailingExports: d.FailingExports,
				Rescued:        d.Rescued,
			})
		}
	}
	if page.Next != nil {
		body.Next = formatReadersCursor(page.Next)
	}
	return body
}

// describeReader converts a row of the leader's table of readers, and omits the names that the caller may not
// read.
func describeReader(call *gate.Call, row *readertable.Listed) client.Reader {
	request, f := row.Request, &row.Facts
	body := client.Reader{
		Name:          row.Name,
		Identity:      row.Identity,
		State:         client.ReaderState(row.State),
		Reason:        client.RejectReason(row.Reason),
		ExitStatus:    int(f.ExitStatus),
		Revision:      row.Revision,
		Channel:       request.Channel,
		Candidate:     row.Rollout != 0,
		Format:        client.Format(request.Format),
		FailsOnStable: row.FailsOnStable,
		Kind:          client.ReaderKind(f.Kind),
		Unverified:    f.Unverified,
		Trial:         f.Trial,
		NoTrial:       f.NoTrial,
		Waiting:       client.ReaderWait(f.Waiting),
		Group:         f.Group,
		NoReplicas:    f.NoReplicas,
		Import:        client.ImportState(row.ImportState()),
	}
	if f.Pods != "" {
		body.Pods = strings.Split(f.Pods, ",")
	}
	if !mayReadLayers(call, request) {
		return body
	}
	body.Layers = strings.Split(request.Layers, rendercache.LayerSeparator)
	if request.Keys != "" {
		body.Keys = strings.Split(request.Keys, rendercache.LayerSeparator)
	}
	return body
}

// mayReadLayers reports whether the caller may read all the prefixes that a reader renders.
func mayReadLayers(call *gate.Call, request *readertable.Request) bool {
	for layer := range strings.SplitSeq(request.Layers, rendercache.LayerSeparator) {
		if !call.May(access.Need{Right: access.Read, Namespace: request.Namespace, Name: layer, Prefix: true}) {
			return false
		}
	}
	return true
}

// readReadersQuery parses the filters and paging parameters of /v1/readers.
func readReadersQuery(namespace string, query url.Values) (q readertable.Query, err error) {
	q = readertable.Query{
		Namespace: namespace,
		Prefix:    query.Get("prefix"),
		Channel:   query.Get("channel"),
		State:     readertable.State(query.Get("state")),
	}
	if q.Limit, err = readLimit(query); err != nil {
		return q, err
	}
	q.Limit = cmp.Or(q.Limit, config.DefaultListLimit)
	if q.Limit < 1 || q.Limit > config.MaxListLimit {
		return q, errBadLimit(q.Limit)
	}
	if query.Has("channel") && q.Channel == "" {
		return q, problem.Malformed.Because("query parameter channel is empty; name a channel or omit it")
	}
	if query.Has("state") && !slices.Contains(readerStates, q.State) {
		return q, problem.Malformed.Because("state %.80q is unknown; use applying, accepted, rejected, leaving or silent", q.State)
	}
	if query.Has("behind") {
		if q.Behind, err = strconv.ParseUint(query.Get("behind"), 10, 64); err != nil || q.Behind == 0 {
			return q, problem.Malformed.Because("behind %.80q is not a revision; use a number from 1", query.Get("behind"))
		}
	}
	if cursor := query.Get("cursor"); cursor != "" {
		if q.After, err = parseReadersCursor(cursor); err != nil {
			return q, err
		}
	}
	return q, nil
}

// formatReadersCursor encodes a row's position: the ID of its request, a dot, and the reader's name and
// identity in base64.
func formatReadersCursor(cursor *readertable.Cursor) string {
	return fmt.Sprint(cursor.Request, ".", base64.RawURLEncoding.EncodeToString([]byte(cursor.Who)))
}

// parseReadersCursor is the inverse of formatReadersCursor.
func parseReadersCursor(cursor string) (readertable.Cursor, error) {
	number, text, hasDot := strings.Cut(cursor, ".")
	request, numberErr := strconv.ParseUint(number, 10, 64)
	who, textErr := base64.RawURLEncoding.DecodeString(text)
	if !hasDot || numberErr != nil || textErr != nil {
		return readertable.Cursor{}, &config.InvalidError{
			What:   "cursor",
			Reason: fmt.Sprintf("%.80q is not a cursor; pass next from the previous page unchanged", cursor),
		}
	}
	return readertable.Cursor{Who: string(who), Request: request}, nil
}
