//go:build linux

package process

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/internal/system/httpserver"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func succeeded(a apiResponse) bool { return a.status/100 == 2 }

// numbered returns a value of a size that begins with i.
func numbered(i, size int) string { return fmt.Sprintf("%08d", i) + strings.Repeat("v", size-8) }

var randomText = sync.OnceValue(func() string {
	random := make([]byte, 6<<20)
	rand.NewChaCha8([32]byte{}).Read(random)
	return base64.RawURLEncoding.EncodeToString(random)
})

// noise is like numbered, but its values take their full size in memory and on disk. The log can't compress
// them, and history can't store one as a delta of another.
func noise(i, size int) string {
	return fmt.Sprintf("%08d", i) + randomText()[i*100_003%(4<<20):][:size-8]
}

func rewrite(i int) request {
	return request{method: http.MethodPut, key: "one", value: noise(i, 500_000), timeout: waitTimeout}
}

func (c *cluster) rewriteWithoutRetry(count int) string {
	for i := range count {
		if a := c.do(c.nodes[i%len(c.nodes)], rewrite(i)); !succeeded(a) {
			c.t.Fatalf("write %d: %v", i, a)
		}
	}
	return fmt.Sprintf("%d rewrites of 500 KB, all acknowledged", count)
}

// doWithRetries sends a request again after overload, a timeout or a closed connection.
// It also repeats a forwarded read, which says nothing about the member's own data.
func (c *cluster) doWithRetries(n *node, r request) (a apiResponse) {
	r.timeout = waitTimeout
	for deadline := time.Now().Add(2 * waitTimeout); time.Now().Before(deadline); time.Sleep(time.Second) {
		a = c.do(n, r)
		if a.servedBy() != "" {
			a = apiResponse{err: fmt.Errorf("node %s forwarded the read to %s", n.name, a.servedBy())}
		}
		if a.undelivered ||
			(a.status != 0 && a.status != 503 && a.status != 504 && (a.problem == nil || a.problem.Code != "overloaded")) {
			break
		}
	}
	return a
}

// from64Clients sends requests 0 to count-1 concurrently, and stops at the first failure, which must have the
// error code refusal. It returns the numbers of the acknowledged requests, and whether one failed.
func (c *cluster) from64Clients(
	nodes []*node, count int, refusal string, nth func(int) request,
) (acknowledged []int, refused bool) {
	var (
		clients sync.WaitGroup
		mu      sync.Mutex
		next    atomic.Int64
		stop    atomic.Bool
	)
	for range 64 {
		clients.Go(func() {
			for i := int(next.Add(1)) - 1; i < count && !stop.Load(); i = int(next.Add(1)) - 1 {
				a := c.doWithRetries(nodes[i%len(nodes)], nth(i))
				if !succeeded(a) {
					if stop.Store(true); a.problem == nil || a.problem.Code != refusal {
						c.t.Errorf("request %d: %v", i, a)
					}
					return
				}
				mu.Lock()
				acknowledged = append(acknowledged, i)
				mu.Unlock()
			}
		})
	}
	clients.Wait()
	return acknowledged, stop.Load()
}

func (c *cluster) keyedWrites(count int) string {
	keyed := func(i int) request {
		return request{method: http.MethodPut, key: "keyed", value: numbered(i, 100), idempotency: numbered(i, 255)}
	}
	first := c.doWithRetries(c.nodes[0], keyed(0))
	acknowledged, refused := c.from64Clients(c.nodes, count, "idempotency_full", keyed)
	if again := c.doWithRetries(c.nodes[1], keyed(0)); !succeeded(again) || again.etag != first.etag {
		c.t.Errorf("the first answer was %v, and the retry got %v", first, again)
	}
	return fmt.Sprintf("%d keyed writes, limit reached: %t", len(acknowledged), refused)
}

// A dataset is a set of acknowledged values of one size.
type dataset struct {
	*cluster
	size int
	keys []int
	// rewrites counts the writes that churn has made.
	rewrites atomic.Int64
}

func (f *dataset) write(i int) request {
	return request{method: http.MethodPut, key: fmt.Sprint("fill/", i), value: noise(i, f.size)}
}

func (f *dataset) fill(maxCount int) string {
	var full bool
	f.keys, full = f.from64Clients(f.nodes, maxCount, "quota_exceeded", f.write)
	if (!full && len(f.keys) != maxCount) || len(f.keys) == 0 {
		f.t.Fatalf("%d of %d writes were acknowledged", len(f.keys), maxCount)
	}
	f.check(f.nodes[0])
	return fmt.Sprintf("%d values of %d bytes from 64 clients, quota reached: %t", len(f.keys), f.size, full)
}

