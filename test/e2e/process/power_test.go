//go:build linux

package process

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/e2e/history"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// noSyncNode doesn't sync its writes. It is the control of the power cut tests, which prove nothing unless they
// detect its losses.
var noSyncNode = &overlayBuild{
	name: "node-forgetful",
	edits: []edit{{
		dir: inLog, function: "sync", line: "return syncData(f)", instead: "_ = f; return nil",
	}},
}

func TestPowerCutOnExt4LosesNothing(t *testing.T) {
	tier.CI(t)
	testPowerCuts(t, ext4)
}

func TestPowerCutOnXFSLosesNothing(t *testing.T) {
	tier.Long(t)
	testPowerCuts(t, xfs)
}

func TestPowerCutOnBtrfsLosesNothing(t *testing.T) {
	tier.Long(t)
	testPowerCuts(t, btrfs)
}

// testPowerCuts cuts the power of a cluster whose data is on a file system.
func testPowerCuts(t *testing.T, data fileSystem) {
	rounds := tier.Size(2, 50)
	if !insideOwnMounts(t, diskPrograms(data)) {
		return
	}
	d := newDisks(t, data, 3)
	p := startCutting(t, newClusterOn(t, d, "--snapshot-entries", "500"), d)
	for range rounds {
		if err := p.cut(t); err != nil {
			t.Fatal(err)
		}
	}
	p.load.finish(t)
	if p.counted == 0 {
		t.Error("no counted write was acknowledged before a cut")
	}
	t.Logf("EVIDENCE power cuts with the data on %s: %d cuts of all three members at one instant, %d of %d counted writes lost that were "+
		"acknowledged before; clones took at most %v; %s", data.name, rounds, p.lost,
		p.counted, p.longest, p.load.recorder.summary())
}

func TestPowerCutFindsANodeThatDoesNotSync(t *testing.T) {
	tier.Long(t)
	for _, data := range []fileSystem{ext4, xfs, btrfs} {
		t.Run(data.name, func(t *testing.T) { expectLossWithoutSync(t, data) })
	}
}

func expectLossWithoutSync(t *testing.T, data fileSystem) {
	if !insideOwnMounts(t, diskPrograms(data), noSyncNode) {
		return
	}
	d := newDisks(t, data, 3)
	c := newClusterOn(t, d)
	for _, n := range c.nodes {
		n.program = overlayBinary(t, noSyncNode)
	}
	p := startCutting(t, c, d)
	const tries = 5
	for try := range tries {
		err := p.cut(t)
		if errors.Is(err, errLoss) {
			t.Logf("EVIDENCE power cuts with the data on %s, control without syncs: found at cut %d: %v", data.name, try+1, err)
			return
		}
		if err != nil {
			t.Fatalf("cut %d failed without a proof of a loss: %v", try+1, err)
		}
	}
	t.Errorf("a node that doesn't sync went through %d power cuts on %s without a loss: these tests prove nothing", tries, data.name)
}

// errLoss is the result of a power cut that lost something acknowledged.
var errLoss = errors.New("the power cut lost acknowledged data")

// A powerCutter simulates repeated power cuts of a whole cluster.
type powerCutter struct {
	disks *disks
	load  *load
	// counted is the number of counter writes that were acknowledged before a cut. lost is how many of them were
	// missing afterwards.
	lost, counted int
	// longest is the duration of the slowest clone.
	longest time.Duration
}

// startCutting starts a cluster on disks, and a load.
func startCutting(t *testing.T, c *cluster, d *disks) *powerCutter {
	t.Helper()
	c.start()
	c.awaitReady()
	return &powerCutter{disks: d, load: startLoad(t, c, requestTimeout)}
}

