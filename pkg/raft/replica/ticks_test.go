package replica_test

import (
	"reflect"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// In any state that a random schedule reaches, the ticks that an idle loop sleeps through do nothing.
func TestQuietTicksCauseNoWork(t *testing.T) {
	sleeps := map[raft.Role]int{}
	for seed := range uint64(24) {
		w := newWorld(t, seed, []int{1, 3, 3, 5}[seed%4])
		w.changing = seed%3 == 0
		w.narrow = seed%5 == 0
		for range 400 {
			for range 10 {
				w.step()
			}
			if w.random.IntN(2) == 0 {
				w.cancelAll()
				w.finishPendingWork()
			}
			n := w.nodes[w.random.IntN(len(w.nodes))]
			if n.loop != nil && w.sleepQuietly(n) {
				sleeps[n.loop.Status().Role]++
			}
		}
	}
	if sleeps[raft.Leader] < 100 || sleeps[raft.Follower] < 100 {
		t.Errorf("the sleeps by role are %v, want at least 100 of leaders and of followers", sleeps)
	}
}

// finishPendingWork runs the disks, the state machines and the network for a few rounds, without ticks.
func (w *world) finishPendingWork() {
	for range 5 {
		for _, n := range w.nodes {
			if n.loop != nil {
				w.save(n)
				w.applyAll(n)
				w.performEffects(n)
			}
		}
		for range len(w.wire) {
			w.deliver(0, false)
		}
	}
}

// sleepQuietly delivers the ticks before the one that QuietTicks names, and requires that they have no effect. It
// reports whether there were any.
func (w *world) sleepQuietly(n *member) bool {
	w.performEffects(n)
	w.performEffects(n) // The first call may have reported a finished snapshot.
	quiet := n.loop.QuietTicks()
	before := n.loop.Status()
	for tick := 1; tick < quiet; tick++ {
		n.loop.Handle(replica.Tick{})
		effects, err := n.loop.Effects()
		must(w.t, err)
		if !reflect.ValueOf(effects).IsZero() {
			w.t.Fatalf("tick %d of %d quiet ticks of %s has the effects %+v, want none", tick, quiet, n.id, effects)
		}
		after := n.loop.Status()
		if after.Role != before.Role || after.Leader != before.Leader || len(after.Followers) != len(before.Followers) {
			w.t.Fatalf("tick %d of %d quiet ticks changed the status from %+v to %+v", tick, quiet, before, after)
		}
	}
	return quiet > 1
}

// The timing of an idleCluster, in ticks of 10 ms.
const (
	tickInterval     = 10 * time.Millisecond
	heartbeatTicks   = 10
	electionTicksMin = 100
	electionTicksMax = 200
)

// An idleCluster is a cluster of three on virtual time that has no work left.
type idleCluster struct {
	*testCluster
	// leading and following are the positions of the leader and of one follower.
	leading, following int
	// passes counts the passes of each member's loop.
	passes [3]atomic.Int64
	// pauses holds the time for which each member's next pass stops its loop.
	pauses [3]atomic.Int64
}

func startIdleCluster(t *testing.T) *idleCluster {
	c := &idleCluster{}
	c.testCluster = startCluster(t, 3, func(o *replica.Options) {
		o.Core.HeartbeatTicks = heartbeatTicks
		o.Core.ElectionTicksMin = electionTicksMin
		o.Core.ElectionTicksMax = electionTicksMax
		position := o.Core.ID - 1
		o.Now = func() time.Time { // Each pass reads this clock once.
			c.passes[position].Add(1)
			time.Sleep(time.Duration(c.pauses[position].Swap(0)))
			return time.Now()
		}
	})
	t.Cleanup(func() { c.close() })
	c.leading = c.leader()
	c.following = (c.leading + 1) % 3
	// Half a tick keeps the test's own steps from racing with ticks.
	time.Sleep(3*time.Second + tickInterval/2)
	return c
}

func (c *idleCluster) statusOf(position int) raft.Status {
	c.t.Helper()
	status, err := c.replicas[position].Status(c.t.Context())
	must(c.t, err)
	return status
}

// recordSends drops the messages that lose selects. It returns a function that lists when messages of a kind were
// sent to a member.
func (c *idleCluster) recordSends(kind raft.MessageKind, to int, lose func(*raft.Message) bool) func() []time.Time {
	var mu sync.Mutex
	var times []time.Time
	c.network.setLose(func(m *raft.Message) bool {
		mu.Lock()
		defer mu.Unlock()
		if m.Kind == kind && m.To == raft.MemberID(to+1) {
			times = append(times, time.Now())
		}
		return lose(m)
	})
	return func() []time.Time {
		mu.Lock()
		defer mu.Unlock()
		return times
	}
}

func loseNothing(*raft.Message) bool    { return false }
func loseEverything(*raft.Message) bool { return true }

func TestIdleLoopRunsOnlyForHeartbeats(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startIdleCluster(t)
		heartbeats := c.recordSends(raft.KindHeartbeat, c.following, loseNothing)
		c.passes[c.leading].Store(0)
		c.passes[c.following].Store(0)
		const count = 100
		time.Sleep(count * heartbeatTicks * tickInterval)

		times := heartbeats()
		if len(times) != count {
			t.Fatalf("the follower got %d heartbeats, want %d", len(times), count)
		}
		for i := 1; i < count; i++ {
			if gap := times[i].Sub(times[i-1]); gap != heartbeatTicks*tickInterval {
				t.Fatalf("heartbeat %d came after %v, want %v", i, gap, heartbeatTicks*tickInterval)
			}
		}
		// A leader runs to send the heartbeats, and for two replies.
		for position, want := range map[int]int64{c.following: count, c.leading: 3 * count} {
			if got := c.passes[position].Load(); got > want+count/10 {
				t.Errorf("member %d made %d passes for %d heartbeats, want about %d", position, got, count, want)
			}
		}
	})
}

