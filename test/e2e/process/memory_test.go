//go:build linux

package process

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// newConfinedCluster configures nodes that each have a memory limit and a file system of 1 GiB. It returns nil
// in the parent process; see insideNamespaces.
func newConfinedCluster(t *testing.T, size int, limitBytes int64) *cluster {
	t.Helper()
	if !insideOwnMounts(t, map[string]string{"mount": "mount", "umount": "mount", "mkfs.ext4": "e2fsprogs"}) {
		return nil
	}
	c := newCluster(t, size, tokenFile(t)...)
	for _, n := range c.nodes {
		n.moveDataTo(mountExt4Image(t, 1<<30))
		n.limitMemory(limitBytes)
	}
	return c
}

// The members get no flag about memory and no settings, as in the sample.
func TestMemoryOfTheSampleHoldsEveryLoad(t *testing.T) {
	tier.Long(t)
	c := newConfinedCluster(t, 3, 512<<20)
	if c == nil {
		return
	}
	c.start()
	c.awaitReady()
	c.expectSurvival(func() string { return c.rewriteWithoutRetry(tier.Size(700, 5000)) })
	c.expectSurvival(func() string { return c.keyedWrites(tier.Size(1000, 70_000)) })
	var stored *dataset
	for _, size := range []int{100, 64 << 10, 2 << 20} {
		if stored != nil {
			stored.delete()
		}
		stored = &dataset{cluster: c, size: size}
		c.expectSurvival(func() string { return stored.fill(tier.Size(2000, 1_000_000)) })
		if tier.Full() || size == 2<<20 {
			c.expectSurvival(stored.restartAndCatchUp)
		}
	}
	c.expectSurvival(func() string { return stored.slowClients(c.nodes[0]) })
	stored.delete()
	c.expectSurvival(c.largeDocuments)
}

func TestMemoryOf256MiBHoldsRewrites(t *testing.T) {
	tier.Release(t)
	c := newConfinedCluster(t, 3, 256<<20)
	if c == nil {
		return
	}
	c.start()
	c.awaitReady()
	c.expectSurvival(func() string { return "256 MiB, " + c.rewriteWithoutRetry(5000) })
	stored := &dataset{cluster: c, size: 2 << 20}
	c.expectSurvival(func() string { return "256 MiB, " + stored.fill(1000) })
	c.expectSurvival(func() string { return "256 MiB, " + stored.slowClients(c.nodes[0]) })
	stored.delete()
	c.expectSurvival(func() string { return "256 MiB, " + c.largeDocuments() })
}

// An upgraded store keeps settings that exceed its members' memory. The state then
// reaches its limit, and no member can hold two copies of it.
func TestMemoryHoldsAStoreWhoseSettingsDoNotFit(t *testing.T) {
	tier.Release(t)
	c := newCluster(t, 3)
	for _, n := range c.nodes {
		n.limitMemory(512 << 20)
	}
	c.start()
	c.awaitReady()
	c.resizeStore(sizing.Default)
	stored := &dataset{cluster: c, size: 2 << 20}
	c.expectSurvival(func() string {
		stored.fill(4)
		stored.churn(c.nodes, 300)
		return "256 MiB of history from 64 clients"
	})
	c.expectSurvival(func() string { return "256 MiB of history, " + stored.restartAndCatchUp() })
	c.expectSurvival(func() string { return "256 MiB of history, " + stored.slowClients(c.nodes[0]) })
}

// The store gets the default sizes and a full history, and then moves to a member that is too small for them.
func TestMemoryHoldsStoreWithOversizedSettings(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, 1, "--memory-limit", "off")
	n := c.nodes[0]
	c.start()
	c.awaitReady()
	const written = 600
	for revision := 1; revision <= written; revision++ {
		if a := c.do(n, rewrite(revision)); a.revision != uint64(revision) || !succeeded(a) {
			t.Fatalf("write %d: %v", revision, a)
		}
	}
	n.kill()
	n.dropFlag("--memory-limit")
	n.limitMemory(512 << 20)
	c.expectSurvival(func() string {
		c.start()
		c.awaitReady()
		// 256 MiB of history hold 536 such values.
		const oldest = written - 535
		for revision := oldest; revision <= written; revision++ {
			a := c.do(n, request{
				method: http.MethodGet, key: "one", query: fmt.Sprint("revision=", revision), timeout: waitTimeout,
			})
			if a.value != rewrite(revision).value {
				t.Fatalf("revision %d: %.200s", revision, a)
			}
		}
		return fmt.Sprintf("the oversized store starts with revisions %d to %d", oldest, written)
	})
	if fit := n.metric(t, "conclave_settings_fit"); fit != 0 {
		t.Errorf("conclave_settings_fit is %v for settings that don't fit", fit)
	}
	c.expectSurvival(func() string { return "the oversized store, " + c.rewriteWithoutRetry(tier.Size(200, 1500)) })
	c.expectSurvival(c.refusesUntilHistoryIsLowered)
}

// refusesUntilHistoryIsLowered fills a store whose settings exceed its memory.
func (c *cluster) refusesUntilHistoryIsLowered() string {
	n, value := c.nodes[0], strings.Repeat("v", 2<<20)
	var a apiResponse
	for i := 0; i < 100 && a.problem == nil; i++ {
		a = c.do(n, request{method: http.MethodPut, key: fmt.Sprint("more/", i), value: value, timeout: waitTimeout})
	}
	if a.problem == nil || a.problem.Code != "memory_full" || a.problem.Outcome != "rejected" ||
		!strings.Contains(a.problem.Detail, "272 MiB") {
		c.t.Fatalf("want memory_full with the limit, got %v", a)
	}
	for _, method := range []string{http.MethodGet, http.MethodDelete} {
		if got := c.do(n, request{method: method, key: "one", timeout: waitTimeout}); !succeeded(got) {
			c.t.Fatalf("%s in a full member: %v", method, got)
		}
	}
	c.resizeStore(sizing.Limits{MemoryBytes: 512 << 20}.Fit())
	c.awaitPut(n, "after", value)
	return fmt.Sprintf("writes return with less history, after %q", a.problem.Detail)
}