// rewriteStep is greater than any key number. A value's number is its key's number plus a multiple of
// rewriteStep.
const rewriteStep = 1_000_003

// churn rewrites the values, so that old copies leave the store.
func (f *dataset) churn(nodes []*node, count int) {
	f.from64Clients(nodes, count, "", func(i int) request {
		key := f.keys[i%len(f.keys)]
		r := f.write(key)
		r.value = noise(key+rewriteStep*int(f.rewrites.Add(1)%90), f.size)
		return r
	})
}

// check requires that a node holds every acknowledged value.
func (f *dataset) check(n *node) {
	f.t.Helper()
	reader, err := client.New(client.Options{Endpoints: []string{"http://" + n.http}, HTTPClient: f.http})
	if err != nil {
		f.t.Fatal(err)
	}
	// A session read is never forwarded, so it lists the member's own keys.
	newest := f.doWithRetries(n, request{method: http.MethodGet, key: "fill/0"})
	if newest.status != http.StatusOK && newest.status != http.StatusNotFound {
		f.t.Fatalf("a read at node %s: got %v, want 200 or 404", n.name, newest)
	}
	options := client.ListOptions{Prefix: "fill/", Values: true}
	options.Consistency = client.Session
	options.MinRevision = newest.revision
	found := map[string]string{}
	await(f.t, "list node "+n.name, func() error {
		for entry, err := range reader.Entries(context.Background(), namespace, options) {
			if err != nil {
				return err
			}
			found[entry.Key] = string(entry.Value)
		}
		return nil
	})
	for _, i := range f.keys {
		key := fmt.Sprint("fill/", i)
		number, _ := strconv.Atoi(fmt.Sprintf("%.8s", found[key]))
		if number%rewriteStep != i || found[key] != noise(number, f.size) {
			f.t.Fatalf("node %s lost %s", n.name, key)
		}
	}
}

func (f *dataset) delete() {
	for keys := range slices.Chunk(f.keys, min(128, (4<<20)/f.size)) {
		var operations []string
		for _, i := range keys {
			operations = append(operations, fmt.Sprintf(`{"op":"delete","key":"fill/%d"}`, i))
		}
		body := fmt.Sprintf(`{"namespace":%q,"then":[%s]}`, namespace, strings.Join(operations, ","))
		if a := f.doWithRetries(f.nodes[0], request{method: http.MethodPost, txn: true, value: body}); !succeeded(a) {
			f.t.Fatalf("delete in a full store: %v", a)
		}
	}
}

// restartAndCatchUp kills a follower and writes until the others have cut their
// logs. The follower loads its own full store, and then the leader's.
func (f *dataset) restartAndCatchUp() string {
	down := f.without(f.awaitLeader(f.nodes).name)[0]
	others := f.without(down.name)
	down.kill()
	last := f.awaitLeader(others).metric(f.t, "conclave_raft_last_index")
	behind := func(n *node) bool { return n.metric(f.t, "conclave_raft_first_index") <= last+1 }
	for round := 0; round < 50 && slices.ContainsFunc(others, behind); round++ {
		f.churn(others, min(10_000, (64<<20)/f.size))
	}
	down.start()
	down.awaitReady()
	f.check(down)
	if down.metric(f.t, "conclave_snapshots_received_total") == 0 {
		f.t.Error("the member caught up without a snapshot")
	}
	return fmt.Sprintf("restart and catch-up by snapshot with values of %d bytes", f.size)
}

