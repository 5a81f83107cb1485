package httpserver_test

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/conclave-dev/conclave/internal/system/httpserver"
	"github.com/conclave-dev/conclave/test/harness/bubble"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// These tests send the same bytes to net/http alone and to a server that detaches requests, split at different
// random places. The handler must see the same requests, and the client the same replies and the same close.

// outcome is what the handler and the client have seen of one connection.
type outcome struct {
	Requests []string
	Replies  []parsedReply
	// Rest is the output after the last reply that could be parsed.
	Rest string
	// Close tells which timeout, if any, closed the connection.
	Close string
}

// parsedReply is a reply apart from the order of its fields, its date, and the sizes of its chunks.
type parsedReply struct {
	Proto, Status, Body          string
	Header                       http.Header
	Chunked, Close, IsIncomplete bool
}

// scriptedHandler replies as each request's query says, and records the requests.
type scriptedHandler struct {
	mu       sync.Mutex
	requests []string
	// detached counts the requests that were detached.
	detached int
}

func (h *scriptedHandler) record(r *http.Request, body []byte, bodyErr error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.requests = append(h.requests, fmt.Sprintf(
		"%s %q %s %s host %q header %q length %d %q close %t body %q %t from %s %t %v",
		r.Method, r.RequestURI, r.URL, r.Proto, r.Host, r.Header, r.ContentLength, r.TransferEncoding, r.Close,
		body, bodyErr == nil, r.RemoteAddr, r.TLS != nil, r.Context().Value(connectionValue{})))
}

func (h *scriptedHandler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	var body []byte
	var bodyErr error
	if !query.Has("ignore-body") {
		body, bodyErr = io.ReadAll(r.Body)
	}
	h.record(r, body, bodyErr)
	w.Header().Set("X-Method", r.Method)
	if credentials := r.Header.Get("Authorization"); credentials != "" {
		w.Header().Set("X-Caller", credentials)
	}
	if query.Has("slow") {
		time.Sleep(30 * time.Millisecond)
	}
	if query.Has("detach") && mayDetach(r) {
		if detached := httpserver.Detach(w, r); detached != nil {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.detached++
			go replyDetached(detached, query)
			return
		}
	}
	if aborted := replyAsScripted(w, query); aborted {
		panic(http.ErrAbortHandler)
	}
}

// mayDetach accepts the reads of ordinary clients. Detach relies on Request.Close, so it misses net/http's
// reading of a malformed Connection header.
func mayDetach(r *http.Request) bool {
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	connection := strings.Join(r.Header["Connection"], "|")
	return isRead && r.ContentLength == 0 && slices.Contains([]string{"", "close", "keep-alive"}, connection)
}

func replyDetached(w *httpserver.Detached, query url.Values) {
	time.Sleep(10 * time.Millisecond)
	if aborted := replyAsScripted(w, query); aborted {
		w.Abort()
	} else {
		w.Finish()
	}
}

var longestBody = bytes.Repeat([]byte("<p>text "), 5000)

// replyAsScripted writes a reply. It reports whether the caller must abort that reply.
func replyAsScripted(w http.ResponseWriter, query url.Values) (aborted bool) {
	number := func(name string, limit int) int {
		n, _ := strconv.Atoi(query.Get(name))
		return min(max(n, 0), limit)
	}
	body := longestBody[:number("size", len(longestBody))]
	for parameter, name := range map[string]string{
		"length": "Content-Length", "type": "Content-Type", "encoding": "Content-Encoding", "echo": "X-Echo",
	} {
		if query.Has(parameter) {
			w.Header().Set(name, query.Get(parameter))
		}
	}
	if strconv.Itoa(number("length", 1<<30)) != query.Get("length") {
		w.Header().Del("Content-Length") // net/http would repeat a malformed one, or its leading zeros.
	}
	if query.Has("name") {
		w.Header()["X-"+query.Get("name")] = []string{"named"}
	}
	if query.Has("close") {
		w.Header().Set("Connection", "close")
	}
	w.WriteHeader([]int{200, 204, 304, 404, 503}[number("status", 4)])
	w.Header().Set("X-Too-Late", "1")
	for piece := range slices.Chunk(body, len(body)/(1+number("cuts", 5))+1) {
		_, _ = w.Write(piece)
		if query.Has("flush") {
			_ = http.NewResponseController(w).Flush()
		}
	}
	if query.Has("abort") {
		_ = http.NewResponseController(w).Flush()
	}
	return query.Has("abort")
}

