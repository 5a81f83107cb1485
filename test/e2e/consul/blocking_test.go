//go:build linux

package consul

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestBlockingQueries(t *testing.T) {
	tier.Long(t)
	for _, path := range []string{"pay/db/url?", "pay/db/?recurse", "pay/db/?keys&stale"} {
		t.Run(path, func(t *testing.T) {
			s := startStore(t, 1)
			a := s.startAdapter()
			poll := func(index uint64, wait string) apiResponse {
				return a.kv(fmt.Sprintf("GET %s&index=%d&wait=%s", path, index, wait), "")
			}
			empty := a.expect("GET "+path, "", "404").index
			result := a.block(path, empty)
			created := s.put("pay/db/url", "one")
			result().expect(t, "200 pay/db/url").expectIndex(t, created)

			latest := s.put("pay/other", "x")
			poll(created, "100ms").expect(t, "200").expectIndex(t, created)
			poll(latest, "100ms").expect(t, "200").expectIndex(t, latest)
			if got := poll(latest+100, "10m").expect(t, "200"); got.index > latest {
				t.Errorf("an index of another store got the index %d", got.index)
			}

			result = a.block(path, created)
			deleted := s.remove("pay/db/url")
			result().expect(t, "404").expectIndex(t, deleted)
			poll(latest, "10m").expect(t, "404").expectIndex(t, deleted) // a deletion between two polls
			s.put("pay/other", "y")
			poll(deleted, "100ms").expect(t, "404").expectIndex(t, deleted)

			result = a.block(path, deleted)
			must(t, a.Signal(syscall.SIGTERM))
			result().expect(t, "503 stopping")
			must(t, a.Wait(t))
		})
	}
}

func TestAnIndexOlderThanHistoryWaitsAndThenAdvances(t *testing.T) {
	tier.Long(t)
	s := startStore(t, 1)
	a := s.startAdapter()
	s.cli("settings", "set", "--history-revisions", "1", "--history-age", "1s")
	old := s.put("pay/db/url", "one")
	s.remove("pay/db/url")
	var latest uint64
	await(t, "history is pruned", func() error {
		latest = s.put("pay/other", "x")
		if _, err := s.List(t.Context(), "pay",
			client.ListOptions{ReadOptions: client.ReadOptions{Revision: old}}); err == nil {
			return fmt.Errorf("revision %d is readable", old)
		}
		return nil
	})
	for _, path := range []string{"pay/db/url?", "pay/db/?recurse"} {
		a.block(path+"&wait=2s", old)().expect(t, "404").expectIndex(t, latest)
	}
}

func TestReleases(t *testing.T) {
	s := startStore(t, 1)
	a := s.startAdapter()
	s.put("pay/db/url", "one")
	s.cli("release", "create", "pay", "v1.2", "--prefix", "db/")
	s.put("pay/db/url", "two")
	a.expect("GET pay.v1.2/db/url?raw", "", "200 one")
	a.expect("GET pay.v1.2/db/none", "", "404")
	a.expect("GET pay.v1.2/db?keys", "", `200 ["pay.v1.2/db/url"]`)
	index := a.expect("GET pay.v1.2/db?recurse", "", `200 "pay.v1.2/db/url"`).index
	s.put("pay/db/url", "three")
	a.expect(fmt.Sprintf("GET pay.v1.2/db/?recurse&wait=100ms&index=%d", index), "", "200 b25l").expectIndex(t, index)
	for _, line := range []string{"GET pay.v2/db/url", "GET pay.v2/db/?keys",
		"GET pay.v1.2/api/url", "GET pay.v1.2/?recurse", "GET pay./db/url",
		"PUT pay.v1.2/db/url", "DELETE pay.v1.2/db/?recurse"} {
		a.expect(line, "", "400")
	}
}

