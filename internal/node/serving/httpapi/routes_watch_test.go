package httpapi_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestAWatchSendsEachRevisionAsOneEvent(t *testing.T) {
	for _, accept := range []string{"text/event-stream; charset=utf-8", "application/x-ndjson"} {
		t.Run(accept, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				a := newAPI(t, nil)
				a.put("before", "1")
				w := a.watch(t, request{target: "/v1/watch/pay", header: []string{"Accept: " + accept}})
				w.want("bookmark 1")
				for name, want := range map[string]string{
					"Content-Type":         accept,
					"X-Accel-Buffering":    "no",
					"Cache-Control":        "private, no-cache, no-transform",
					"Conclave-Revision":    "1",
					"Conclave-Consistency": "linear",
					"Vary":                 "Accept",
				} {
					if got := w.header.Get(name); got != want {
						t.Errorf("header %s is %q, want %q", name, got, want)
					}
				}
				a.put("db/url", "x")
				w.want("change 2: db/url=x")
				a.putTogether(map[string]string{"db/url": "", "app": "é\n\u2028<", "bin": "\xff\x00"})
				w.want("change 3: app=é\n\u2028< bin=ff00 db/url-")
				a.put("app", "")
				events := w.events()
				if len(events) != 1 || len(events[0].Changes) != 1 {
					t.Fatalf("events = %v, want one with one change", events)
				}
				c := events[0].Changes[0]
				if c.Op != "put" || c.Key != "app" || c.Revision != 4 || c.CreateRevision != 3 ||
					c.Version != 2 || c.Type != "text/plain" || *c.Text != "" {
					t.Errorf("change = %+v, want a put of empty text/plain to app at revision 4: version 2, created at 3", c)
				}
			})
		})
	}
}

func TestAWatchIsFilteredByItsPrefixExactly(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		w := a.watch(t, request{target: "/v1/watch/pay?prefix=db/"})
		other := a.watch(t, request{target: "/v1/watch/shop"})
		a.put("db", "1")
		a.put("dba", "1")
		a.putTogether(map[string]string{"a": "1", "db/a": "1", "db/b": "1", "e": "1"})
		w.want("bookmark 0", "change 3: db/a=1 db/b=1")
		other.want("bookmark 0")
	})
}

func TestAWatchResumesAfterACursor(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		for i := range 5 {
			a.put("a", fmt.Sprint(i))
		}
		for _, q := range []request{
			{target: "/v1/watch/pay?from=3"},
			{target: "/v1/watch/pay", header: []string{"Last-Event-ID: 3"}},
			{target: "/v1/watch/pay?from=1", header: []string{"Last-Event-ID: 3"}},
			{target: "/v1/watch/pay?initial=1", header: []string{"Last-Event-ID: 3"}},
		} {
			w := a.watch(t, q)
			w.want("change 4: a=3", "change 5: a=4")
			if level := w.header.Get("Conclave-Consistency"); level != "local" {
				t.Errorf("%+v is begun at level %q, want local", q, level)
			}
		}
		// The cursor is from a member that is ahead of this one.
		a.fake.set(func(f *fakeReplicator) { f.behind = true })
		a.put("a", "reached")
		a.fake.set(func(f *fakeReplicator) { f.behind = false })
		w := a.watch(t, request{target: "/v1/watch/pay?from=6"})
		w.want()
		a.put("a", "new")
		w.want("change 7: a=new")
		// No member has issued this one.
		a.watch(t, request{target: "/v1/watch/pay?from=8"}).want("resync 0")
	})
}

func TestTheInitialStateIsSentThenSyncThenWhatCameAfterIt(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		a.put("db/a", "1")
		a.put("x", "1")
		a.put("db/b", strings.Repeat("v", 100<<10))
		a.put("db/c", "1")
		w := a.watch(t, request{target: "/v1/watch/pay?prefix=db/&initial=1"})
		a.put("db/a", "2")
		w.want("change: db/a=1 db/b="+strings.Repeat("v", 100<<10), "change: db/c=1", "sync 4", "change 5: db/a=2")
		a.watch(t, request{target: "/v1/watch/pay?prefix=none&initial=1"}).want("sync 5")
	})
}

