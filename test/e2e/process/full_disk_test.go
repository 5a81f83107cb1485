//go:build linux

package process

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclave-dev/conclave/test/e2e/history"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const (
	// smallDiskBytes is the size of a member's file system. A member refuses writes when a few hundred MiB are
	// left.
	smallDiskBytes = 768 << 20
	// fillStep is the space that one step takes. fillDelay is the time that the member then gets to notice it.
	fillStep  = 32 << 20
	fillDelay = 150 * time.Millisecond
)

// A smallDisk is a tmpfs that holds one member's data, and a ballast file that uses up the free space.
type smallDisk struct {
	t       testing.TB
	dir     string
	ballast *os.File
	size    int64
}

// newSmallDisk mounts an empty smallDisk. The test must run in its own mount namespace.
func newSmallDisk(t testing.TB) *smallDisk {
	t.Helper()
	k := &smallDisk{t: t, dir: t.TempDir()}
	run(t, "mount", "-t", "tmpfs", "-o", fmt.Sprintf("size=%d", smallDiskBytes), "conclave-e2e", k.dir)
	t.Cleanup(func() { run(t, "umount", k.dir) })
	var err error
	if k.ballast, err = os.Create(filepath.Join(k.dir, "ballast")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { k.ballast.Close() })
	return k
}

// fill grows the ballast by fillStep, and reports whether there was enough space.
func (k *smallDisk) fill() bool {
	k.t.Helper()
	err := syscall.Fallocate(int(k.ballast.Fd()), 0, k.size, fillStep)
	if err == nil {
		k.size += fillStep
		return true
	}
	if !errors.Is(err, syscall.ENOSPC) {
		k.t.Errorf("grow the ballast: %v", err)
	}
	return false
}

// fillCompletely grows the ballast until no space is left.
func (k *smallDisk) fillCompletely() {
	k.t.Helper()
	for k.fill() {
	}
	for page := make([]byte, 4<<10); ; k.size += int64(len(page)) {
		if _, err := k.ballast.WriteAt(page, k.size); errors.Is(err, syscall.ENOSPC) {
			return
		} else if err != nil {
			k.t.Fatal(err)
		}
	}
}

// empty frees the ballast's space.
func (k *smallDisk) empty() {
	k.t.Helper()
	if k.size = 0; k.ballast.Truncate(0) != nil {
		k.t.Fatal("truncating the ballast failed")
	}
}

// TestFullDisksRefuseWritesAndRecover completely fills a follower's disk, then the leader's disk, then all
// disks.
func TestFullDisksRefuseWritesAndRecover(t *testing.T) {
	tier.Long(t)
	if !insideOwnMounts(t, map[string]string{"mount": "mount", "umount": "mount"}) {
		return
	}
	f := &fullDiskFixture{t: t, disks: map[*node]*smallDisk{}}
	f.cluster = newCluster(t, 3, "--snapshot-entries", "1000")
	for _, n := range f.cluster.nodes {
		k := newSmallDisk(t)
		f.disks[n] = k
		n.moveDataTo(k.dir)
	}
	// Kill the nodes before their disks are unmounted.
	t.Cleanup(func() { each(f.cluster.nodes, (*node).discard) })
	f.cluster.start()
	f.cluster.awaitReady()
	f.cluster.put(f.cluster.nodes[0], "kept", "value")
	f.load = startLoad(t, f.cluster, requestTimeout)
	f.load.awaitWrites(50)
	f.checkFullFollower(f.cluster.without(f.cluster.awaitLeader(f.cluster.nodes).name)[0])
	f.checkFullLeader()
	f.checkAllFull()
	f.load.use(f.cluster.nodes)
	f.load.awaitWrites(50)
	f.load.finish(t)
	t.Logf("EVIDENCE full disks: %s%s", f.summary, f.load.recorder.summary())
}

// fullDiskFixture is a cluster under load whose disks can be filled.
type fullDiskFixture struct {
	t       *testing.T
	cluster *cluster
	disks   map[*node]*smallDisk
	load    *load
	summary string
}

func (f *fullDiskFixture) logResult(format string, args ...any) {
	f.summary += fmt.Sprintf(format, args...) + "; "
	f.t.Logf(format, args...)
}

// checkFullFollower fills a follower's disk. The follower must keep running, and writes must continue.
func (f *fullDiskFixture) checkFullFollower(n *node) {
	f.t.Helper()
	f.load.keyGeneration.Add(1)
	f.load.use(f.cluster.without(n.name))
	f.disks[n].fillCompletely()
	moment := f.load.recorder.now()
	f.load.awaitWrites(300)
	f.logResult("a follower full: longest time without an acknowledged write %v", f.load.recorder.longestPause(moment))
	f.expectLocalRead(n)
	f.disks[n].empty()
	f.awaitRecovery(n)
}

// checkFullLeader fills the leader's disk. Another member must take over, and writes must resume.
func (f *fullDiskFixture) checkFullLeader() {
	f.t.Helper()
	f.load.keyGeneration.Add(1)
	leader := f.cluster.awaitLeader(f.cluster.nodes)
	f.load.use(f.cluster.without(leader.name))
	moment := f.load.recorder.now()
	f.disks[leader].fillCompletely()
	await(f.t, "another member leads", func() error {
		next, err := f.cluster.leaderOf(f.cluster.nodes)
		if err == nil && next == leader {
			err = errors.New("the full one leads")
		}
		return err
	})
	f.load.awaitWrites(300)
	f.logResult("the leader full: longest time without an acknowledged write %v", f.load.recorder.longestPause(moment))
	f.expectLocalRead(leader)
	f.disks[leader].empty()
	f.awaitRecovery(leader)
}

