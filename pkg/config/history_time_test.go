package config_test

import (
	"slices"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

func TestRevisionAtTimeWrongClock(t *testing.T) {
	const behind, before, asked, after, ahead = 1, 9_000, 10_000, 11_000, 99_000
	run := func(millis uint64, count int) []uint64 { return slices.Repeat([]uint64{millis}, count) }
	for name, test := range map[string]struct {
		times []uint64
		want  uint64
	}{
		"ahead once":        {[]uint64{before, ahead, before, after}, 3},
		"ahead at first":    {[]uint64{ahead, before, after}, 2},
		"behind once":       {[]uint64{before, after, behind, after}, 1},
		"behind at last":    {[]uint64{before, after, behind}, 1},
		"ahead at halfway":  {slices.Concat(run(before, 450), run(ahead, 100), run(before, 400), run(after, 50)), 950},
		"behind at halfway": {slices.Concat(run(before, 50), run(after, 400), run(behind, 100), run(after, 450)), 50},
	} {
		l := newLog(t)
		// A backup lacks the store's later writes, which must not change the result.
		for _, times := range [][]uint64{test.times, run(after, 1), run(after, 7)} {
			for _, millis := range times {
				l.Index++
				l.State.Apply(l.Index, config.Stamp{TimeMillis: millis}, config.Origin{}, encode(t, put("a", "1")))
			}
			l.State.Publish()
			view := l.State.View()
			if got, err := view.RevisionIn("pay", time.UnixMilli(asked)); got != test.want || err != nil {
				t.Errorf("%s: RevisionIn = %d, %v, want %d", name, got, err, test.want)
			}
			if got, err := view.RevisionIn("pay", time.UnixMilli(asked)); got != test.want || err != nil {
				t.Errorf("%s: RevisionIn = %d, %v, want %d", name, got, err, test.want)
			}
		}
	}
}
