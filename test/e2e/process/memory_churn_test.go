//go:build linux

package process

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// The tests in this file create and delete everything that a store can hold, beside small keys that stay. They read
// the members' memory from the kernel and from Go's runtime, because the state's own account can't show a leak.

const (
	churnMemoryBytes = 256 << 20
	// Each round writes and deletes a preview of churnFiles files.
	churnFiles     = 10
	churnFileBytes = 250_000
	churnQuietKeys = 24
	// churnSteps is the number of times that the churn pauses for a measurement.
	churnSteps = 8
	// churnSpareBytes is the heap that a member may have beyond its state: Badger's memtables and the caches.
	churnSpareBytes = 64 << 20
)

// churn is a cluster under churn.
type churn struct {
	*cluster
	rounds, reads atomic.Int64
}

// memorySample holds the largest values among the members.
type memorySample struct{ resident, heap, state int64 }

func (s memorySample) String() string {
	return fmt.Sprintf("%d MiB resident, %d MiB of heap, %d MiB of state", s.resident>>20, s.heap>>20, s.state>>20)
}

func startChurn(t *testing.T) *churn {
	c := newCluster(t, 3, tokenFile(t)...)
	for _, n := range c.nodes {
		n.limitMemory(churnMemoryBytes)
	}
	c.start()
	c.awaitReady()
	c.callAsAdmin("PUT /v1/kv/pay/app/main.json", `{"pool":8}`)
	return &churn{cluster: c}
}

