//go:build linux

package process

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// versions holds the values of the key "file" by revision.
type versions map[uint64]string

// edit writes versions of a file that compresses well and changes in one place.
func (v versions) edit(c *cluster, count, size int) {
	for range count {
		text := strings.Repeat(noise(0, 2000), size/2000)
		at := len(v) * 997 % len(text)
		text = fmt.Sprint(text[:at], len(v), text[at:])
		v[c.awaitPut(c.nodes[len(v)%len(c.nodes)], "file", text)] = text
	}
}

func (v versions) check(c *cluster) {
	c.t.Helper()
	for _, n := range c.nodes {
		for revision, want := range v {
			if a := c.doWithRetries(n,
				request{method: http.MethodGet, key: "file", query: fmt.Sprint("revision=", revision)}); a.value != want {
				c.t.Fatalf("node %s has another value at revision %d: %.200s", n.name, revision, a)
			}
		}
	}
}

// The raise turns compression on, and the latest release must still read what a newer member wrote.
func TestEditedFilesOutliveRaiseAndDowngrade(t *testing.T) {
	tier.Long(t)
	runInParallel(t)
	c, file := newCluster(t, 3, tokenFile(t)...), versions{}
	c.startReleasedAt(t, feature.CompressionLevel-1)
	crashInto := func(n *node, program string) {
		n.kill()
		n.program = program
		n.start()
		n.awaitReady()
	}
	file.edit(c, 20, 50_000)
	crashInto(c.nodes[1], nodeBinary(t))
	crashInto(c.nodes[2], nodeBinary(t))
	c.makeLeader(c.nodes[1])
	file.edit(c, 20, 50_000)
	file.edit(c, 4, 1<<20)
	file.check(c)

	l := startLoad(t, c, requestTimeout)
	l.awaitWrites(1100) // Members hash their state every 1,024 entries.
	l.finish(t)
	c.expectSameStateHash()

	for _, n := range c.nodes {
		crashInto(n, releasedNode(t))
	}
	file.check(c)
}

// The versions are equal at the positions that the store samples, so they look like small edits, but they share
// nearly nothing.
func TestMemoryHoldsFloodsOfHistoryReadsAndCompressedValues(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, tier.Size(1, 3), tokenFile(t)...)
	for _, n := range c.nodes {
		n.limitMemory(512 << 20)
	}
	c.start()
	c.awaitReady()
	const size, files, kept = 1 << 20, 6, 54
	var last uint64
	c.expectSurvival(func() string {
		summary := (&dataset{cluster: c, size: size}).fill(tier.Size(4, 56))
		for i := range 70 {
			value := []byte(noise(i, size))
			for quarter := 1; quarter <= 3; quarter++ {
				copy(value[quarter*size/4-2048:], noise(0, 4096))
			}
			last = c.awaitPut(c.nodes[0], fmt.Sprint("files/", i%files), string(value))
		}
		return summary + ", and 70 versions of 1 MiB"
	})
	for _, f := range []flood{
		{route: "GET a version", target: "/v1/kv/e2e/files/0?revision={n}"},
		{route: "GET history", target: "/v1/history/e2e/files/1?cursor={n}"},
		{route: "GET a listing", target: "/v1/keys/e2e?prefix=files/&revision={n}"},
		{route: "GET a diff", target: "/v1/diff/e2e?prefix=files/&from={n}"},
		{route: "GET a watch", target: "/v1/watch/e2e?from={n}"},
		{route: "GET a render", target: "/v1/render/e2e?prefix=files/&revision={n}", refusal: "overloaded memory_full"},
		{route: "GET the activity", target: "/v1/activity?values=1&before={n}"},
		{
			route:  "PUT one letter",
			target: "/v1/kv/e2e/files/0",
			header: "Content-Type: text/plain\r\n",
			body:   numbered(0, config.MaxValueBytes),
		},
	} {
		f.first, f.span = int64(last)-kept, kept
		c.expectSurvival(func() string {
			if refusal := c.tryOnce(f); refusal != "" {
				t.Error(refusal)
			}
			statuses := f.run(c.nodes[0].http, tier.Size(600, 1000), tier.Size(300*time.Millisecond, 5*time.Second))
			for _, n := range c.nodes {
				c.awaitPut(n, "small", "small")
			}
			return fmt.Sprintf("flood of %s got %v", f.route, statuses)
		})
	}
	// One batch of these entries holds more than the member's memory.
	c.expectSurvival(func() string {
		late, writers := c.nodes[len(c.nodes)-1], c.nodes[:max(len(c.nodes)-1, 1)]
		if len(c.nodes) > 1 {
			late.kill()
		}
		written, _ := c.from64Clients(writers, tier.Size(40, 600), "", func(i int) request {
			return request{method: http.MethodPut, key: "files/0", value: numbered(i, config.MaxValueBytes)}
		})
		late.discard()
		late.wait()
		late.start()
		late.awaitReady()
		return fmt.Sprintf("a member returns after %d compressed values of 2 MiB", len(written))
	})
}
