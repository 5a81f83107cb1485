package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

// plan holds the parameters that all workloads of a run share.
type plan struct {
	// rounds is the minimum number of rounds. A workload with noisy results gets up to maxRounds.
	rounds, maxRounds int
	warmUp, duration  time.Duration
	// readers, if above 0, caps the number of readers in the workloads that have thousands.
	readers int
	// dataDir is the directory of all data.
	dataDir string
	// cli is the conclave program.
	cli string
	// log receives a line for each measurement.
	log io.Writer
	// onWarm, if not nil, is called when the warm-up ends and the measurement starts.
	onWarm func()
}

// series holds one system's measurements, one for each round.
type series struct {
	System string
	Rounds []measurement
}

func (s *series) values(extract func(measurement) float64) (values []float64) {
	for _, m := range s.Rounds {
		values = append(values, extract(m))
	}
	return values
}

func (s *series) failed() (failed int64) {
	for _, m := range s.Rounds {
		failed += m.Failed
	}
	return failed
}

// result holds a benchmark's measurements of all systems.
type result struct {
	ID, Title string
	Series    []series
}

// workloadFunc runs and measures one round of a workload on a cluster.
type workloadFunc func(context.Context, deployment, plan) (measurement, error)

// roundGrace bounds a round's setup and fixed work, so a stuck workload can't hold up the others. F4 needs about two
// minutes on two slow cores.
const roundGrace = 5 * time.Minute

// contender is a system together with the workload to run on it.
type contender struct {
	system
	work workloadFunc
}

// measure runs the contenders one after another in each round, each on a new cluster. The order rotates between
// rounds, so that no contender always runs first.
func (p plan) measure(ctx context.Context, bench benchmark, all []contender) (result, error) {
	r := result{ID: bench.id, Title: bench.title}
	for _, c := range all {
		r.Series = append(r.Series, series{System: c.name()})
	}
	began := time.Now()
	for round := 0; p.wantsRound(bench, r, time.Since(began)); round++ {
		for turn := range all {
			at := (round + turn) % len(all)
			m, err := p.measureRound(ctx, all[at])
			if err != nil {
				return result{}, fmt.Errorf("%s, %s, round %d: %w", bench.id, all[at].name(), round+1, err)
			}
			r.Series[at].Rounds = append(r.Series[at].Rounds, m)
			fmt.Fprintf(p.log, "%-12s %-20s round %d: %8.0f /s  p50 %6d us  p99 %7d us  CPU %6.3f s/1,000  failed %d\n",
				bench.id, all[at].name(), round+1, m.throughput(), m.P50, m.P99, m.cpuPerThousand(), m.Failed)
			if m.failure != nil {
				fmt.Fprintf(p.log, "             for example: %v\n", m.failure)
			}
		}
	}
	return r, nil
}

// measureRound runs a contender's workload once, on a new cluster. A round that ran out of time or was interrupted
// fails, even if the workload returned no error.
func (p plan) measureRound(ctx context.Context, c contender) (measurement, error) {
	timeout := p.warmUp + p.duration + roundGrace
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the round timed out after %v", timeout))
	defer cancel()
	m, err := onCluster(ctx, c.system, func(ctx context.Context, d deployment) (measurement, error) {
		return c.work(ctx, d, p)
	})
	// The cause comes first, because a timeout also makes the workload's last request fail.
	return m, errors.Join(context.Cause(ctx), err)
}

// onCluster starts a new cluster of a system, calls do with it, and removes the cluster.
func onCluster[T any, F ~func(context.Context, deployment) (T, error)](
	ctx context.Context, s system, do F,
) (got T, err error) {
	d, err := s.start(ctx)
	// A start that fails halfway also returns a cluster, which must be removed.
	if d != nil {
		defer func() {
			removeErr := d.processes().remove()
			if err == nil {
				err = removeErr
			}
		}()
	}
	if err != nil {
		return got, err
	}
	return do(ctx, d)
}
