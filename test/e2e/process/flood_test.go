//go:build linux

package process

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

var floodOnly = flag.String("flood-only", "", "flood only the routes that match this regular expression")

// The test takes the routes from the OpenAPI document. The API's own tests compare that document with the route
// table.
func TestEveryRouteHasAFloodRequest(t *testing.T) {
	c := startCluster(t, 1)
	var document struct {
		Paths map[string]map[string]json.RawMessage
	}
	mustSucceed(t, json.Unmarshal([]byte(c.call(c.nodes[0], apiCall{line: "GET /openapi.json"}).value), &document))
	floods, routes := largestRequests(floodRevisions{}), 0
	for path, operations := range document.Paths {
		for _, method := range []string{"GET", "PUT", "POST", "PATCH", "DELETE"} {
			if operations[strings.ToLower(method)] == nil {
				continue
			}
			routes++
			if !slices.ContainsFunc(floods, func(f flood) bool { return f.route == method+" "+path }) {
				t.Errorf("%s %s has no flood; add its largest allowed request to largestRequests", method, path)
			}
		}
	}
	if routes == 0 {
		t.Error("the API document has no routes")
	}
}

func TestMemoryHoldsAFloodOfEveryRoute(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, tier.Size(1, 3), tokenFile(t)...)
	for _, n := range c.nodes {
		n.limitMemory(512 << 20)
	}
	c.start()
	c.awaitReady()
	var revisions floodRevisions
	c.expectSurvival(func() string {
		revisions = c.fillForFloods()
		return "a full store: " + c.callAsAdmin("GET /v1/usage", "").value
	})
	duration := tier.Size(200*time.Millisecond, 10*time.Second)
	only := regexp.MustCompile(*floodOnly)
	var failures []string
	defer func() {
		for _, failure := range failures {
			t.Error(failure)
		}
	}()
	for _, f := range largestRequests(revisions) {
		if !only.MatchString(f.route + " " + f.variant) {
			continue
		}
		c.expectSurvival(func() string {
			if refusal := c.tryOnce(f); refusal != "" {
				failures = append(failures, refusal)
			}
			statuses := f.run(c.nodes[0].http, tier.Size(200, 1000), duration)
			for _, n := range c.nodes {
				if c.awaitSmallRead(n); n.alive() != nil {
					failures = append(failures, fmt.Sprintf("the flood of %s %s killed node %s", f.route, f.variant, n.name))
					n.wait()
					n.start() // One run names all such routes.
					n.awaitReady()
				}
			}
			return fmt.Sprintf("flood of %s %s got %v", f.route, f.variant, statuses)
		})
	}
}

// tryOnce sends a flood's request until it gets a definite response. It returns the text of an unexpected client
// error, which means that the request is wrong, or "".
func (c *cluster) tryOnce(f flood) (refusal string) {
	await(c.t, "send the request of "+f.route+" "+f.variant, func() error {
		conn, err := net.DialTimeout("tcp", c.nodes[0].http, waitTimeout)
		if err != nil {
			return err
		}
		defer conn.Close()
		conn.SetDeadline(time.Now().Add(waitTimeout))
		reply, err := f.send(conn, bufio.NewReader(conn), 0)
		if err != nil || reply.StatusCode/100 == 2 || reply.StatusCode == http.StatusNotModified {
			return err
		}
		body, _ := io.ReadAll(io.LimitReader(reply.Body, 8000))
		for code := range strings.FieldsSeq(f.refusal) {
			if strings.Contains(string(body), `"code":"`+code+`"`) {
				return nil
			}
		}
		err = fmt.Errorf("%s %s got %s: %s", f.route, f.variant, reply.Status, body)
		if reply.StatusCode < 500 && reply.StatusCode != http.StatusTooManyRequests {
			refusal = err.Error()
			return nil
		}
		return err
	})
	return refusal
}

// awaitSmallRead returns when a linear read succeeds, or the node has died.
func (c *cluster) awaitSmallRead(n *node) {
	await(c.t, "read a small key at "+n.name, func() error {
		if a := c.do(n, request{method: http.MethodGet, key: "small"}); a.value != "small" && n.alive() == nil {
			return fmt.Errorf("%v", a)
		}
		return nil
	})
}

// send writes the request with n substituted for {n}, and reads the response's header.
func (f flood) send(conn net.Conn, in *bufio.Reader, n int64) (*http.Response, error) {
	method, _, _ := strings.Cut(f.route, " ")
	if f.span > 0 {
		n = f.first + n%f.span
		f.body = strings.ReplaceAll(f.body, "{n}", strconv.FormatInt(n, 10))
	}
	header := f.header
	if f.body != "" && !strings.Contains(header, "Content-Type") {
		header += "Content-Type: application/json\r\n"
	}
	head := fmt.Sprintf("%s %s HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n%s\r\n",
		method, strings.ReplaceAll(f.target, "{n}", strconv.FormatInt(n, 10)), adminToken, len(f.body), header)
	if _, err := io.WriteString(conn, head); err != nil {
		return nil, err
	}
	for rest := f.body; rest != ""; rest = rest[min(len(rest), 32<<10):] {
		if _, err := io.WriteString(conn, rest[:min(len(rest), 32<<10)]); err != nil {
			return nil, err
		}
	}
	return http.ReadResponse(in, nil)
}

// run sends the request over many connections until the time is over. Every second
// connection stops reading after a successful header, so that the node holds its reply.
// It returns the count of each status. Status 0 is a request without a reply.
func (f flood) run(address string, connections int, duration time.Duration) map[int]int {
	var (
		clients, connected sync.WaitGroup
		mu                 sync.Mutex
		number             atomic.Int64
		end                time.Time
	)
	statuses, start := map[int]int{}, make(chan struct{})
	connected.Add(connections)
	for i := range connections {
		clients.Go(func() {
			conn, err := net.DialTimeout("tcp", address, waitTimeout)
			connected.Done()
			for <-start; err == nil; conn, err = net.DialTimeout("tcp", address, time.Until(end)) {
				seen := f.repeat(conn, end, i%2 == 1, &number)
				mu.Lock()
				for _, status := range seen {
					statuses[status]++
				}
				mu.Unlock()
				if time.Sleep(50 * time.Millisecond); !time.Now().Before(end) {
					return
				}
			}
		})
	}
	connected.Wait()
	end = time.Now().Add(duration)
	close(start)
	clients.Wait()
	return statuses
}

// repeat uses one connection until the end, or until the node closes it.
func (f flood) repeat(conn net.Conn, end time.Time, stall bool, number *atomic.Int64) (statuses []int) {
	defer conn.Close()
	conn.SetDeadline(end)
	conn.(*net.TCPConn).SetLinger(0)
	for in := bufio.NewReader(conn); ; {
		reply, err := f.send(conn, in, number.Add(1))
		if err != nil {
			return append(statuses, 0)
		}
		statuses = append(statuses, reply.StatusCode)
		if stall && reply.StatusCode/100 == 2 && (reply.ContentLength < 0 || reply.ContentLength > 32<<10) {
			time.Sleep(time.Until(end))
			return statuses
		}
		if _, err := io.Copy(io.Discard, reply.Body); err != nil || reply.Close {
			return statuses
		}
	}
}
