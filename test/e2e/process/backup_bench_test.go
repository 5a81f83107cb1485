//go:build linux

package process

import (
	"context"
	"encoding/hex"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"testing"
	"time"
)

// backupBenchKeys values of 4,000 bytes, written twice, nearly fill the sample's store.
const backupBenchKeys = 15_000

var backupBenchFlags = []string{"--memory-limit", "512MiB"}

func startBackupBench(b *testing.B, size int) (c *cluster, forming time.Duration) {
	nodeBinary(b)
	began := time.Now()
	c = startCluster(b, size, append(tokenFile(b), backupBenchFlags...)...)
	forming = time.Since(began)
	c.from64Clients(c.nodes, 2*backupBenchKeys, "", func(i int) request {
		r := incompressibleWrites(backupBenchKeys, 2000)(i)
		r.value = hex.EncodeToString([]byte(r.value))
		return r
	})
	return c, forming
}

// readLatencies reads from the first node, with pauses of a millisecond, while work runs.
func (c *cluster) readLatencies(work func()) []time.Duration {
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	result := make(chan []time.Duration, 1)
	go func() {
		var latencies []time.Duration
		for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
			began := time.Now()
			if a := c.do(c.nodes[0],
				request{method: http.MethodGet, key: fmt.Sprint("fill/", rand.N(backupBenchKeys))}); !succeeded(a) {
				c.t.Errorf("read: %v", a)
			}
			latencies = append(latencies, time.Since(began))
		}
		result <- latencies
	}()
	work()
	stop()
	return <-result
}

// BenchmarkBackupReadLatency compares the p99 of linear reads at the member that sends
// a backup. "stream" is the member's own work. "save" adds the command line and the S3
// server on the same CPUs.
func BenchmarkBackupReadLatency(b *testing.B) {
	c, _ := startBackupBench(b, 3)
	cli := newBackupCLI(c)
	cli.save(backupBucket)
	var idle, stream, save []time.Duration
	for b.Loop() {
		idle = append(idle, c.readLatencies(func() { time.Sleep(5 * time.Second) })...)
		stream = append(stream, c.readLatencies(func() {
			_, err := io.Copy(io.Discard, c.openBackup(c.nodes[0]))
			mustSucceed(b, err)
		})...)
		save = append(save, c.readLatencies(func() { cli.save(backupBucket) })...)
	}
	p99 := func(all []time.Duration) float64 {
		slices.Sort(all)
		return all[len(all)*99/100].Seconds() * 1000
	}
	b.ReportMetric(p99(idle), "idle-p99-ms")
	b.ReportMetric(p99(stream)/p99(idle), "stream/idle")
	b.ReportMetric(p99(save)/p99(idle), "save/idle")
}

// BenchmarkBackupRestoreTime compares a restore from S3, until all members are ready
// voters, with forming a cluster and restarting it with the same data.
func BenchmarkBackupRestoreTime(b *testing.B) {
	for _, size := range []int{1, 3} {
		b.Run(fmt.Sprint(size, "-members"), func(b *testing.B) {
			c, forming := startBackupBench(b, size)
			cli := newBackupCLI(c)
			cli.save(backupBucket)
			each(c.nodes, (*node).stop)
			var baseline, restore time.Duration
			for b.Loop() {
				began := time.Now()
				c.start()
				c.awaitReady()
				baseline += forming + time.Since(began)
				each(c.nodes, (*node).stop)

				restored := newRestoreCluster(b, size, backupBenchFlags...)
				began = time.Now()
				restored.start()
				restored.requireAwaitingRestore()
				cli.bootstrap(restored, backupBucket)
				restore += time.Since(began)
				each(restored.nodes, (*node).kill)
			}
			b.ReportMetric(restore.Seconds()/float64(b.N), "restore-s")
			b.ReportMetric(restore.Seconds()/baseline.Seconds(), "restore/baseline")
		})
	}
}
