package httpapi_test

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// streamed is a line of a stream: an entry or the end.
type streamed struct {
	Key      string
	Text     *string
	End      bool
	Revision uint64
	Entries  int
}

func lines(t testing.TB, body string) (list []streamed) {
	t.Helper()
	for scanner := bufio.NewScanner(strings.NewReader(body)); scanner.Scan(); {
		var line streamed
		if err := json.Unmarshal(scanner.Bytes(), &line); err != nil {
			t.Fatalf("line %.200q: %v", scanner.Text(), err)
		}
		list = append(list, line)
	}
	return list
}

// ndjson asks for a listing as a stream.
func ndjson(method, target string) request {
	return request{method: method, target: target, header: []string{"Accept: application/x-ndjson"}}
}

func TestAStreamHoldsTheWholeListingAndSaysSo(t *testing.T) {
	tier.CI(t)
	const n = config.MaxListLimit + 500
	a := newAPI(t, nil)
	for i := range n {
		a.put(fmt.Sprintf("k/%05d", i), fmt.Sprint("v", i))
	}
	a.put("l", "another prefix")
	base := a.serve()
	got := send(t, base, ndjson("GET", "/v1/keys/pay?prefix=k/&values=1"))
	got.wantHeader(t, map[string]string{
		"Content-Type":      "application/x-ndjson",
		"Conclave-Revision": fmt.Sprint(n + 1),
		"Content-Length":    "",
	})
	list := lines(t, got.body)
	if end := list[len(list)-1]; len(list) != n+1 || !end.End || end.Revision != n+1 || end.Entries != n {
		t.Fatalf("%d lines, the last is %+v; want %d entries, and an end line with the next revision", len(list), end, n)
	}
	for i, line := range list[:n] {
		if line.Key != fmt.Sprintf("k/%05d", i) || line.Text == nil || *line.Text != fmt.Sprint("v", i) || line.End {
			t.Fatalf("line %d = %+v, want the key and the value of that number", i, line)
		}
	}
	if without := lines(t, send(t, base, ndjson("GET", "/v1/keys/pay?prefix=l")).body); len(without) != 2 ||
		without[0].Text != nil {
		t.Errorf("%+v, want a line without its value and the end", without)
	}
	send(t, base, ndjson("GET", "/v1/keys/empty")).want(t, 200,
		fmt.Sprintf("{\"end\":true,\"revision\":%d,\"entries\":0}\n", n+1))
	send(t, base, ndjson("HEAD", "/v1/keys/pay")).want(t, 200, "")
}

func TestListingStreamsOnlyOnRequest(t *testing.T) {
	base := newAPI(t, nil).serve()
	for accept, want := range map[string]string{
		"*/*": "application/json", "application/*": "application/json", "application/json": "application/json",
		"application/x-ndjson;q=0": "application/json",
		"application/x-ndjson":     "application/x-ndjson", "text/html, application/x-ndjson;q=0.5": "application/x-ndjson",
	} {
		got := send(t, base, request{method: "GET", target: "/v1/keys/pay", header: []string{"Accept: " + accept}})
		got.wantHeader(t, map[string]string{"Content-Type": want, "Vary": "Accept"})
	}
}

// slowWriter is a connection with a slow client.
type slowWriter struct {
	*httptest.ResponseRecorder
	// accept is called before each chunk is written.
	accept   func(chunk []byte) error
	deadline time.Time
}

func (p *slowWriter) Write(chunk []byte) (int, error) {
	if err := p.accept(chunk); err != nil {
		return 0, err
	}
	return p.ResponseRecorder.Write(chunk)
}

func (p *slowWriter) SetWriteDeadline(at time.Time) error {
	p.deadline = at
	return nil
}

// stream serves a streamed listing of all keys. cut reports whether the stream was aborted.
func (a *api) stream(accept func(*slowWriter, []byte) error) (w *slowWriter, cut bool) {
	w = &slowWriter{ResponseRecorder: httptest.NewRecorder()}
	w.accept = func(chunk []byte) error { return accept(w, chunk) }
	r := httptest.NewRequest(http.MethodGet, "/v1/keys/pay?values=1", nil)
	r.Host = "localhost"
	r.Header.Set("Accept", "application/x-ndjson")
	defer func() {
		switch reason := recover(); reason {
		case nil:
		case http.ErrAbortHandler:
			cut = true
		default:
			panic(reason)
		}
	}()
	a.handler.ServeHTTP(w, r)
	return w, false
}