// cut simulates a power cut: it clones the disks under load, and restarts all members from the clones. It
// returns an error if the cluster doesn't recover or has lost writes.
func (p *powerCutter) cut(t *testing.T) error {
	t.Helper()
	l := p.load
	c, counters := l.cluster, startCounters(l)
	for _, n := range c.nodes {
		p.disks.data.requireHolds(t, n.dir)
	}
	l.awaitWrites(100)
	written := l.writeLarge()
	time.Sleep(rand.N(100 * time.Millisecond)) // Any moment will do.
	moment := l.recorder.now()
	p.disks.clone()
	p.longest = max(p.longest, l.recorder.now()-moment)
	each(c.nodes, (*node).kill)
	l.end()
	counters.end()
	written()
	l.recorder.forgetSince(moment)
	p.disks.useClone()
	c.start()
	if err := c.awaitRecovery(); err != nil {
		return err
	}
	lost, counted := counters.lost(t, c.random(), moment)
	p.lost, p.counted = p.lost+lost, p.counted+counted
	if lost > 0 {
		return fmt.Errorf("%w: %d of %d writes", errLoss, lost, counted)
	}
	p.load = l.restart()
	return nil
}

// awaitRecovery waits until all members are ready, and returns an error if one exits or stays unready. Members
// that stay faulty lack entries that no peer can resend, which is an errLoss.
func (c *cluster) awaitRecovery() (err error) {
	faulty := 0
	for deadline := time.Now().Add(waitTimeout); time.Now().Before(deadline); time.Sleep(pollInterval) {
		err, faulty = nil, 0
		for _, n := range c.nodes {
			if ended := n.alive(); ended != nil {
				return ended
			}
			if status, text := n.health("/readyz"); status != 200 {
				err = errors.Join(err, fmt.Errorf("node %s isn't ready: %s", n.name, text))
			}
			if _, metrics := n.health("/metrics"); strings.Contains(metrics, "\nconclave_raft_faulty 1\n") {
				faulty++
			}
		}
		if err == nil || faulty == len(c.nodes) { // If all members are faulty, none can repair the others.
			break
		}
	}
	if err != nil && faulty > 0 {
		return fmt.Errorf("%w: %d of %d members are faulty: %w", errLoss, faulty, len(c.nodes), err)
	}
	return err
}

// forgetSince edits the history as if the clients had also lost power at the given moment. Writes that succeeded
// later get an unknown outcome, and other operations that completed later are dropped.
func (r *recorder) forgetSince(moment time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	kept := r.history.Operations[:0]
	for _, o := range r.history.Operations {
		switch {
		case o.End < moment:
		case o.Outcome == history.Done && o.Kind != history.Get:
			o.Outcome, o.Revision = history.Unknown, 0
		case o.Outcome != history.Unknown:
			continue
		}
		kept = append(kept, o)
	}
	r.history.Operations = kept
}

func TestHistoryCheckAfterPowerCut(t *testing.T) {
	op := func(kind history.Kind, value string, revision uint64, start, end time.Duration) history.Operation {
		return history.Operation{
			Kind:     kind,
			Key:      "k",
			Value:    value,
			Revision: revision,
			Start:    start,
			End:      end,
			Outcome:  history.Done,
		}
	}
	for name, c := range map[string]struct {
		later history.Operation // after a cut at 10
		lost  bool
	}{
		"the write before the cut":            {op(history.Get, "before", 1, 20, 21), false},
		"the write at the cut":                {op(history.Get, "at", 2, 20, 21), false},
		"another write at the same revision":  {op(history.Put, "after", 2, 20, 21), false},
		"nothing":                             {op(history.Get, "", 0, 20, 21), true},
		"another write at a revision of then": {op(history.Put, "after", 1, 20, 21), true},
	} {
		r := newRecorder()
		r.history.Operations = []history.Operation{
			op(history.Put, "before", 1, 1, 2), op(history.Put, "at", 2, 8, 11), op(history.Get, "at", 2, 11, 12),
		}
		r.forgetSince(10)
		r.history.Operations = append(r.history.Operations, c.later)
		if err := r.history.Check(); (err != nil) != c.lost {
			t.Errorf("%s: %v", name, err)
		}
	}
}
