package httpapi

import (
	"context"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/node/problem"
)

// A stale member can't keep up with the cluster, so its watches would silently lag. It ends them with the event
// bye, which makes their clients reconnect, possibly to another member. In the phase QuorumLost, no peer is
// known to be better off, so watches stay open much longer. While the member holds, they don't end at all.

const (
	// minWatchLifetime keeps a client that finds only stale members from reconnecting in a tight loop.
	minWatchLifetime = time.Second
	// quorumLostWatchLifetime is the least time that a watch stays open without a quorum. The most is twice that.
	quorumLostWatchLifetime = 30 * time.Second
	// staleReconnectDelay is how long a client waits after the bye. It needs no jitter, because the watches
	// already end one after another.
	staleReconnectDelay = 50 * time.Millisecond
)

// staleTimer signals when a watch must end because its member is stale.
type staleTimer struct {
	staleness.Departure
	signal   *staleness.Signal
	openedAt time.Time
}

// update sets the timer for the member's phase.
func (t *staleTimer) update() {
	phase := t.Update(t.signal, minWatchLifetime-time.Since(t.openedAt))
	if phase == staleness.QuorumLost && t.Due() == nil {
		t.Schedule(quorumLostWatchLifetime + rand.N(quorumLostWatchLifetime))
	}
}

// endStale sends the revisions that the member has and a bookmark with its staleness, and then bye.
func (s *watchStream) endStale(ctx context.Context) error {
	for {
		cursor := s.follower.Cursor()
		ended, err := s.sendRevisions()
		if ended || err != nil {
			return err
		}
		// sendRevisions sends up to watchBurst revisions. A member on a slow link keeps applying new ones, so
		// waiting until none is left might never end. Stop as soon as a call advances by less than that.
		if s.follower.Cursor()-cursor < watchBurst {
			break
		}
	}
	ended, err := s.bookmark(ctx)
	if ended || err != nil {
		return err
	}
	s.out.bye(problem.TooStale.Code, staleReconnectDelay)
	return s.out.flush()
}

// refuseWatch handles the error of a watch that didn't start. A browser's EventSource never reconnects after an
// error status. So if a resumed watch may succeed at another member, refuseWatch responds with 200 and bye.
// Otherwise it returns the error.
func (h *Handler) refuseWatch(w http.ResponseWriter, r *http.Request, to target, startErr error) error {
	q, err := readWatch(r, to)
	if err != nil {
		return startErr
	}
	resumed := q.Resumes || r.Header.Get("Last-Event-Id") == restartID
	// wantsTimes identifies the Go client. It gets the error status, on which it fails over sooner.
	mayBeEventSource := r.Method == http.MethodGet && !q.ndjson && !q.wantsTimes
	kind := problem.KindOf(startErr)
	tryElsewhere := kind.TryOtherMember || kind == problem.NotCaughtUp
	if !resumed || !mayBeEventSource || !tryElsewhere {
		return startErr
	}
	reason := problem.TooStale.Code
	if kind == problem.NotReady || kind == problem.Parked {
		reason = kind.Code
	}
	setMetaHeaders(w.Header(), h.gate.Standing())
	setStreamHeaders(w.Header(), q.ndjson)
	w.Header()["Connection"] = closeConnection
	w.WriteHeader(http.StatusOK)
	out := newEventWriter(replySink{w, http.NewResponseController(w)}, q.ndjson, h.WatchWriteTimeout)
	out.bye(reason, minReconnectDelay+rand.N(reconnectSpread))
	_ = out.flush() // A write error means that the client has disconnected.
	out.setFinalDeadline()
	return nil
}