func TestIdleStatusCountsEveryTick(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startIdleCluster(t)
		c.network.setLose(loseEverything)
		elapsed := c.statusOf(c.following).ElapsedTicks
		contact := c.statusOf(c.leading).Followers[0].ContactTicks
		for _, ticks := range []int{1, 0, 3, 7, 25, 2, 40} {
			time.Sleep(time.Duration(ticks) * tickInterval)
			elapsed += ticks
			contact += ticks
			if got := c.statusOf(c.following).ElapsedTicks; got != elapsed {
				t.Errorf("the follower's ElapsedTicks = %d, want %d", got, elapsed)
			}
			if got := c.statusOf(c.leading).Followers[0].ContactTicks; got != contact {
				t.Errorf("the leader's ContactTicks = %d, want %d", got, contact)
			}
		}
	})
}

func TestIdleMembersTimeOutAtTheExactTick(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startIdleCluster(t)
		c.network.setLose(loseEverything)
		follower := c.statusOf(c.following)
		wantTicks := map[int]int{
			c.following: follower.TimeoutTicks - follower.ElapsedTicks,
			c.leading:   electionTicksMax - c.statusOf(c.leading).Followers[0].ContactTicks,
		}
		for tick := 1; tick <= electionTicksMax; tick++ {
			time.Sleep(tickInterval)
			for position, want := range wantTicks {
				// Leader doesn't run the loop, so only the loop's timer can have changed its result.
				if hasLeader := c.replicas[position].Leader() != raft.NoMember; hasLeader != (tick < want) {
					t.Fatalf("member %d has a leader at tick %d: %t; want a timeout at tick %d", position, tick, hasLeader, want)
				}
			}
		}
	})
}

// The ticks that an idle member has slept through must not count against a request that arrives after them.
func TestIdleMemberRetriesReadOnTime(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startIdleCluster(t)
		isFirst := true
		requests := c.recordSends(raft.KindReadIndex, c.leading, func(m *raft.Message) bool {
			lose := isFirst && m.Kind == raft.KindReadIndex
			isFirst = isFirst && !lose
			return lose
		})
		for c.statusOf(c.following).ElapsedTicks != 1 {
			time.Sleep(tickInterval)
		}
		time.Sleep(7 * tickInterval)
		_, err := c.replicas[c.following].ReadBarrier(t.Context())
		must(t, err)
		times := requests()
		const want = electionTicksMin*tickInterval + tickInterval/2
		if len(times) != 2 || times[1].Sub(times[0]) != want {
			t.Errorf("the read was requested at %v, want one retry after %v", times, want)
		}
	})
}

// A member that resumes after a pause must not count the pause as its leader's silence. The test withholds the
// heartbeats, as if they were still in the member's socket.
func TestPausedFollowerKeepsItsLeader(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startIdleCluster(t)
		paused := raft.MemberID(c.following + 1)
		c.network.setLose(func(m *raft.Message) bool { return m.To == paused })
		c.pauses[c.following].Store(int64(time.Minute))
		c.statusOf(c.following)
		synctest.Wait()
		got := c.statusOf(c.following)
		if got.Leader != raft.MemberID(c.leading+1) || got.ElapsedTicks > electionTicksMin/2+1 {
			t.Errorf("after the pause, the follower has the leader %s and %d elapsed ticks; want its leader, and at most %d",
				got.Leader, got.ElapsedTicks, electionTicksMin/2+1)
		}
	})
}

func TestPausedLeaderKeepsItsQuorum(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startIdleCluster(t)
		heartbeats := c.recordSends(raft.KindHeartbeat, c.following, loseEverything)
		c.pauses[c.leading].Store(int64(time.Minute))
		c.statusOf(c.leading)
		synctest.Wait()
		if got := c.statusOf(c.leading); got.Role != raft.Leader || len(heartbeats()) != 1 {
			t.Errorf("after the pause, the member is a %s and has sent %d heartbeats; want a Leader and 1",
				got.Role, len(heartbeats()))
		}
	})
}
