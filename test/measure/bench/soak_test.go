package main

import (
	"context"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestSoakDriftComparesLastTwoThirds(t *testing.T) {
	s := soak{Term: 2}
	for i := range int64(9) {
		w := window{Peak: 14, Rate: 10, Took: time.Minute, Operations: 590, Resident: 100, P99: 100, Term: 2}
		switch {
		case i < 3: // memory settles
			w.Resident = 10 * i
		case i >= 6:
			w.Peak, w.Resident, w.P99, w.Term = 11, 105, 150, 3
		}
		s.Windows = append(s.Windows, w)
	}
	var met []bool
	for _, v := range (soaks{&s}).checkGoals() {
		met = append(met, v.Met)
	}
	if want := []bool{false, true, false, false, false}; !slices.Equal(met, want) {
		t.Errorf("requests, memory, latency, term and peak stay: %v, want %v", met, want)
	}
}

func TestSoakGoalsUseMedianRun(t *testing.T) {
	soakWith := func(last int64) *soak {
		s := &soak{Term: 1}
		for _, p99 := range []int64{100, 100, last} {
			s.Windows = append(s.Windows, window{
				Peak: 10, Rate: 10, Took: time.Minute, Operations: 600, Resident: 100, P99: p99, Term: 1,
			})
		}
		return s
	}
	for _, c := range []struct {
		name string
		all  soaks
		want string
	}{
		{"one of three is slower at its end", soaks{soakWith(900), soakWith(110), soakWith(90)}, "1.10x"},
		{"two of three are", soaks{soakWith(900), soakWith(110), soakWith(300)}, "3.00x"},
	} {
		if got := c.all.checkGoals()[2].Figure; got != c.want {
			t.Errorf("%s: the 99th percentile is %s of what it was, want %s", c.name, got, c.want)
		}
	}
}

func TestSoakSteadyWindows(t *testing.T) {
	var s soak
	for _, w := range []window{
		{P99: 60, Pace: machineSpeed{Sort: 100}}, {P99: 70, Pace: machineSpeed{Sort: 105}},
		{P99: 900, Pace: machineSpeed{Sort: 106}}, {P99: 50, Pace: machineSpeed{Sort: 100, Sync: time.Second}},
	} {
		w.Took = time.Minute
		s.Windows = append(s.Windows, w)
	}
	var b strings.Builder
	s.write(&b)
	for _, want := range []string{"In 2 of these 4 lines", "was 60 to 70 us"} {
		if !strings.Contains(b.String(), want) {
			t.Errorf("%q is missing in:\n%s", want, b.String())
		}
	}
}

func TestMedianSecondP99IgnoresStall(t *testing.T) {
	l := newLatencies()
	if got := l.medianSecondP99(); got != 0 {
		t.Errorf("without a request it is %d us, want 0", got)
	}
	for _, took := range []time.Duration{time.Millisecond, time.Hour, 2 * time.Millisecond} {
		l.note(time.Microsecond)
		l.note(took) // An hour exceeds the histogram's range.
		l.ends = time.Time{}
	}
	if got := l.medianSecondP99(); got != 2000 {
		t.Errorf("the 99th percentile of the middle second is %d us, want 2000", got)
	}
}

func TestSpeedProbeTakeResetsSamples(t *testing.T) {
	var p speedProbe
	for _, sort := range []time.Duration{9, 1, 5} {
		p.note(sort, 10*sort)
	}
	if got, want := p.take(), (machineSpeed{Sort: 5, Sync: 90}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := p.take(); got != (machineSpeed{}) {
		t.Errorf("second take() = %v, want the zero value", got)
	}
}

func TestSpeedProbeSamplesUntilStopped(t *testing.T) {
	var p speedProbe
	dir := t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	watched := make(chan error, 1)
	go func() { watched <- p.watch(ctx, dir) }()
	defer cancel()
	var seen machineSpeed
	for seen == (machineSpeed{}) {
		select {
		case err := <-watched:
			t.Fatalf("it ended by itself: %v", err)
		case <-time.After(speedProbeInterval):
			seen = p.take()
		}
	}
	cancel()
	if err := <-watched; err != nil || seen.Sort <= 0 || seen.Sync <= 0 {
		t.Errorf("saw %v and ended with %v", seen, err)
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left %v: %v", left, err)
	}
}
