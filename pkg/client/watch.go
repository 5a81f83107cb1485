package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// WatchOptions select the keys and the start of a watch.
type WatchOptions struct {
	// ReadOptions set the consistency of the watch's start.
	ReadOptions
	// Prefix selects the keys.
	Prefix string
	// From, if not 0, starts the watch after that revision. To resume an earlier watch, pass
	// the Revision of its last event.
	From uint64
	// Initial first sends the current keys, followed by EventSync.
	Initial bool
	// Patience is the idle timeout: how long a node may send nothing before the client tries another. The
	// default is 30 s; an idle node sends a bookmark every 10 s.
	Patience time.Duration
}

// EventKind is the type of an Event.
type EventKind string

const (
	// EventChange holds all changes of one revision. With WatchOptions.Initial, the current
	// keys come first, in events of this kind with Revision 0.
	EventChange EventKind = "change"
	// EventSync ends the initial keys, which were read at Revision.
	EventSync EventKind = "sync"
	// EventBookmark confirms that the watch has sent every change up to Revision.
	EventBookmark EventKind = "bookmark"
	// EventResync means that the watch can't continue from its last revision. Discard all
	// earlier events: the current keys follow, up to EventSync. Only a watch with Initial
	// gets it.
	EventResync EventKind = "resync"
)

// Event is one message of a watch.
type Event struct {
	Kind EventKind
	// Revision is the value of WatchOptions.From that resumes after this event. It is 0 if a
	// watch can't resume here.
	Revision uint64
	// Changes is set for EventChange. A transaction's changes are in the order of its
	// operations, and others in byte order of the keys.
	Changes []Change
}

// Watch yields the changes under a prefix in order. Each revision arrives once and whole. If
// the connection is lost, the watch resumes after its last revision, on any node;
// Options.Attempts doesn't limit that. It also leaves a member that reports itself stale.
//
// The watch ends when the caller stops the loop, or with one error: the context's, a
// permanent error response, or CodePruned if history no longer holds the next revision and Initial
// is not set. A restored or re-created cluster counts as lost history too.
//
// A watch that loses its permission ends with CodeForbidden. So does a watch whose token or client
// certificate is revoked before the client has a new one. If the credential only expires, the
// watch waits until Options.TokenFile, Options.TokenFunc or Options.TLS has a new one.
//
// The client reads no event while the caller handles one. A node disconnects a reader that
// stalls for long. The watch then resumes without loss, but a slow caller makes EventResync
// more likely.
func (c *Client) Watch(ctx context.Context, namespace string, o WatchOptions) iter.Seq2[*Event, error] {
	return func(yield func(*Event, error) bool) {
		c.newWatch(namespace, o).events(ctx)(yield)
	}
}

func (c *Client) newWatch(namespace string, o WatchOptions) *watch {
	if o.Patience <= 0 {
		o.Patience = 30 * time.Second
	}
	return &watch{client: c, namespace: namespace, options: o, cursor: o.From, hasCursor: o.From != 0}
}

// events runs the watch. Iterate over the result only once.
func (w *watch) events(ctx context.Context) iter.Seq2[*Event, error] {
	return func(yield func(*Event, error) bool) {
		w.yield = yield
		err := w.validate()
		for err == nil {
			err = w.runConnection(ctx)
		}
		if !errors.Is(err, errStop) {
			yield(nil, err)
		}
	}
}

// errStop ends a watch whose caller has stopped iterating.
var errStop = errors.New("the caller stopped iterating")

// defaultReconnectDelay is the delay before a reconnection, unless the node asked for another.
const defaultReconnectDelay = time.Second

// A cluster member is stale if it can't confirm that its data is current. It then ends its watches, and asks the
// clients to wait before they reconnect. maxFastReconnects is how many times in a row a watch ignores that
// delay, to reach a current member quickly. More stale members than that suggest a lost quorum.
const maxFastReconnects = 2

