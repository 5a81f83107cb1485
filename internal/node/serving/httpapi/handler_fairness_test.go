package httpapi_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func TestWatchSlotsAreSharedFairly(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, func(s *config.StoreOptions, _ *httpapi.Options) { s.MaxWatches = 4 })
		const noisyPoll, absent = "/v1/kv/noisy/a?wait=60s", `If-None-Match: "0"`
		a.put("a", "1")
		oldest := a.watch(t, getOf("/v1/watch/noisy"))
		second := a.poll(noisyPoll, absent)
		third, fourth := a.watch(t, getOf("/v1/watch/noisy")), a.poll(noisyPoll, absent)
		a.do(getOf(noisyPoll, absent)).wantProblem(t, 429, "too_many_watchers")
		oldest.want("bookmark 1")

		watch := a.watch(t, getOf("/v1/watch/pay"))
		if oldest.want("bye overloaded"); !oldest.over() || oldest.cut || !second.waiting() {
			t.Fatalf("oldest ended: %v, aborted: %v, second waiting: %v; want only the oldest ended, and cleanly",
				oldest.over(), oldest.cut, second.waiting())
		}
		poll := a.poll("/v1/kv/pay/a?wait=60s", `If-None-Match: "1"`)
		if second.waiting() || !poll.waiting() {
			t.Fatalf("second waiting: %v, new poll waiting: %v; want the new poll in the second's slot",
				second.waiting(), poll.waiting())
		}
		(<-second.answer).want(t, 304, "")

		// Both hold two slots now, so neither displaces the other.
		a.do(getOf("/v1/watch/noisy")).wantProblem(t, 429, "too_many_watchers")
		a.do(getOf("/v1/watch/pay")).wantProblem(t, 429, "too_many_watchers")
		session := a.poll("/v1/kv/pay/a?consistency=session&min-revision=2")
		a.put("a", "2")
		(<-poll.answer).want(t, 200, "2")
		(<-session.answer).want(t, 200, "2")
		if watch.want("bookmark 1", "change 2: a=2"); third.over() || !fourth.waiting() {
			t.Errorf("third ended: %v, fourth waiting: %v; want both still waiting", third.over(), fourth.waiting())
		}
		<-fourth.answer
	})
}

func TestStalledReadersGiveWayToOtherRenders(t *testing.T) {
	a := newAPI(t, nil)
	for i := range 4 {
		a.put(fmt.Sprint("large/", i), strings.Repeat("v", 1<<20))
	}
	address, _ := boundedServer(t, a.handler, 64)
	var stalled []*http.Response
	for i := range 20 { // The default cache holds at most 15 of these documents.
		reader := dial(t, address)
		reader.sendText(t, fmt.Sprintf("GET /v1/render/pay?prefix=large/&overlay=%d/ HTTP/1.1\r\nHost: localhost\r\n%s\r\n\r\n",
			i, anyOptional))
		response, err := http.ReadResponse(reader.Reader, nil)
		if err != nil {
			t.Fatal(err)
		}
		if response.StatusCode != http.StatusOK {
			t.Fatalf("with %d stalled readers, a render got %s, want 200", i, response.Status)
		}
		stalled = append(stalled, response)
	}
	cut := 0
	for _, response := range stalled {
		if n, err := io.Copy(io.Discard, response.Body); isTimeout(err) || (err == nil && n < 4<<20) {
			t.Fatalf("a reader got %d bytes and %v, want the whole document or an aborted connection", n, err)
		} else if err != nil {
			cut++
		}
	}
	if cut < 5 || cut > 12 {
		t.Errorf("%d of 20 readers were cut, want only as many as needed", cut)
	}
}
