//go:build linux

package main

import (
	"context"
	"syscall"
	"time"
)

const samplePeriod = 200 * time.Millisecond

// A sampler regularly measures how stale each reader's value is, and for how long each member is missing from
// the simulated Kubernetes Service. Its fields may be read after stop.
type sampler struct {
	cancel context.CancelFunc
	// done is closed when the sampler's goroutine has returned.
	done chan struct{}
	// jitter is the longest delay of the sampler's timer.
	jitter      time.Duration
	timeOutside map[string]time.Duration
}

func startSampler(ctx context.Context, l *lab) *sampler {
	ctx, cancel := context.WithCancel(ctx)
	s := &sampler{cancel: cancel, done: make(chan struct{}), timeOutside: map[string]time.Duration{}}
	go func() {
		defer close(s.done)
		previous := time.Now()
		every(ctx, samplePeriod, func() {
			elapsed := time.Since(previous)
			previous = time.Now()
			s.jitter = max(s.jitter, elapsed-samplePeriod)
			for _, r := range l.readers {
				r.sampleAge()
			}
			for _, name := range l.service.outside() {
				s.timeOutside[name] += elapsed
			}
		})
	}()
	return s
}

func (s *sampler) stop() {
	s.cancel()
	<-s.done
}

// watchElections logs an event whenever a member starts to call itself the leader, until ctx ends.
func (l *lab) watchElections(ctx context.Context) {
	client := newKeepAliveClient(kubeletIP, time.Second)
	for _, m := range l.members {
		wasLeader := l.system.isLeader(ctx, client, m)
		go every(ctx, 2*time.Second, func() {
			isLeader := l.system.isLeader(ctx, client, m)
			if isLeader && !wasLeader {
				l.logEvent(m, "leads")
			}
			wasLeader = isLeader
		})
	}
}

// loadAverage returns the machine's load average of the last minute.
func loadAverage() float64 {
	const fixedPointScale = 1 << 16
	var info syscall.Sysinfo_t
	_ = syscall.Sysinfo(&info) // It fails only for an invalid pointer.
	return float64(info.Loads[0]) / fixedPointScale
}
