//go:build unix

package rollout_test

import (
	"encoding/json"
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

var tableStart = time.Unix(1_000_000, 0)

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// fleetBatches returns one encoded batch for each second of a poll. Together they hold
// one acceptance of each reader.
func fleetBatches(b *testing.B, readers int, r *config.Rollout) [][]byte {
	batches := make([]readertable.Batch, readertable.MaxPoll/time.Second)
	for i := range readers {
		report := readertable.Report{Name: fmt.Sprintf("checkout-7f9c6d5b8-%05d", i), State: readertable.Accepted}
		report.Request = readertable.Request{Namespace: "pay", Channel: "live", Layers: "app/", Format: "json"}
		report.Facts, report.Stable = readertable.Facts{Kind: "agent", Stable: "worked"}, 400
		report.Identity, report.Revision = "serviceaccount:pay/checkout", 473
		if r.Selects(report.Name) {
			report.Rollout = r.Start
		}
		batches[i%len(batches)].Reports = append(batches[i%len(batches)].Reports, report)
	}
	encoded := make([][]byte, len(batches))
	for i := range batches {
		var err error
		if encoded[i], err = json.Marshal(batches[i]); err != nil {
			b.Fatal(err)
		}
	}
	return encoded
}

// BenchmarkLeaderSecond is one second of a 512 MiB leader with 100,000 readers: it decodes
// and records their reports and, during a rollout's 50 % step, decides. The metric "cores"
// is CPU time per simulated second, with garbage collection.
func BenchmarkLeaderSecond(b *testing.B) {
	const readers = 100_000
	channel := &config.Channel{Policy: config.DefaultChannelPolicy("app/"), StableSince: 400}
	channel.Policy.Bake = 7 * 24 * time.Hour
	channel.Rollout = config.Rollout{
		State:    config.RolloutRunning,
		Start:    474,
		Step:     3,
		Cut:      config.CutAll / 2,
		Expected: readers * 49 / 100,
	}
	batches := fleetBatches(b, readers, &channel.Rollout)
	for _, name := range []string{"reports", "rollout"} {
		b.Run(name, func(b *testing.B) {
			table, second, decision := readertable.NewTable(32<<20, tableStart), 0, rollout.Decision{}
			receive := func() time.Time {
				second++
				now, batch := tableStart.Add(time.Duration(second)*time.Second), readertable.Batch{}
				if err := json.Unmarshal(batches[second%len(batches)], &batch); err != nil {
					b.Fatal(err)
				}
				table.Add(&batch, now)
				table.Forget(now)
				return now
			}
			for range 2 * len(batches) {
				receive()
			}
			before := cpuTime(b)
			for b.Loop() {
				if now := receive(); name == "rollout" {
					in := rollout.Input{Channel: channel, Readers: table.Channel("pay", "live"), Now: now}
					in.Effects = map[*readertable.Request]rollout.Effect{in.Readers.Requests()[0]: rollout.Changed}
					decision = rollout.Decide(in, decision.Timers)
					if decision.Next != nil {
						channel = decision.Next
					}
				}
			}
			b.ReportMetric((cpuTime(b)-before).Seconds()/float64(b.N), "cores")
			if rows, _ := table.Size(); rows != readers || (name == "rollout" && decision.Progress.BakeLeftMillis == 0) {
				b.Fatalf("%d rows, progress %+v", rows, decision.Progress)
			}
		})
	}
}
