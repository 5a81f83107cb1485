//go:build linux

package process

import (
	"bufio"
	"cmp"
	"errors"
	"io"
	"os/exec"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/e2e/history"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// stallWrites is how many writes must succeed while a disk is frozen. It exceeds the number of writes that can
// be in flight at the freeze.
const stallWrites = 200

func TestStalledDisksStopNoWrites(t *testing.T) {
	tier.Long(t)
	rounds := 3
	programs := diskPrograms(ext4)
	programs["fsfreeze"] = "util-linux"
	if !insideOwnMounts(t, programs) {
		return
	}
	d := newDisks(t, ext4, 3)
	c := newClusterOn(t, d)
	c.start()
	c.awaitReady()
	l := startLoad(t, c, requestTimeout)
	var leaders, followers []time.Duration // the longest pauses of writes
	var handovers []time.Duration
	for range rounds {
		for _, leads := range []bool{true, false} {
			l.keyGeneration.Add(1)
			l.awaitWrites(20)
			victim := c.awaitLeader(c.nodes)
			if !leads {
				victim = c.without(victim.name)[0]
			}
			// Avoid the victim. It can't apply entries that it can't save, so its clients would only wait.
			l.use(c.without(victim.name))
			thaw := d.freeze(slices.Index(c.nodes, victim))
			pause := l.measureWritePause()
			if leads {
				handovers = append(handovers, l.awaitNewLeader(victim))
			}
			thaw()
			l.use(c.nodes)
			if leads {
				leaders = append(leaders, pause)
			} else {
				followers = append(followers, pause)
			}
			c.awaitReady()
		}
	}
	l.awaitWrites(20)
	l.finish(t)
	t.Logf("EVIDENCE stalled disks: longest time without an acknowledged write, the leader's disk stalled: %v "+
		"(another led after %v more); a follower's: %v", leaders, handovers, followers)
}

// measureWritePause waits for stallWrites more writes, and returns the longest time without an acknowledgement
// meanwhile.
func (l *load) measureWritePause() time.Duration {
	l.t.Helper()
	moment := l.recorder.now()
	l.awaitWrites(stallWrites)
	return l.recorder.longestPause(moment)
}

// awaitNewLeader waits until another member has replaced the stalled leader, and returns how long that took.
func (l *load) awaitNewLeader(stalled *node) time.Duration {
	l.t.Helper()
	began := l.recorder.now()
	await(l.t, "another member leads", func() error {
		leader, err := l.cluster.leaderOf(l.cluster.nodes)
		if err == nil && leader == stalled {
			err = errors.New("the one with the stalled disk leads")
		}
		return err
	})
	return (l.recorder.now() - began).Round(time.Millisecond)
}

// longestPause returns the longest time since a moment in which no write was
// acknowledged.
func (r *recorder) longestPause(since time.Duration) time.Duration {
	r.mu.Lock()
	defer r.mu.Unlock()
	ended := history.History{Operations: slices.SortedStableFunc(slices.Values(r.history.Operations),
		func(a, b history.Operation) int { return cmp.Compare(a.End, b.End) })}
	return ended.LongestPause(since, r.now()).Length().Round(time.Millisecond)
}

// freeze blocks all writes to a disk until thaw is called. If the test is killed, the disk thaws by itself.
func (d *disks) freeze(disk int) (thaw func()) {
	d.t.Helper()
	// This shell keeps the disk frozen while its standard input is open.
	holder := exec.Command("sh", "-c", `fsfreeze -f "$1" && echo frozen && read -r _; fsfreeze -u "$1"`,
		"sh", d.mounts[disk])
	// In its own process group, the shell survives a Ctrl-C and can still thaw the disk.
	holder.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, err := holder.StdinPipe()
	if err != nil {
		d.t.Fatal(err)
	}
	output, err := holder.StdoutPipe()
	if err != nil {
		d.t.Fatal(err)
	}
	if err := holder.Start(); err != nil {
		d.t.Fatal(err)
	}
	thawed := false
	thaw = func() {
		if thawed {
			return
		}
		thawed = true
		input.Close()
		_, _ = io.Copy(io.Discard, output)
		if err := holder.Wait(); err != nil {
			d.t.Errorf("thaw %s: %v", d.mounts[disk], err)
		}
	}
	d.t.Cleanup(thaw)
	if line, err := bufio.NewReader(output).ReadString('\n'); line != "frozen\n" {
		d.t.Fatalf("freeze %s: %v %s", d.mounts[disk], err, line)
	}
	return thaw
}
