package httpapi

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A watch streams five kinds of event. change carries a revision's changes, or a part of the initial state. sync
// ends the initial state. bookmark is a heartbeat with the revision reached. resync says that the watch can't
// continue from its revision, so the client must read the state again. bye ends the stream, and asks the client
// to reconnect.

const (
	watchPath = "/v1/watch/{namespace}"
	// watchBurst is how many revisions a watch sends before it checks its timers and other signals.
	watchBurst = 64
	// initialEventBytes is the approximate size of one event of the initial state.
	initialEventBytes = 64 << 10
	// reconnectSpread is the maximum jitter of the reconnect delay that clients are given.
	reconnectSpread = 2 * time.Second
	// minReconnectDelay is the least time that clients are asked to wait after a lost connection.
	minReconnectDelay = time.Second
	// eventsMediaType is the media type of server-sent events.
	eventsMediaType = "text/event-stream"
	// restartID is the Last-Event-ID that asks for the state, as initial=1 does.
	restartID = "initial"
	// cursorTimeHeader carries the time of the revision that a watch resumes from, or 0. A store that was
	// deleted and recreated reuses revision numbers, and the time distinguishes the two. A client that sends the
	// header gets the revision's time with each server-sent event that has an ID. The cluster ID wouldn't do,
	// because a recreated cluster has the same default ID. The time also needs no stored ID and no feature level.
	cursorTimeHeader = "Conclave-Cursor-Time"
)

// watchParameters are the query parameters of a watch.
var watchParameters = append([]string{"prefix", "from", "initial"}, readParameters...)

// watchRequest is a parsed request for a watch.
type watchRequest struct {
	gate.FollowOptions
	// wantsTimes is set if a request for server-sent events has cursorTimeHeader.
	wantsTimes bool
	// initial is set if the watch starts by sending the current state.
	initial bool
	// ndjson selects newline-delimited JSON instead of server-sent events.
	ndjson bool
	// resyncID is the event ID that a resync event sets, and that a browser sends when it reconnects: empty or
	// restartID.
	resyncID string
}

// readWatch parses a watch request. The header Last-Event-ID overrides the query, because a browser reconnects
// with its original URL.
func readWatch(r *http.Request, to target) (q watchRequest, err error) {
	q.Namespace = to.namespace
	q.Prefix = to.query.Get("prefix")
	q.ndjson = prefers(r.Header["Accept"], streamMediaType, eventsMediaType)
	if err := config.CheckPrefix(q.Prefix); err != nil {
		return q, err
	}
	if q.initial, err = readFlag(to.query, "initial"); err != nil {
		return q, err
	}
	if q.ReadOptions, err = readOptions(to.query); err != nil {
		return q, err
	}
	if to.query.Has("from") {
		if q.initial {
			return q, problem.Malformed.Because("use from or initial, not both")
		}
		if q.From, err = readCursor("from", to.query.Get("from")); err != nil {
			return q, err
		}
		q.Resumes = true
		// A browser's EventSource, which names this media type in Accept, reconnects to the same URL after a
		// resync. Without an event ID, it would ask for the pruned revision again, so give it restartID.
		if _, eventSource := acceptWeight(r.Header["Accept"], eventsMediaType); eventSource {
			q.resyncID = restartID
		}
	}
	if last := r.Header.Get("Last-Event-Id"); last == restartID {
		q.Resumes = false
		q.initial = true
	} else if last != "" {
		if q.From, err = readCursor("Last-Event-ID", last); err != nil {
			return q, err
		}
		q.Resumes = true
		q.initial = false
	}
	if text := r.Header.Get(cursorTimeHeader); text != "" {
		if q.FromTime, err = strconv.ParseUint(text, 10, 64); err != nil {
			return q, problem.Malformed.Because("%s %.80q is not the time of an event; send 0 if you have none",
				cursorTimeHeader, text)
		}
		q.wantsTimes = !q.ndjson
	}
	if q.Resumes && !to.query.Has("consistency") {
		// A resumed watch gets missing revisions as soon as this member applies them. So it needs no read
		// barrier, which helps when many clients fail over at once.
		q.ReadOptions.Level = config.Local
	}
	return q, nil
}

