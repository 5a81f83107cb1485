//go:build linux

package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"slices"
	"strconv"
	"sync"
	"time"
)

const (
	// referenceKey holds a counter that every reader follows. It is the only key below referencePrefix.
	referenceKey    = referencePrefix + "n"
	referencePrefix = "app/"
	// writerKey gets the measured writes. bulkKey gets the load of a slow link, and historyKey gets the checked history.
	writerKey  = "other/writer"
	bulkKey    = "other/bulk"
	historyKey = "other/history"
)

// A referenceLog holds the acknowledged values of the reference key in ascending order, with their times.
type referenceLog struct {
	mu     sync.Mutex
	values []int64
	times  []time.Time
}

func (r *referenceLog) add(value int64, acknowledged time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.values = append(r.values, value)
	r.times = append(r.times, acknowledged)
}

func (r *referenceLog) hasValue() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.values) > 0
}

func (r *referenceLog) contains(value int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.values, value)
}

// age returns how long ago a newer value was first acknowledged, or 0 if none was.
func (r *referenceLog) age(value int64) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	newer, _ := slices.BinarySearch(r.values, value+1)
	if newer == len(r.values) {
		return 0
	}
	return time.Since(r.times[newer])
}

// writeReference increments the reference key each second, until ctx ends. It bypasses the Service and the
// victim (the member that the fault hits), and switches to the other peer after a failure.
func (l *lab) writeReference(ctx context.Context) {
	client := newClient(kubeletIP, 2*time.Second)
	peers := l.peersOf(l.victim)
	var value int64
	failures := 0
	every(ctx, time.Second, func() {
		value++
		baseURL := peers[failures%len(peers)].url(clientPort)
		if err := l.system.put(ctx, client, baseURL, referenceKey, strconv.FormatInt(value, 10)); err != nil {
			failures++
			return
		}
		l.reference.add(value, time.Now())
		_, during := l.faultOffset(time.Now())
		if during && l.trial.fault().bulkWrites {
			_ = l.system.put(ctx, client, baseURL, bulkKey, bulkValue()) // It is only load.
		}
	})
}

// bulkValue returns 32 KiB of text that hardly compresses.
func bulkValue() string {
	random := make([]byte, 24<<10)
	_, _ = rand.Read(random) // It never fails.
	return base64.StdEncoding.EncodeToString(random)
}