// TestTheInitialStateIsOfOneViewHoweverSlowlyItIsRead writes between the chunks.
func TestTheInitialStateIsOfOneViewHoweverSlowlyItIsRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		for i := range 100 {
			a.put(fmt.Sprintf("k%02d", i), strings.Repeat("v", 10<<10))
		}
		w := a.slowWatch(t, request{target: "/v1/watch/pay?initial=1"}, 500*time.Millisecond)
		for i := range 100 {
			a.put(fmt.Sprintf("k%02d", i), "new")
			time.Sleep(2 * time.Second)
		}
		time.Sleep(10 * time.Minute)
		seen, synced, next := 0, false, uint64(101)
		for _, e := range w.events() {
			switch {
			case e.Event == "sync":
				synced = e.Revision == 100
			case e.Event == "change" && !synced:
				for _, c := range e.Changes {
					if len(*c.Text) != 10<<10 || e.ID != "" {
						t.Fatalf("the initial state shows %s=%.10q with ID %q, want the 10 KiB value and no ID",
							c.Key, *c.Text, e.ID)
					}
					seen++
				}
			case e.Event == "change":
				if e.ID != fmt.Sprint(next) || *e.Changes[0].Text != "new" {
					t.Fatalf("event %v, want revision %d", e, next)
				}
				next++
			}
		}
		if seen != 100 || !synced || next != 201 {
			t.Errorf("%d keys of the state, sync: %v, next change %d; want 100, true, 201", seen, synced, next)
		}
	})
}

func TestAWatchTellsHowFarItHasCome(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, func(_ *config.StoreOptions, o *httpapi.Options) { o.BookmarkInterval = 10 * time.Second })
		w := a.watch(t, request{target: "/v1/watch/pay?prefix=db/"})
		w.want("bookmark 0")
		a.put("elsewhere", "1")
		time.Sleep(4 * time.Second)
		w.want()
		time.Sleep(6 * time.Second)
		events := w.events()
		if len(events) == 0 || events[0].String() != "bookmark 1" || events[0].ID != "1" {
			t.Fatalf(`events = %v, want "bookmark 1" with ID 1 first`, events)
		}
		time.Sleep(time.Hour)
		if n := len(w.events()); n < 360 || n > 720 {
			t.Errorf("%d bookmarks in an hour, want 360 to 720", n)
		}
		if serving := a.handler.Serving(); serving != 0 {
			t.Errorf("Serving() with an idle watch = %d, want 0", serving)
		}
	})
}

func TestAWatchWhoseCursorIsPrunedIsToldToResync(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		a.put("a", "1")
		idle := a.watch(t, request{target: "/v1/watch/pay"})
		idle.want("bookmark 1")
		resetHistory(a)
		oldest := a.store.Revision()
		late := a.watch(t, request{target: "/v1/watch/pay?from=1"})
		lines := a.watch(t, request{target: "/v1/watch/pay?from=1", header: []string{"Accept: application/x-ndjson"}})
		for _, w := range []*testWatch{idle, late, lines} {
			events := w.events()
			if len(events) != 1 || events[0].String() != fmt.Sprint("resync ", oldest) ||
				events[0].ID != "" || (!w.lines && !events[0].emptyIDs) {
				t.Errorf(`events = %+v, want only "resync %d", which clears the ID`, events, oldest)
			}
			if !w.over() || w.cut {
				t.Errorf("stream ended: %v, aborted: %v; want a clean end", w.over(), w.cut)
			}
		}
	})
}