// sendInPieces sends input in random pieces, with a few pauses that outlast the delays of the handler and the server.
func sendInPieces(conn net.Conn, input []byte, random *rand.Rand) {
	maxPiece := []int{8, 60, 300, 1 << 20}[random.IntN(4)]
	// A third of the clients split only between requests, as most real ones do.
	betweenRequests := random.IntN(3) == 0
	for pauses := 0; len(input) > 0; {
		size := 1 + random.IntN(min(len(input), maxPiece))
		if end := bytes.Index(input, []byte("\r\n\r\n")); betweenRequests && end >= 0 {
			size = end + 4
		}
		if _, err := conn.Write(input[:size]); err != nil {
			return
		}
		input = input[size:]
		if pauses < 10 && random.IntN(8) == 0 {
			pauses++
			time.Sleep([]time.Duration{5, 25, 150}[random.IntN(3)] * time.Millisecond)
		}
	}
}

// exchange sends input on a new connection, and reads until the server closes it.
func exchange(
	t *testing.T, o serverOptions, input []byte, halfClose bool, random *rand.Rand,
) (seen outcome, detached int) {
	handler := new(scriptedHandler)
	client := startMemoryServer(t, o, handler).connect(t)
	go func() {
		sendInPieces(client, input, random)
		if halfClose {
			client.closeWrite()
		}
	}()
	var output bytes.Buffer
	lastOutput := time.Now()
	for buffer := make([]byte, 32<<10); ; {
		n, err := client.Read(buffer)
		output.Write(buffer[:n])
		if err != nil {
			break
		}
		lastOutput = time.Now()
	}
	seen.Close = closeCause(time.Since(lastOutput))
	seen.Replies, seen.Rest = parseReplies(&output)
	handler.mu.Lock()
	defer handler.mu.Unlock()
	seen.Requests = handler.requests
	return seen, handler.detached
}

func closeCause(silence time.Duration) string {
	switch {
	case silence < 5*time.Second:
		return "at once"
	case silence < 20*time.Second:
		return "header timeout"
	case silence < time.Minute:
		return "read timeout"
	default:
		return "idle timeout"
	}
}

func parseReplies(output *bytes.Buffer) (replies []parsedReply, rest string) {
	buffered := bufio.NewReader(output)
	for {
		unparsed := output.Len() + buffered.Buffered()
		response, err := http.ReadResponse(buffered, nil)
		if err != nil {
			if unparsed > 0 {
				rest = err.Error()
			}
			return replies, rest
		}
		reply := parsedReply{
			Proto: response.Proto, Status: response.Status, Header: response.Header,
			Chunked: len(response.TransferEncoding) > 0, Close: response.Close,
		}
		if response.Header.Get("X-Method") != http.MethodHead {
			body, err := io.ReadAll(response.Body)
			reply.Body, reply.IsIncomplete = string(body), err != nil
		}
		if _, err := http.ParseTime(reply.Header.Get("Date")); err == nil {
			reply.Header.Set("Date", "valid")
		}
		if reply.Close {
			reply.Header.Del("Connection") // In HTTP/1.0, "close" is the default.
		}
		replies = append(replies, reply)
	}
}

// compareServers sends input to both servers, and returns the number of requests that were detached.
func compareServers(t *testing.T, input []byte, seed uint64) (detached int) {
	bubble.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(seed, 0))
		secure := random.IntN(8) == 0
		halfClose := random.IntN(2) == 0
		var want, got outcome
		bare := serverOptions{bare: true, secure: secure}
		want, _ = exchange(t, bare, input, halfClose, rand.New(rand.NewPCG(seed, 1)))
		got, detached = exchange(t, serverOptions{secure: secure}, input, halfClose, rand.New(rand.NewPCG(seed, 2)))
		if !reflect.DeepEqual(want, got) {
			t.Errorf("seed %d, input %.3000q\n(-net/http +detached):\n%.3000s", seed, input, cmp.Diff(want, got))
		}
	})
	return detached
}

