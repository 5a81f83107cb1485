package httpapi

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"strconv"
	"time"

	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/staleness"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	watchPath = "/v1/watch/{namespace}"
	// watchBurst is how many revisions are sent before a watch looks up for
	// anything else.
	watchBurst = 64
	// initialEventBytes is about what an event of the initial state holds.
	initialEventBytes = 64 << 10
	// reconnectSpread is the time over which clients are asked to come back.
	reconnectSpread = 2 * time.Second
	// reconnectLeast is the least that they are asked to wait after a loss.
	reconnectLeast = time.Second
	// eventsMediaType is the media type of server-sent events.
	eventsMediaType = "text/event-stream"
	// restartID is the Last-Event-ID that asks for the state, as initial=1 does.
	restartID = "initial"
	// cursorTimeHeader carries the time of the revision that a watch resumes from, or 0.
	// It also asks for that time with each event that has an id.
	cursorTimeHeader = "Conclave-Cursor-Time"
)

// watchParameters are the query parameters of a watch.
var watchParameters = append([]string{"prefix", "from", "initial"}, readParameters...)

// watchRequest is a watch as the request wants it.
type watchRequest struct {
	gate.FollowOptions
	// timed is set by cursorTimeHeader.
	timed bool
	// initial: it begins with the state.
	initial bool
	// lines are wanted instead of server-sent events.
	lines bool
	// resyncID is the id of the event resync: empty or restartID.
	resyncID string
}

