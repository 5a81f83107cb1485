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
	// rounds is the minimum number of rounds. A workload without turns gets up to maxRounds if its results are noisy.
	rounds, maxRounds int
	// turns, if above 0, replaces the number of turns in a round.
	turns int
	// warmUp and duration apply to the workloads without turns.
	warmUp, duration time.Duration
	// readers, if above 0, caps the number of readers in the workloads that have thousands.
	readers int
	// dataDir is the directory of all data.
	dataDir string
	// cli is the conclave program.
	cli string
	// log receives a line for each measurement.
	log io.Writer
}

// series holds one system's measurements, one for each round.
type series struct {
	System string
	// IsBuild is set for a further build of Conclave, which is never a target's baseline.
	IsBuild bool
	Rounds  []measurement
	// Turns holds the turns of each round, if the systems took turns.
	Turns [][]measurement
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
type result struct{ Series []series }

// newResult returns a result with an empty series for each contender.
func newResult(all []contender) (r result) {
	for _, c := range all {
		r.Series = append(r.Series, series{System: c.name(), IsBuild: c.isBuild})
	}
	return r
}

// workloadFunc runs and measures one round of a workload on a cluster.
type workloadFunc func(context.Context, deployment, plan) (measurement, error)

// roundGrace bounds a round's setup and fixed work, so a stuck workload can't hold up the others. F4 needs about two
// minutes on two slow cores.
const roundGrace = 5 * time.Minute

// work is what a system has to do. It has either prepare or run.
type work struct {
	// prepare is for a steady load, in which the systems take turns.
	prepare prepareFunc
	// run is for a workload that needs the machine to itself, such as a fleet of readers.
	run workloadFunc
}

// contender is a system together with its work.
type contender struct {
	system
	work
	// isBuild is set for a further build of Conclave.
	isBuild bool
}

// measure measures all contenders, in turns if their work allows it.
func (p plan) measure(ctx context.Context, bench benchmark, all []contender) (result, error) {
	if bench.prepare != nil {
		return p.measureInTurns(ctx, bench, all)
	}
	return p.measureOneByOne(ctx, bench, all)
}

// measureOneByOne runs the contenders one after another in each round, each on a new cluster. The order rotates
// between rounds, so that no contender always runs first.
func (p plan) measureOneByOne(ctx context.Context, bench benchmark, all []contender) (result, error) {
	r := newResult(all)
	began := time.Now()
	for round := 0; p.wantsRound(bench, r, time.Since(began)); round++ {
		for i := range all {
			at := (round + i) % len(all)
			m, err := p.measureRound(ctx, all[at])
			if err != nil {
				return result{}, fmt.Errorf("%s, %s, round %d: %w", bench.id, all[at].name(), round+1, err)
			}
			r.Series[at].Rounds = append(r.Series[at].Rounds, m)
			p.logRound(bench, &r.Series[at])
		}
	}
	return r, nil
}

// logRound logs a series' last round. Its CPU times are for one operation.
func (p plan) logRound(bench benchmark, s *series) {
	m := s.Rounds[len(s.Rounds)-1]
	operations := time.Duration(max(1, m.Operations))
	fmt.Fprintf(p.log, "%-12s %-16s round %d: %7.0f /s  p50 %6d us  p99 %7d us  CPU: servers %9v, clients %9v  failed %d\n",
		bench.id, s.System, len(s.Rounds), m.throughput(), m.P50, m.P99,
		m.CPU/operations, m.ClientCPU/operations, m.Failed)
	if m.failure != nil {
		fmt.Fprintf(p.log, "             for example: %v\n", m.failure)
	}
}

// measureRound runs a contender's workload once, on a new cluster. A round that ran out of time or was interrupted
// fails, even if the workload returned no error.
func (p plan) measureRound(ctx context.Context, c contender) (measurement, error) {
	timeout := p.warmUp + p.duration + roundGrace
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the round timed out after %v", timeout))
	defer cancel()
	m, err := onCluster(ctx, c.system, func(ctx context.Context, d deployment) (measurement, error) {
		return c.run(ctx, d, p)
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
