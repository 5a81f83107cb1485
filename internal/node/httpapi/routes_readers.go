package httpapi

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rendercache"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A reader is a client that names itself in the header Conclave-Reader of its renders. In that header, it also
// reports its state, such as whether it has accepted or rejected the document that it has. The leader keeps
// these reports in a table. From them, it decides whether a rollout gives a new release, the candidate, to more
// readers.

// parseReaderHeaders reads the headers Conclave-Reader and Conclave-Reader-Facts of a render, if it has them.
func (q *renderRead) parseReaderHeaders(header http.Header) error {
	lines, facts := header["Conclave-Reader"], header["Conclave-Reader-Facts"]
	switch {
	case len(lines) == 0 && len(facts) > 0:
		return problem.Malformed.Because("Conclave-Reader-Facts needs Conclave-Reader, which names the reader")
	case len(lines) == 0:
		return nil
	case len(lines) > 1:
		return problem.Malformed.Because("Conclave-Reader appears %d times; send it once", len(lines))
	}
	report, err := readertable.ParseReport(lines[0])
	if err != nil {
		return problem.Malformed.Because("Conclave-Reader: %v", err)
	}
	if len(facts) > 0 {
		if report.Facts, err = readertable.ParseFacts(strings.Join(facts, ";"), report.State); err != nil {
			return problem.Malformed.Because("Conclave-Reader-Facts: %v", err)
		}
	}
	// Started means that the reader has no document yet. A reader that sends an ETag has one.
	report.Started = report.Started && q.ifNoneMatch == nil
	report.Request = readertable.Request{
		Namespace: q.Namespace, Layers: q.Layers, Keys: q.Files,
		Format: string(q.Format), Profile: q.Profile, Separator: q.Separator, KeepCase: q.KeepCase,
	}
	q.reader = &report
	if q.channel != nil {
		report.Request.Channel = q.channel.name
	}
	// A reader reports only at the start of a poll, and the leader marks it as silent if its reports stop. So
	// cap the wait.
	if q.wait.timeout > readertable.MaxPoll {
		q.wait.timeout = readertable.MaxPoll
		if q.wait.preferenceApplied != "" {
			q.wait.preferenceApplied = fmt.Sprint("wait=", readertable.MaxPoll.Seconds())
		}
	}
	return nil
}

// sendReport tells the leader about the reader after a render, which returned result and err. It sets
// q.reported.
//
// After a request's first render, it passes on the state from the reader's header. A long poll renders again
// later, when the reader may have died, so a later render must not confirm that state. It only tells the leader
// that the reader was sent the candidate (Report.Sent).
func (q *renderRead) sendReport(ctx context.Context, call *gate.Call, result *renderResult, err error) {
	isLaterRender, unrenderable := q.reported, errors.Is(err, config.ErrRender) || errors.Is(err, config.ErrTooLarge)
	q.reported = true
	// With ?explain, the reader gets no real document. An error such as overload says nothing about the
	// document.
	if q.reader == nil || q.Explain || (err != nil && !unrenderable) {
		return
	}
	// Work on a copy of the report, because later renders use q.reader again. choice is the release that a
	// channel chose for this reader, and stays empty without a channel.
	report, hasCurrentDocument, release, choice := *q.reader, false, q.readOpts.Release, rollout.Choice{}
	if q.channel != nil {
		// A caller that may read only a folder that several environments share must not influence this channel.
		if !call.MayReport(q.channel.served.Channel, q.Layers) {
			return
		}
		choice = q.channel.served.Choice
		release = choice.Release
	}
	// The first matching case applies. The first three cover all later renders, so the last two see only a first
	// render. If none matches, the reader isn't known to have the current document.
	switch {
	// The reader has disconnected, so its state may be outdated. Only a rejection that is still unsent goes on.
	case ctx.Err() != nil && (isLaterRender || report.State != readertable.Rejected):
		return
	// A later render matters only if the reader gets the candidate (Rollout isn't 0), is sent a new document
	// (doc isn't nil), and isn't shutting down.
	case isLaterRender && (choice.Rollout == 0 || result.doc == nil || report.State == readertable.Leaving):
		return
	case isLaterRender:
		report.Sent = true
	// The keys don't render, so the reader never gets a document that it could reject. Reject it on the reader's
	// behalf, as if it had failed the reader's own check. A reader that is shutting down keeps the state
	// Leaving.
	case unrenderable && report.State != readertable.Leaving:
		report.State, report.Reason, hasCurrentDocument = readertable.Rejected, "check", true
	case err == nil && result.doc == nil && !result.missing && q.ifNoneMatch != nil && len(q.ifNoneMatch.tags) == 1:
		// The response is a 304, so the reported state is about the current document. With several ETags, it
		// would be unclear which of those documents the reader means.
		hasCurrentDocument = true
	}
	// Accepting or rejecting an outdated document must not count for the current one. So unless
	// hasCurrentDocument is set, Annotate replaces such a state with Applying.
	call.Report(choice.Annotate(report, hasCurrentDocument, result.meta.Revision), release, choice.StableThrough())
}

// readersParameters are the query parameters of /v1/readers.
var readersParameters = append([]string{"prefix", "channel", "state", "behind", "limit", "cursor"}, readParameters...)

// readerStates are the states that a listing shows.
var readerStates = []readertable.State{
	readertable.Applying, readertable.Accepted, readertable.Rejected, readertable.Leaving, readertable.Silent,
}