// readWatch understands a request for a watch. The header Last-Event-ID, which a
// browser sends when it comes back, is newer than what its query says.
func readWatch(r *http.Request, to target) (q watchRequest, err error) {
	q.Namespace, q.Prefix, q.lines = to.namespace, to.query.Get("prefix"), prefers(r.Header["Accept"], streamMediaType, eventsMediaType)
	if err := config.CheckPrefix(q.Prefix); err != nil {
		return q, err
	}
	if q.initial, err = flag(to.query, "initial"); err != nil {
		return q, err
	}
	if q.Fresh, err = readOptions(to.query); err != nil {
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
		// An EventSource reconnects to the same URL. After an empty id it would ask
		// for the pruned revision again.
		if _, eventSource := weight(r.Header["Accept"], eventsMediaType); eventSource {
			q.resyncID = restartID
		}
	}
	if last := r.Header.Get("Last-Event-Id"); last == restartID {
		q.Resumes, q.initial = false, true
	} else if last != "" {
		if q.From, err = readCursor("Last-Event-ID", last); err != nil {
			return q, err
		}
		q.Resumes, q.initial = true, false
	}
	if text := r.Header.Get(cursorTimeHeader); text != "" {
		if q.FromTime, err = strconv.ParseUint(text, 10, 64); err != nil {
			return q, problem.Malformed.Because("%s %.80q is not the time of an event; send 0 if you have none", cursorTimeHeader, text)
		}
		q.timed = !q.lines
	}
	if q.Resumes && !to.query.Has("consistency") {
		// Whatever is missing comes as soon as it is here. Clients that lost a
		// member and come to this one together need no barrier each.
		q.Fresh.Level = config.Local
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

// watch serves /v1/watch/{namespace}: what changes under a prefix, for as long as
// the client listens.
func (h *Handler) watch(w http.ResponseWriter, r *http.Request, to target) error {
	q, err := readWatch(r, to)
	if err != nil {
		return err
	}
	follower, view, standing, err := to.call.Follow(r.Context(), q.FollowOptions)
	if err != nil {
		return err
	}
	setStanding(w.Header(), standing)
	setStream(w.Header(), q.lines)
	s := &watchStream{handler: h, request: &q, follower: follower}
	if !q.initial {
		view = nil // which must not be kept in memory
	}
	if r.Method != http.MethodHead {
		if conn := h.park(w, r); conn != nil {
			conn.Header()["Connection"] = closeConnection
			conn.WriteHeader(http.StatusOK)
			go s.serveParked(conn, view)
			return nil
		}
	}
	return s.serve(w, r, view)
}

// serveParked serves a watch to its end, and closes the connection.
func (s *watchStream) serveParked(conn *parked, initial *config.View) {
	defer func() { conn.leave(recover()) }()
	defer s.follower.Close()
	s.out = newEventWriter(replySink{conn, http.NewResponseController(conn)}, s.request.lines, s.handler.WatchWriteTimeout)
	if err := s.run(conn.Context(), initial); err != nil {
		conn.Abort() // The client must not take what it has for an orderly end.
		return
	}
	s.out.end()
	conn.Finish()
}

// serve serves a watch within its request.
func (s *watchStream) serve(w http.ResponseWriter, r *http.Request, initial *config.View) error {
	defer s.follower.Close()
	w.WriteHeader(http.StatusOK)
	if r.Method == http.MethodHead {
		return nil
	}
	// From here on it counts among the watches, not the requests.
	s.handler.gate.Leave()
	defer s.handler.gate.Rejoin()
	s.out = newEventWriter(replySink{w, http.NewResponseController(w)}, s.request.lines, s.handler.WatchWriteTimeout)
	if err := s.run(r.Context(), initial); err != nil {
		// The client must not take what it has for an orderly end.
		panic(http.ErrAbortHandler)
	}
	s.out.end()
	return nil
}

// setStream sets the headers of a stream of events.
func setStream(header http.Header, lines bool) {
	header["Vary"] = varyAccept
	header["X-Accel-Buffering"] = noBuffering
	if lines {
		header["Content-Type"] = linesType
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
}

// run sends events until the stream ends. Its error means that the client isn't
// there any more or is too slow, and nothing more can be said to it.
func (s *watchStream) run(ctx context.Context, initial *config.View) error {
	s.out.hint(reconnectLeast + rand.N(reconnectSpread))
	if initial != nil {
		if ended, err := s.sendState(initial); ended || err != nil {
			return err
		}
	} else if !s.request.Resumes {
		s.progress("bookmark", s.follower.Cursor())
	}
	if err := s.out.flush(); err != nil {
		return err
	}
	return s.follow(ctx)
}

// sendState sends what is under the prefix in one view, and then its revision.
func (s *watchStream) sendState(view *config.View) (ended bool, err error) {
	s.out.until = time.Now().Add(maxStream)
	entries, err := view.Scan(s.request.Namespace, s.request.Prefix, view.Revision)
	if err != nil {
		return false, err
	}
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
	s.out.until = time.Time{}
	return false, s.out.err
}

// follow sends what the follower tells.
func (s *watchStream) follow(ctx context.Context) error {
	draining := s.handler.gate.Draining()
	interval := s.handler.BookmarkInterval
	// Between a half and the whole of it, so that not all watches wake together.
	tick := time.NewTimer(interval/2 + rand.N(interval/2+1))
	defer tick.Stop()
	var over <-chan time.Time
	var expiry <-chan time.Time
	var expires time.Time
	stale := staleTimer{signal: s.handler.Staleness, openedAt: time.Now()}
	stale.update()
	for {
		if ended, err := s.sendRevisions(); ended || err != nil {
			return err
		}
		if end := s.follower.Call.Caller().Expires; expiry == nil || !end.Equal(expires) {
			expiry, expires = s.follower.Call.Expiry(), end
		}
		select {
		case <-s.follower.Call.TrustChanged():
		case <-expiry:
			expiry = nil
		case <-s.follower.Changed(): // also at a change of the rules
		case <-tick.C:
			tick.Reset(interval/2 + rand.N(interval/2+1))
			if ended, err := s.bookmark(ctx); ended || err != nil {
				return err
			}
		case <-draining:
			draining = nil
			spread := time.NewTimer(rand.N(gate.DrainSpread))
			defer spread.Stop()
			over = spread.C
		case <-stale.phaseChanged:
			stale.update()
		case <-stale.expired:
			return s.endStale(ctx)
		case <-s.follower.Displaced():
			return s.bye(problem.Overloaded.Code)
		case <-over:
			return s.bye("draining")
		case <-ctx.Done():
			return nil // nobody is listening
		}
	}
}

// sendRevisions sends what is new, up to a burst. ended tells that the stream is
// over, because history no longer has what comes next or the caller lost its right.
func (s *watchStream) sendRevisions() (ended bool, err error) {
	for sent := 0; sent < watchBurst; sent++ {
		revision, whole, err := s.follower.Next()
		if lost, ok := errors.AsType[*gate.AccessLostError](err); ok {
			return true, s.bye(lost.Reason)
		}
		if pruned := (*config.PrunedError)(nil); errors.As(err, &pruned) {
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
		if err := s.send(revision, whole); err != nil {
			return true, err
		}
	}
	return false, s.out.flush()
}

// send sends one revision, in the encoding that other watches of it use too if
// there is room for one.
func (s *watchStream) send(revision *config.Revision, whole bool) error {
	s.sendTime(revision.TimeMillis)
	s.out.beginChanges(revision.Number)
	if shared := s.handler.encodings.acquire(s, revision, whole); shared != nil {
		_, _ = s.out.Write(shared.bytes) // the error stays with the writer
		s.handler.encodings.release(shared)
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

// bookmark tells how far the watch has come, unless this member can't serve any
// more: then the client is sent to another.
func (s *watchStream) bookmark(ctx context.Context) (ended bool, err error) {
	refusal := s.handler.gate.Ready(ctx)
	// Comes first: whoever was told what is wrong must not go on from there elsewhere.
	if ended, err := s.sendRevisions(); ended || err != nil {
		return ended, err
	}
	if refusal != nil {
		return true, s.bye(problem.KindOf(refusal).Code)
	}
	s.progress("bookmark", s.follower.Cursor())
	return false, s.out.flush()
}

// progress sends the event sync or bookmark.
func (s *watchStream) progress(event string, revision uint64) {
	s.sendTime(s.follower.TimeMillisAt(revision))
	s.out.progress(event, revision, s.stalenessAt(event, revision))
}

// stalenessAt returns the staleness that an event states, or config.NeverFresh if it states none.
// Released schemas forbid new fields. So a current member states it only to the Go client, which ignores
// unknown fields.
func (s *watchStream) stalenessAt(event string, revision uint64) time.Duration {
	wanted := s.request.timed || s.handler.Staleness.Phase() != staleness.Current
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
	if s.request.timed && millis != 0 {
		s.out.text("time: ", strconv.FormatUint(millis, 10), "\n")
	}
}

// bye ends the stream and asks the client to come back, at another moment than
// others.
func (s *watchStream) bye(reason string) error {
	s.out.bye(reason, rand.N(reconnectSpread))
	return s.out.flush()
}
