package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

func TestLoadCountsFailuresSeparately(t *testing.T) {
	odd := errors.New("odd")
	all := newTally()
	calls := 0
	l := load{clients: make([]client, 1), duration: time.Second, do: func(context.Context, client, *rand.Rand) error {
		if calls++; calls%2 == 1 {
			return odd
		}
		return nil
	}}
	begin := time.Now()
	ctx, cancel := context.WithCancel(t.Context())
	stopAfter(&l, 10, cancel)
	l.work(ctx, 0, all, begin, begin.Add(time.Minute))
	m := all.summary()
	if m.Operations != 9 || m.Failed != 10 || !errors.Is(m.failure, odd) {
		t.Errorf("%d done, %d failed with %v; want 9, 10 and %v", m.Operations, m.Failed, m.failure, odd)
	}
}

func TestLoadCountsLateOperations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stalled := false
		l := load{
			clients:  make([]client, 1),
			duration: time.Second,
			rate:     10,
			do: func(context.Context, client, *rand.Rand) error {
				if !stalled {
					stalled = true
					time.Sleep(2 * time.Second)
				}
				return nil
			},
		}
		all, begin := newTally(), time.Now()
		l.work(t.Context(), 0, all, begin, begin.Add(l.duration))
		if m := all.summary(); m.Operations != 10 || m.P50 < 1_400_000 {
			t.Errorf("%d done, half of them within %d us; want 10, of which all but the first waited for it",
				m.Operations, m.P50)
		}
	})
}

// stopAfter ends the load after count successful operations.
func stopAfter(l *load, count int, stop func()) {
	do, done := l.do, 0
	l.do = func(ctx context.Context, c client, random *rand.Rand) error {
		err := do(ctx, c, random)
		if err == nil {
			if done++; done == count {
				stop()
			}
		}
		return err
	}
}

func TestServerCPUSurvivesKill(t *testing.T) {
	s := &server{name: "a", path: "/bin/sh", args: []string{"-c", "while :; do :; done"}, log: t.TempDir() + "/log"}
	if err := s.start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.kill)
	used := func() time.Duration {
		used, err := s.cpu()
		if err != nil {
			t.Fatal(err)
		}
		return used
	}
	err := await(t.Context(), time.Minute, "processor time", func(context.Context) error {
		if used() == 0 {
			return errors.New("none yet")
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	before := used()
	s.kill()
	if after := used(); after < before {
		t.Errorf("%v before the kill, %v after", before, after)
	}
}
