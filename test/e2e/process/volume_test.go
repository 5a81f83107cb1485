//go:build linux

package process

import (
	"fmt"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// The store is as large as internal/contract/sizing allows for the volume, and full.
func TestRewritesStayWithinTheVolume(t *testing.T) {
	tier.Long(t)
	if !insideOwnMounts(t, map[string]string{"mount": "mount", "umount": "mount", "mkfs.ext4": "e2fsprogs"}) {
		return
	}
	store, imageBytes, rewrites := sizing.Store{QuotaBytes: 8 << 20, HistoryBytes: 8 << 20}, int64(528<<20), 300
	if tier.Full() {
		// The test uses no idempotency keys, so history gets their share of the volume.
		store, imageBytes, rewrites = sizing.Limits{VolumeBytes: 973 << 20}.Fit(), 1<<30, 5000
		store.HistoryBytes += store.IdempotencyBytes()
	}
	c := newCluster(t, 3, "--memory-limit", "1GiB")
	for _, n := range c.nodes {
		n.moveDataTo(mountExt4Image(t, imageBytes))
	}
	t.Cleanup(func() { each(c.nodes, (*node).discard) })
	c.start()
	c.awaitReady()
	c.resizeStore(store)
	for i := range store.QuotaBytes>>20 - 3 {
		c.put(c.nodes[0], fmt.Sprint("fill", i), noise(int(i), 1<<20))
	}
	c.rewriteOneKey("all up", c.nodes, 1, rewrites, 500_000)
	down := c.without(c.awaitLeader(c.nodes).name)[0]
	down.kill()
	c.rewriteOneKey("one down", c.without(down.name), 64, rewrites/8, 2<<20)
	down.start()
	c.rewriteOneKey("one catching up", c.without(down.name), 64, rewrites/8, 2<<20)
	c.awaitReady()
	c.awaitPut(down, "last", "value")
}

func mountExt4Image(t *testing.T, bytes int64) string {
	t.Helper()
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	makeSparseFile(t, image, bytes)
	run(t, "mkfs.ext4", "-q", "-F", image)
	if out, err := exec.Command("mount", "-o", "loop", image, dir).CombinedOutput(); err != nil {
		tier.Missing(t, "this machine can't mount an image: %v %s", err, out)
	}
	t.Cleanup(func() { run(t, "umount", dir) })
	return dir
}

func (c *cluster) resizeStore(s sizing.Store) {
	c.t.Helper()
	body := fmt.Sprintf(`{"quotaBytes":%d,"historyBytes":%d}`, s.QuotaBytes, s.HistoryBytes)
	put, err := http.NewRequest(http.MethodPut, "http://"+c.nodes[0].http+"/v1/settings", strings.NewReader(body))
	if err != nil {
		c.t.Fatal(err)
	}
	put.Header.Set("Content-Type", "application/json")
	reply, err := c.http.Do(put)
	if err != nil {
		c.t.Fatal(err)
	}
	defer reply.Body.Close()
	if reply.StatusCode >= http.StatusMultipleChoices {
		c.t.Fatalf("settings %s: %s", body, reply.Status)
	}
}

// rewriteOneKey gets count writes acknowledged. It retries after overload and
// timeouts, which depend on the machine, and fails on a 507.
func (c *cluster) rewriteOneKey(phase string, nodes []*node, clients, count, size int) {
	c.t.Helper()
	var g errgroup.Group
	var retries atomic.Int64
	g.SetLimit(clients)
	start, padding := time.Now(), noise(0, size)[8:]
	for i := range count {
		g.Go(func() error {
			put := request{
				method:  http.MethodPut,
				key:     "rewritten",
				value:   fmt.Sprintf("%08d%s", i, padding),
				timeout: waitTimeout,
			}
			for ; ; time.Sleep(time.Second) {
				a := c.do(nodes[i%len(nodes)], put)
				if a.status == http.StatusOK || a.status == http.StatusCreated {
					return nil
				}
				if a.status == http.StatusInsufficientStorage || a.undelivered || retries.Add(1) > int64(50*count) {
					return fmt.Errorf("%s: write %d: %v", phase, i, a)
				}
			}
		})
	}
	if err := g.Wait(); err != nil {
		c.t.Fatal(err)
	}
	c.t.Logf("EVIDENCE volume, %s: %d writes of %d bytes from %d clients in %v, %d retries, no disk_full",
		phase, count, size, clients, time.Since(start).Round(time.Second), retries.Load())
}