// readersBody is a page of readers. Incomplete, unless empty, says why readers may be missing.
type readersBody struct {
	Complete   bool                      `json:"complete"`
	Incomplete string                    `json:"incomplete,omitempty"`
	Counts     map[readertable.State]int `json:"counts"`
	Matching   int                       `json:"matching"`
	Readers    []readerBody              `json:"readers"`
	Next       string                    `json:"next,omitempty"`
	Documents  []client.DocumentReaders  `json:"documents,omitempty"`
}

// readerBody is one reader in a listing. client.Reader documents the fields.
type readerBody struct {
	Name          string            `json:"name"`
	Identity      string            `json:"identity,omitempty"`
	State         readertable.State `json:"state"`
	Reason        string            `json:"reason,omitempty"`
	Revision      uint64            `json:"revision,omitempty"`
	AgeMillis     int64             `json:"ageMillis"`
	Channel       string            `json:"channel,omitempty"`
	Candidate     bool              `json:"candidate,omitempty"`
	FailsOnStable bool              `json:"failsOnStable,omitempty"`
	Kind          string            `json:"kind,omitempty"`
	ExitStatus    uint8             `json:"exitStatus,omitempty"`
	Unverified    bool              `json:"unverified,omitempty"`
	Trial         bool              `json:"trial,omitempty"`
	NoTrial       bool              `json:"noTrial,omitempty"`
	Waiting       string            `json:"waiting,omitempty"`
	Pods          []string          `json:"pods,omitempty"`
	Group         string            `json:"group,omitempty"`
	NoReplicas    bool              `json:"noReplicas,omitempty"`
	// Layers and Keys are omitted unless the caller may read all layers.
	Layers []string `json:"layers,omitempty"`
	Keys   []string `json:"keys,omitempty"`
	Format string   `json:"format,omitempty"`
}

// listReaders serves GET and HEAD of /v1/readers/{namespace}.
func (h *Handler) listReaders(w http.ResponseWriter, r *http.Request, to target) error {
	query, err := readReadersQuery(to.namespace, to.query)
	if err != nil {
		return err
	}
	// The table is in the leader's memory. A linearizable read first proves that the leader still has a quorum.
	view, meta, err := viewFor(r, to)
	var page readertable.Page
	if err == nil {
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
		page, err = to.call.Readers(r.Context(), query)
	}
	if err != nil {
		return fmt.Errorf("list the readers of %s: %w", to.namespace, err)
	}
	body := readersBody{
		Complete: page.Incomplete == "", Incomplete: page.Incomplete, Matching: page.Matching,
		Counts: map[readertable.State]int{}, Readers: make([]readerBody, len(page.Rows)),
	}
	for _, state := range readerStates {
		body.Counts[state] = page.Counts[state]
	}
	for i := range page.Rows {
		body.Readers[i] = describeReader(to.call, &page.Rows[i])
		body.Readers[i].AgeMillis = page.Now.Sub(page.Rows[i].Seen).Milliseconds()
	}
	for _, d := range page.Documents {
		if mayReadLayers(to.call, d.Request) {
			body.Documents = append(body.Documents, client.DocumentReaders{
				Name: d.Request.Name(), Readers: d.Readers, Working: d.Working,
				Failing: d.Failing, FailingExports: d.FailingExports, Rescued: d.Rescued,
			})
		}
	}
	if page.Next != nil {
		// The cursor names a row: the ID of its request, a dot, and the reader's name and identity in base64.
		body.Next = fmt.Sprint(page.Next.Request, ".", base64.RawURLEncoding.EncodeToString([]byte(page.Next.Who)))
	}
	return writeJSON(w, meta, body)
}

// describeReader converts a row of the leader's table of readers, and omits the names that the caller may not
// read.
func describeReader(call *gate.Call, row *readertable.Listed) readerBody {
	request, f := row.Request, &row.Facts
	body := readerBody{
		Name: row.Name, Identity: row.Identity, State: row.State, Reason: row.Reason,
		ExitStatus: f.ExitStatus, Revision: row.Revision,
		Channel: request.Channel, Candidate: row.Rollout != 0, Format: request.Format, FailsOnStable: row.FailsOnStable,
		Kind: f.Kind, Unverified: f.Unverified, Trial: f.Trial, NoTrial: f.NoTrial,
		Waiting: f.Waiting, Group: f.Group, NoReplicas: f.NoReplicas,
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
	return !slices.ContainsFunc(strings.Split(request.Layers, rendercache.LayerSeparator), func(layer string) bool {
		return !call.May(access.Need{Right: access.Read, Namespace: request.Namespace, Name: layer, Prefix: true})
	})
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
		return q, &config.InvalidError{
			What:   "limit",
			Reason: fmt.Sprintf("%d is outside 1 to %d", q.Limit, config.MaxListLimit),
		}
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
		number, text, hasDot := strings.Cut(cursor, ".")
		request, numberErr := strconv.ParseUint(number, 10, 64)
		who, textErr := base64.RawURLEncoding.DecodeString(text)
		if !hasDot || numberErr != nil || textErr != nil {
			return q, &config.InvalidError{
				What:   "cursor",
				Reason: fmt.Sprintf("%.80q is not a cursor; pass next from the previous page unchanged", cursor),
			}
		}
		q.After = readertable.Cursor{Who: string(who), Request: request}
	}
	return q, nil
}
