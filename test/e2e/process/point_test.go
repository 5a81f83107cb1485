//go:build linux

package process

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// A killPoint is a place in the node where a crash may leave something half done.
type killPoint struct {
	name string
	edit
	// lagging marks points that a member reaches only when it catches up by a snapshot.
	lagging bool
	// conflicting marks points that a member reaches only when a new leader truncates its log.
	conflicting bool
	// forming marks points that the test triggers during a member's first start.
	forming bool
	// rotating is set for the steps of a key rotation.
	rotating bool
	// growing marks the steps in which a large write moves the log from a small segment to a normal one.
	growing bool
}

const (
	inNode    = "internal/node"
	inDisk    = "internal/node/member/disk"
	inReplica = "pkg/raft/replica"
	inLog     = "pkg/raft/badgerlog"
)

// allKillPoints lists the points, roughly in the order in which a member and a write reach them. The process
// dies just before each edit's line.
var allKillPoints = []killPoint{
	{
		name:    "a file of the new directory written, not named",
		forming: true,
		edit:    edit{dir: inLog, function: "replaceFile", line: "return moveFile(path+tempSuffix, path)"},
	},
	{
		name:    "directory there, identity not",
		forming: true,
		edit:    edit{dir: inLog, function: "Format", line: "if err == nil {"},
	},
	{
		name:    "identity there, log not",
		forming: true,
		edit: edit{
			dir:      inLog,
			function: "openSegment",
			line:     "if s.db, err = openDB(options); err != nil && !isSystemError(err) {",
		},
	},
	{
		name:    "first configuration agreed, not saved",
		forming: true,
		edit:    edit{dir: inNode, function: "saveFirstMembership", line: "if err := n.log.Save(write); err != nil {"},
	},
	{
		name:    "first configuration saved, not used",
		forming: true,
		edit:    edit{dir: inNode, function: "saveFirstMembership", line: "return raft.State{"},
	},
	{
		name: "sent, not saved",
		edit: edit{dir: inReplica, function: "runStorage", line: "if err := r.options.Storage.Save(w); err != nil {"},
	},
	{name: "put together, not committed", edit: edit{dir: inLog, function: "append", line: "sync, err := l.commit(b)"}},
	{
		name: "on disk, the watermark behind",
		edit: edit{dir: inLog, function: "append", line: "if err := l.raiseWatermark(); err != nil {"},
	},
	{name: "on disk, the log doesn't know", edit: edit{dir: inLog, function: "append", line: "l.publish(next)"}},
	{
		name: "saved, the loop doesn't know",
		edit: edit{dir: inReplica, function: "runStorage", line: "r.report(Saved{ID: w.ID})"},
	},
	{name: "saved, messages not sent", edit: edit{dir: inReplica, function: "handleSaved", line: "l.send(w.Messages)"}},
	{
		name: "committed, not applied",
		edit: edit{
			dir:      inReplica,
			function: "runStateMachine",
			line:     "results := r.options.StateMachine.Apply(next.apply.Entries)",
		},
	},
	{
		name: "applied, not answered",
		edit: edit{
			dir:      inReplica,
			function: "runStateMachine",
			line:     "r.report(Applied{Work: next.apply, Results: results, Hashes: hashes, Stuck: stuck})",
		},
	},
	{
		name:        "watermark lowered, log not cut",
		conflicting: true,
		edit:        edit{dir: inLog, function: "append", line: "b := l.newBatch()"},
	},
	{
		name:        "log cut, the watermark behind",
		conflicting: true,
		edit:        edit{dir: inLog, function: "append", line: "l.publish(next)"},
	},
	{name: "snapshot file half there", edit: edit{dir: inLog, function: "writeSnapshot", line: "size, err = w.finish()"}},
	{
		name: "snapshot file there, its record not",
		edit: edit{dir: inLog, function: "SaveSnapshot", line: "if err := l.compact(meta, installs); err != nil {"},
	},
	{
		name: "snapshot's record there, old file not removed",
		edit: edit{dir: inLog, function: "SaveSnapshot", line: "l.removeReplaced()"},
	},
	{
		name: "old snapshot without its name, not removed",
		edit: edit{dir: inLog, function: "removeReplaced", line: "l.mu.Unlock()"},
	},
	{
		name:    "snapshot received, not installed",
		lagging: true,
		edit:    edit{dir: inLog, function: "install", line: "meta, err := l.receivedSnapshot(w)"},
	},
	{
		name:    "received snapshot moved, its record not there",
		lagging: true,
		edit:    edit{dir: inLog, function: "install", line: "l.installs++"},
	},
	{
		name:    "installed, not restored",
		lagging: true,
		edit:    edit{dir: inReplica, function: "runStateMachine", line: "size, err := r.restore(*next.apply.Restore)"},
	},
	{
		name:     "watermark half resealed",
		rotating: true,
		edit:     edit{dir: inLog, function: "reseal", line: "if err := f.syncSlots(); err != nil {"},
	},
	{
		name:     "watermark resealed, no new segment",
		rotating: true,
		edit:     edit{dir: inLog, function: "useFirstKey", line: "l.mu.Lock()"},
	},
	{
		name:     "segment labelled, not opened",
		rotating: true,
		edit: edit{
			dir:      inLog,
			function: "openSegment",
			line:     "if s.db, err = openDB(options); err != nil && !isSystemError(err) {",
		},
	},
	{
		name:     "segment opened, not written",
		rotating: true,
		edit:     edit{dir: inLog, function: "beginSegment", line: "if err := s.wal.preallocate(); err != nil {"},
	},
	{name: "rewrite not begun", rotating: true, edit: edit{dir: inLog, function: "BeginRewrite", line: "l.mu.Lock()"}},
	{
		name:     "rewrite's entry committed, no snapshot",
		rotating: true,
		edit:     edit{dir: inDisk, function: "finishRewrite", line: "index, err := running.TakeSnapshot(ctx)"},
	},
	{
		name:     "rewrite's snapshot half there",
		rotating: true,
		edit:     edit{dir: inLog, function: "writeSnapshot", line: "size, err = w.finish()"},
	},
	{
		name:     "rewrite's snapshot there, its record not",
		rotating: true,
		edit:     edit{dir: inLog, function: "SaveSnapshot", line: "if err := l.compact(meta, installs); err != nil {"},
	},
	{
		name:     "rewrite's snapshot taken, log not trimmed",
		rotating: true,
		edit:     edit{dir: inLog, function: "trim", line: "if err := l.trimTo(newest); err != nil {"},
	},
	{
		name:     "log trimmed, old snapshot not removed",
		rotating: true,
		edit:     edit{dir: inLog, function: "trim", line: "l.removeReplaced()"},
	},
	{
		name:     "old snapshot removed, old segments not",
		rotating: true,
		edit:     edit{dir: inLog, function: "trim", line: "return l.maintainSegments()"},
	},
	{
		name:     "old segment without its name, not removed",
		rotating: true,
		edit:     edit{dir: inLog, function: "removeSegmentFiles", line: "return os.RemoveAll(dir + tempSuffix)"},
	},
	{
		name:    "normal segment made, not opened",
		growing: true,
		edit: edit{
			dir:      inLog,
			function: "openSegment",
			line:     "if s.db, err = openDB(options); err != nil && !isSystemError(err) {",
		},
	},
	{
		name:    "normal segment opened, without a head",
		growing: true,
		edit:    edit{dir: inLog, function: "beginSegment", line: "if err := s.wal.preallocate(); err != nil {"},
	},
	{
		name:    "normal segment begun, large write not",
		growing: true,
		edit:    edit{dir: inLog, function: "makeRoomFor", line: "l.mu.Lock()"},
	},
	{
		name:    "small segment closed, not reopened",
		growing: true,
		edit:    edit{dir: inLog, function: "reopen", line: "db, err := openDB(o)"},
	},
}