// fill writes n keys of a MiB each.
func (a *api) fill(n int) {
	for i := range n {
		a.put(fmt.Sprintf("k%03d", i), strings.Repeat("v", 1<<20))
	}
}

func TestAStreamShowsOneRevisionAndGathersNothing(t *testing.T) {
	a := newAPI(t, nil)
	a.fill(10)
	pieces := 0
	w, cut := a.stream(func(_ *slowWriter, chunk []byte) error {
		if pieces++; pieces == 2 {
			a.put("k000", "changed meanwhile")
			a.put("k009", "changed meanwhile")
			a.put("new", "v")
		}
		if len(chunk) > 64<<10 {
			t.Errorf("a chunk has %d bytes, want at most 64 KiB", len(chunk))
		}
		return nil
	})
	body := w.Body.String()
	if !strings.HasSuffix(body, "{\"end\":true,\"revision\":10,\"entries\":10}\n") ||
		strings.Contains(body, "changed") || strings.Contains(body, `"new"`) || cut {
		t.Errorf("the stream ends with %q, aborted: %v; want the 10 entries of revision 10, and nothing written later",
			body[max(0, len(body)-100):], cut)
	}
	if pieces < 150 || a.handler.Serving() != 0 {
		t.Errorf("%d chunks, and %d requests left; want at least 150, and none", pieces, a.handler.Serving())
	}
}

func TestAStreamGoesOnAsLongAsItsReaderTakesSomething(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		a.fill(1)
		w, cut := a.stream(func(w *slowWriter, _ []byte) error {
			if left := time.Until(w.deadline); left != 30*time.Second {
				t.Errorf("the deadline of a chunk is in %v, want 30s", left)
			}
			time.Sleep(29 * time.Second)
			return nil
		})
		if list := lines(t, strings.ReplaceAll(w.Body.String(), strings.Repeat("v", 1<<20), "")); len(list) != 2 ||
			!list[1].End || cut {
			t.Errorf("%d lines, aborted: %v; want an entry and the end line", len(list), cut)
		}
	})
}

func TestAStreamThatIsNotReadIsCutOffWithoutItsEnd(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		a.fill(10)
		began := time.Now()
		w, cut := a.stream(func(*slowWriter, []byte) error { time.Sleep(29 * time.Second); return nil })
		if took := time.Since(began); !cut || took > 11*time.Minute || strings.Contains(w.Body.String(), `"end"`) {
			t.Errorf("slowest allowed reader: aborted: %v after %v, want it aborted within 11m, without an end line",
				cut, took)
		}
		w, cut = a.stream(func(*slowWriter, []byte) error { return errors.New("the deadline passed") })
		if !cut || w.Body.Len() > 0 {
			t.Errorf("stalled reader: aborted: %v after %d bytes, want it aborted before any", cut, w.Body.Len())
		}
		if n := a.handler.Serving(); n != 0 {
			t.Errorf("Serving() = %d, want 0", n)
		}
	})
}

// stalledWriter is a client that reads nothing until the test ends.
type stalledWriter struct {
	http.ResponseWriter
	t *testing.T
}

func (w stalledWriter) Write([]byte) (int, error) {
	<-w.t.Context().Done()
	return 0, errBroken
}

func TestStalledStreamsDoNotDelayAnotherStream(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		a.put("a", "1")
		stream := request{method: "GET", target: "/v1/keys/pay", header: []string{"Accept: application/x-ndjson"}}
		for range runtime.GOMAXPROCS(0) {
			r := httptest.NewRequest(stream.method, "http://localhost"+stream.target, nil)
			setHeader(r, stream.header)
			go func() {
				defer func() { _ = recover() }() // The failed write aborts the response.
				a.handler.ServeHTTP(stalledWriter{httptest.NewRecorder(), t}, r)
			}()
		}
		synctest.Wait()
		if got := a.do(stream); !strings.Contains(got.body, `"end":true`) {
			t.Errorf("%s = %q, want a whole listing", stream.describe(), got.body)
		}
	})
}
