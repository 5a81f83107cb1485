package fleet_test

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
	"github.com/conclave-dev/conclave/test/sim/fleet"
)

var (
	seeds = flag.Uint64("seeds", 0, "how many seeds TestSeeds plays (default: as many as the tier asks for)")
	first = flag.Uint64("first", 1, "the first of them")
	seed  = flag.Uint64("seed", 0, "play only this seed, and print its events")
	stop  = flag.Bool("stop-at-first-failure", false, "don't play the remaining seeds")
	slow  = flag.Bool("slow-pods", false, "simulate fleet.SlowPods, with which some seeds break a promise")
)

const replayCommand = "go test ./test/sim/fleet -run TestSeeds"

func TestSeeds(t *testing.T) {
	pods := fleet.QuickPods
	replay := replayCommand
	if *slow {
		pods = fleet.SlowPods
		replay += " -slow-pods"
	}
	if *seed != 0 {
		report := fleet.Run(*seed, pods, os.Stdout)
		t.Logf("%+v", report.Outcome)
		if report.Failure != "" {
			t.Fatal(report.Failure)
		}
		return
	}
	playSeeds(t, cmp.Or(*seeds, tier.ShortSize(60, tier.Size[uint64](rateSeeds, 20000))), pods, replay)
}

// rateSeeds is the smallest number of seeds for which checkRates checks a rate.
const rateSeeds = 300

// TestRatesOfOutcomes checks the rates, for which the short form of TestSeeds plays too few seeds.
func TestRatesOfOutcomes(t *testing.T) {
	tier.CI(t)
	playSeeds(t, rateSeeds, fleet.QuickPods, replayCommand)
}

// playSeeds plays count seeds. replay is the command that a failure prints.
func playSeeds(t *testing.T, count uint64, pods fleet.Pods, replay string) {
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // A run keeps little, so the default collects all the time.
	all := outcomes{}
	var luckyBaselines []uint64
	for seed := *first; seed < *first+count; seed++ {
		report := fleet.Run(seed, pods, nil)
		all[report.Outcome] = append(all[report.Outcome], seed)
		if report.LuckyBaseline && report.Failure == "" {
			luckyBaselines = append(luckyBaselines, seed)
		}
		if report.Failure != "" {
			t.Errorf("FAILED seed=%d: %s\nreplay: %s -seed %[1]d", seed, report.Failure, replay)
			if *stop {
				return
			}
		}
	}
	t.Log("outcomes, with their first seeds:\n" + all.String())
	t.Logf("%d seeds had a lucky baseline workload: %v",
		len(luckyBaselines), luckyBaselines[:min(len(luckyBaselines), 10)])
	checkRates(t, all, count)
}

// TestRareSeeds runs seeds beyond the usual range, each of which exercises a rule that the usual seeds miss.
func TestRareSeeds(t *testing.T) {
	for seed, description := range map[uint64]string{
		2326:  "the update begins in a baseline exit's back-off",
		2718:  "a sidecar crashes during a rescue",
		2782:  "a worker loses its password in a long back-off",
		3108:  "a baseline exit keeps all pods unready",
		4193:  "failed pods use the capacity that their fix needs",
		5270:  "a retry waits for replicas",
		9398:  "a bad change takes down the only reader beside an unhealthy one",
		10468: "a trial finds room, and loses it",
		13741: "a trial keeps failing beside an unhealthy pod",
		16615: "an outage strikes a reader on both releases",
		17161: "an export without a trial waits for an unhealthy reader",
		18333: "an outage ends during its retry, and another follows",
		6703:  "a worker flaps while the operator is down",
		10260: "a workload without a trial returns to a revoked password",
		11358: "a document's readers have exited, and are in a back-off",
		20465: "a trial that never worked halts a rollout",
		22424: "a retry begins while the failed document has no ready pod",
		24541: "a sidecar withdraws a rescue",
		32194: "the only reader hangs on both releases",
		39670: "a retry begins during the way back",
	} {
		if failure := fleet.Run(seed, fleet.PlainPods, nil).Failure; failure != "" {
			t.Errorf("seed %d, in which %s: %s", seed, description, failure)
		}
	}
}