func TestWritesGetAMediaTypeAndObeySchemas(t *testing.T) {
	s := startStore(t, 1)
	a := s.startAdapter()
	s.cli("put", "pay", "app/pool", "--type", "application/json", "--value", "{}")
	s.cli("schema", "set", "pay", "app/", writeFile(t, t.TempDir(), "schema.json", `{"type": "object"}`))
	a.expect("PUT pay/app/pool", `{"size": 8}`, "200 true", "Content-Type: text/html")
	a.expect("PUT pay/app/db.yaml", "host: db", "200 true")
	a.expect("PUT pay/app/pool", "8", "400 object")
	if got, want := s.cli("render", "pay", "--prefix", "app/"),
		`{"db.yaml":{"host":"db"},"pool":{"size":8}}`; strings.Join(strings.Fields(got), "") != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestSizeLimits(t *testing.T) {
	tier.Long(t)
	s := startStore(t, 1)
	a := s.startAdapter("--timeout=1m")
	txn := client.Txn{Namespace: "pay"}
	for i := range 1000 {
		txn.Then = append(txn.Then, client.Operation{Op: client.OpPut, Key: fmt.Sprint("many/a/", i), Type: "text/plain"})
	}
	_, err := s.Txn(t.Context(), txn)
	must(t, err)
	s.put("pay/many/b", "x")
	a.expect("DELETE pay/many/?recurse", "", "413 none was deleted")
	a.expect("GET pay/many/?keys&separator=/", "", `200 ["pay/many/a/","pay/many/b"]`)
	a.expect("DELETE pay/many/a/?recurse", "", "200 true")
	a.expect("GET pay/many/?keys", "", `200 ["pay/many/b"]`)
	for i := range 7 { // 14 MiB of values need more than 16 MiB in base64.
		s.put(fmt.Sprint("pay/large/", i), strings.Repeat("x", 2<<20))
	}
	a.expect("GET pay/large/?recurse", "", "413 longer prefix")
	awaitText(t, func() string { return fmt.Sprintf("[%d]", a.metric("buffered_bytes")) }, "[0]")
}

func TestSidecarLatencyAndMemory(t *testing.T) {
	tier.Release(t)
	s := startStore(t, 3)
	a, index := s.startAdapter(), s.put("pay/db/url", "start")
	var delays []time.Duration
	for i := range 100 {
		result := a.block([]string{"pay/db/url?raw", "pay/db/?recurse"}[i%2], index)
		began := time.Now()
		index = s.put("pay/db/url", fmt.Sprint(i))
		result().expect(t, "200").expectIndex(t, index)
		delays = append(delays, time.Since(began))
	}
	slices.Sort(delays)
	t.Logf("EVIDENCE from the start of a write to the blocked client: median %v, p95 %v; sidecar: %.1f MiB resident at most, %.1f MiB anonymous",
		delays[50], delays[95], a.memory("VmHWM"), a.memory("RssAnon"))
}

func TestAGatewayUnderLoad(t *testing.T) {
	tier.Release(t)
	s := startStore(t, 1)
	a, index := s.startAdapter("--forward-tokens", "--timeout=1m"), s.put("pay/db/url", "start")
	var clients sync.WaitGroup
	for waiting := 128; waiting <= 4096; waiting += 128 {
		for i := range 128 {
			clients.Go(func() {
				got := a.kv(fmt.Sprintf("GET %s&index=%d", []string{"pay/db/url?", "pay/db/?recurse"}[i%2], index), "")
				if got.status != 200 || got.index <= index || len(got.body) < 256<<10 {
					got.expect(t, "503")
				}
			})
		}
		a.awaitWaiting(waiting)
	}
	a.expect(fmt.Sprintf("GET pay/db/url?index=%d", index), "", "429 waiting")
	idle := a.memory("VmRSS")
	s.put("pay/db/url", strings.Repeat("x", 256<<10))
	clients.Wait()
	a.expect("GET pay/db/url", "", "200")
	awaitText(t, func() string { return fmt.Sprintf("[%d]", a.metric("buffered_bytes")) }, "[0]")
	t.Logf("EVIDENCE 4,096 blocked clients: %.0f MiB; woken with 256 KiB each: at most %.0f MiB, and %d were told to retry",
		idle, a.memory("VmHWM"), a.metric(`requests_total{code="503"}`))
}
