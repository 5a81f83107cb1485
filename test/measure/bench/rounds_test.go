package main

import (
	"strings"
	"testing"
	"time"
)

func TestNoisyResultsGetMoreRounds(t *testing.T) {
	steady := []int64{100, 101, 99, 100, 102, 98, 100, 101, 99}
	wild := []int64{100, 60, 140, 100, 60, 140, 100, 60, 140}
	for _, c := range []struct {
		name         string
		ours, theirs []int64
		maxRounds    int
		round        time.Duration
		want         int
	}{
		{"agreement", steady, steady, 9, time.Second, 3},
		{"one outlier", []int64{100, 82, 100, 100, 100}, steady, 9, time.Second, 5},
		{"our rounds never agree", wild, steady, 9, time.Second, 9},
		{"the baseline's never agree", steady, wild, 9, time.Second, 9},
		{"slow rounds", wild, wild, 9, 35 * time.Second, 5},
		{"no further rounds allowed", wild, wild, 0, time.Second, 3},
	} {
		after := func(rounds int) result {
			return result{
				Series: []series{seriesOf("Conclave", 0, c.ours[:rounds]...), seriesOf("etcd", 0, c.theirs[:rounds]...)},
			}
		}
		p := plan{rounds: 3, maxRounds: c.maxRounds}
		rounds := 0
		for p.wantsRound(benchmark{targets: minThroughputRatio(1)}, after(rounds), time.Duration(rounds)*c.round) {
			rounds++
		}
		if rounds != c.want {
			t.Errorf("%s: %d rounds, want %d", c.name, rounds, c.want)
		}
	}
}

func TestAnUncertainRatioShowsItsMargin(t *testing.T) {
	r := result{Series: []series{seriesOf("Conclave", 0, 160, 200, 240), seriesOf("etcd", 0, 100, 100, 100)}}
	got := report{rows: benchmark{targets: minThroughputRatio(1)}.rows(r)}.String()
	if want := "| 2.00× ± 23 % |"; !strings.Contains(got, want) {
		t.Errorf("the table lacks %q:\n%s", want, got)
	}
}