// pointEnv names the file that arms a killPointNode. The file holds an index into allKillPoints, and the number
// of times to pass that point before dying.
const pointEnv = "CONCLAVE_KILL_POINT_FILE"

// killPointNode is a node that kills itself at the point that its file names.
var killPointNode = newKillPointBuild()

func newKillPointBuild() *overlayBuild {
	a := &overlayBuild{name: "node-mortal", common: `
import (
	"fmt"
	"os"
	"sync/atomic"
	"syscall"
)

var passed atomic.Int64

// dieAt kills the process, as a crash would, when the file says that it is time.
func dieAt(point int) {
	text, err := os.ReadFile(os.Getenv("` + pointEnv + `"))
	if err != nil {
		return
	}
	var where int
	var before int64
	if n, _ := fmt.Sscan(string(text), &where, &before); n != 2 || where != point || passed.Add(1) <= before {
		return
	}
	syscall.Kill(os.Getpid(), syscall.SIGKILL)
	select {}
}
`}
	for i, p := range allKillPoints {
		p.before = fmt.Sprintf("dieAt(%d); ", i)
		if p.conflicting {
			p.before = fmt.Sprintf("if w.TruncateFrom != 0 { dieAt(%d) }; ", i)
		}
		a.edits = append(a.edits, p.edit)
	}
	return a
}