// stalledGet sends a request, reads the status, and then stops reading. The
// status is empty if the node closed the connection.
func (c *cluster) stalledGet(n *node, path string) (conn net.Conn, status string) {
	dialer := net.Dialer{Timeout: waitTimeout, Control: func(_, _ string, raw syscall.RawConn) error {
		return raw.Control(func(fd uintptr) { syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 4096) })
	}}
	conn, err := dialer.Dial("tcp", n.http)
	if err != nil {
		c.t.Fatal(err, n.alive())
	}
	conn.SetDeadline(time.Now().Add(waitTimeout))
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: localhost\r\nAccept: application/x-ndjson, */*;q=0.1\r\n\r\n", path)
	line := make([]byte, len("HTTP/1.1 200"))
	if _, err := io.ReadFull(conn, line); err != nil {
		return conn, ""
	}
	return conn, string(line[len("HTTP/1.1 "):])
}

// slowClients opens watches and streams up to one member's limits, and reads none. Between
// rounds it rewrites the store, so that each round keeps another copy alive.
func (f *dataset) slowClients(n *node) string {
	var conns []net.Conn
	defer func() {
		for _, conn := range conns {
			conn.Close()
		}
	}()
	open := func(path string, maxCount int) (opened int) {
		for ; opened < maxCount; opened++ {
			conn, status := f.stalledGet(n, path+"&consistency=local")
			if conns = append(conns, conn); status != "200" && status != "" {
				break
			}
		}
		return opened
	}
	limit := sizing.BudgetsFor(int64(n.metric(f.t, "conclave_memory_limit_bytes"))).
		Connections * httpserver.DetachedPerServed
	watches := open("/v1/watch/"+namespace+"?prefix=fill/", limit)
	streams := open("/v1/keys/"+namespace+"?values=1", 300)
	// A node that closes connections has room for further ones.
	if watches < limit*5/6 || (watches > limit*5/6 && n.metric(f.t, "conclave_memory_shed_connections_total") == 0) {
		f.t.Errorf("the node took %d watches, want %d", watches, limit*5/6)
	}
	for range tier.Size(4, 10) {
		f.churn(f.nodes, len(f.keys))
		open("/v1/keys/"+namespace+"?values=1", 30)
		open("/v1/watch/"+namespace+"?initial=1", 30)
		open(fmt.Sprintf("/v1/kv/%s/fill/%d?meta=1", namespace, f.keys[0]), 30)
	}
	f.check(n)
	return fmt.Sprintf("%d stalled watches and %d stalled streams on a member, %.0f connections closed",
		watches, streams, n.metric(f.t, "conclave_memory_shed_connections_total"))
}

// largeDocuments renders, patches and validates the costliest values that the
// limits allow, all at once. A refusal is a valid answer.
func (c *cluster) largeDocuments() string {
	call := func(method, path, mediaType, body string) int {
		r, _ := http.NewRequest(method, "http://"+c.nodes[0].http+"/v1/"+path, strings.NewReader(body))
		r.Header.Set("Content-Type", mediaType)
		if method == http.MethodPatch {
			r.Header.Set("If-Match", "*")
		}
		reply, err := c.http.Do(r)
		if err != nil {
			return 0
		}
		defer reply.Body.Close()
		io.Copy(io.Discard, reply.Body)
		return reply.StatusCode
	}
	objects := `{"a":[` + strings.Repeat(`{"a":{"a":{"a":1}}},`, 60_000) + `1]}`
	list := strings.Repeat("- a: 1\n", 120_000)
	aliases := "- &a " + strings.Repeat("x", 500_000) + "\n" + strings.Repeat("- *a\n", 100_000)
	for _, put := range [][3]string{
		{"kv/docs/json/1", "json", objects}, {"kv/docs/json/2", "json", objects}, {"kv/docs/yaml/1", "yaml", list},
		{"kv/docs/aliases/1", "yaml", aliases}, {"kv/docs/small/1", "yaml", "a: 1"},
		{"schemas/docs/checked/", "json", `{"items":{"type":"string"}}`},
	} {
		if status := call(http.MethodPut, put[0], "application/"+put[1], put[2]); status != 201 {
			c.t.Fatalf("PUT %s: %d", put[0], status)
		}
	}
	calls := [][4]string{
		{"GET", "render/docs?prefix=json/"}, {"GET", "render/docs?prefix=json/&format=yaml"},
		{"GET", "render/docs?prefix=yaml/&format=yaml"}, {"GET", "render/docs?prefix=aliases/"},
		{"GET", "render/docs?prefix=json/&key=1&format=yaml"}, {"GET", "render/docs?prefix=json/&key=1&format=env"},
		{"GET", "render/docs?prefix=yaml/&key=1&format=json"}, {"GET", "render/docs?prefix=aliases/&key=1&format=json"},
		{"PATCH", "kv/docs/json/1", "application/merge-patch+json", objects},
		{"PUT", "kv/docs/checked/1", "application/yaml", list}, {"PUT", "kv/docs/checked/2", "application/yaml", list},
	}
	statuses := make([]int, len(calls))
	var all sync.WaitGroup
	for i, one := range calls {
		all.Go(func() { statuses[i] = call(one[0], one[1], one[2], one[3]) })
	}
	all.Wait()
	if status := call(http.MethodGet, "render/docs?prefix=small/", "", ""); status != 200 ||
		slices.Contains(statuses, 500) {
		c.t.Errorf("large documents got %v, and a small one then got %d", statuses, status)
	}
	return fmt.Sprint("the largest documents got ", statuses)
}
