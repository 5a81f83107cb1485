//go:build linux

package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// This file has the two scenes in which a follower is slow, but loses nothing. It should get each byte once.

const (
	largeValues     = 16
	largeValueBytes = 512 << 10
	// narrowBytesPerSecond is 20 Mbit/s. At that rate, the values need 3.4 s.
	narrowBytesPerSecond = 2_500_000
	catchUpTimeout       = 30 * time.Second
)

func runNarrowLink(ctx context.Context, s *stage) (counts, error) {
	// The queue holds 100 ms.
	if err := s.limitInbound(narrowBytesPerSecond*8/1000, narrowBytesPerSecond/10); err != nil {
		return nil, err
	}
	return s.writeLargeValues(ctx)
}

func runNarrowDisk(ctx context.Context, s *stage) (counts, error) {
	if err := s.throttle("blkio.throttle.write_bps_device", narrowBytesPerSecond); err != nil {
		return nil, err
	}
	return s.writeLargeValues(ctx)
}

// writeLargeValues writes random values at the leader, one after another, and waits until the victim has them all.
func (s *stage) writeLargeValues(ctx context.Context) (counts, error) {
	leader, err := s.findLeader(ctx)
	if err != nil {
		return nil, err
	}
	before, err := s.sentBytes()
	if err != nil {
		return nil, err
	}
	client := newKeepAliveClient(kubeletIP, sceneRequestTimeout)
	total := counts{failedPutsCount: 0, caughtUpMillis: never}
	put := func(key, value string) {
		if err := s.store.put(ctx, client, leader.url(clientPort), key, value); err != nil {
			s.timeline.printf("a write failed: %s", errorKind(err))
			total[failedPutsCount]++
		}
	}
	s.markFaultStart()
	began := time.Now()
	value := make([]byte, largeValueBytes)
	for i := range largeValues {
		_, _ = rand.Read(value) // It never fails.
		put(fmt.Sprint("large/", i), string(value))
	}
	// The last value is small, so that reading it adds few bytes.
	const lastKey = "large/end"
	put(lastKey, "1")
	for time.Since(began) < catchUpTimeout && sleep(ctx, 20*time.Millisecond) {
		if s.store.hasApplied(ctx, client, s.victim, lastKey) {
			total[caughtUpMillis] = time.Since(began).Milliseconds()
			break
		}
	}
	sleep(ctx, 2*time.Second) // Copies may still be queued.
	after, err := s.sentBytes()
	needed := int64(largeValues * largeValueBytes * (len(s.members) - 1))
	total[sentPercent] = 100 * (after - before) / needed
	return total, err
}

// sentBytes returns the bytes that have left all members, with the packets' headers and TCP's retransmissions.
func (l *lab) sentBytes() (int64, error) {
	var sum int64
	for _, m := range l.members {
		text, err := os.ReadFile(filepath.Join("/sys/class/net", bridgePort(m.name), "statistics/rx_bytes"))
		if err != nil {
			return 0, err
		}
		sum += parseNumber(string(text))
	}
	return sum, nil
}
