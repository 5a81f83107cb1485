package faulttable

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

var (
	sceneCount = flag.Int("scenes", 100, "the number of random scenes")
	seed       = flag.Uint64("seed", 1, "the seed of the random scenes")
)

// A random scene lies between the table's cells, and so shows whether a rule was fitted to the table. Compare the
// output of -print for two builds. The test itself checks only the promises of cell.run.
func TestRandomScenes(t *testing.T) {
	tier.Long(t)
	for number := range *sceneCount {
		randomScene(*seed, number).run(t)
	}
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func randomScene(seed uint64, number int) cell {
	random := rand.New(rand.NewPCG(seed, uint64(number)))
	logUniform := func(low, high float64) float64 { return low * math.Pow(high/low, random.Float64()) }
	call := pick(random, bigRead, bigChunked, bigKeyed)
	call.size = int(logUniform(100<<10, float64(len(payload))))
	// fits and misses are the times of a transfer, in timeouts.
	fits := 0.1 + 0.85*random.Float64()
	misses := logUniform(1, 4)
	part := 0.05 + 0.9*random.Float64()
	f := pick(random,
		fault{name: "narrow", changes: changes(slow(fits), sharedLink)},
		fault{name: "narrow-frozen", changes: changes(slow(fits/2), sharedLink, freezesAt(part))},
		fault{name: "narrow-recovers", changes: changes(changesSpeed(misses, part/8, fits*0.7), sharedLink)},
		fault{name: "trickle", changes: changes(slow(misses), othersSlow(fits/2))},
		fault{name: "collapse", changes: changes(changesSpeed(fits/2, part, 2*misses))},
		fault{name: "proxy-narrow", changes: changes(proxy, slow(fits), sharedLink)},
	)
	latency := time.Duration(logUniform(float64(time.Millisecond), float64(100*time.Millisecond)))
	workTime := time.Duration(logUniform(float64(time.Millisecond), float64(time.Second)))
	f.changes = append(f.changes, allBusy(workTime), func(w *world) { w.latency = latency })
	f.name += fmt.Sprintf("#%d,%dK,%.2f,%.1f,%.2f", number, call.size>>10, fits, misses, part)
	return cell{row{call, f}, column{
		endpoints: pick(random, threeEndpoints, service, unluckyService),
		protocol:  pick(random, http1, http1TLS),
		timeout:   pick(random, timeouts...),
	}}
}