func TestADrainSendsWatchesAwayOneByOne(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		var watches []*testWatch
		for range 100 {
			watches = append(watches, a.watch(t, request{target: "/v1/watch/pay"}))
		}
		a.handler.Drain()
		left, waits := map[int]int{}, map[int]bool{}
		for second := range 5 {
			time.Sleep(time.Second)
			for _, w := range watches {
				if w.over() {
					left[second]++
				}
			}
		}
		if left[0] < 10 || left[0] > 90 || left[2] != 100 {
			t.Errorf("watches ended after each second = %v, want 10 to 90 after the first, and 100 after the third", left)
		}
		for _, w := range watches {
			events := w.events()
			e := events[len(events)-1]
			if e.String() != "bye draining" || e.ReconnectAfterMs < 0 || e.ReconnectAfterMs >= 2000 ||
				e.Retry != strconv.Itoa(e.ReconnectAfterMs) || w.cut {
				t.Fatalf(`last event = %+v, aborted: %v; want a clean "bye draining" with a retry below 2000 ms in both fields`,
					e, w.cut)
			}
			waits[e.ReconnectAfterMs] = true
		}
		if len(waits) < 50 {
			t.Errorf("%d different reconnection delays, want at least 50", len(waits))
		}
	})
}

func TestAMemberThatCannotServeSaysBye(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		w := a.watch(t, request{target: "/v1/watch/pay"})
		w.want("bookmark 0")
		a.fake.set(park)
		time.Sleep(10 * time.Second)
		w.want("bye parked")
		if !w.over() {
			t.Error("the stream is open, want it ended")
		}
	})
}

// Every watch of a diverged state must resync, even if it has nothing more to send. Its events may have been
// wrong, so its client must not resume from them at another member.
func TestWatchOfDivergedStateResyncs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var outvoted atomic.Bool
		a := newAPI(t, func(o *config.StoreOptions, _ *httpapi.Options) {
			o.Parked = func() error {
				if outvoted.Load() {
					return fmt.Errorf("%w: its state differs", config.ErrParked)
				}
				return nil
			}
		})
		idle, busy := a.watch(t, request{target: "/v1/watch/shop"}), a.watch(t, request{target: "/v1/watch/pay"})
		a.put("a", "wrong")
		idle.want("bookmark 0")
		busy.want("bookmark 0", "change 1: a=wrong")
		outvoted.Store(true)
		a.put("a", "wrong again")
		busy.want("resync 0")
		time.Sleep(10 * time.Second)
		idle.want("resync 0")
		if !idle.over() || !busy.over() {
			t.Errorf("ended: %v (idle), %v (busy); want both ended", idle.over(), busy.over())
		}
	})
}

func TestWatchResumesCorrectlyAtRepairedMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a, right := newAPI(t, nil), newAPI(t, nil)
		before := a.watch(t, request{target: "/v1/watch/pay"})
		a.put("a", "wrong")
		before.want("bookmark 0", "change 1: a=wrong")
		right.put("a", "right")
		var snapshot bytes.Buffer
		if _, err := right.fake.state.Snapshot().WriteTo(&snapshot); err != nil {
			t.Fatal(err)
		}
		if err := a.fake.state.Correct(&snapshot); err != nil {
			t.Fatal(err)
		}
		a.watch(t, request{target: "/v1/watch/pay?from=0"}).want("change 1: a=right")
	})
}

func TestAStuckReaderIsDroppedAndASlowOneIsNot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, func(_ *config.StoreOptions, o *httpapi.Options) { o.WatchWriteTimeout = 20 * time.Second })
		q := request{target: "/v1/watch/pay"}
		stuck, slow, fast := a.watch(t, q), a.slowWatch(t, q, 19*time.Second), a.watch(t, q)
		time.Sleep(time.Minute)
		fast.events()
		stuck.mu.Lock()
		stuck.stuck = true
		stuck.mu.Unlock()
		began := time.Now()
		for i := range 100 {
			a.put("a", fmt.Sprint(i))
		}
		if got := len(fast.events()); got != 100 || time.Since(began) != 0 {
			t.Errorf("the fast watch has %d events after %v, want 100 at once", got, time.Since(began))
		}
		if !stuck.over() || !stuck.cut {
			t.Errorf("the stuck watch ended: %v, aborted: %v; want it aborted", stuck.over(), stuck.cut)
		}
		time.Sleep(3 * time.Hour)
		next := uint64(1)
		for _, e := range slow.events() {
			if e.Event == "change" {
				if e.ID != fmt.Sprint(next) {
					t.Fatalf("the slow one gets %v, want revision %d", e, next)
				}
				next++
			}
		}
		if next != 101 || slow.over() {
			t.Errorf("the slow watch reached revision %d, ended: %v; want 100, and still open", next-1, slow.over())
		}
	})
}

