//go:build linux

package process

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/test/harness/s3"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// incompressibleWrites returns writes of random values that cycle over keys.
func incompressibleWrites(keys, size int) func(int) request {
	return func(i int) request {
		value := make([]byte, size)
		rand.NewChaCha8([32]byte([]byte(numbered(i%keys, 32)))).Read(value)
		return request{method: http.MethodPut, key: fmt.Sprint("fill/", i%keys), value: string(value)}
	}
}

func TestMemoryOfTheSampleHoldsABackupAndItsRestore(t *testing.T) {
	tier.Long(t)
	c := newConfinedCluster(t, tier.Size(1, 3), 512<<20)
	if c == nil {
		return
	}
	c.start()
	c.awaitReady()
	cli, job := newBackupCLI(c), &node{t: t}
	job.limitMemory(128 << 20)
	cli.wrap = job.wrap
	size := tier.Size(256<<10, 1000)
	nth := incompressibleWrites(1_000_000, size)
	keys, _ := c.from64Clients(c.nodes, 1_000_000, "quota_exceeded", nth)
	overwrite := func(times int) {
		c.from64Clients(c.nodes, times*len(keys), "", func(i int) request { return nth(keys[i%len(keys)]) })
	}
	overwrite(1)
	c.expectSurvival(func() string {
		return fmt.Sprintf("a full store of %d keys is saved to S3 as %d MiB",
			len(keys), cli.save(backupBucket).SizeBytes>>20)
	})
	c.expectSurvival(func() string {
		stream := c.openBackup(c.nodes[0])
		cli.on(c.nodes[0]).expect(1, "already running", "backup", "save", backupBucket, "--retry-for", "0s")
		// In the release tier, the stall outlasts the port's ordinary deadlines.
		stall := time.After(tier.Size(0, 70*time.Second))
		overwrite(2)
		<-stall
		file, err := os.Create(filepath.Join(t.TempDir(), "slow"))
		mustSucceed(t, err)
		defer file.Close()
		_, err = io.Copy(file, stream)
		mustSucceed(t, err)
		unconfined := cli
		unconfined.wrap = nil
		unconfined.expect(0, "is intact", "backup", "verify", file.Name())
		return "a backup's reader stalls while all keys and history are replaced"
	})
	if tier.Full() {
		cli.expectSmallVolumesRejected(t)
	}
	each(c.nodes, (*node).kill)

	restored := newRestoreCluster(t, len(c.nodes))
	for _, n := range restored.nodes {
		n.moveDataTo(mountExt4Image(t, 1<<30))
		n.limitMemory(512 << 20)
	}
	restored.start()
	restored.expectSurvival(func() string { cli.bootstrap(restored, backupBucket); return "the full store is restored" })
	last := restored.nodes[len(restored.nodes)-1]
	for _, i := range keys {
		if want := nth(i); c.doWithRetries(last, request{method: http.MethodGet, key: want.key}).value != want.value {
			t.Fatalf("%s differs", want.key)
		}
	}
	restored.awaitPut(last, nth(keys[0]).key, "writable")
}

// expectSmallVolumesRejected requires errors for a full bucket and for a small data volume.
func (b backupCLI) expectSmallVolumesRejected(t *testing.T) {
	small := newRestoreCluster(t, 1)
	small.nodes[0].moveDataTo(mountExt4Image(t, 512<<20))
	small.start()
	defer small.nodes[0].kill()
	t.Log(b.on(small.nodes...).expect(1, "use a volume of", "backup", "bootstrap", backupBucket))
	small.requireAwaitingRestore()

	b.s3 = s3.Start(t, s3.Options{Root: mountExt4Image(t, 32<<20)})
	t.Log(b.expect(1, "free space", "backup", "save", backupBucket))
	b.expect(0, "no completed backup", "backup", "list", backupBucket)
}

// Settings that exceed the memory leave no room for a second copy of the store.
func TestMemoryPressureEndsAStalledBackup(t *testing.T) {
	tier.Release(t)
	c := newCluster(t, 1, tokenFile(t)...)
	c.nodes[0].limitMemory(512 << 20)
	c.start()
	c.awaitReady()
	c.resizeStore(sizing.Default)
	c.rewriteWithoutRetry(600)
	stream := c.openBackup(c.nodes[0])
	c.expectSurvival(func() string { return "a stalled backup of 256 MiB of history, " + c.rewriteWithoutRetry(1000) })
	c.openBackup(c.nodes[0]) // A second backup can start, so the node has aborted the stalled one.
	if _, err := io.Copy(io.Discard, stream); err == nil {
		t.Error("the aborted backup has a clean end")
	}
}
