package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"
)

// largeQuota is the size limit for benchmarks that store much data. It is the maximum that etcd recommends.
const largeQuota = 8 << 30

// large is a workload that fills a store with many keys, and measures memory, restart time and the cost of
// snapshots.
type large struct {
	keys             int
	warmUp, duration time.Duration
}

// While snapshots are taken, largeClients clients together make largePuts writes a second.
const (
	largePuts    = 1000
	largeClients = 64
)

// largeRound holds the results of one round.
type largeRound struct {
	// Filling is how long it took to write the keys.
	Filling time.Duration
	// Filled and Used are the servers' total memory in bytes: after filling and an idle period, and at the end.
	Filled, Used int64
	// First and All are the times from the restart until the first server, and all servers, have served a
	// linearizable read.
	First, All time.Duration
	// Quiet is the p99 latency of puts in microseconds while no snapshots are requested, and Snapshots is that
	// latency during snapshots. Snapshots is 0 for etcd, which isn't a snapshotter.
	Quiet, Snapshots int64
	// Failed is how many puts failed.
	Failed int64
}

// largeResult holds one system's results over all rounds.
type largeResult struct {
	System string
	Keys   int
	Rounds []largeRound
}

// medianOfLarge returns the median of one metric over the rounds.
func medianOfLarge[T cmp.Ordered](r largeResult, extract func(largeRound) T) T {
	values := make([]T, len(r.Rounds))
	for i, round := range r.Rounds {
		values[i] = extract(round)
	}
	return median(values)
}

// snapshotter is a cluster whose members write a snapshot on request.
type snapshotter interface {
	takeSnapshot(ctx context.Context, member int) error
}

// measure runs one round. It fills the cluster, lets it idle, and reads its memory. It then times a restart of all
// servers, and measures the latency of puts without snapshots and, if the system takes any on request, during them.
func (l large) measure(ctx context.Context, d deployment) (r largeRound, err error) {
	began := time.Now()
	if err := fill(ctx, d, 0, l.keys, valueOfSize(256)); err != nil {
		return r, err
	}
	r.Filling = time.Since(began)
	time.Sleep(l.duration)
	if r.Filled, err = d.processes().resident(); err != nil {
		return r, err
	}
	if r.First, r.All, err = l.restart(ctx, d); err != nil {
		return r, err
	}
	quiet, err := l.runPuts(ctx, d)
	if err != nil {
		return r, err
	}
	r.Quiet = quiet.P99
	r.Failed = quiet.Failed
	if s, ok := d.(snapshotter); ok {
		busy, err := l.writeDuringSnapshots(ctx, d, s)
		if err != nil {
			return r, err
		}
		r.Snapshots = busy.P99
		r.Failed += busy.Failed
	}
	r.Used, err = d.processes().resident()
	return r, err
}

// restart kills and restarts all servers. It returns how long the first and the last server took to serve a
// linearizable read.
func (l large) restart(ctx context.Context, d deployment) (first, all time.Duration, err error) {
	servers := d.processes()
	servers.kill()
	began := time.Now()
	if err := servers.start(); err != nil {
		return 0, 0, err
	}
	type answer struct {
		after time.Duration
		err   error
	}
	answers := make(chan answer, len(servers.servers))
	for member := range servers.servers {
		go func() {
			err := await(ctx, startTimeout, "fresh read", func(ctx context.Context) error {
				return l.readLastKey(ctx, d, member)
			})
			answers <- answer{after: time.Since(began), err: err}
		}()
	}
	for range servers.servers {
		a := <-answers
		err = errors.Join(err, a.err)
		if first == 0 {
			first = a.after
		}
		all = a.after
	}
	return first, all, err
}

// readLastKey reads the last key that was written.
func (l large) readLastKey(ctx context.Context, d deployment, member int) error {
	c, err := d.connect(member)
	if err != nil {
		return err
	}
	defer c.close()
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	value, err := c.get(ctx, keyName(l.keys-1), true /* linearizable */)
	if err == nil && !bytes.Equal(value, valueOfSize(256)) {
		err = fmt.Errorf("%s holds %.80q", keyName(l.keys-1), value)
	}
	return err
}

// runPuts runs the load of puts.
func (l large) runPuts(ctx context.Context, d deployment) (measurement, error) {
	clients, err := connectAll(d, largeClients, allMembers)
	if err != nil {
		return measurement{}, err
	}
	defer closeAll(clients)
	return load{
		clients:  clients,
		do:       put(valueOfSize(256), l.keys),
		warmUp:   l.warmUp,
		duration: l.duration,
		rate:     largePuts,
	}.run(ctx, d)
}

// writeDuringSnapshots runs the load of puts while the members write snapshots, one after another.
func (l large) writeDuringSnapshots(ctx context.Context, d deployment, s snapshotter) (measurement, error) {
	snapshots, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		for member := 0; ; member++ {
			err := s.takeSnapshot(snapshots, member%len(d.processes().servers))
			if snapshots.Err() != nil {
				ended <- nil
				return
			}
			if err != nil {
				ended <- err
				return
			}
		}
	}()
	m, err := l.runPuts(ctx, d)
	cancel()
	return m, errors.Join(err, <-ended)
}
