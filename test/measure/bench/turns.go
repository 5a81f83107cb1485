package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// A shared machine's speed can halve within a minute, which hides any smaller difference between two systems that run
// one after the other. So all clusters of a round run at once, and each gets the load in turn, for about half a second.

const (
	// defaultTurns is the number of measured turns that each system gets in a round.
	defaultTurns = 8
	// turnPause follows each turn, so that the work which a system has put off doesn't slow the next system. It
	// outlasts the 100 ms after which etcd commits its database. The pause counts for CPU time, but not for the rate.
	turnPause = 120 * time.Millisecond
)

// turnFunc runs a number of operations on a prepared cluster, and measures their time and latencies.
type turnFunc func(ctx context.Context, operations int) (measurement, error)

// prepareFunc fills a cluster and connects its clients, which stay connected until ctx ends.
type prepareFunc func(ctx context.Context, d deployment) (turnFunc, error)

// participant is a cluster that is ready for its turns.
type participant struct {
	name    string
	servers *cluster
	turn    turnFunc
}

// measureInTurns runs p.rounds rounds, each on new clusters.
func (p plan) measureInTurns(ctx context.Context, bench benchmark, all []contender) (result, error) {
	r := newResult(all)
	for round := range p.rounds {
		turns, err := p.runTurns(ctx, bench, all, round)
		if err != nil {
			return result{}, fmt.Errorf("%s, round %d: %w", bench.id, round+1, err)
		}
		for i := range r.Series {
			s := &r.Series[i]
			s.Turns = append(s.Turns, turns[i])
			s.Rounds = append(s.Rounds, sumTurns(turns[i]))
			p.logRound(bench, s)
		}
	}
	return r, nil
}

// runTurns starts and prepares all contenders, and returns the measured turns of each.
func (p plan) runTurns(
	ctx context.Context, bench benchmark, all []contender, round int,
) (turns [][]measurement, err error) {
	timeout := time.Duration(len(all)) * roundGrace
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, fmt.Errorf("the round timed out after %v", timeout))
	defer cancel()
	var ready []participant
	for _, c := range all {
		d, startErr := c.start(ctx)
		// A start that fails halfway also returns a cluster, which must be removed.
		if d != nil {
			defer func() { err = errors.Join(err, d.processes().remove()) }()
		}
		if startErr != nil {
			return nil, fmt.Errorf("%s: %w", c.name(), startErr)
		}
		turn, err := c.prepare(ctx, d)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.name(), err)
		}
		ready = append(ready, participant{name: c.name(), servers: d.processes(), turn: turn})
	}
	turns, err = alternate(ctx, ready, cmp.Or(p.turns, bench.turns, defaultTurns), bench.operations, uint64(round))
	// The cause comes first, because a timeout also makes the last request fail.
	return turns, errors.Join(context.Cause(ctx), err)
}

// alternate gives each participant one turn to warm up, and then count turns, which it returns. The order is shuffled
// for each pass. With a rotation, each system would always meet the leftovers of the same other system.
func alternate(ctx context.Context, all []participant, count, operations int, seed uint64) ([][]measurement, error) {
	random := rand.New(rand.NewPCG(seed, 1))
	turns := make([][]measurement, len(all))
	for pass := range 1 + count {
		for _, i := range random.Perm(len(all)) {
			m, err := all[i].measureTurn(ctx, operations)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", all[i].name, err)
			}
			if pass > 0 {
				turns[i] = append(turns[i], m)
			}
		}
	}
	return turns, nil
}

// measureTurn runs one turn and its pause, and adds the CPU time and the memory to the turn's measurement.
func (c participant) measureTurn(ctx context.Context, operations int) (measurement, error) {
	serversBefore, errServers := c.servers.cpu()
	clientsBefore, errClients := processCPU(os.Getpid())
	if err := errors.Join(errServers, errClients); err != nil {
		return measurement{}, err
	}
	m, err := c.turn(ctx, operations)
	if err != nil {
		return m, err
	}
	time.Sleep(turnPause)
	servers, errServers := c.servers.cpu()
	clients, errClients := processCPU(os.Getpid())
	m.CPU = servers - serversBefore
	m.ClientCPU = clients - clientsBefore
	m.Resident, err = c.servers.resident()
	return m, errors.Join(errServers, errClients, err)
}

// sumTurns returns the measurement of a whole round. Sizes and the members' counters are those of the last turn.
func sumTurns(turns []measurement) measurement {
	total := turns[len(turns)-1]
	for _, m := range turns[:len(turns)-1] {
		total.Operations += m.Operations
		total.Failed += m.Failed
		total.Took += m.Took
		total.CPU += m.CPU
		total.ClientCPU += m.ClientCPU
		total.failure = cmp.Or(total.failure, m.failure)
	}
	latencies := newHistogram()
	for _, m := range turns {
		if m.latencies != nil {
			latencies.Merge(m.latencies)
		}
	}
	total.setLatencies(latencies)
	return total
}

// connectForTurns is connectAll for a prepareFunc.
func connectForTurns(ctx context.Context, d deployment, count, member int) ([]client, error) {
	clients, err := connectAll(d, count, member)
	context.AfterFunc(ctx, func() { closeAll(clients) })
	return clients, err
}

// workers share the operations of a turn. Each has a client, and starts its next operation when its last one ends.
type workers struct {
	clients []client
	do      operation
	// stagger spreads the workers' starts. Between distant members, workers that start together would stay in step,
	// and none would ever arrive in the middle of another's round trip.
	stagger time.Duration
}

// turnFunc returns the function that runs the workers' turns.
func (w workers) turnFunc() turnFunc {
	randoms := make([]*rand.Rand, len(w.clients))
	for i := range randoms {
		randoms[i] = rand.New(rand.NewPCG(uint64(i), 1))
	}
	return func(ctx context.Context, operations int) (measurement, error) {
		var (
			started atomic.Int64
			running sync.WaitGroup
		)
		done := newTally()
		began := time.Now()
		for i, c := range w.clients {
			running.Go(func() {
				time.Sleep(w.stagger * time.Duration(i) / time.Duration(len(w.clients)))
				for ctx.Err() == nil && started.Add(1) <= int64(operations) {
					done.run(ctx, w.do, c, randoms[i])
				}
			})
		}
		running.Wait()
		took := time.Since(began)
		m := done.summary()
		m.Took = took
		if m.Operations == 0 {
			return m, errors.Join(errors.New("no operation of a turn succeeded"), m.failure)
		}
		return m, ctx.Err()
	}
}

// run runs one operation, and records its result.
func (t *tally) run(ctx context.Context, do operation, c client, random *rand.Rand) {
	ctx, cancel := context.WithTimeout(ctx, opTimeout)
	defer cancel()
	began := time.Now()
	if err := do(ctx, c, random); err != nil {
		t.recordFailure(err)
		return
	}
	t.recordSuccess(time.Since(began))
}
