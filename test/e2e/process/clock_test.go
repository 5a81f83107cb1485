//go:build linux

package process

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/e2e/history"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// clockEnv names the file that holds the offset of a steppedClockNode's wall clock, in seconds.
const clockEnv = "CONCLAVE_CLOCK_FILE"

// steppedClockNode is a node whose wall clock has an adjustable offset. The edit is in Go's own time.Now, so it
// affects every linked package. The monotonic clock is unchanged, as when an admin sets the machine's clock.
var steppedClockNode = &overlayBuild{
	name: "node-stepped",
	edits: []edit{
		{dir: "std:time", function: "Now", line: "sec, nsec, mono := runtimeNow()", after: "; sec += wallStep.Load()"},
	},
	common: `
import (
	"sync/atomic"
	"syscall"
)

var wallStep atomic.Int64

func init() {
	if path, ok := syscall.Getenv("` + clockEnv + `"); ok {
		go followStep(path)
	}
}

// followStep sets wallStep to what the file says, for ever.
func followStep(path string) {
	for ; ; Sleep(10 * Millisecond) {
		fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
		if err != nil {
			continue
		}
		var text [32]byte
		n, _ := syscall.Read(fd, text[:])
		syscall.Close(fd)
		var step, sign int64 = 0, 1
		for _, c := range text[:max(n, 0)] {
			switch {
			case c == '-':
				sign = -1
			case c >= '0' && c <= '9':
				step = step*10 + int64(c-'0')
			}
		}
		wallStep.Store(sign * step)
	}
}
`,
}

func (n *node) clockFile() string { return n.dir + ".clock" }

// stepClock sets the offset of a steppedClockNode's wall clock, and waits until the node's Date header shows it.
func (n *node) stepClock(step time.Duration) {
	n.t.Helper()
	path := n.clockFile()
	if err := os.WriteFile(path+".new", fmt.Append(nil, int64(step.Seconds())), 0o600); err != nil {
		n.t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		n.t.Fatal(err)
	}
	await(n.t, fmt.Sprintf("the clock of node %s is off by %v", n.name, step), func() error {
		reply, err := statusClient.Get("http://" + n.ops + "/healthz")
		if err != nil {
			return err
		}
		reply.Body.Close()
		nodeTime, err := http.ParseTime(reply.Header.Get("Date"))
		if off := time.Until(nodeTime); err == nil && (off-step).Abs() > time.Minute {
			err = fmt.Errorf("it is off by %v", off)
		}
		return err
	})
}

// The timeouts of TestClockStepsChangeNothing are far above the pauses of a busy
// machine, and far below a step. So only a step can cause an election.
const (
	steppedHeartbeat   = 500 * time.Millisecond
	steppedElectionMin = 5 * time.Second
	steppedElectionMax = 6 * time.Second
)

// TestClockStepsChangeNothing steps the wall clocks of the leader and of a follower by an
// hour, with and without load. No member may campaign, and no write may fail. A killed
// leader must still be replaced.
func TestClockStepsChangeNothing(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, 3, "--snapshot-entries", "200", "--heartbeat-interval", steppedHeartbeat.String(),
		"--election-timeout-min", steppedElectionMin.String(), "--election-timeout-max", steppedElectionMax.String())
	for _, n := range c.nodes {
		n.program = overlayBinary(t, steppedClockNode)
		n.env = []string{clockEnv + "=" + n.clockFile()}
	}
	c.start()
	c.awaitReady()
	for _, n := range c.nodes { // Each member knows the leader.
		c.awaitPut(n, "probe", "value")
	}
	leader := c.awaitLeader(c.nodes)
	follower := c.without(leader.name)[0]
	before := c.electionState()

	l := startLoad(t, c, waitTimeout)
	moment := l.recorder.now()
	for _, step := range []time.Duration{time.Hour, -time.Hour, 0} {
		for _, n := range []*node{leader, follower} {
			l.keyGeneration.Add(1)
			n.stepClock(step)
			l.awaitWrites(50)
		}
	}
	pause := l.recorder.longestPause(moment)
	l.end()
	if failed := l.recorder.failedWrites(); failed > 0 {
		t.Errorf("%d writes were rejected or have an unknown outcome", failed)
	}

	// Without load, no write resets the followers' election timers.
	c.stepIdleClock(leader, -time.Hour)
	c.stepIdleClock(follower, time.Hour)
	time.Sleep(steppedElectionMax + 2*steppedHeartbeat)
	if after := c.electionState(); after != before {
		t.Errorf("before the steps:\n%safter them:\n%s", before, after)
	}

	// Followers whose clocks went back still notice that the leader is gone.
	l = l.restart()
	for _, n := range c.nodes {
		n.stepClock(-time.Hour)
	}
	c.killAndRestart(leader, func() { c.awaitLeader(c.without(leader.name)) })
	for _, n := range c.nodes { // A member starts with a wrong clock as well.
		n.stop()
		n.start()
		n.awaitReady()
	}
	l.awaitWrites(20)
	l.finish(t)
	t.Logf("EVIDENCE clock steps of an hour: no election and no failed write; longest time without an acknowledged write %v", pause)
}

// electionState describes each member's leader and term, and how often it has campaigned.
func (c *cluster) electionState() string {
	c.t.Helper()
	var state strings.Builder
	for _, n := range c.nodes {
		view, err := c.view(n)
		mustSucceed(c.t, err)
		fmt.Fprintf(&state, "%s follows %q in term %d, and has started %v pre-votes\n",
			n.name, view.Leader, view.Term, n.metric(c.t, "conclave_raft_pre_votes_total"))
	}
	return state.String()
}

// stepIdleClock steps a member's clock between a linear and a local read. The linear read
// confirms the leader, so the local one can't be older than that.
func (c *cluster) stepIdleClock(n *node, step time.Duration) {
	c.t.Helper()
	began := time.Now()
	if a := c.doWithRetries(n, request{method: http.MethodGet, key: "probe"}); a.value != "value" {
		c.t.Fatalf("a linear read at node %s: %v", n.name, a)
	}
	n.stepClock(step)
	a := c.localRead(n, "probe")
	oldest := time.Since(began) + time.Millisecond // The age has whole milliseconds.
	if a.value != "value" || a.age < 0 || a.age > oldest {
		c.t.Errorf("after a step of %v, a local read at node %s has the age %v, want at most %v: %v",
			step, n.name, a.age, oldest, a)
	}
}

// failedWrites counts the writes that were rejected or have an unknown outcome.
func (r *recorder) failedWrites() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	failed := r.rejected
	for _, o := range r.history.Operations {
		if o.Outcome == history.Unknown {
			failed++
		}
	}
	return failed
}