// armKillPoint makes a killPointNode die at a point, after passing it the given number of times.
func (n *node) armKillPoint(point, before int) {
	n.t.Helper()
	// The rename keeps the node from reading a partial file.
	if err := os.WriteFile(n.pointFile()+".new", fmt.Appendln(nil, point, before), 0o600); err != nil {
		n.t.Fatal(err)
	}
	if err := os.Rename(n.pointFile()+".new", n.pointFile()); err != nil {
		n.t.Fatal(err)
	}
}

// disarmKillPoint undoes armKillPoint.
func (n *node) disarmKillPoint() {
	n.t.Helper()
	if err := os.Remove(n.pointFile()); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) pointFile() string { return n.dir + ".point" }

func TestKilledAtNamedPointsLosesNothing(t *testing.T) {
	tier.Long(t)
	passes := tier.Size(1, 5)
	c := newKillPointCluster(t)
	c.start()
	c.awaitReady()
	c.keepLittleHistory()
	l := startLoad(t, c, requestTimeout)
	kills := 0
	for range passes {
		for i, p := range allKillPoints {
			if p.forming || p.rotating || p.growing {
				continue
			}
			leader := c.awaitLeader(c.nodes)
			victims := []*node{c.without(leader.name)[rand.N(2)]}
			if !p.lagging && !p.conflicting {
				// The leader is the second victim, after the first has restarted.
				victims = append(victims, leader)
			}
			for _, victim := range victims {
				l.keyGeneration.Add(1)
				killAt(t, c, l, victim, i)
				kills++
			}
		}
	}
	l.awaitWrites(20)
	l.finish(t)
	t.Logf("EVIDENCE kill -9 at named points: %d kills; %s", kills, l.recorder.summary())
}

func TestKilledWhileItFormsAClusterStillForms(t *testing.T) {
	tier.Long(t)
	for i, p := range allKillPoints {
		// The node passes the first point once for each file, so try its first three passes.
		for before := 0; p.forming && before < 3 && (before == 0 || i == 0); before++ {
			t.Run(fmt.Sprintf("%s/%d", p.name, before), func(t *testing.T) {
				c := newKillPointCluster(t)
				victim := c.random()
				victim.armKillPoint(i, before)
				c.start()
				victim.awaitDeath(p.name)
				victim.disarmKillPoint()
				victim.start()
				c.awaitReady()
				for _, n := range c.nodes {
					c.put(n, "by-"+n.name, "value")
				}
			})
		}
	}
}

// The only member dies, so no peer can make up for a loss.
func TestKilledWhileALargeWriteBeginsASegmentLosesNothing(t *testing.T) {
	tier.Long(t)
	for i, p := range allKillPoints {
		if !p.growing {
			continue
		}
		t.Run(p.name, func(t *testing.T) {
			c := newCluster(t, 1)
			n, large := c.nodes[0], noise(i, 1<<20)
			n.program, n.env = overlayBinary(t, killPointNode), []string{pointEnv + "=" + n.pointFile()}
			c.start()
			c.awaitReady()
			c.awaitPut(n, "small", "before")
			n.armKillPoint(i, 0)
			acknowledged := succeeded(c.do(n, request{method: http.MethodPut, key: "large", value: large, timeout: waitTimeout}))
			n.awaitDeath(p.name)
			n.disarmKillPoint()
			n.start()
			n.awaitReady()
			got := c.doWithRetries(n, request{method: http.MethodGet, key: "large"})
			if c.localRead(n, "small").value != "before" ||
				(got.value != large && (acknowledged || got.status != http.StatusNotFound)) {
				t.Errorf("a write is lost; the large one was acknowledged: %t, and reads %.100s", acknowledged, got)
			}
			c.awaitPut(n, "large", large)
		})
	}
}