// readCursor reads a revision that may be 0.
func readCursor(name, text string) (uint64, error) {
	revision, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		return 0, problem.Malformed.Because("%s %.80q is not a revision", name, text)
	}
	return revision, nil
}

// watch serves /v1/watch/{namespace}. It streams the changes under a prefix until the client disconnects.
func (h *Handler) watch(w http.ResponseWriter, r *http.Request, to target) error {
	q, err := readWatch(r, to)
	if err != nil {
		return err
	}
	follower, view, meta, err := to.call.Follow(r.Context(), q.FollowOptions)
	if err != nil {
		return err
	}
	setMetaHeaders(w.Header(), meta)
	setStreamHeaders(w.Header(), q.ndjson)
	s := &watchStream{handler: h, request: &q, follower: follower}
	if !q.initial {
		view = nil // A long watch must not keep the view in memory.
	}
	if r.Method != http.MethodHead {
		// Take the connection over from net/http if possible, because an idle watch then needs less memory.
		if conn := h.detach(w, r); conn != nil {
			conn.Header()["Connection"] = closeConnection
			conn.WriteHeader(http.StatusOK)
			go s.serveDetached(conn, view)
			return nil
		}
	}
	return s.serve(w, r, view)
}

// serveDetached serves a watch on a connection that was taken over from net/http, and then closes the
// connection.
func (s *watchStream) serveDetached(conn *detachedConn, initial *config.View) {
	defer func() { conn.release(recover()) }()
	defer s.follower.Close()
	s.conn = conn
	s.out = newEventWriter(replySink{conn, http.NewResponseController(conn)},
		s.request.ndjson, s.handler.WatchWriteTimeout)
	if err := s.run(conn.Context(), initial); err != nil {
		conn.Abort() // The client must not mistake this for a clean end.
		return
	}
	s.out.setFinalDeadline()
	conn.Finish()
}

// serve serves a watch whose connection wasn't detached, in the request's goroutine.
func (s *watchStream) serve(w http.ResponseWriter, r *http.Request, initial *config.View) error {
	defer s.follower.Close()
	w.WriteHeader(http.StatusOK)
	if r.Method == http.MethodHead {
		return nil
	}
	// From here on, only the limit on watches applies, not MaxRequests.
	s.handler.gate.Leave()
	defer s.handler.gate.Rejoin()
	s.out = newEventWriter(replySink{w, http.NewResponseController(w)}, s.request.ndjson, s.handler.WatchWriteTimeout)
	if err := s.run(r.Context(), initial); err != nil {
		// The client must not mistake this for a clean end.
		panic(http.ErrAbortHandler)
	}
	s.out.setFinalDeadline()
	return nil
}

// setStreamHeaders sets the headers of a stream of events.
func setStreamHeaders(header http.Header, ndjson bool) {
	header["Vary"] = varyAccept
	header["X-Accel-Buffering"] = noBuffering
	if ndjson {
		header["Content-Type"] = ndjsonType
	} else {
		header["Content-Type"] = eventsType
	}
}

// watchStream is one client's watch.
type watchStream struct {
	handler  *Handler
	request  *watchRequest
	follower *gate.Follower
	out      *eventWriter
	// conn is nil if the connection wasn't detached.
	conn *detachedConn
}

// beginSend waits until the watch may encode changes. net/http's connections are few enough to need no permit.
func (s *watchStream) beginSend() (release func()) {
	if s.conn == nil {
		return func() {}
	}
	return s.conn.BeginSend()
}