// checkAllFull fills all disks in steps. The members must first refuse puts and then also deletes, and must
// still serve reads.
func (f *fullDiskFixture) checkAllFull() {
	f.t.Helper()
	c := f.cluster
	f.load.keyGeneration.Add(1)
	f.load.use(c.nodes)
	c.awaitPut(c.nodes[0], "to-delete", "value")
	keyed := request{method: http.MethodPut, key: "keyed", value: "1", idempotency: "one", timeout: waitTimeout}
	first := c.do(c.nodes[0], keyed)
	steps := f.fillUntil("a put is refused", func(n *node) bool {
		return f.refused(n, history.Operation{
			Kind: history.Put, Key: "more", Value: fmt.Sprint("more ", time.Now().UnixNano()),
		})
	})
	f.expectReads()
	if a := c.do(c.nodes[1],
		request{method: http.MethodDelete, key: "to-delete", timeout: waitTimeout}); a.status != http.StatusNoContent {
		f.t.Errorf("a delete, where puts are refused: %v", a)
	}
	more := f.fillUntil("a delete is refused", func(n *node) bool {
		return f.refused(n, history.Operation{Kind: history.Delete, Key: "never-written"})
	})
	f.logResult("all full: puts refused with 507 after %d MiB, deletes after %d MiB of %d",
		steps*fillStep>>20, (steps+more)*fillStep>>20, smallDiskBytes>>20)
	for _, n := range c.nodes {
		f.disks[n].fillCompletely()
	}
	f.logResult("then %s", f.describeLeaders())
	time.Sleep(manyElections) // Give background writes time to hit the full disk.
	f.expectReads()
	// A follower that lacks entries is stale, and sends every writer to another member.
	if got := c.do(c.awaitLeader(c.nodes), keyed); got.status != http.StatusCreated || got.etag != first.etag {
		f.t.Errorf("the retry of an applied write at the leader: got %v, want %v", got, first)
	}
	for _, n := range c.nodes {
		f.disks[n].empty()
	}
	for _, n := range c.nodes {
		c.awaitPut(n, "room-again", "by "+n.name)
	}
}

// fillUntil fills all disks in steps until refused is true for each member, and returns the number of steps. The
// disks fill up together, so a full leader's successor turns out to be full too.
func (f *fullDiskFixture) fillUntil(what string, refused func(*node) bool) (steps int) {
	f.t.Helper()
	for ; ; steps++ {
		all := true
		for _, n := range f.cluster.nodes {
			all = refused(n) && all
		}
		if all {
			return steps
		}
		var step errgroup.Group
		for _, n := range f.cluster.nodes {
			step.Go(func() error {
				if !f.disks[n].fill() {
					return fmt.Errorf("the disk of node %s is full before %s", n.name, what)
				}
				return nil
			})
		}
		if err := step.Wait(); err != nil {
			f.t.Fatal(err)
		}
		time.Sleep(fillDelay)
	}
}

// refused sends an operation, and reports whether it was rejected with disk_full.
func (f *fullDiskFixture) refused(n *node, o history.Operation) bool {
	f.t.Helper()
	a := f.cluster.do(n, requestFor(o, waitTimeout))
	switch {
	case (a.status < 300 && a.status != 0) || a.status == http.StatusNotFound:
		return false
	case a.status == http.StatusInsufficientStorage && a.problem.Code == "disk_full" && a.problem.Outcome == "rejected":
		return true
	default:
		f.t.Fatalf("%s at node %s, whose disk fills up: %v", o.Kind, n.name, a)
		return false
	}
}

// expectReads expects every member to serve local and linearizable reads. A majority has all
// committed entries. A member whose disk filled up before it got them forwards the read.
func (f *fullDiskFixture) expectReads() {
	f.t.Helper()
	for _, n := range f.cluster.nodes {
		if got := f.cluster.read(n, "kept"); got.value != "value" {
			f.t.Errorf("a read at node %s, whose disk is full: got %v, want the value; %s", n.name, got, f.describeLeaders())
		}
		f.expectLocalRead(n)
	}
}

// describeLeaders lists each member's leader and term.
func (f *fullDiskFixture) describeLeaders() string {
	var all []string
	for _, n := range f.cluster.nodes {
		view, err := f.cluster.view(n)
		if err != nil {
			all = append(all, err.Error())
			continue
		}
		all = append(all, fmt.Sprintf("%s follows %q in term %d", n.name, view.Leader, view.Term))
	}
	return strings.Join(all, ", ")
}

// expectLocalRead requires that a member with a full disk still runs and serves a local read.
func (f *fullDiskFixture) expectLocalRead(n *node) {
	f.t.Helper()
	if err := n.alive(); err != nil {
		f.t.Fatal(err)
	}
	if a := f.cluster.localRead(n, "kept"); a.value != "value" {
		f.t.Errorf("a local read at node %s, whose disk is full: %v", n.name, a)
	}
}

// awaitRecovery waits until a member serves a linearizable read itself, accepts a write and is ready. The read
// alone isn't enough: a stale member rejects writes until its staleness monitor next runs.
func (f *fullDiskFixture) awaitRecovery(n *node) {
	f.t.Helper()
	f.cluster.awaitOwnRead(n, "kept", "value")
	f.cluster.awaitPut(n, "recovered", "by "+n.name)
	n.awaitReady()
}