// newKillPointCluster configures a cluster of three nodes that run killPointNode.
func newKillPointCluster(t *testing.T) *cluster {
	t.Helper()
	c := newCluster(t, 3, "--snapshot-entries", "100")
	for _, n := range c.nodes {
		n.program = overlayBinary(t, killPointNode)
		n.env = []string{pointEnv + "=" + n.pointFile()}
	}
	return c
}

// keepLittleHistory makes the store drop all but the newest revisions. Otherwise its snapshots would grow, and
// larger snapshots are taken less often.
func (c *cluster) keepLittleHistory() {
	c.t.Helper()
	settings := strings.NewReader(`{"historyAgeMillis":1,"historyRevisions":100}`)
	sent, err := http.NewRequestWithContext(c.t.Context(), http.MethodPut,
		"http://"+c.nodes[0].http+"/v1/settings", settings)
	if err != nil {
		c.t.Fatal(err)
	}
	sent.Header.Set("Content-Type", "application/json")
	reply, err := c.http.Do(sent)
	if err != nil {
		c.t.Fatal(err)
	}
	reply.Body.Close()
	if reply.StatusCode/100 != 2 {
		c.t.Fatalf("PUT /v1/settings is answered with %s", reply.Status)
	}
}

// killAt lets a member die at a point while the others go on, and brings it back.
func killAt(t *testing.T, c *cluster, l *load, victim *node, point int) {
	t.Helper()
	p := allKillPoints[point]
	l.awaitWrites(5)
	if p.conflicting {
		victim = killDuringTruncation(c, point)
	} else if p.lagging {
		victim.kill()
		// After two snapshots, the others have compacted the entries that the victim lacks.
		l.awaitWrites(250)
		victim.armKillPoint(point, 0)
		victim.start()
	} else {
		victim.armKillPoint(point, rand.N(3))
	}
	victim.awaitDeath(p.name)
	victim.disarmKillPoint()
	l.awaitWrites(1) // The others go on without it.
	victim.start()
	victim.awaitReady()
}

// killDuringTruncation returns a former leader that died at a point while it truncated its log. It may need
// several tries, because the others may have its last entries too, or may send it a snapshot.
func killDuringTruncation(c *cluster, point int) *node {
	c.t.Helper()
	for range 10 {
		victim := killLeaderWithUncommitted(c)
		victim.armKillPoint(point, 0)
		others := c.without(victim.name)
		target := c.awaitLeader(others).metric(c.t, "conclave_raft_last_index") + 1
		victim.start()
		died := false
		await(c.t, "node "+victim.name+" dies or catches up", func() error {
			if died = victim.alive() != nil; died {
				return nil
			}
			_, metrics := victim.health("/metrics")
			_, line, _ := strings.Cut(metrics, "\nconclave_raft_applied_index ")
			var applied float64
			if fmt.Sscan(line, &applied); applied < target {
				return fmt.Errorf("it has applied %v of %v", applied, target)
			}
			return nil
		})
		if died {
			return victim
		}
		victim.disarmKillPoint()
	}
	c.t.Fatal("in 10 tries, no deposed leader had its log cut")
	return nil
}

// killLeaderWithUncommitted kills and returns a leader that has uncommitted entries. It waits until the other
// members have elected a new leader.
func killLeaderWithUncommitted(c *cluster) *node {
	c.t.Helper()
	for range 20 {
		leader := c.awaitLeader(c.nodes)
		others := c.without(leader.name)
		each(others, (*node).kill)
		// The leader appends writes until it notices the loss. If it appends none, the loop retries.
		time.Sleep(20 * time.Millisecond)
		last, committed := leader.metric(c.t, "conclave_raft_last_index"), leader.metric(c.t, "conclave_raft_commit_index")
		leader.kill()
		each(others, (*node).start)
		c.awaitLeader(others)
		if last > committed {
			return leader
		}
		leader.start()
		leader.awaitReady()
	}
	c.t.Fatal("no leader took a write that it could not commit")
	return nil
}

// awaitDeath waits until a killPointNode has killed itself.
func (n *node) awaitDeath(where string) {
	n.t.Helper()
	if err := n.wait(); err == nil || !strings.Contains(err.Error(), "killed") {
		n.t.Fatalf("node %s, to be killed at %q, ended with %v\n%s", n.name, where, err, n.logTail())
	}
}
