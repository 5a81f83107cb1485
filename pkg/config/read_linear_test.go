package config_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// reader is a linear read that begins at a moment.
type reader struct {
	begins  time.Duration
	timeout time.Duration
	// ends is when it must end, and err how.
	ends time.Duration
	err  error
}

// read runs the readers, and returns the number of barriers. Each barrier takes the given time, unless its
// context ends first.
func read(t *testing.T, barrier time.Duration, readers []reader) int64 {
	t.Helper()
	var barriers atomic.Int64
	bubble.Test(t, func(t *testing.T) {
		store, fake := newStore(t, config.StoreOptions{})
		fake.barrier = func(ctx context.Context) error {
			barriers.Add(1)
			select {
			case <-time.After(barrier):
				return nil
			case <-ctx.Done():
				return ctx.Err()
			}
		}
		begun := time.Now()
		var all sync.WaitGroup
		for i := range readers {
			one := &readers[i]
			all.Go(func() {
				time.Sleep(one.begins)
				_, _, err := store.Get(t.Context(), "pay", "a", config.ReadOptions{Timeout: one.timeout})
				if took := time.Since(begun); took != one.ends || !errors.Is(err, one.err) {
					t.Errorf("%+v ended after %v with %v", *one, took, err)
				}
			})
		}
		all.Wait()
		time.Sleep(time.Minute) // Let abandoned barriers end.
	})
	return barriers.Load()
}

const ms = time.Millisecond

func TestReadsThatComeDuringABarrierPassTheNextOne(t *testing.T) {
	readers := []reader{{begins: 0, timeout: time.Second, ends: 4 * ms}}
	for i := range 100 {
		readers = append(readers, reader{begins: time.Duration(i%3+1) * ms, timeout: time.Second, ends: 8 * ms})
	}
	if n := read(t, 4*ms, readers); n != 2 {
		t.Errorf("they passed %d barriers, want two", n)
	}
}

func TestReadsDontWaitLongForABarrierThatTakesLong(t *testing.T) {
	read(t, 100*ms, []reader{
		{begins: 0, timeout: time.Second, ends: 100 * ms},
		{begins: 1 * ms, timeout: time.Second, ends: 110 * ms},
		{begins: 9 * ms, timeout: time.Second, ends: 110 * ms},
		{begins: 11 * ms, timeout: time.Second, ends: 120 * ms},
	})
}

func TestEachReadKeepsToItsTimeout(t *testing.T) {
	read(t, time.Hour, []reader{
		{begins: 0, timeout: 5 * time.Second, ends: 5 * time.Second, err: config.ErrNotCaughtUp},
		{begins: 1 * ms, timeout: 5 * time.Second, ends: 5*time.Second + 10*ms, err: config.ErrNotCaughtUp},
		{begins: 2 * ms, timeout: 1 * time.Second, ends: 1*time.Second + 2*ms, err: config.ErrNotCaughtUp},
	})
}

func TestLargeBatchDelaysNextBarrier(t *testing.T) {
	const us = time.Microsecond
	readers := []reader{{begins: 0, timeout: time.Second, ends: 1 * ms}}
	for range 16 {
		readers = append(readers, reader{begins: 500 * us, timeout: time.Second, ends: 2 * ms})
	}
	readers = append(readers,
		reader{begins: 1500 * us, timeout: time.Second, ends: 3500 * us},
		reader{begins: 2400 * us, timeout: time.Second, ends: 3500 * us})
	if n := read(t, 1*ms, readers); n != 3 {
		t.Errorf("they passed %d barriers, want three", n)
	}
}
