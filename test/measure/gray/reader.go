//go:build linux

package main

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"sync"
	"time"
)

// warningThreshold is the lowest reported staleness that counts as a warning to the reader.
const warningThreshold = 2 * time.Second

// An observation is the result of reading the reference key, a counter that the harness increments every second.
type observation struct {
	// value is 0 for "unchanged".
	value int64
	// warned is set if the system said that the value may be old.
	warned bool
}

// A readFunc makes one request of a reader.
type readFunc func(context.Context, *http.Client) (observation, error)

// readerStats holds the measurements of one reader in one trial.
type readerStats struct {
	Name string
	// Waits is set for a reader that waits for changes. Its number of requests says little.
	Waits bool
	// Requests counts the requests that began during the fault.
	Requests int
	Failed   int
	// Slow counts the requests that succeeded after more than a second.
	Slow       int
	MaxLatency time.Duration
	// LastFailure is the time from the fault's start to the start of the last failed request.
	LastFailure time.Duration
	// MaxAge is the longest time for which the reader held a value after a newer one was acknowledged.
	MaxAge time.Duration
	// MaxUnwarnedAge is like MaxAge, but ignores the times at which the reader's latest response was an error or
	// a staleness warning.
	MaxUnwarnedAge time.Duration
	// Errors counts the failures by kind.
	Errors map[string]int
}

func (s readerStats) failedPercent() float64 {
	return 100 * float64(s.Failed) / float64(max(s.Requests, 1))
}

// A reader is one client, with its measurements.
type reader struct {
	name string
	// waits is set for a client that waits for changes.
	waits bool
	// writes is set for the client that only writes.
	writes bool
	// run makes the client's requests until its context ends.
	run func(context.Context)
	lab *lab

	mu    sync.Mutex
	stats readerStats
	// latest is the value that the reader holds now, and whether it was warned of staleness.
	latest observation
	// latestStart is the start time of the request that returned latest.
	latestStart time.Time
}

// hasStarted reports whether the reader has its first value.
func (r *reader) hasStarted() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.writes || r.latest.value != 0
}

// measure makes and records one request, and reports whether it succeeded.
func (r *reader) measure(ctx context.Context, c *http.Client, read readFunc) bool {
	start := time.Now()
	seen, err := read(ctx, c)
	needsValue := !r.waits && !r.writes
	if err == nil && needsValue && seen.value == 0 {
		err = errors.New("the response has no value")
	}
	r.record(start, seen, err)
	return err == nil
}

// record adds the outcome of a request that has just ended to the statistics.
func (r *reader) record(start time.Time, seen observation, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.updateLatest(start, seen, err)
	offset, beganInFault := r.lab.faultOffset(start)
	_, endedInFault := r.lab.faultOffset(time.Now())
	// Only requests during the fault count. A waiting request may have begun before the fault.
	counts := beganInFault || (r.waits && endedInFault)
	if !counts {
		return
	}
	latency := time.Since(start)
	r.stats.Requests++
	r.stats.MaxLatency = max(r.stats.MaxLatency, latency)
	if err == nil {
		if latency > time.Second {
			r.stats.Slow++
		}
		return
	}
	r.stats.Failed++
	r.stats.LastFailure = max(r.stats.LastFailure, offset)
	if r.stats.Errors == nil {
		r.stats.Errors = map[string]int{}
	}
	r.stats.Errors[errorKind(err)]++
}

// updateLatest updates the value that the reader holds. After an error, the reader keeps its value and counts as
// warned. The caller holds r.mu.
func (r *reader) updateLatest(start time.Time, seen observation, err error) {
	if start.Before(r.latestStart) {
		return // A late response doesn't replace a newer one.
	}
	r.latestStart = start
	r.latest.warned = seen.warned || err != nil
	if err != nil {
		return
	}
	// A reference write that timed out may be applied after later writes, and its lower value is then not stale.
	// So accept a lower value only if it was acknowledged.
	if seen.value > r.latest.value || r.lab.reference.contains(seen.value) {
		r.latest.value = seen.value
	}
}

// sampleAge records the age of the value that the reader holds now.
func (r *reader) sampleAge() {
	if r.writes {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	age := r.lab.reference.age(r.latest.value)
	r.stats.MaxAge = max(r.stats.MaxAge, age)
	if !r.latest.warned {
		r.stats.MaxUnwarnedAge = max(r.stats.MaxUnwarnedAge, age)
	}
}

func (r *reader) statistics() readerStats {
	r.mu.Lock()
	defer r.mu.Unlock()
	stats := r.stats
	stats.Name = r.name
	stats.Waits = r.waits
	stats.Errors = maps.Clone(stats.Errors)
	return stats
}