// watch is the state of a running Watch.
type watch struct {
	client    *Client
	namespace string
	options   WatchOptions
	yield     func(*Event, error) bool
	// cursor is the last revision that the caller got, which may be 0.
	cursor uint64
	// hasCursor is set if the cursor is valid, so that the next connection continues from it.
	hasCursor bool
	// cursorTime is the time of the cursor's revision, if known. A node uses it to recognize a cursor that
	// belongs to another store.
	cursorTime string
	// initialKeysIncomplete is set while the caller has only a part of the initial keys, or needs them again. If
	// the connection ends then, the caller gets EventResync.
	initialKeysIncomplete bool
	// reconnectDelay is the delay before the next connection.
	reconnectDelay time.Duration
	// everConnected is set once any node has accepted the watch.
	everConnected bool
	// clusterID is the cluster of the last connection, or "" if its node didn't name it.
	clusterID string
	// currentAt is the last time at which the connection's member is known to have had every acknowledged write,
	// or zero if unknown. After a sync or a bookmark, the caller has those writes too. Cache.Staleness relies on
	// that.
	currentAt time.Time
	// staleDisconnects counts the connections that stale members have ended since the watch last saw a current
	// member.
	staleDisconnects int
	// forbiddenErr is the error that ended the last connection, while the watch tries a renewed credential.
	forbiddenErr error
}

func (w *watch) validate() error {
	switch {
	case w.namespace == "":
		return errors.New("client: a namespace is needed")
	case w.options.Initial && w.options.From != 0:
		return errors.New("client: a watch starts with the initial state or after a revision, not both")
	case w.options.Revision != 0:
		return errors.New("client: a watch takes no Revision; use From")
	}
	return nil
}

// runConnection opens one connection and delivers its events. After a nil result, the watch reconnects.
func (w *watch) runConnection(ctx context.Context) error {
	if w.initialKeysIncomplete {
		w.initialKeysIncomplete = false
		if err := w.deliver(&Event{Kind: EventResync}); err != nil {
			return err
		}
	}
	request := w.nextCall()
	began := time.Now()
	lines, err := w.client.openStream(ctx, request, w.options.Patience)
	if err == nil {
		err = w.consume(ctx, lines, began)
	}

	// Decide whether the watch ends.
	if errors.Is(err, errStop) {
		return err
	}
	if ctx.Err() != nil {
		return fmt.Errorf("client: watch %s: %w", w.namespace, ctx.Err())
	}
	failure, isRequestError := errors.AsType[*Error](err)
	retryable := isRequestError && failure.mayRetry(request)
	if err != nil && !retryable {
		// The reconnection had no valid credential either, so report why the watch ended.
		if w.forbiddenErr != nil && errors.Is(err, CodeUnauthenticated) {
			return w.forbiddenErr
		}
		return err
	}

	// Prepare the next connection.
	switch {
	case lines == nil: // No endpoint accepted the watch.
		w.reconnectDelay = w.client.options.PauseMax
	// The stream broke, or its member is stale. Both leaveMember and avoid prefer the next endpoint. A single
	// endpoint may be a Kubernetes Service, so leaveMember also closes the idle connections to reach another
	// member.
	case err != nil, w.staleDisconnects > 0:
		w.client.leaveMember(lines.endpoint)
	default:
		// The node closed the watch in an orderly way.
		w.client.avoid(lines.endpoint)
	}
	if err != nil && w.client.options.OnRetry != nil {
		w.client.options.OnRetry(failure, w.reconnectDelay)
	}
	sleep(ctx, min(w.reconnectDelay, w.client.options.PauseMax))
	return nil
}

