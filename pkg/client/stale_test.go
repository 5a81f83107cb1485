package client_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

const staleBye = "event: bye\ndata: {\"reason\":\"too_stale\",\"reconnectAfterMs\":1900}\n\n"

// delayed returns a member that responds after a delay.
func delayed(delay time.Duration, respond http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		select {
		case <-time.After(delay):
			respond(w, r)
		case <-r.Context().Done():
		}
	}
}

// setLocal marks a response as a local read that is a minute old.
func setLocal(w http.ResponseWriter) {
	w.Header().Set("Conclave-Revision", "5")
	w.Header().Set("Conclave-Consistency", "local")
	w.Header().Set("Conclave-Staleness-Ms", "60000")
}

// cutOff responds like a member without a quorum.
func cutOff(w http.ResponseWriter, r *http.Request) {
	if r.Header.Get("Cache-Control") != "stale-if-error=3600" {
		delayed(5*time.Second, leaderless(1))(w, r)
		return
	}
	setLocal(w)
	delayed(time.Second, respondFound)(w, r)
}

func TestCacheStaleness(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		events := make(chan string)
		defer close(events)
		member := func(w http.ResponseWriter, _ *http.Request) {
			setLocal(w)
			w.Header().Set("Content-Type", "text/event-stream")
			for text := range events {
				fmt.Fprint(w, text)
			}
		}
		cache := members{"a": member}.client(t, client.Options{}).NewCache("pay", "")
		if got := cache.Staleness(); got != client.Unproven {
			t.Errorf("before Run: Staleness = %v, want Unproven", got)
		}
		go cache.Run(t.Context())
		for _, step := range []struct {
			event string
			want  time.Duration
		}{
			{event("5 sync"), time.Minute},
			{"event: bookmark\ndata: {\"revision\":5,\"stalenessMillis\":1000}\n\n", time.Second},
			{event("6 put k"), 11 * time.Second},
			{event("6 bookmark"), 21 * time.Second},
			{"event: bookmark\ndata: {\"revision\":6,\"stalenessMillis\":90000}\n\n", 31 * time.Second},
			{"event: bookmark\ndata: {\"revision\":6,\"stalenessMillis\":0}\n\n", 0},
		} {
			events <- step.event
			synctest.Wait()
			if cache.Staleness() != step.want || cache.Age() != 0 {
				t.Errorf("after %q: Staleness, Age = %v, %v, want %v, 0",
					step.event, cache.Staleness(), cache.Age(), step.want)
			}
			time.Sleep(10 * time.Second)
		}
	})
}

func TestWatchBacksOffFromStaleMembers(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var connections atomic.Int32
		stale := func(w http.ResponseWriter, _ *http.Request) {
			connections.Add(1)
			setLocal(w)
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprint(w, staleBye)
		}
		go members{"a": stale, "b": stale}.client(t, client.Options{}).NewCache("pay", "").Run(t.Context())
		time.Sleep(500 * time.Millisecond)
		if got := connections.Load(); got != 3 {
			t.Errorf("got %d connections in 500 ms, want 3", got)
		}
		time.Sleep(time.Minute)
		if got := connections.Load(); got > 18 {
			t.Errorf("got %d connections in a minute, want at most 18", got)
		}
	})
}

// behindService returns a client whose idle connections all lead to a stale member, while new
// ones reach a current member. The counter has the requests that the stale member got.
func behindService(t *testing.T, stale, current http.HandlerFunc) (*client.Client, *atomic.Int32) {
	const idleConnections = 4
	var pinned sync.Map
	var staleRequests atomic.Int32
	var arrived sync.WaitGroup
	arrived.Add(idleConnections)
	url := serve(t, func(w http.ResponseWriter, r *http.Request) {
		_, isPinned := pinned.Load(r.RemoteAddr)
		switch {
		case r.URL.Path == "/pin":
			pinned.Store(r.RemoteAddr, true)
			arrived.Done()
			arrived.Wait()
		case isPinned:
			staleRequests.Add(1)
			w.Header().Set("Connection", "close")
			stale(w, r)
		default:
			current(w, r)
		}
	})
	pool := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: idleConnections}}
	var pinning sync.WaitGroup
	for range idleConnections {
		pinning.Go(func() {
			if _, err := pool.Head(url + "/pin"); err != nil {
				t.Error(err)
			}
		})
	}
	pinning.Wait()
	c, err := client.New(client.Options{Endpoints: []string{url}, HTTPClient: pool})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c, &staleRequests
}

func TestPutLeavesStaleMemberBehindService(t *testing.T) {
	tooStale := func(w http.ResponseWriter, _ *http.Request) {
		writeProblem(w, 503, `"code":"too_stale","outcome":"rejected","retryable":true`)
	}
	c, staleRequests := behindService(t, tooStale, respondWritten)
	_, err := c.Put(t.Context(), "pay", "k", nil, client.PutOptions{})
	if err != nil || staleRequests.Load() > 1 {
		t.Errorf("Put = %v after %d rejections, want success after at most 1", err, staleRequests.Load())
	}
}

