//go:build linux

package process

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// A watcher is a client that watches a prefix. When its connection ends, it resumes from its cursor at a random
// member.
type watcher struct {
	cluster *cluster
	// nodes are the members that it connects to. Empty means all members.
	nodes []*node
	// The watch covers the changes under prefix after the revision from.
	prefix string
	from   uint64
	// initial makes the watch start with the current state instead. synced is set when that state is complete.
	initial, synced bool
	// state holds the initial state as received.
	state []watchChange
	// lines selects NDJSON instead of server-sent events.
	lines bool
	// lifetime, if not 0, limits each connection. The watcher may then disconnect in the middle of an event.
	lifetime time.Duration

	// cursor is the revision after which the watch resumes.
	cursor uint64
	events []watchEvent
	// streams counts the connections, and bookmarks counts the bookmark events.
	streams, bookmarks int
	violations         []string

	mu sync.Mutex
	// until, if not 0, is the revision at which the watcher stops.
	until uint64
	// leave closes the current connection.
	leave context.CancelFunc
}

// A watchEvent holds the changes of one revision.
type watchEvent struct {
	revision uint64
	changes  []watchChange
}

// A watchChange is one revision's change to one key.
type watchChange struct {
	Op, Key, Text                     string
	Revision, CreateRevision, Version uint64
}

// finishAt makes the watcher end once it has come to a revision.
func (w *watcher) finishAt(revision uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.until = revision
	if w.leave != nil {
		w.leave()
	}
}

// nextContext returns the context for the next connection, or nil if the watcher has reached its last revision.
func (w *watcher) nextContext() (context.Context, context.CancelFunc) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.until != 0 && w.cursor >= w.until {
		return nil, nil
	}
	lifetime := 2 * waitTimeout
	if w.lifetime != 0 {
		lifetime = rand.N(w.lifetime)
	}
	ctx, leave := context.WithTimeout(context.Background(), lifetime)
	w.leave = leave
	return ctx, leave
}

// errSeenEnough ends a connection.
var errSeenEnough = errors.New("there is nothing more to see")

// run watches until the revision given to finishAt, or until the first violation.
func (w *watcher) run() {
	w.cursor = w.from
	quiet := time.Now() // The last progress. The timeout runs only after finishAt.
	for len(w.violations) == 0 {
		ctx, leave := w.nextContext()
		if ctx == nil {
			return
		}
		before := w.cursor
		err := w.stream(ctx)
		leave()
		if w.cursor > before || !w.isFinishing() {
			quiet = time.Now()
		}
		if time.Since(quiet) > waitTimeout {
			w.addViolation("the watch makes no progress: the last attempt ended with %v", err)
		}
		time.Sleep(rand.N(20 * time.Millisecond))
	}
}

// isFinishing reports whether finishAt was called.
func (w *watcher) isFinishing() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.until != 0
}

func (w *watcher) addViolation(format string, args ...any) {
	w.violations = append(w.violations, fmt.Sprintf(format, args...))
}

// stream opens one connection and handles its events. It returns the reason why the connection ended.
func (w *watcher) stream(ctx context.Context) error {
	n := w.cluster.random()
	if len(w.nodes) > 0 {
		n = w.nodes[rand.N(len(w.nodes))]
	}
	url := "http://" + n.http + "/v1/watch/" + namespace + "?prefix=" + w.prefix
	if w.needsInitialState() {
		url, w.state = url+"&initial=1", nil
	} else if w.lines || w.streams == 0 {
		url += "&from=" + strconv.FormatUint(w.cursor, 10)
	}
	sent, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		panic(err) // The test itself is wrong.
	}
	if w.lines {
		sent.Header.Set("Accept", "application/x-ndjson")
	} else if w.streams > 0 && !w.needsInitialState() {
		sent.Header.Set("Last-Event-ID", strconv.FormatUint(w.cursor, 10))
	}
	reply, err := w.cluster.http.Do(sent)
	if err != nil {
		return err
	}
	defer reply.Body.Close()
	switch {
	case reply.StatusCode == http.StatusServiceUnavailable, reply.StatusCode == http.StatusGatewayTimeout:
		return fmt.Errorf("node %s: %s", n.name, reply.Status)
	case reply.StatusCode != http.StatusOK:
		w.addViolation("node %s answers a watch after %d with %s", n.name, w.cursor, reply.Status)
		return errors.New(reply.Status)
	}
	w.streams++
	text := bufio.NewReader(reply.Body)
	for {
		e, err := readWatchEvent(text, w.lines)
		if err == nil {
			err = w.handleEvent(n, e)
		}
		if err != nil {
			return err
		}
	}
}