// consume delivers the events of a connection that was requested at began, and closes it. It returns nil if the
// node ended the connection in an orderly way, or if a renewed credential may let the watch continue.
func (w *watch) consume(ctx context.Context, lines *stream, began time.Time) error {
	w.reconnectDelay = defaultReconnectDelay
	w.everConnected = true
	w.clusterID = lines.response.Header.Get(clusterIDHeader)
	w.noteStaleness(began, provenStaleness(lines.response.Header))
	err := w.read(lines)
	lines.close()

	w.forbiddenErr = nil
	if !errors.Is(err, CodeForbidden) {
		return err
	}
	// The node ended the watch for lack of permission. Reconnect if there may be a newer credential.
	if mayBeRenewed := w.renewCredential(ctx, lines.token); !mayBeRenewed {
		return err
	}
	w.forbiddenErr = err
	w.reconnectDelay = w.client.backoff(0, 0)
	return nil
}

// renewCredential reloads a token that has lost its permission, and reports whether a new connection may have
// another credential. Without a token, the credential may be a client certificate. The watch can't see whether
// that was renewed, so it assumes so.
func (w *watch) renewCredential(ctx context.Context, token string) bool {
	if token == "" {
		return true
	}
	renewed := w.client.tokens.replacement(ctx, token)
	return renewed != ""
}

// noteStaleness records how stale the member was at the given time. Unproven means that it knows no bound.
func (w *watch) noteStaleness(at time.Time, staleness time.Duration) {
	w.currentAt = time.Time{}
	if staleness != Unproven {
		w.currentAt = at.Add(-staleness)
	}
	if staleness < staleAfter {
		w.staleDisconnects = 0
	}
}

// nextCall builds the request for the next connection.
func (w *watch) nextCall() call {
	// The header Conclave-Cursor-Time also asks the node for each event's time, so send "0" if no time is known.
	request := call{method: http.MethodGet, path: "/v1/watch/" + escapeSegment(w.namespace), query: url.Values{},
		header:     http.Header{"Accept": {"text/event-stream"}, "Conclave-Cursor-Time": {cmp.Or(w.cursorTime, "0")}},
		reconnects: w.everConnected}
	if w.options.Prefix != "" {
		request.query.Set("prefix", w.options.Prefix)
	}
	switch {
	case w.hasCursor:
		request.header.Set("Last-Event-ID", strconv.FormatUint(w.cursor, 10))
		return request // The read options don't apply: the node sends each missing revision as soon as it has it.
	case w.options.Initial:
		request.query.Set("initial", "1")
	}
	w.options.addToQuery(request.query)
	return request
}

// read delivers a connection's events until it ends.
func (w *watch) read(lines *stream) error {
	if err := w.options.fillStanding(lines.response.Header); err != nil {
		return lines.readError(err)
	}
	for {
		event, err := lines.readEvent()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if event.retry > 0 {
			w.reconnectDelay = event.retry
		}
		if done, err := w.handleEvent(event, lines); done || err != nil {
			return err
		}
	}
}

// handleEvent processes one server-sent event. done is set if the event is the connection's last.
func (w *watch) handleEvent(event *serverEvent, lines *stream) (done bool, err error) {
	var body struct {
		Revision, OldestRevision uint64
		ReconnectAfterMs         int64
		Reason                   string
		StalenessMillis          *uint64
	}
	changes := []Change{}
	into := any(&body)
	if event.kind == string(EventChange) {
		into = &changes
	}
	if len(event.data) == 0 {
		return false, nil // An event without data carries at most a retry hint.
	}
	if err := json.Unmarshal(event.data, into); err != nil {
		return true, lines.readError(fmt.Errorf("decode event %.20q: %w", event.kind, err))
	}
	switch EventKind(event.kind) {
	case EventChange:
		return false, w.handleChange(event, changes, lines)
	case EventSync, EventBookmark:
		return false, w.handleProgress(event, body.Revision, body.StalenessMillis)
	case EventResync:
		return true, w.handleResync(body.OldestRevision, lines)
	case "bye":
		return true, w.handleBye(body.Reason, time.Duration(body.ReconnectAfterMs)*time.Millisecond, lines)
	}
	return false, nil // Ignore unknown kinds of event, which a later version may send.
}

