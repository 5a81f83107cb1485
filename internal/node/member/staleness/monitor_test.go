package staleness

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

type fakeMember struct {
	passedAt    atomic.Pointer[time.Time]
	cutOff      atomic.Bool
	peerReply   atomic.Pointer[Peer]
	probes      atomic.Int64
	diagnoses   atomic.Int64
	pausedUntil atomic.Pointer[time.Time]
	// barrierDelay and cpuDelay are how long a barrier takes in addition, and how long a goroutine waits for a CPU.
	barrierDelay, cpuDelay atomic.Int64
}

func (f *fakeMember) sleepWhilePaused() {
	if until := f.pausedUntil.Load(); until != nil {
		time.Sleep(time.Until(*until))
	}
}

func (f *fakeMember) Barrier(ctx context.Context) error {
	if f.cutOff.Load() {
		<-ctx.Done()
		return ctx.Err()
	}
	began := time.Now()
	if delay := time.Duration(f.barrierDelay.Load()); delay > 0 {
		if bounded.Sleep(ctx, delay) {
			f.passedAt.Store(&began)
		}
		return ctx.Err()
	}
	f.sleepWhilePaused()
	time.Sleep(time.Millisecond)
	if time.Since(began) == time.Millisecond { // A pause makes a barrier time out.
		f.passedAt.Store(&began)
	}
	return nil
}

func (f *fakeMember) Staleness() (time.Duration, bool) {
	f.sleepWhilePaused()
	return time.Since(*f.passedAt.Load()), true
}

func (f *fakeMember) ProbePeers(_ context.Context, record func(Peer)) {
	f.probes.Add(1)
	if peer := f.peerReply.Load(); peer != nil {
		record(*peer)
		other := *peer
		other.ID++
		record(other)
	}
}

func (f *fakeMember) Cluster() Cluster {
	return Cluster{Self: 1, Voters: []uint64{1, 2, 3}, HearsLeader: !f.cutOff.Load()}
}

func (f *fakeMember) Diagnose(context.Context, bool) string {
	f.diagnoses.Add(1)
	return "a test"
}

func startMonitor(t *testing.T) (*Monitor, *fakeMember) {
	member := new(fakeMember)
	member.passedAt.Store(new(time.Now()))
	member.peerReply.Store(&Peer{ID: 2, Current: true, Ready: true})
	m := NewMonitor(member, Threshold(300*time.Millisecond), slog.New(slog.DiscardHandler))
	m.yield = func() { bounded.Sleep(t.Context(), time.Duration(member.cpuDelay.Load())) }
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		m.Run(t.Context())
	}()
	t.Cleanup(func() { <-stopped })
	return m, member
}

func TestMonitorTurnsUnreadyOnlyWithCurrentPeer(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m, member := startMonitor(t)
		after := func(wait time.Duration, phase Phase, unready bool) {
			t.Helper()
			time.Sleep(wait)
			synctest.Wait()
			if m.Signal().Phase() != phase || m.Status().Unready != unready {
				t.Errorf("phase %d, %+v; want phase %d, unready %t", m.Signal().Phase(), m.Status(), phase, unready)
			}
		}
		after(time.Minute, Current, false)
		if got := member.probes.Load(); got != 0 {
			t.Errorf("a healthy member sent %d probes, want none", got)
		}
		member.cutOff.Store(true)
		after(2*time.Second, Current, false)
		after(250*time.Millisecond, Stale, true)
		member.peerReply.Store(nil)
		after(4*time.Second, Stale, false)
		after(10*time.Second, QuorumLost, false)
		member.peerReply.Store(&Peer{ID: 2, Current: true, Ready: true})
		after(3*time.Second, Stale, true)
		member.cutOff.Store(false)
		after(4*time.Second, Current, true)
		after(2*time.Second, Current, false)
	})
}

func TestMonitorRetriesBarrierAfterPause(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, member := startMonitor(t)
		member.pausedUntil.Store(new(time.Now().Add(10100 * time.Millisecond)))
		time.Sleep(time.Minute)
		if got := member.diagnoses.Load(); got != 0 {
			t.Errorf("the member was stale in %d decisions, want none", got)
		}
	})
}

func TestMonitorHoldsWhileVotersLag(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m, member := startMonitor(t)
		after := func(wait time.Duration, phase Phase, lagging bool) {
			t.Helper()
			time.Sleep(wait)
			synctest.Wait()
			if m.Signal().Phase() != phase || m.IsLagging() != lagging {
				t.Errorf("phase %d, lagging %t; want %d, %t", m.Signal().Phase(), m.IsLagging(), phase, lagging)
			}
		}
		after(time.Minute, Current, false)
		member.cutOff.Store(true)
		member.peerReply.Store(&Peer{ID: 2, Lagging: true})
		after(time.Minute, Holding, true)
		member.peerReply.Store(nil)
		after(9*time.Second, Holding, true)
		member.peerReply.Store(&Peer{ID: 4, Lagging: true}) // 4 and 5 are learners.
		after(2*time.Second, Stale, true)
		member.cutOff.Store(false)
		after(5*time.Second, Current, true)
		after(time.Second, Current, false)
	})
}

