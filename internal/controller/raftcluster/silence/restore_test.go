package silence

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

var excludedAt = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

// restorations follows a Ready pod second by second, and returns each restoration as START+LENGTH. A replacement
// waits from the time replaceAfter on.
func restorations(exclusion Exclusion, replaceAfter, total time.Duration) (periods []string) {
	for elapsed := time.Duration(0); elapsed < total; elapsed += time.Second {
		now := excludedAt.Add(elapsed)
		exclusion.AwaitsReplacement = elapsed >= replaceAfter
		wanted := exclusion.WantsRestoration(now, true)
		if wanted && !exclusion.Restored {
			exclusion.RestoredAt = now
		}
		if !wanted && exclusion.Restored {
			start := exclusion.RestoredAt
			periods = append(periods, fmt.Sprintf("%v+%v", start.Sub(excludedAt), now.Sub(start)))
		}
		exclusion.Restored = wanted
	}
	return periods
}

func TestRestorationSchedule(t *testing.T) {
	const never = 24 * time.Hour
	for name, test := range map[string]struct {
		since               time.Time
		replaceAfter, total time.Duration
		want                []string
	}{
		"backoff": {excludedAt, never, 100 * time.Minute,
			[]string{"2m0s+8s", "4m0s+8s", "8m0s+8s", "16m0s+8s", "32m0s+8s", "1h2m0s+8s", "1h32m0s+8s"}},
		"the default replacement isn't delayed": {excludedAt, 10 * time.Minute, 11 * time.Minute,
			[]string{"2m0s+8s", "4m0s+8s", "8m0s+8s", "10m0s+30s"}},
		"a stuck replacement": {excludedAt, time.Minute, 6 * time.Minute,
			[]string{"1m0s+30s", "3m0s+30s", "5m0s+30s"}},
		"a late replacement": {excludedAt, 33 * time.Minute, 41 * time.Minute,
			[]string{"2m0s+8s", "4m0s+8s", "8m0s+8s", "16m0s+8s", "32m0s+8s", "39m30s+30s"}},
		"an unknown start":      {time.Time{}, never, 40 * time.Minute, []string{"0s+8s", "30m0s+8s"}},
		"a start in the future": {excludedAt.Add(never), never, 40 * time.Minute, []string{"0s+8s", "30m0s+8s"}},
	} {
		got := restorations(Exclusion{Since: test.since}, test.replaceAfter, test.total)
		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got the restorations %q, want %q", name, got, test.want)
		}
	}
}

func TestRestorationEnd(t *testing.T) {
	now := excludedAt.Add(time.Hour)
	for name, test := range map[string]struct {
		restoredAt  time.Time
		ready, want bool
	}{
		"unready":               {now.Add(-time.Minute), false, true},
		"turned ready":          {now.Add(-time.Minute), true, false},
		"relabelled by a user":  {time.Time{}, false, false},
		"a start in the future": {now.Add(time.Hour), true, false},
	} {
		exclusion := Exclusion{Since: excludedAt, RestoredAt: test.restoredAt, Restored: true}
		if got := exclusion.WantsRestoration(now, test.ready); got != test.want {
			t.Errorf("%s: WantsRestoration = %v, want %v", name, got, test.want)
		}
	}
}