// send sends a request, and repeats it after a timeout or an election. A repeated request may find its work done.
func (c *churn) send(n *node, call apiCall) error {
	call.token = adminToken
	deadline := time.Now().Add(waitTimeout)
	for attempt := 0; ; attempt++ {
		a := send(c.http, "http://"+n.http, waitTimeout, call)
		wasDone := attempt > 0 && a.status/100 == 4
		if succeeded(a) || wasDone {
			return nil
		}
		isFinal := a.status/100 == 4 || a.status == http.StatusInsufficientStorage
		if isFinal || n.alive() != nil || time.Now().After(deadline) {
			return fmt.Errorf("%s on %s: %.300s", call.line, n.name, a)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// churnRound returns the requests of one round.
func churnRound(round int) []apiCall {
	folder := fmt.Sprintf("s%05d/", round)
	quietKey := func(i int) string { return fmt.Sprint(folder, "config/", i) }
	previewOperations := func(operation func(i int) string) string {
		return `{"namespace":"pay","then":[` + joined(churnFiles, operation) + `]}`
	}
	calls := []apiCall{
		{line: "POST /v1/txn", body: putAll("pay", churnQuietKeys, quietKey, "on")},
		{line: "POST /v1/txn", body: previewOperations(func(i int) string {
			value := noise(round*churnFiles+i, churnFileBytes)
			return fmt.Sprintf(`{"op":"put","key":"%spreview/%d","text":"%s"}`, folder, i, value)
		})},
		{line: "POST /v1/txn", body: previewOperations(func(i int) string {
			return fmt.Sprintf(`{"op":"delete","key":"%spreview/%d"}`, folder, i)
		})},
	}
	if round%8 != 0 {
		return calls
	}
	namespace := fmt.Sprintf("t%05d-preview", round)
	return append(calls, []apiCall{
		{line: fmt.Sprintf("PUT /v1/kv/t%05d/k", round), body: "stays"},
		{line: "PUT /v1/settings/" + namespace, body: `{"quotaBytes":1048576}`},
		{line: "PUT /v1/schemas/" + namespace + "/checked/", body: `{"description":"` + noise(round, 20_000) + `"}`},
		{line: "PUT /v1/access/" + namespace, body: `{"rules":[{"who":["anonymous"],"may":["read"],"keys":[""]}]}`},
		{
			line: "PUT /v1/kv/" + namespace + "/app/main.json", body: `{"a":"` + noise(round, 100_000) + `"}`,
			header: map[string]string{"Idempotency-Key": namespace},
		},
		{line: "PUT /v1/releases/" + namespace + "/v1", body: `{"prefix":"app/"}`},
		{line: "PUT /v1/channels/" + namespace + "/live", body: `{"prefix":"app/"}`},
		{line: "POST /v1/rollouts/" + namespace + "/live", body: `{"action":"start","release":"v1","now":true}`},
		{
			line:   "GET /v1/render/" + namespace + "?prefix=app/&channel=live",
			header: map[string]string{"Conclave-Reader": namespace},
		},
		{line: "DELETE /v1/channels/" + namespace + "/live"},
		{line: "DELETE /v1/releases/" + namespace + "/v1"},
		{line: "DELETE /v1/kv/" + namespace + "/app/main.json"},
		{line: "DELETE /v1/access/" + namespace},
		{line: "DELETE /v1/schemas/" + namespace + "/checked/"},
		{line: "DELETE /v1/settings/" + namespace},
	}...)
}

// runUntil runs rounds up to a number. Each member has one writer and one reader.
func (c *churn) runUntil(last int64) error {
	group, ctx := errgroup.WithContext(c.t.Context())
	var writers atomic.Int64
	writers.Store(int64(len(c.nodes)))
	for _, n := range c.nodes {
		group.Go(func() error {
			defer writers.Add(-1)
			for c.rounds.Load() < last && ctx.Err() == nil {
				for _, call := range churnRound(int(c.rounds.Add(1))) {
					if err := c.send(n, call); err != nil {
						return err
					}
				}
			}
			return nil
		})
		group.Go(func() error {
			for ; writers.Load() > 0; time.Sleep(100 * time.Millisecond) {
				newest := fmt.Sprintf("GET /v1/keys/pay?values=1&prefix=s%05d/", c.rounds.Load())
				for _, line := range []string{"GET /v1/kv/pay/app/main.json", "GET /v1/render/pay?prefix=app/", newest} {
					if err := c.send(n, apiCall{line: line}); err != nil {
						return err
					}
					c.reads.Add(1)
				}
			}
			return nil
		})
	}
	return group.Wait()
}

// liveHeapBytes returns the node's heap after a collection.
func (n *node) liveHeapBytes() int64 {
	n.health("/debug/pprof/heap?gc=1") // The second collection empties the pools.
	_, profile := n.health("/debug/pprof/heap?gc=1&debug=1")
	_, rest, _ := strings.Cut(profile, "# HeapAlloc = ")
	number, _, _ := strings.Cut(rest, "\n")
	bytes, err := strconv.ParseInt(number, 10, 64)
	if err != nil {
		n.t.Fatalf("node %s: no heap profile: %v", n.name, err)
	}
	return bytes
}

// sample measures the members, and logs the result.
func (c *churn) sample() (s memorySample) {
	for _, n := range c.nodes {
		s.resident = max(s.resident, n.anonymousBytes())
		s.state = max(s.state, int64(n.metric(c.t, "conclave_state_bytes")))
		// A running snapshot keeps old values for a moment, so take the least of a few readings.
		heap := n.liveHeapBytes()
		for range 2 {
			time.Sleep(200 * time.Millisecond)
			heap = min(heap, n.liveHeapBytes())
		}
		s.heap = max(s.heap, heap)
	}
	deleted := c.rounds.Load() * churnFiles * churnFileBytes
	c.t.Logf("EVIDENCE churn: %d MiB deleted, %d reads: %v", deleted>>20, c.reads.Load(), s)
	return s
}

func (s memorySample) leaks() bool { return s.heap > s.state*12/10+churnSpareBytes }

// churnRounds returns the rounds that delete a multiple of the memory limit.
func churnRounds(multiple int64) int64 {
	return multiple*churnMemoryBytes/(churnFiles*churnFileBytes) + churnSteps
}

func TestMemoryLevelsOffUnderChurn(t *testing.T) {
	tier.Long(t)
	c := startChurn(t)
	roundsPerStep := churnRounds(tier.Size[int64](4, 20)) / churnSteps
	// The peaks are those of the first and the second half.
	var residentPeaks [2]int64
	c.expectSurvival(func() string {
		for step := range int64(churnSteps) {
			mustSucceed(t, c.runUntil((step+1)*roundsPerStep))
			s := c.sample()
			if s.leaks() {
				t.Fatalf("a member has %v, want a heap of at most 1.2 times the state and %d MiB", s, churnSpareBytes>>20)
			}
			half := 2 * step / churnSteps
			residentPeaks[half] = max(residentPeaks[half], s.resident)
		}
		return "churn of everything in 256 MiB"
	})
	// Go's collector lets the heap double, and the quiet keys still grow.
	if first, second := residentPeaks[0], residentPeaks[1]; second > first*3/2 {
		t.Errorf("resident memory rose from %d to %d MiB, want it to level off", first>>20, second>>20)
	}
	for _, n := range c.nodes {
		if got := n.metric(t, "conclave_memory_refusals_total"); got > 0 {
			t.Errorf("node %s refused %v requests for lack of memory, want none", n.name, got)
		}
	}
	c.expectSameStateHash()
}