// TestRareSeedsWithStartStages is TestRareSeeds for pods with init containers, readiness gates and minReadySeconds.
func TestRareSeedsWithStartStages(t *testing.T) {
	for seed, description := range map[uint64]string{
		4167:   "a waived trial finds room, and fails like the stable content",
		500335: "an export without a trial waits for an unhealthy reader in the only step",
		700984: "an unhealthy suspect is replaced just after an election",
		709213: "a trial pod crashes just after its start, while the operator is down",
		717603: "the next commit comes while the only old pod stops",
		914367: "a trial without room loses its offer, and gets it back",
		919592: "a workload without room scales to zero and back",
		921016: "a retry begins just as a workload without a trial fails on the stable content",
		924028: "a trial pod is ready twice, each time for less than 10 s",
		928567: "a retry begins while a Recreate workload starts on the stable content",
	} {
		if failure := fleet.Run(seed, fleet.QuickPods, nil).Failure; failure != "" {
			t.Errorf("seed %d, in which %s: %s", seed, description, failure)
		}
	}
}

// checkRates checks that the exemptions from the promises stay rare.
func checkRates(t *testing.T, all outcomes, played uint64) {
	for _, rate := range []struct {
		family      fleet.Family
		keys        fleet.Keys
		end         fleet.End
		least, most float64
		// seeds is how many it takes to measure the rate.
		seeds uint64
	}{
		{fleet.MixedFleet, fleet.GoodKeys, fleet.Completed, 90, 100, 300},
		{fleet.MixedFleet, fleet.BadKeys, fleet.Withdrawn, 80, 100, 300},
		{fleet.DemandingWorkload, fleet.GoodKeys, fleet.Completed, 70, 100, 300},
		{fleet.DemandingWorkload, fleet.BadKeys, fleet.Withdrawn, 70, 100, 300},
		{fleet.MixedFleet, fleet.GoodKeys, fleet.Withdrawn, 0, 1, 20000},
		// Nearly all of these had no reader that could try them.
		{fleet.MixedFleet, fleet.BadKeys, fleet.Completed, 0, 1.2, 20000},
	} {
		percent := all.percent(rate.family, rate.keys, rate.end)
		text := fmt.Sprintf("%s, %s keys: %.2f %% %s", rate.family, rate.keys, percent, rate.end)
		t.Log(text)
		if played >= rate.seeds && (percent < rate.least || percent > rate.most) {
			t.Errorf("%s, want %v to %v %%", text, rate.least, rate.most)
		}
	}
}

// outcomes has the seeds that ended in each way.
type outcomes map[fleet.Outcome][]uint64

// percent returns the share of one end.
func (all outcomes) percent(family fleet.Family, keys fleet.Keys, end fleet.End) float64 {
	part, whole := 0, 0
	for o, seeds := range all {
		if o.Family != family || o.Keys != keys {
			continue
		}
		whole += len(seeds)
		if o.End == end {
			part += len(seeds)
		}
	}
	return 100 * float64(part) / float64(max(whole, 1))
}

func (all outcomes) String() string {
	var lines []string
	for o, seeds := range all {
		lines = append(lines, fmt.Sprintf("%-18s %-17s %-9s %-36s %5d %v",
			o.Family, o.Keys, o.End, o.Cause, len(seeds), seeds[:min(len(seeds), 3)]))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func TestASeedRepeats(t *testing.T) {
	for seed := range uint64(20) {
		var once, again strings.Builder
		fleet.Run(seed, fleet.SlowPods, &once)
		fleet.Run(seed, fleet.SlowPods, &again)
		if once.String() != again.String() {
			t.Errorf("seed %d gave other events the second time", seed)
		}
	}
}