// run sends events until the stream ends. It starts with the keys of initial, unless initial is nil. An error
// usually means that the client has disconnected or is too slow. Nothing more can be sent then.
func (s *watchStream) run(ctx context.Context, initial *config.View) error {
	s.out.retryHint(minReconnectDelay + rand.N(reconnectSpread))
	if initial != nil {
		if ended, err := s.sendState(initial); ended || err != nil {
			return err
		}
	} else if !s.request.Resumes {
		// Give a new client a revision from which it can resume.
		s.progress("bookmark", s.follower.Cursor())
	}
	if err := s.out.flush(); err != nil {
		return err
	}
	return s.follow(ctx)
}

// sendState sends all of a view's keys under the prefix, followed by a sync event. ended is true if the caller
// lost its access meanwhile.
func (s *watchStream) sendState(view *config.View) (ended bool, err error) {
	release := s.beginSend()
	defer release()
	s.out.deadline = time.Now().Add(maxStreamDuration)
	entries, err := view.Scan(s.request.Namespace, s.request.Prefix, view.Revision)
	if err != nil {
		return false, err
	}
	// size counts the bytes of the open change event. It is 0 while none is open.
	size := 0
	for entry := range entries {
		if size >= initialEventBytes {
			s.out.endChanges()
			size = 0
		}
		if size == 0 {
			if lost := s.follower.Recheck(); lost != nil {
				return true, s.bye(lost.Reason)
			}
			// Revision 0 gives the event no ID, because a client can't resume from a partial state.
			s.out.beginChanges(0)
		}
		s.out.change(entry, size > 0)
		size += len(entry.Value) + len(entry.Key) + 1
		if s.out.err != nil {
			return false, s.out.err
		}
	}
	if size > 0 {
		s.out.endChanges()
	}
	s.progress("sync", view.Revision)
	s.out.deadline = time.Time{}
	return false, s.out.err
}

// follow sends new revisions and periodic bookmarks until the watch ends.
func (s *watchStream) follow(ctx context.Context) error {
	draining := s.handler.gate.Draining()
	interval := s.handler.BookmarkInterval
	// Jitter the interval, so that not all watches wake together.
	tick := time.NewTimer(interval/2 + rand.N(interval/2+1))
	defer tick.Stop()
	var drainDeadline <-chan time.Time
	// expiry fires at expiresAt, when the caller's credential expires.
	var expiry <-chan time.Time
	var expiresAt time.Time
	stale := staleTimer{signal: s.handler.Staleness, openedAt: time.Now()}
	stale.update()
	for {
		if ended, err := s.sendRevisions(); ended || err != nil {
			return err
		}
		// Set the timer again if it has fired, or if a new check of the credential has changed its expiry.
		if end := s.follower.Call.Caller().Expires; expiry == nil || !end.Equal(expiresAt) {
			expiry = s.follower.Call.Expiry()
			expiresAt = end
		}
		s.follower.Idle()
		// The first three cases only wake the loop. sendRevisions then checks the caller's access again.
		select {
		case <-s.follower.Call.TrustChanged():
		case <-expiry:
			expiry = nil
		case <-s.follower.Changed(): // It also fires when the namespace's or the store's access rules change.
		case <-tick.C:
			tick.Reset(interval/2 + rand.N(interval/2+1))
			if ended, err := s.bookmark(ctx); ended || err != nil {
				return err
			}
		case <-draining:
			// The node is stopping. End the watch after a random delay. The nil channel keeps this case from
			// firing again.
			draining = nil
			spread := time.NewTimer(rand.N(gate.DrainSpread))
			defer spread.Stop()
			drainDeadline = spread.C
		case <-stale.PhaseChanged():
			stale.update()
		case <-stale.Due():
			// This member can't keep up with the cluster, so send the client to another one.
			return s.endStale(ctx)
		case <-s.follower.Displaced():
			// Another namespace needs this watch's slot.
			return s.bye(problem.Overloaded.Code)
		case <-drainDeadline:
			return s.bye("draining")
		case <-ctx.Done():
			return nil // The client has disconnected.
		}
	}
}

