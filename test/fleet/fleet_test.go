package fleet_test

import (
	"flag"
	"maps"
	"os"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/test/fleet"
	"github.com/conclave-dev/conclave/test/tier"
)

var (
	seeds = flag.Uint64("seeds", tier.Size[uint64](300, 20000), "how many seeds TestSeeds plays")
	first = flag.Uint64("first", 1, "the first of them")
	seed  = flag.Uint64("seed", 0, "play only this seed, and print its events")
	stop  = flag.Bool("stop-at-first-failure", false, "don't play the remaining seeds")
)

func TestSeeds(t *testing.T) {
	if *seed != 0 {
		if report := fleet.Run(*seed, os.Stdout); report.Failure != "" {
			t.Fatal(report.Failure)
		}
		return
	}
	defer debug.SetGCPercent(debug.SetGCPercent(800)) // A run keeps little, so the default collects all the time.
	outcomes := map[string]int{}
	for seed := *first; seed < *first+*seeds; seed++ {
		report := fleet.Run(seed, nil)
		outcomes[report.Outcome]++
		if report.Failure != "" {
			t.Errorf("FAILED seed=%d: %s\nreplay: go test ./test/fleet -run TestSeeds -seed %[1]d", seed, report.Failure)
			if *stop {
				return
			}
		}
	}
	for _, outcome := range slices.Sorted(maps.Keys(outcomes)) {
		t.Logf("%6d %s", outcomes[outcome], outcome)
	}
	for _, wanted := range []string{"good: completed", "bad for one document: withdrawn", "cure: completed", "renamed key: completed"} {
		if *seeds >= 300 && outcomes[wanted] == 0 {
			t.Errorf("no seed ended as %q", wanted)
		}
	}
}

func TestASeedRepeats(t *testing.T) {
	for seed := range uint64(20) {
		if a, b := fleet.Run(seed, nil), fleet.Run(seed, nil); a != b {
			t.Errorf("seed %d gave %+v, and then %+v", seed, a, b)
		}
	}
}