// handleProgress handles a sync or a bookmark, which both say that the node has sent everything up to revision.
// stalenessMillis is nil if the node didn't report it.
func (w *watch) handleProgress(event *serverEvent, revision uint64, stalenessMillis *uint64) error {
	if w.initialKeysIncomplete && event.kind == string(EventBookmark) {
		return nil // A watch can't resume in the middle of the initial keys.
	}
	if stalenessMillis != nil {
		w.noteStaleness(time.Now(), stalenessOf(*stalenessMillis))
	}
	// cursorTime must describe the cursor's revision. Replace it if the cursor advances, or if the event has
	// a time for the same revision.
	if revision > w.cursor || (revision == w.cursor && event.time != "") {
		w.cursorTime = event.time
	}
	w.initialKeysIncomplete = false
	w.hasCursor = true
	w.cursor = max(w.cursor, revision)
	return w.deliver(&Event{Kind: EventKind(event.kind), Revision: w.cursor})
}

// handleResync handles a node's notice that it can't continue from the cursor. Only a caller that asked for the
// initial keys can start over. oldestRevision is the start of the node's history.
func (w *watch) handleResync(oldestRevision uint64, lines *stream) error {
	if !w.options.Initial {
		title := "The next revision is pruned"
		// If the node's history reaches back to the cursor, pruning isn't the cause: the cursor is of
		// another store.
		if oldestRevision <= w.cursor {
			title = "The store was replaced, and the watch can't continue; read the keys again"
		}
		return &Error{Op: lines.call.describe(), Endpoint: lines.endpoint, Code: CodePruned, Outcome: Rejected,
			Title: title, OldestRevision: oldestRevision}
	}
	// Start again without a cursor. initialKeysIncomplete makes the next connection deliver EventResync.
	w.hasCursor = false
	w.cursor = 0
	w.cursorTime = ""
	w.initialKeysIncomplete = true
	return nil
}

// handleBye handles the "bye" event, with which a node closes a watch. It sets the delay before the next
// connection, or returns the error that ends the watch.
func (w *watch) handleBye(reason string, requested time.Duration, lines *stream) error {
	w.reconnectDelay = max(requested, time.Millisecond)
	switch reason {
	case string(CodeForbidden):
		return &Error{Op: lines.call.describe(), Endpoint: lines.endpoint, Status: http.StatusForbidden,
			Code: CodeForbidden, Outcome: Rejected, Title: "The permission to watch was withdrawn"}
	case "expired":
		// The credential has expired. Make the next connection load the token again.
		w.client.tokens.expire()
	case string(CodeTooStale):
		if w.staleDisconnects < maxFastReconnects {
			requested = 0 // The member has already spread its disconnects over time.
		}
		w.reconnectDelay = w.client.backoff(w.staleDisconnects, requested)
		w.staleDisconnects++
	}
	return nil
}

// handleChange delivers the changes of one revision, or a part of the initial keys.
func (w *watch) handleChange(event *serverEvent, changes []Change, lines *stream) error {
	revision := uint64(0)
	if event.id != "" {
		var err error
		if revision, err = strconv.ParseUint(event.id, 10, 64); err != nil || revision == 0 {
			return lines.readError(fmt.Errorf("event %.20q has the ID %.40q, which is not a revision", event.kind, event.id))
		}
		if w.hasCursor && revision <= w.cursor {
			return nil // The caller already has this revision.
		}
		w.hasCursor = true
		w.cursor = revision
		w.cursorTime = event.time
	} else {
		// An event without an ID is a part of the initial keys.
		w.initialKeysIncomplete = true
	}
	for i := range changes {
		changes[i].Entry.Namespace = w.namespace
	}
	return w.deliver(&Event{Kind: EventChange, Revision: revision, Changes: changes})
}

// deliver yields an event to the caller. It returns errStop if the caller has stopped iterating.
func (w *watch) deliver(event *Event) error {
	w.client.identity.observeEvent(w.clusterID, event.Revision)
	if !w.yield(event, nil) {
		return errStop
	}
	return nil
}
