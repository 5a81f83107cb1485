//go:build linux

package process

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// openWatch returns the status of a new watch, and its stream.
func openWatch(t *testing.T, n *node, target string) (int, *bufio.Reader) {
	t.Helper()
	conn, err := net.DialTimeout("tcp", n.http, waitTimeout)
	mustSucceed(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	mustSucceed(t, conn.SetDeadline(time.Now().Add(waitTimeout)))
	_, err = fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", target, n.http)
	mustSucceed(t, err)
	reply, err := http.ReadResponse(bufio.NewReaderSize(conn, 512), nil)
	mustSucceed(t, err)
	return reply.StatusCode, bufio.NewReaderSize(reply.Body, 64)
}

// floodHistory writes large and small values to the namespace noisy until ended. It counts both.
func floodHistory(c *cluster, ended *atomic.Bool, writers *sync.WaitGroup) (large, small *atomic.Int64) {
	large, small = new(atomic.Int64), new(atomic.Int64)
	for i := range 8 {
		value, count := "1", small
		if i == 0 {
			value, count = `"`+strings.Repeat("v", 1<<20)+`"`, large
		}
		writers.Go(func() {
			for !ended.Load() {
				if succeeded(c.call(c.nodes[0], apiCall{line: fmt.Sprint("PUT /v1/kv/noisy/k", i), body: value})) {
					count.Add(1)
				}
			}
		})
	}
	return large, small
}

// TestTeamsShareANode lets one namespace take every watch and overflow history twice.
func TestTeamsShareANode(t *testing.T) {
	tier.Long(t)
	flags, least := tokenFile(t), time.Minute
	if !tier.Full() {
		flags, least = append(flags, "--memory-limit", "256MiB"), 0
	}
	c := startCluster(t, 1, flags...)
	n := c.nodes[0]
	good := c.callAsAdmin("PUT /v1/kv/pay/db", `"good"`).revision
	c.callAsAdmin("PUT /v1/kv/pay/db", `"bad"`)
	var usage struct {
		HistoryQuotaBytes int64
		History           []struct {
			Namespace    string
			Bytes, Floor uint64
		}
	}
	readUsage := func() {
		mustSucceed(t, json.Unmarshal([]byte(c.callAsAdmin("GET /v1/usage?history=1", "").value), &usage))
	}
	readUsage()
	watches := 0
	for ; ; watches++ {
		if status, _ := openWatch(t, n, "/v1/watch/noisy?prefix=idle/"); status == http.StatusTooManyRequests {
			break
		} else if status != http.StatusOK {
			t.Fatalf("watch %d: status %d", watches+1, status)
		}
	}
	var ended atomic.Bool
	var writers sync.WaitGroup
	defer writers.Wait()
	defer ended.Store(true)
	large, small := floodHistory(c, &ended, &writers)
	began, rounds := time.Now(), 0
	for done := false; !done; rounds++ {
		if time.Sleep(least / 20); time.Since(began) > least+10*waitTimeout {
			t.Fatalf("only %d large writes succeeded", large.Load())
		}
		for before := large.Load(); large.Load() < before+8 && time.Since(began) < least+10*waitTimeout; {
			time.Sleep(10 * time.Millisecond)
		}
		done = time.Since(began) >= least && large.Load()<<20 >= 2*usage.HistoryQuotaBytes
		status, stream := openWatch(t, n, fmt.Sprint("/v1/watch/pay?from=", good))
		key := fmt.Sprint("round-", rounds)
		put := c.call(n, apiCall{line: "PUT /v1/kv/pay/" + key, body: "1", header: map[string]string{"Idempotency-Key": key}})
		if status != http.StatusOK || !succeeded(put) {
			t.Fatalf("round %d: the watch has status %d, and the keyed write gets %v", rounds, status, put)
		}
		for line := ""; !strings.Contains(line, `"`+key+`"`); {
			var err error
			line, err = stream.ReadString('\n')
			mustSucceed(t, err)
		}
	}
	ended.Store(true)
	writers.Wait()
	c.callAsAdmin("POST /v1/rollback/pay", fmt.Sprintf(`{"to":%d}`, good))
	readUsage()
	if shares := usage.History; len(shares) != 2 || shares[0].Floor <= good || shares[1].Floor != 0 ||
		c.callAsAdmin("GET /v1/kv/pay/db", "").value != `"good"` {
		t.Errorf("the rollback failed, or the shares are wrong: %+v", shares)
	}
	t.Logf("EVIDENCE two teams: beside %d watches and %d writes of 1 MiB and %d small ones in %v, into %d MiB of history, "+
		"%d of %[6]d watches and keyed writes and the rollback succeeded; shares %+v",
		watches, large.Load(), small.Load(), time.Since(began).Round(time.Second),
		usage.HistoryQuotaBytes>>20, rounds, usage.History)
}
