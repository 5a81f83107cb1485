package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"time"
)

// failover is a workload that repeatedly kills the leader under write load.
type failover struct {
	kills, clients int
	// rate is the number of writes started each second.
	rate float64
}

// failoverTimeout is how long writes may stall after a kill.
const failoverTimeout = time.Minute

// gaps holds the results of a failover run.
type gaps struct {
	// Longest holds, for each kill, the longest time without an acknowledged write.
	Longest []time.Duration
	// Lost counts the workers whose last acknowledged write was missing at the end.
	Lost int
	// Acknowledged counts all acknowledged writes.
	Acknowledged int64
}

// failoverResult holds one system's results over all rounds.
type failoverResult struct {
	System string
	gaps
}

// quantile returns the duration that the given fraction of the gaps doesn't exceed.
func (g gaps) quantile(share float64) time.Duration {
	sorted := slices.Sorted(slices.Values(g.Longest))
	return sorted[min(len(sorted)-1, int(share*float64(len(sorted))))]
}

// acknowledgements tracks the acknowledged writes of all workers.
type acknowledgements struct {
	mu sync.Mutex
	// last is the time of the latest acknowledgement.
	last time.Time
	// longest is the longest gap between two acknowledgements since the last kill.
	longest time.Duration
	count   int64
	// values holds each worker's last acknowledged value.
	values []int64
}

// record counts one acknowledged write.
func (a *acknowledgements) record(worker int, value int64) {
	now := time.Now()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.longest = max(a.longest, now.Sub(a.last))
	a.last = now
	a.count++
	a.values[worker] = value
}

// measure kills leaders while workers write, each to a key of its own.
func (f failover) measure(ctx context.Context, d deployment) (gaps, error) {
	// The workers don't write through these connections: each opens its own.
	clients, err := connectAll(d, f.clients, allMembers)
	if err != nil {
		return gaps{}, err
	}
	defer closeAll(clients)
	acks := acknowledgements{last: time.Now(), values: make([]int64, f.clients)}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var running sync.WaitGroup
	for worker := range clients {
		running.Go(func() { f.write(ctx, d, worker, &acks) })
	}
	var g gaps
	for range f.kills {
		gap, err := f.killLeader(ctx, d, &acks)
		if err != nil {
			cancel()
			running.Wait()
			return g, err
		}
		g.Longest = append(g.Longest, gap)
	}
	cancel()
	running.Wait()
	return f.countLostWrites(context.WithoutCancel(ctx), d, &acks, g)
}

// write writes an increasing counter until ctx ends. After an error, it switches to the next member.
func (f failover) write(ctx context.Context, d deployment, worker int, acks *acknowledgements) {
	interval := time.Duration(float64(time.Second) * float64(f.clients) / f.rate)
	members := len(d.processes().servers)
	member := worker % members
	c, connectErr := d.connect(member)
	key := "f/" + strconv.Itoa(worker)
	due := time.Now().Add(rand.N(interval))
	for value := int64(1); ctx.Err() == nil; value++ {
		time.Sleep(time.Until(due))
		due = due.Add(interval)
		if now := time.Now(); due.Before(now) {
			due = now // Don't catch up on missed writes.
		}
		if connectErr == nil {
			if err := putCounter(ctx, c, key, value); err == nil {
				acks.record(worker, value)
				continue
			}
			c.close()
		}
		// The connection or the put failed, so try the next member.
		time.Sleep(10 * time.Millisecond)
		member = (member + 1) % members
		c, connectErr = d.connect(member)
	}
	if connectErr == nil {
		c.close()
	}
}

// putCounter writes a number, and gives up after a second.
func putCounter(ctx context.Context, c client, key string, value int64) error {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return c.put(ctx, key, []byte(strconv.FormatInt(value, 10)))
}

// killLeader kills the leader, waits until writes resume, and restarts it. It returns the longest gap between
// acknowledgements.
func (f failover) killLeader(ctx context.Context, d deployment, acks *acknowledgements) (time.Duration, error) {
	time.Sleep(2 * time.Second) // Let the cluster stabilize.
	var leaderIndex int
	err := await(ctx, failoverTimeout, "leader", func(ctx context.Context) (err error) {
		leaderIndex, err = d.leader(ctx)
		return err
	})
	if err != nil {
		return 0, err
	}
	acks.mu.Lock()
	acks.longest = 0
	acks.last = time.Now()
	before := acks.count
	acks.mu.Unlock()
	d.processes().servers[leaderIndex].kill()
	time.Sleep(2 * time.Second)
	var gap time.Duration
	err = await(ctx, failoverTimeout, "writes after the kill", func(context.Context) error {
		acks.mu.Lock()
		defer acks.mu.Unlock()
		gap = acks.longest
		// Writes have resumed once half a second's worth was acknowledged, the last one within the past second.
		writes := acks.count - before
		sinceLast := time.Since(acks.last)
		if writes < int64(f.rate/2) || sinceLast > time.Second {
			return fmt.Errorf("%d writes since, the last %v ago", writes, sinceLast)
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	if err := d.processes().servers[leaderIndex].start(); err != nil {
		return 0, err
	}
	return gap, d.await(ctx)
}

// countLostWrites reads each worker's counter, and returns g with Acknowledged and Lost set. A write that timed
// out may still have been applied, so a counter may exceed its last acknowledged value. A lower counter means
// that an acknowledged write was lost.
func (f failover) countLostWrites(ctx context.Context, d deployment, acks *acknowledgements, g gaps) (gaps, error) {
	c, err := d.connect(0)
	if err != nil {
		return g, err
	}
	defer c.close()
	g.Acknowledged = acks.count
	for worker, acknowledged := range acks.values {
		// A local read at a lagging member could make a write look lost.
		raw, err := c.get(ctx, "f/"+strconv.Itoa(worker), true /* linearizable */)
		if err != nil {
			return g, err
		}
		if acknowledged == 0 {
			continue // This worker has no write to lose.
		}
		stored, err := strconv.ParseInt(string(raw), 10, 64)
		if err != nil || stored < acknowledged {
			g.Lost++
		}
	}
	return g, nil
}