// needsInitialState reports whether the watcher still waits for the complete initial state.
func (w *watcher) needsInitialState() bool { return w.initial && !w.synced }

// handleEvent records an event and advances the cursor. An error ends the connection.
func (w *watcher) handleEvent(n *node, e sentEvent) error {
	switch {
	case e.Event == "bye":
		return errors.New("bye")
	case e.Event == "change" && e.Revision == 0 && w.needsInitialState():
		w.state = append(w.state, e.Changes...)
		return nil
	case e.Event == "sync" && w.needsInitialState():
		w.from, w.synced = e.Revision, true
	case e.Event == "bookmark" && e.Revision >= w.cursor:
		w.bookmarks++
	case e.Event == "change" && e.Revision > w.cursor:
		w.events = append(w.events, watchEvent{e.Revision, e.Changes})
	default:
		w.addViolation("node %s sent %q of revision %d after revision %d", n.name, e.Event, e.Revision, w.cursor)
		return errSeenEnough
	}
	w.cursor = e.Revision
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.until != 0 && w.cursor >= w.until {
		return errSeenEnough
	}
	return nil
}

// sentEvent is an event as it is sent.
type sentEvent struct {
	Event    string
	Revision uint64
	Changes  []watchChange
	// Reason and ReconnectAfterMs belong to bye.
	Reason           string
	ReconnectAfterMs int64
}

// readWatchEvent reads one complete event: an NDJSON line, or a server-sent event. If a server-sent event
// repeats a field, only the last one counts.
func readWatchEvent(text *bufio.Reader, lines bool) (e sentEvent, err error) {
	data, id := "", ""
	for {
		line, err := text.ReadString('\n')
		if err != nil {
			return e, err
		}
		line = strings.TrimSuffix(line, "\n")
		if lines {
			return e, json.Unmarshal([]byte(line), &e)
		}
		name, value, _ := strings.Cut(line, ": ")
		switch {
		case name == "event":
			e.Event = value
		case name == "id":
			id = value
		case name == "data":
			data = value
		case line == "" && e.Event == "change":
			if id != "" { // Events of the initial state have no ID.
				e.Revision, err = strconv.ParseUint(id, 10, 64)
			}
			return e, errors.Join(err, json.Unmarshal([]byte(data), &e.Changes))
		case line == "" && e.Event != "":
			return e, json.Unmarshal([]byte(data), &e)
		}
	}
}

// check fails the test unless the watcher has received exactly the clients' changes under its prefix: each
// revision once, complete and in order.
func (w *watcher) check(t *testing.T, l *keyedLoad) {
	t.Helper()
	who := fmt.Sprintf("watcher of %q after %d, %d streams", w.prefix, w.from, w.streams)
	for _, violation := range w.violations {
		t.Errorf("%s: %s", who, violation)
	}
	events := l.events()
	if state := stateAt(events, w.prefix, w.from); w.initial && !slices.Equal(w.state, state) {
		t.Errorf("%s: got the initial state\n%+v, want\n%+v", who, w.state, state)
	}
	want := filterEvents(events, w.prefix, w.from)
	for i, e := range want {
		if i >= len(w.events) {
			t.Errorf("%s: it ends before %v", who, e)
			return
		}
		if got := w.events[i]; got.revision != e.revision || !slices.Equal(got.changes, e.changes) {
			t.Errorf("%s: event %d is\n%+v, want\n%+v", who, i, got, e)
			return
		}
	}
	if len(w.events) > len(want) {
		t.Errorf("%s: got an event that matches no write: %+v", who, w.events[len(want)])
	}
}

// filterEvents returns the events after a revision, reduced to their changes under a prefix.
func filterEvents(events []watchEvent, prefix string, after uint64) []watchEvent {
	var some []watchEvent
	for _, e := range events {
		e.changes = slices.DeleteFunc(slices.Clone(e.changes), func(c watchChange) bool {
			return !strings.HasPrefix(c.Key, prefix)
		})
		if len(e.changes) > 0 && e.revision > after {
			some = append(some, e)
		}
	}
	return some
}

// stateAt returns the entries under a prefix at a revision, sorted by key.
func stateAt(events []watchEvent, prefix string, revision uint64) []watchChange {
	live := map[string]watchChange{}
	for _, e := range filterEvents(events, prefix, 0) {
		for _, c := range e.changes {
			switch {
			case e.revision > revision:
			case c.Op == "put":
				live[c.Key] = c
			default:
				delete(live, c.Key)
			}
		}
	}
	var state []watchChange
	for _, key := range slices.Sorted(maps.Keys(live)) {
		state = append(state, live[key])
	}
	return state
}
