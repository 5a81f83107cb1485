package main

import (
	"context"
	"errors"
	"io"
	"math"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// seriesOfTurns returns a series whose turns of 1,000 operations took the given milliseconds, and twice that CPU time.
func seriesOfTurns(system string, rounds ...[]int) series {
	s := series{System: system}
	for _, round := range rounds {
		var turns []measurement
		for _, millis := range round {
			took := time.Duration(millis) * time.Millisecond
			turns = append(turns, measurement{Operations: 1000, Took: took, CPU: 2 * took})
		}
		s.Turns = append(s.Turns, turns)
		s.Rounds = append(s.Rounds, sumTurns(turns))
	}
	return s
}

func TestPairedRatio(t *testing.T) {
	for _, c := range []struct {
		name          string
		ours, theirs  [][]int
		value, margin float64
	}{
		{"drift cancels", [][]int{{100, 200}, {300, 400}}, [][]int{{103, 206}, {309, 412}}, 1.03, 0},
		{"a stall counts in full", [][]int{{100, 100, 100, 500}}, [][]int{{100, 100, 100, 100}}, 0.5, 1},
		{"rounds disagree", [][]int{{90, 90, 90}, {110, 110, 110}}, [][]int{{100, 100, 100}, {100, 100, 100}}, 1, 0.2},
	} {
		ours, theirs := seriesOfTurns("ours", c.ours...), seriesOfTurns("theirs", c.theirs...)
		got := throughput.ratioOf(&ours, &theirs)
		if math.Abs(got.value-c.value) > 1e-9 || math.Abs(got.margin-c.margin) > 1e-9 {
			t.Errorf("%s: ratioOf = %v ± %v, want %v ± %v", c.name, got.value, got.margin, c.value, c.margin)
		}
	}
}

func TestFurtherBuildGetsItsOwnRow(t *testing.T) {
	ours, old := seriesOfTurns("Conclave", []int{100, 100}), seriesOfTurns("old", []int{50, 50})
	old.IsBuild = true
	bench := benchmark{targets: minThroughputRatio(1)}
	got := report{rows: bench.rows(result{Series: []series{ours, old, seriesOfTurns("etcd", []int{200, 200})}})}.String()
	for _, want := range []string{
		"| etcd: 5,000/s | 2.00× ± 0 % | 0.50× ± 0 % | ≥ 1× | yes |",
		"| old: 20,000/s | 0.50× ± 0 % | 2.00× ± 0 % | none | - |",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("the table lacks %q:\n%s", want, got)
		}
	}
	got = report{rows: bench.rows(result{Series: []series{ours, old}})}.String()
	if want := "| 10,000/s |  | 10,000/s |  | none | - |"; !strings.Contains(got, want) {
		t.Errorf("without etcd, the table lacks %q:\n%s", want, got)
	}
}

func TestAlternateGivesEachOneTurnInEachPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var order []string
		var all []participant
		for _, name := range []string{"a", "b", "c"} {
			turn := func(context.Context, int) (measurement, error) {
				order = append(order, name)
				return measurement{Operations: int64(len(order))}, nil
			}
			all = append(all, participant{name: name, servers: new(cluster), turn: turn})
		}
		turns, err := alternate(t.Context(), all, 4, 1, 0)
		if err != nil || len(order) != 15 {
			t.Fatalf("alternate ran %v with the error %v, want 15 turns", order, err)
		}
		for pass := range slices.Chunk(order, 3) {
			if !slices.Equal(slices.Sorted(slices.Values(pass)), []string{"a", "b", "c"}) {
				t.Errorf("a pass ran %v, want each system once", pass)
			}
		}
		for i, own := range turns {
			if len(own) != 4 || own[0].Operations <= 3 || order[own[0].Operations-1] != all[i].name {
				t.Errorf("%s got %+v, want its own 4 turns after the warm-up", all[i].name, own)
			}
		}
	})
}

func TestWorkersShareTheOperationsOfATurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		do := func(context.Context, client, *rand.Rand) error {
			time.Sleep(time.Second)
			return nil
		}
		m, err := workers{clients: make([]client, 4), do: do}.turnFunc()(t.Context(), 12)
		if err != nil || m.Operations != 12 || m.Took != 3*time.Second {
			t.Errorf("the turn did %d operations in %v with the error %v, want 12 in 3s", m.Operations, m.Took, err)
		}
		refused := errors.New("refused")
		do = func(context.Context, client, *rand.Rand) error { return refused }
		m, err = workers{clients: make([]client, 4), do: do}.turnFunc()(t.Context(), 12)
		if !errors.Is(err, refused) || m.Failed != 12 {
			t.Errorf("the turn had %d failures and the error %v, want 12 and %v", m.Failed, err, refused)
		}
	})
}

func TestCopyWithDelayOverlapsMessages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		sender, from := net.Pipe()
		to, receiver := net.Pipe()
		go copyWithDelay(to, from, time.Second)
		began := time.Now()
		io.WriteString(sender, "a")
		time.Sleep(time.Millisecond)
		io.WriteString(sender, "b")
		sender.Close()
		got, err := io.ReadAll(receiver)
		if took := time.Since(began); err != nil || string(got) != "ab" || took != 1001*time.Millisecond {
			t.Errorf("got %q and the error %v after %v, want \"ab\" after 1.001s", got, err, took)
		}
	})
}
