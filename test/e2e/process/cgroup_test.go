//go:build linux

package process

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// limitMemory runs the node's next processes in a new cgroup with a memory limit and
// no swap. It ends the test with tier.Missing if the machine can't create one.
func (n *node) limitMemory(limitBytes int64) {
	n.t.Helper()
	parent, limitFile, swapFile := "/sys/fs/cgroup", "memory.max", "memory.swap.max"
	groups, _ := os.ReadFile("/proc/self/cgroup")
	for line := range strings.Lines(string(groups)) {
		if _, own, v1 := strings.Cut(strings.TrimSpace(line), ":memory:"); v1 {
			parent, limitFile, swapFile = "/sys/fs/cgroup/memory"+own, "memory.limit_in_bytes", "memory.swappiness"
		}
	}
	dir, err := os.MkdirTemp(parent, "conclave-e2e-")
	if err != nil {
		tier.Missing(n.t, "this machine can't create a cgroup: %v", err)
	}
	n.t.Cleanup(func() {
		n.discard()
		await(n.t, "remove the cgroup", func() error { return os.Remove(dir) })
	})
	if err := os.WriteFile(filepath.Join(dir, limitFile), fmt.Append(nil, limitBytes), 0); err != nil {
		tier.Missing(n.t, "this machine's cgroups can't limit memory: %v", err)
	}
	os.WriteFile(filepath.Join(dir, swapFile), []byte("0"), 0) // A kernel without swap lacks the file.
	n.wrap = []string{"sh", "-c", `echo $$ > "$0" && exec "$@"`, filepath.Join(dir, "cgroup.procs")}
}

// anonymousBytes returns the resident memory of the node that the kernel can't reclaim.
func (n *node) anonymousBytes() int64 {
	p := n.process()
	if p == nil {
		return 0
	}
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	_, rest, _ := strings.Cut(string(status), "RssAnon:")
	number, _, _ := strings.Cut(rest, "kB")
	kib, _ := strconv.ParseInt(strings.TrimSpace(number), 10, 64)
	return kib << 10
}

// expectSurvival runs a load, requires that all nodes outlive it, and logs the load's
// summary with the highest memory use of any node.
func (c *cluster) expectSurvival(load func() string) {
	c.t.Helper()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	var sampler sync.WaitGroup
	peak, began := int64(0), time.Now()
	sampler.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			for _, n := range c.nodes {
				peak = max(peak, n.anonymousBytes())
			}
		}
	})
	summary := load()
	stop()
	sampler.Wait()
	for _, n := range c.nodes {
		if err := n.alive(); err != nil {
			c.t.Fatalf("%s: %v", summary, err)
		}
	}
	c.t.Logf("EVIDENCE memory: %s; peak %d MiB, %v", summary, peak>>20, time.Since(began).Round(time.Second))
	if c.t.Failed() {
		c.t.FailNow()
	}
}