// The member is cut off from a healthy leader, and reaches only peers with hung disks.
func TestMonitorEndsHoldIfAPeerReachesASteadyMember(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		m, member := startMonitor(t)
		member.cutOff.Store(true)
		member.peerReply.Store(&Peer{ID: 2, Lagging: true, HasSteadyPeer: true})
		time.Sleep(maxHold)
		if got := m.Signal().Phase(); got != Holding {
			t.Errorf("phase after %v = %d, want Holding", maxHold, got)
		}
		time.Sleep(5 * time.Second)
		if got := m.Signal().Phase(); !got.MayBeCutOff() {
			t.Errorf("phase after the hold = %d, want one that sends clients away", got)
		}
		if m.HasSteadyPeer() {
			t.Error("HasSteadyPeer() = true on a peer's report, want false")
		}
	})
}

// The member hears its leader, but is stale. Both peers are current.
func TestMonitorHoldsOnlyWhileAllMembersStarve(t *testing.T) {
	const throttled, starved = 100 * time.Millisecond, 400 * time.Millisecond
	for _, test := range []struct {
		name                   string
		cpuDelay, barrierDelay time.Duration
		peersStarve            bool
		// leavesAfter is the first whole second at which the member sends clients away, or 0 for never.
		leavesAfter int
	}{
		{"all starve", starved, 3 * time.Second, true, 0},
		{"only the member starves", starved, 3 * time.Second, false, 4},
		{"a slow link beside starved peers", throttled, 3 * time.Second, true, 4},
		{"all starve, and the member's disk hangs", starved, time.Hour, true, 22},
	} {
		bubble.Test(t, func(t *testing.T) {
			m, member := startMonitor(t)
			time.Sleep(time.Minute + 100*time.Millisecond)
			member.cpuDelay.Store(int64(test.cpuDelay))
			member.barrierDelay.Store(int64(test.barrierDelay))
			member.peerReply.Store(&Peer{ID: 2, Current: true, Ready: true, Starved: test.peersStarve})
			time.Sleep(200 * time.Millisecond)
			got := 0
			for second := 1; second <= 120 && got == 0; second++ {
				time.Sleep(time.Second)
				if m.Signal().Phase().MayBeCutOff() {
					got = second
				}
			}
			if got != test.leavesAfter || !m.Status().Stale {
				t.Errorf("%s: clients leave after %d s with %+v, want %d s and a stale member",
					test.name, got, m.Status(), test.leavesAfter)
			}
		})
	}
}

func TestPeerTableAllOverloaded(t *testing.T) {
	var table peerTable
	for _, step := range []struct {
		second int64
		reply  Peer
		want   bool
	}{
		{0, Peer{ID: 2, Current: true, Starved: true}, true},
		{1, Peer{ID: 3, Current: true}, false},
		{2, Peer{ID: 3, Current: true, Lagging: true}, true},
	} {
		now := time.Unix(step.second, 0)
		table.record(step.reply, now)
		if got := table.allOverloaded(now); got != step.want {
			t.Errorf("second %d: allOverloaded() = %t, want %t", step.second, got, step.want)
		}
	}
	if table.allOverloaded(time.Unix(12, 0)) {
		t.Error("allOverloaded() = true after all replies have expired, want false")
	}
}

// A peer that is still starting only says whether it is current.
func TestPeerTableInfersLagging(t *testing.T) {
	var table peerTable
	for _, step := range []struct {
		second           int64
		current, lagging bool
	}{
		{second: 0, current: true, lagging: false},
		{second: 1, current: false, lagging: true},
		{second: 5, current: true, lagging: true},
		{second: 6, current: true, lagging: false},
	} {
		now := time.Unix(step.second, 0)
		table.record(Peer{ID: 2, Current: step.current}, now)
		if got := len(table.laggingIDs(now)) == 1; got != step.lagging {
			t.Errorf("second %d: lagging = %t, want %t", step.second, got, step.lagging)
		}
	}
}

func TestClusterIsMajority(t *testing.T) {
	for _, c := range []struct {
		voters, ids []uint64
		want        bool
	}{
		{voters: []uint64{1}, ids: []uint64{1}, want: true},
		{voters: []uint64{1}, ids: []uint64{2, 3}, want: false},
		{voters: []uint64{1, 2, 3, 4}, ids: []uint64{1, 2}, want: false},
		{voters: []uint64{1, 2, 3, 4, 5}, ids: []uint64{1, 2, 6}, want: false},
		{voters: []uint64{1, 2, 3, 4, 5}, ids: []uint64{5, 1, 2}, want: true},
	} {
		if got := (Cluster{Voters: c.voters}).isMajority(c.ids); got != c.want {
			t.Errorf("isMajority(%v) of voters %v = %t, want %t", c.ids, c.voters, got, c.want)
		}
	}
}