func TestAnInitialStateMayNotTakeForEver(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		a.fill(10)
		w := a.slowWatch(t, request{target: "/v1/watch/pay?initial=1"}, 14*time.Second)
		time.Sleep(11 * time.Minute)
		if !w.over() || !w.cut {
			t.Errorf("the watch ended: %v, aborted: %v; want it aborted by the timeout, so that it frees its view",
				w.over(), w.cut)
		}
	})
}

func TestLargeRevisionsAreSentInChunks(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, func(_ *config.StoreOptions, o *httpapi.Options) { o.MaxEventBytes = 1 << 20 })
		w := a.watch(t, request{target: "/v1/watch/pay"})
		a.put("gone", "1")
		w.events()
		text, binary := strings.Repeat("é\"\x01日", 100_000), strings.Repeat("\xff\x00a", 200_001)
		a.putTogether(map[string]string{"binary": binary, "text": text, "gone": ""})
		events := w.events()
		if len(events) != 1 || len(events[0].Changes) != 3 {
			t.Fatalf("%d events, want one with 3 changes: %.300v", len(events), events)
		}
		if c := events[0].Changes; string(c[0].Base64) != binary || c[1].Op != "delete" || *c[2].Text != text {
			t.Errorf("changes = %.300s, want the binary value, a delete and the text as written", events[0])
		}
		if w.largest > 96<<10 {
			t.Errorf("a chunk has %d bytes, want at most 96 KiB", w.largest)
		}
	})
}

func TestWatchesShareEventCacheWithinLimit(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const limit = 128 << 10
		a := newAPI(t, func(_ *config.StoreOptions, o *httpapi.Options) { o.MaxEventBytes = limit })
		var watches []*testWatch
		for i := range 40 {
			watches = append(watches, a.watch(t, request{target: "/v1/watch/pay?prefix=" + []string{"", "a", "b"}[i%3]}))
		}
		synctest.Wait()
		revisions := tier.ShortSize(60, 200) // Their events take several times the limit.
		for i := range revisions {
			value := strings.Repeat(fmt.Sprint(i%10), rand.IntN(4<<10))
			a.putTogether(map[string]string{"a": value, "ab": value, "b": value})
			synctest.Wait()
			if held := a.handler.EncodedBytes(); held > limit+limit/4 {
				t.Fatalf("EncodedBytes() = %d, want at most %d", held, limit+limit/4)
			}
		}
		for i, w := range watches {
			events := w.events()
			if n := len(events); n != revisions+1 || len(events[n-1].Changes) != []int{3, 2, 1}[i%3] {
				t.Fatalf("watch %d: %d events, the last with %d changes; want %d and %d",
					i, n, len(events[n-1].Changes), revisions+1, 3-i%3)
			}
		}
		if made := a.handler.EncodingsMade(); made > int64(3*revisions) {
			t.Errorf("EncodingsMade() = %d, want at most %d for %d revisions seen in three ways",
				made, 3*revisions, revisions)
		}
	})
}

func TestHeadersOfAWatchWithoutTheWatch(t *testing.T) {
	base := newAPI(t, nil).serve()
	got := send(t, base, request{method: "HEAD", target: "/v1/watch/pay?initial=1"})
	got.want(t, 200, "")
	got.wantHeader(t, map[string]string{
		"Content-Type":      "text/event-stream; charset=utf-8",
		"X-Accel-Buffering": "no",
		"Conclave-Revision": "0",
	})
}
