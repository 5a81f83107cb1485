//go:build linux

package process

import (
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// slowDisk is how long each write of a slow node takes at least.
const slowDisk = 50 * time.Millisecond

// slowDiskEnv names the variable that gives a slow node another delay than slowDisk.
const slowDiskEnv = "SLOW_DISK_DELAY"

// slowNode has a slow disk.
var slowNode = &overlayBuild{
	name: "node-slow",
	edits: []edit{{
		dir: inReplica, function: "runStorage", line: "if err := r.options.Storage.Save(w); err != nil {",
		before: "time.Sleep(slowDisk); ",
	}},
	common: `
import (
	"cmp"
	"os"
	"time"
)

var slowDisk, _ = time.ParseDuration(cmp.Or(os.Getenv("` + slowDiskEnv + `"), "` + slowDisk.String() + `"))
`,
}

func TestKilledLeaderIsReplaced(t *testing.T) {
	tier.Long(t)
	testLeaderKills(t, "all disks as they are")
}

func TestKilledLeaderIsReplacedBesideASlowDisk(t *testing.T) {
	tier.Long(t)
	testLeaderKills(t, "one disk slow, "+slowDisk.String()+" a write", slowNode)
}

// testLeaderKills kills the leader repeatedly, and logs how long writes were unavailable. The last members run
// the given overlay builds.
func testLeaderKills(t *testing.T, what string, builds ...*overlayBuild) {
	kills := tier.Size(3, 100)
	c := newCluster(t, 3)
	for i, a := range builds {
		c.nodes[len(c.nodes)-1-i].program = overlayBinary(t, a)
	}
	c.start()
	c.awaitReady()
	l := &load{t: t, cluster: c, recorder: newRecorder(), timeout: requestTimeout}
	var moments []time.Duration
	for range kills {
		// New counters for each kill keep the history of each key short.
		counters := startCounters(l)
		l.awaitWrites(20)
		leader := c.awaitLeader(c.nodes)
		leader.kill()
		moments = append(moments, l.recorder.now())
		l.awaitWrites(20)
		counters.end()
		leader.start()
		leader.awaitReady()
		c.awaitAgreement() // Don't measure the next kill while this member catches up.
	}
	l.finish(t)
	t.Logf("EVIDENCE leader killed, election timeout 150-300 ms, %s: from the kill to the next acknowledged write: %s",
		what, l.recorder.gaps(moments))
}
