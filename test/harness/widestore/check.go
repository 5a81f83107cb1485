package widestore

import (
	"fmt"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// A Dimension is something that a store has more or less of. Dimensions combine with |.
type Dimension uint

// The dimensions. Store describes them. Each channel has its own release, so Channels adds releases too.
const (
	Keys Dimension = 1 << iota
	Channels
	Releases
	Rules
	Schemas
	Readers
	Namespaces

	// History has the dimensions that add revisions to the namespace shop.
	History = Channels | Releases | Schemas
	// Nothing is for a step whose cost never grows.
	Nothing    Dimension = 0
	everything           = Namespaces<<1 - 1
)

var dimensionNames = []string{"Keys", "Channels", "Releases", "Rules", "Schemas", "Readers", "Namespaces"}

// A Step is one small unit of work.
type Step struct {
	Name string
	// GrowsWith has the dimensions with which the step's allocated bytes may grow.
	GrowsWith Dimension
}

// Measure runs the work of the step with some index, and records the bytes that the whole process allocates meanwhile.
type Measure func(step int, work func())

// rounds is how often each step runs in each store. The cheapest run counts, which leaves out pools that fill, lists
// that double, and other goroutines.
const rounds = 3

// Check fails a test for each step whose cost grows more than it declares. noise is the number of bytes by which equal
// work may differ, beyond 5 %.
//
// prepare gets each store, and returns a function that runs all steps once. That function is called several times, so
// each round must leave the store fit for the next.
func Check(t *testing.T, steps []Step, noise int64, prepare func(*testing.T, *Store) func(round int, m Measure)) {
	// A collection would empty the pools, and so would a move to another CPU.
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(1 << 30))
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	costsIn := func(name string, wide Dimension, factor int) []int64 {
		costs := make([]int64, len(steps))
		passed := t.Run(name, func(t *testing.T) {
			runRound := prepare(t, start(t, func(d Dimension) int {
				if wide&d != 0 {
					return factor
				}
				return 1
			}))
			for round := range rounds {
				runtime.GC()
				runRound(round, func(step int, work func()) {
					if cost := allocatedBy(work); round == 0 || cost < costs[step] {
						costs[step] = cost
					}
				})
			}
		})
		if !passed {
			t.FailNow()
		}
		return costs
	}
	small, half, wide := costsIn("small", Nothing, 1), costsIn("half", everything, 5), costsIn("wide", everything, 10)
	if !tier.CountsAllocations() {
		return // The race detector has seen each step.
	}
	var alone [][]int64
	for i, name := range dimensionNames {
		alone = append(alone, costsIn(name, 1<<i, 10))
	}
	for i, step := range steps {
		c := stepCosts{small: small[i], half: half[i] - small[i], wide: wide[i] - small[i]}
		for _, costs := range alone {
			c.alone = append(c.alone, costs[i]-small[i])
		}
		t.Logf("%s: %v", step.Name, c)
		for _, fault := range c.faults(step.GrowsWith, noise) {
			t.Errorf("%s %s: %v", step.Name, fault, c)
		}
	}
}

func allocatedBy(work func()) int64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	work()
	runtime.ReadMemStats(&after)
	return int64(after.TotalAlloc - before.TotalAlloc)
}

// stepCosts has the bytes of one step in the small store, and how many more it takes in the others.
type stepCosts struct {
	small int64
	// half and wide are for the stores that have five and ten times as much of everything.
	half, wide int64
	// alone is for the stores that have ten times as much of one dimension.
	alone []int64
}

// faults describes each way in which the costs grow more than a step declares.
func (c stepCosts) faults(growsWith Dimension, noise int64) (faults []string) {
	noise += c.small / 20
	var sum int64
	for i, growth := range c.alone {
		sum += max(growth, 0)
		if growsWith&(1<<i) == 0 && growth > noise {
			faults = append(faults, "grows with "+dimensionNames[i]+", which its row doesn't declare")
		}
	}
	// Linear costs add up. Their growth in the wide store is 9/4 of that in the half one, and a square's is 99/24.
	// The margins are for lists and maps, which grow in steps.
	switch {
	case c.small == 0:
		faults = append(faults, "was not measured")
	case c.wide > sum*5/4+2*noise:
		faults = append(faults, "grows with a product of dimensions")
	case c.wide > c.half*13/4+4*noise:
		faults = append(faults, "grows faster than linearly")
	}
	return faults
}

func (c stepCosts) String() string {
	parts := []string{fmt.Sprintf("%d KiB in the small store", c.small>>10)}
	names := slices.Concat(dimensionNames, []string{"half of all", "all"})
	for i, growth := range slices.Concat(c.alone, []int64{c.half, c.wide}) {
		if growth >= 1<<10 {
			parts = append(parts, fmt.Sprintf("+%d with %s", growth>>10, names[i]))
		}
	}
	return strings.Join(parts, ", ")
}