// sendRevisions sends up to watchBurst new revisions. ended is true if the stream is over: the next revision is
// pruned, the caller lost its access, or this member is parked (quarantined).
func (s *watchStream) sendRevisions() (ended bool, err error) {
	release := func() {}
	defer func() { release() }()
	for sent := 0; sent < watchBurst; sent++ {
		revision, whole, err := s.follower.Next()
		if lost, ok := errors.AsType[*gate.AccessLostError](err); ok {
			return true, s.bye(lost.Reason)
		}
		if pruned, ok := errors.AsType[*config.PrunedError](err); ok {
			s.out.resync(pruned.Oldest, s.request.resyncID)
			return true, s.out.flush()
		}
		if errors.Is(err, config.ErrParked) {
			return true, s.bye(problem.KindOf(err).Code)
		}
		if err != nil {
			return true, err
		}
		if revision == nil {
			if sent == 0 {
				return false, nil
			}
			break
		}
		if sent == 0 {
			release = s.beginSend()
		}
		if err := s.send(revision, whole); err != nil {
			return true, err
		}
	}
	return false, s.out.flush()
}

// send sends one revision as a change event. It uses the shared event cache if the revision fits. whole is true
// if the watch's prefix filtered out none of the revision's changes.
func (s *watchStream) send(revision *config.Revision, whole bool) error {
	s.sendTime(revision.TimeMillis)
	s.out.beginChanges(revision.Number)
	if shared := s.handler.eventCache.acquire(s, revision, whole); shared != nil {
		_, _ = s.out.Write(shared.bytes) // s.out.err keeps the error.
		s.handler.eventCache.release(shared)
	} else {
		comma := false
		for c := range revision.Changes() {
			s.out.change(c.Entry, comma)
			comma = true
		}
	}
	s.out.endChanges()
	return s.out.err
}

// bookmark sends the watch's current revision. If this member can no longer serve, bookmark ends the stream
// instead, so that the client moves to another member.
func (s *watchStream) bookmark(ctx context.Context) (ended bool, err error) {
	readyErr := s.handler.gate.Ready(ctx)
	// The member may be unready because its state has diverged from the cluster's. The client may then have
	// wrong revisions, and after a bye it would resume from them at another member. sendRevisions sends resync
	// in that case, so it must run before readyErr is handled.
	if ended, err := s.sendRevisions(); ended || err != nil {
		return ended, err
	}
	if readyErr != nil {
		return true, s.bye(problem.KindOf(readyErr).Code)
	}
	s.progress("bookmark", s.follower.Cursor())
	return false, s.out.flush()
}

// progress sends the event sync or bookmark.
func (s *watchStream) progress(event string, revision uint64) {
	s.sendTime(s.follower.TimeMillisAt(revision))
	s.out.progress(event, revision, s.stalenessAt(event, revision))
}

// stalenessAt returns the staleness to put in an event: the time since this member last proved to be up to date.
// It returns config.NeverFresh to omit the field, which only bookmarks have.
//
// Released OpenAPI schemas forbid new fields, so generated clients may refuse it. An up-to-date member therefore
// sends it only to the Go client, which ignores unknown fields, and is recognized by wantsTimes.
func (s *watchStream) stalenessAt(event string, revision uint64) time.Duration {
	wanted := s.request.wantsTimes || s.handler.Staleness.Phase() != staleness.Current
	if event != "bookmark" || !wanted {
		return config.NeverFresh
	}
	local := s.handler.gate.Standing()
	if revision < local.Revision {
		return config.NeverFresh // The watch lags behind the member, by an unknown time.
	}
	return local.Staleness
}

// sendTime starts an event with the time of its revision, if the client asked for that.
func (s *watchStream) sendTime(millis uint64) {
	if s.request.wantsTimes && millis != 0 {
		s.out.text("time: ", strconv.FormatUint(millis, 10), "\n")
	}
}

// bye ends the stream, and asks the client to reconnect after a random delay.
func (s *watchStream) bye(reason string) error {
	s.out.bye(reason, rand.N(reconnectSpread))
	return s.out.flush()
}
