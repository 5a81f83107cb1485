package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"
)

// plan is how much is measured.
type plan struct {
	// A workload gets rounds, and up to maxRounds while they disagree.
	rounds, maxRounds int
	warm, long        time.Duration
	// readers, if above 0, limits the size of a fleet.
	readers int
	// under is the directory of all data.
	under string
	// cli is the conclave program.
	cli string
	// log takes a line for each measurement.
	log io.Writer
	// begun, if not nil, is called when a cluster is warm and measured.
	begun func()
}

// series is the measurements of one system, one a round.
type series struct {
	System string
	Rounds []measurement
}

func (s *series) values(figure func(measurement) float64) (values []float64) {
	for _, m := range s.Rounds {
		values = append(values, figure(m))
	}
	return values
}

func (s *series) failed() (failed int64) {
	for _, m := range s.Rounds {
		failed += m.Failed
	}
	return failed
}

// result is what a workload has shown.
type result struct {
	// ID and Title are the workload's.
	ID, Title string
	Series    []series
}

// work puts a load on a cluster for one round.
type work func(context.Context, deployment, plan) (measurement, error)

// roundGrace bounds a round's setup, so a stuck workload can't hold up the others.
const roundGrace = 2 * time.Minute

// contender is a system and the load that it bears.
type contender struct {
	system
	work work
}

// measure lets contenders bear their loads in turn, each on a cluster of its own.
// The order turns with each round, so that none always comes first.
func (p plan) measure(ctx context.Context, t trial, all []contender) (result, error) {
	r := result{ID: t.id, Title: t.title}
	for _, c := range all {
		r.Series = append(r.Series, series{System: c.name()})
	}
	began := time.Now()
	for round := 0; p.wantsRound(t, r, time.Since(began)); round++ {
		for turn := range all {
			at := (round + turn) % len(all)
			ctx, cancel := context.WithTimeout(ctx, p.warm+p.long+roundGrace)
			m, err := onCluster(ctx, all[at].system, func(ctx context.Context, d deployment) (measurement, error) { return all[at].work(ctx, d, p) })
			err = cmp.Or(err, ctx.Err())
			cancel()
			if err != nil {
				return result{}, fmt.Errorf("%s, %s, round %d: %w", t.id, all[at].name(), round+1, err)
			}
			r.Series[at].Rounds = append(r.Series[at].Rounds, m)
			fmt.Fprintf(p.log, "%-12s %-20s round %d: %8.0f /s  p50 %6d us  p99 %7d us  CPU %6.3f s/1,000  failed %d\n",
				t.id, all[at].name(), round+1, m.throughput(), m.P50, m.P99, m.cpuPerThousand(), m.Failed)
			if m.failure != nil {
				fmt.Fprintf(p.log, "             for example: %v\n", m.failure)
			}
		}
	}
	return r, nil
}

// onCluster does something with a new cluster of a system.
func onCluster[T any, F ~func(context.Context, deployment) (T, error)](ctx context.Context, s system, do F) (got T, err error) {
	d, err := s.start(ctx)
	if d != nil {
		defer func() {
			if removed := d.processes().remove(); err == nil {
				err = removed
			}
		}()
	}
	if err != nil {
		return got, err
	}
	return do(ctx, d)
}