// smuggled is a request inside another's body. It must never be served.
const smuggled = "GET /smuggled HTTP/1.1\r\nHost: node\r\n\r\n"

func withFields(fields string) string {
	return "GET /?detach HTTP/1.1\r\nHost: node\r\n" + fields + "\r\n"
}

// unusualRequests are malformed, have a body, or decide whether the connection stays open.
var unusualRequests = []string{
	withFields(fmt.Sprintf("Content-Length: %d\r\n", len(smuggled))) + smuggled,
	withFields(fmt.Sprintf("Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n", len(smuggled), smuggled)),
	withFields("Content-Length: 0\r\n"), withFields("Connection: close\r\n"), withFields("no colon\r\n"),
	withFields("X: " + strings.Repeat("x", 32<<10) + "\r\n"),
	"GET /?detach HTTP/1.0\r\n\r\n",
	"GET /?detach&size=3000 HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
	"GET /?detach&size=9 HTTP/1.0\r\nConnection: keep-alive\r\n\r\n",
	"PUT / HTTP/1.1\r\nHost: node\r\nExpect: 100-continue\r\nContent-Length: 2\r\n\r\nhi",
	fmt.Sprintf("PUT /?ignore-body HTTP/1.1\r\nHost: node\r\nContent-Length: %d\r\n\r\n%s", len(smuggled), smuggled),
	"not a request\r\n",
}

// replyScripts are queries for scriptedHandler.
var replyScripts = []string{
	"", "size=5", "size=5&length=5&type=a/b", "size=2048&cuts=2", "size=2049", "size=40000&cuts=3",
	"size=40000&length=40000", "size=600&cuts=2&flush", "size=5&encoding=gzip", "size=5&type=", "size=5&slow",
	"status=1&size=5&length=5&type=a/b", "status=2&size=5&length=5&type=a/b", "status=3&size=9", "status=4",
	"echo=a%0D%0AX-Injected:+1%0D%0A%0D%0A", "name=a:+1%0D%0AX-Injected",
}

// closingScripts end the connection.
var closingScripts = []string{"close", "size=9&abort", "size=4&length=5", "size=6&length=5", "size=6&length=5&cuts=1"}

func pick[T any](random *rand.Rand, list []T) T { return list[random.IntN(len(list))] }

// randomStream returns pipelined requests of several callers. Half of them ask to be detached.
func randomStream(random *rand.Rand) []byte {
	var stream []byte
	for range 1 + random.IntN(20) {
		script := pick(random, replyScripts)
		switch n := random.IntN(40); {
		case n < 5:
			stream = append(stream, pick(random, unusualRequests)...)
			continue
		case n == 5:
			script = pick(random, closingScripts)
		}
		script = pick(random, []string{"", "detach&"}) + script
		method := pick(random, []string{"GET", "GET", "GET", "HEAD"})
		credentials := pick(random, []string{"", "Authorization: Bearer a\r\n", "Authorization: Bearer b\r\n"})
		stream = fmt.Appendf(stream, "%s /?%s HTTP/1.1\r\nHost: node\r\n%s\r\n", method, script, credentials)
	}
	return stream
}

// listedStreams returns each unusual request and each script, as a first request and after a detached one.
func listedStreams() (streams []string) {
	requests := slices.Clone(unusualRequests)
	for _, script := range slices.Concat(replyScripts, closingScripts) {
		request := get("/?detach&" + script)
		requests = append(requests, request, "HEAD"+strings.TrimPrefix(request, "GET"))
	}
	for _, request := range requests {
		streams = append(streams, request+get("/last"), get("/?detach")+request+get("/last"))
	}
	return streams
}

func TestDetachAgreesWithNetHTTPOnListedRequests(t *testing.T) {
	for i, stream := range listedStreams() {
		splits := tier.Size(1, 30)
		for split := range splits {
			compareServers(t, []byte(stream), uint64(splits*i+split))
		}
	}
}

func TestDetachAgreesWithNetHTTPOnRandomStreams(t *testing.T) {
	streams, detached := tier.Size(200, 10_000), 0
	for seed := range uint64(streams) {
		detached += compareServers(t, randomStream(rand.New(rand.NewPCG(seed, 3))), seed)
	}
	if detached < streams {
		t.Errorf("%d requests were detached in %d streams, want at least as many", detached, streams)
	}
}