func TestWatchLeavesStaleMemberBehindService(t *testing.T) {
	streams := func(text string) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) {
			setLocal(w)
			w.Header().Set("Content-Type", "text/event-stream")
			fmt.Fprint(w, text)
		}
	}
	c, staleRequests := behindService(t, streams(staleBye), streams(event("6 put k")))
	for _, err := range c.Watch(t.Context(), "pay", client.WatchOptions{From: 5}) {
		if err != nil || staleRequests.Load() > 1 {
			t.Errorf("Watch = %v after %d byes, want an event after at most 1", err, staleRequests.Load())
		}
		break
	}
}

func TestGetLeavesForwardingMember(t *testing.T) {
	var forwarded atomic.Int32
	forwards := func(w http.ResponseWriter, r *http.Request) {
		forwarded.Add(1)
		w.Header().Set("Conclave-Served-By", "b")
		respondFound(w, r)
	}
	c := members{"a": forwards, "b": respondFound}.client(t, client.Options{})
	for range 3 {
		if _, err := c.Get(t.Context(), "pay", "k", client.ReadOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	if got := forwarded.Load(); got != 1 {
		t.Errorf("got %d forwarded reads, want 1", got)
	}
}

func TestStaleIfErrorOutlastsHedgesAndAttemptTimeout(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3100*time.Millisecond)
		defer cancel()
		c := members{"a": cutOff}.client(t, client.Options{AttemptTimeout: 200 * time.Millisecond})
		var got client.Standing
		o := client.ReadOptions{StaleIfError: time.Hour, Standing: &got}
		_, getErr := c.Get(ctx, "pay", "k", o)
		_, listErr := c.List(ctx, "pay", client.ListOptions{ReadOptions: o})
		_, renderErr := c.Render(ctx, "pay", client.RenderOptions{ReadOptions: o})
		want := client.Standing{Revision: 5, Consistency: client.Local, Staleness: time.Minute}
		if err := errors.Join(getErr, listErr, renderErr); err != nil || got != want {
			t.Errorf("got %+v, %v, want %+v", got, err, want)
		}
	})
}

func TestStaleIfErrorPrefersCurrentMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		current := func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Conclave-Revision", "6")
			respondFound(w, r)
		}
		c := members{"a": cutOff, "b": delayed(100*time.Millisecond, current)}.client(t, client.Options{})
		var got client.Standing
		_, err := c.Get(t.Context(), "pay", "k", client.ReadOptions{StaleIfError: time.Hour, Standing: &got})
		if err != nil || got.Revision != 6 {
			t.Errorf("Get = %+v, %v, want revision 6", got, err)
		}
	})
}

func TestStaleIfErrorMarksMissingKey(t *testing.T) {
	c := connect(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		setLocal(w)
		writeProblem(w, 404, `"code":"key_not_found","outcome":"rejected"`)
	}))
	_, err := c.Get(t.Context(), "pay", "k", client.ReadOptions{StaleIfError: time.Hour})
	if !errors.Is(err, client.ErrNotFound) || !strings.Contains(err.Error(), "may be old") {
		t.Errorf("Get = %v, want ErrNotFound that may be old", err)
	}
}

func TestDeadlineKeepsLastResponse(t *testing.T) {
	// The polls must also ignore StaleIfError, or they would return an old document as a change.
	render := client.RenderOptions{ReadOptions: client.ReadOptions{StaleIfError: time.Hour}}
	for name, call := range map[string]func(context.Context, *client.Client) (any, error){
		"Get": func(ctx context.Context, c *client.Client) (any, error) {
			return c.Get(ctx, "pay", "k", client.ReadOptions{})
		},
		"Put": func(ctx context.Context, c *client.Client) (any, error) {
			return c.Put(ctx, "pay", "k", nil, client.PutOptions{IdempotencyKey: "one"})
		},
		"Poll": func(ctx context.Context, c *client.Client) (any, error) {
			return c.Poll(ctx, "pay", render, client.Verdict{ETag: `"new"`})
		},
		"WaitRender": func(ctx context.Context, c *client.Client) (any, error) {
			return c.WaitRender(ctx, "pay", render, `"new"`)
		},
	} {
		for _, cluster := range []members{{"a": cutOff}, {"a": cutOff, "b": nil, "c": hangs}} {
			bubble.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 9*time.Second)
				defer cancel()
				_, err := call(ctx, cluster.client(t, client.Options{}))
				if !errors.Is(err, client.CodeNoLeader) {
					t.Errorf("%s with %d endpoints = %v, want no_leader", name, len(cluster), err)
				}
				if got, want := errors.Is(err, client.ErrOutcomeUnknown), name == "Put"; got != want {
					t.Errorf("%s = %v, want an unknown outcome: %v", name, err, want)
				}
			})
		}
	}
}

func TestDeadlineStaysInErrorChain(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c := members{"a": leaderless(0), "b": hangs}.client(t, client.Options{Attempts: 2})
		_, err := c.Get(ctx, "pay", "k", client.ReadOptions{})
		if !errors.Is(err, client.CodeNoLeader) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("Get = %v, want both no_leader and the deadline", err)
		}
	})
}
