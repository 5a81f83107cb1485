package raft

import (
	"math"
	"testing"
)

// never is the duration of a sync on a hung disk.
const never = math.MaxInt32

// timedLeader drives member 1 of three as the leader, with a sync time for each member's disk.
type timedLeader struct {
	t *testing.T
	r *Raft
	// syncTicks is how long a sync takes that starts now, by member ID.
	syncTicks [4]int
	now       int
	// due holds the ends of the running syncs, by tick.
	due       map[int][]func()
	isWriting bool
	// successor is the receiver of the first TimeoutNow, which the leader sent at transferTick.
	successor    MemberID
	transferTick int
}

// newTimedLeader returns a leader whose followers have just acknowledged its first entry without delay.
func newTimedLeader(t *testing.T) *timedLeader {
	t.Helper()
	return &timedLeader{t: t, r: leaderOf3(t), due: map[int][]func(){}}
}

func (l *timedLeader) setSyncTicks(leader, second, third int) {
	l.syncTicks = [4]int{1: leader, 2: second, 3: third}
}

func (l *timedLeader) propose(bytes int) {
	l.r.Propose(Proposal{ID: RequestID{Boot: 1, Sequence: uint64(l.r.log.last)}, Data: make([]byte, bytes)})
	l.settle()
}

func (l *timedLeader) run(ticks int) {
	for range ticks {
		l.now++
		l.r.Tick()
		l.settle()
	}
}

// afterSync runs done once a member's disk has finished a sync that starts now.
func (l *timedLeader) afterSync(id MemberID, done func()) {
	end := l.now + l.syncTicks[id]
	l.due[end] = append(l.due[end], done)
}

// settle does all work of the current tick.
func (l *timedLeader) settle() {
	for len(l.due[l.now]) > 0 || l.r.HasReady(!l.isWriting) {
		due := l.due[l.now]
		delete(l.due, l.now)
		for _, done := range due {
			done()
		}
		ready, err := l.r.Ready(!l.isWriting)
		if err != nil {
			l.t.Fatal(err)
		}
		l.handleReady(&ready)
	}
}

func (l *timedLeader) handleReady(ready *Ready) {
	if w := ready.Write; w != nil {
		l.isWriting = true
		l.afterSync(1, func() {
			l.isWriting = false
			l.r.Saved(w.ID)
		})
	}
	if n := len(ready.Committed); n > 0 {
		l.r.Applied(ready.Committed[n-1].Index)
	}
	for _, m := range ready.Messages {
		switch {
		case m.Kind == KindTimeoutNow && l.successor == NoMember:
			l.successor = m.To
			l.transferTick = l.now
		case m.Kind == KindAppendEntries && !m.Told:
			l.afterSync(m.To, func() { acceptMessage(l.r, &m) })
		case m.Kind == KindHeartbeat:
			acceptMessage(l.r, &m)
		}
	}
}

func (l *timedLeader) wantTransferAt(tick int) {
	l.t.Helper()
	if l.successor == NoMember || l.transferTick != tick {
		l.t.Errorf("the leader sent TimeoutNow to %s at tick %d, want a follower at tick %d",
			l.successor, l.transferTick, tick)
	}
}

func (l *timedLeader) wantNoTransfer() {
	l.t.Helper()
	if l.successor != NoMember || l.r.role != Leader {
		l.t.Errorf("the %s sent TimeoutNow to %s at tick %d, want a leader that sent none",
			l.r.role, l.successor, l.transferTick)
	}
}

// With the default timeouts, a disk is stalled after 50 ticks, and a follower is quick up to 5 ticks.
func TestStalledLeaderTransfersOnlyToQuickQuorum(t *testing.T) {
	for _, test := range []struct {
		name                  string
		leader, second, third int
		transfers             bool
	}{
		{"hung leader", never, 0, 0, true},
		{"slow leader", 60, 1, 1, true},
		{"followers at the limit", never, 5, 5, true},
		{"followers above the limit", never, 6, 6, false},
		{"all slow", 90, 40, 40, false},
		{"the successor needs a slow voter", 90, 1, 40, false},
		{"the successor needs a hung voter", never, 1, never, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			l := newTimedLeader(t)
			l.setSyncTicks(test.leader, test.second, test.third)
			l.propose(1)
			l.run(500)
			if test.transfers {
				l.wantTransferAt(l.r.config.StallTicks + 1)
			} else {
				l.wantNoTransfer()
			}
		})
	}
}

func TestStalledCommitIndexCausesNoTransfer(t *testing.T) {
	// stallOnCommitIndex returns an idle leader that last measured quick followers, before the disks changed.
	stallOnCommitIndex := func(t *testing.T, followerTicks int) *timedLeader {
		t.Helper()
		l := newTimedLeader(t)
		l.setSyncTicks(never, followerTicks, followerTicks)
		l.run(2 * commitSaveTicks)
		if !l.r.stalled() {
			t.Fatal("stalled() = false, want a stalled write of the commit index")
		}
		l.wantNoTransfer()
		return l
	}
	t.Run("the next entry finds slow followers", func(t *testing.T) {
		l := stallOnCommitIndex(t, 40)
		l.propose(1)
		l.run(200)
		l.wantNoTransfer()
	})
	t.Run("the next entry finds quick followers", func(t *testing.T) {
		l := stallOnCommitIndex(t, 0)
		l.propose(1)
		l.run(1)
		l.wantTransferAt(l.now)
	})
}

func TestStalledLeaderMeasuresTheEndOfABurst(t *testing.T) {
	l := newTimedLeader(t)
	l.setSyncTicks(never, 2, 2)
	l.propose(1)
	l.run(1)
	// The followers turn slow while the first entry is still being timed.
	l.setSyncTicks(never, 30, 30)
	l.propose(1)
	l.run(200)
	l.wantNoTransfer()
}

func TestStalledLeaderTransfersOnceFollowersRecover(t *testing.T) {
	l := newTimedLeader(t)
	l.setSyncTicks(never, 40, 40)
	l.propose(1)
	l.run(200)
	l.setSyncTicks(never, 0, 0)
	l.propose(1)
	l.run(1)
	l.wantTransferAt(l.now)
}

// A leader that refuses all writes gets no new measurements, so slow followers must not keep it in office.
func TestLeaderThatRefusesWritesTransfersToSlowFollowers(t *testing.T) {
	t.Run("hung disk", func(t *testing.T) {
		l := newTimedLeader(t)
		l.setSyncTicks(never, 10, 10)
		l.propose(1000)
		// The unwritten entry now exceeds the limits, so the leader accepts no other.
		l.r.config.MaxUncommittedBytes = 1
		l.r.log.cacheBytes = 1
		l.run(500)
		l.wantTransferAt(maxCampaignTimeouts*l.r.config.ElectionTicksMax + 1)
	})
	t.Run("full disk", func(t *testing.T) {
		l := newTimedLeader(t)
		l.setSyncTicks(0, 10, 10)
		l.propose(1)
		l.run(50)
		l.r.SetSpace(SpaceFull)
		l.run(1)
		l.wantTransferAt(l.now)
	})
}
