package raft_test

import (
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// forkCase describes two histories after a common start. Member 3 has the lost one.
type forkCase struct {
	lostElections int
	lostWrites    int
	// compacted compacts the lost log.
	compacted bool
	// savedCommit, unless 0, lowers the commit index on the disk of member 3.
	savedCommit raft.Index
	// newWrites follow one election in the restored cluster.
	newWrites       int
	uncheckedLeader bool
	// dropAppends lets only heartbeats and read indexes reach member 3.
	dropAppends bool
}

// restore returns a cluster that member 1 leads in term 2, and in which member 3 has just started.
func (f forkCase) restore(t *testing.T) *forkCluster {
	lost := newForkCluster(t)
	lost.clockMillis = 1000
	for range f.lostElections {
		lost.restart(1, 2, 3)
		lost.elect(1)
	}
	for range f.lostWrites {
		lost.write(1, 1, "lost")
		if f.compacted {
			lost.snapshot(3)
		}
	}
	lost.run(101)
	if f.savedCommit != 0 {
		hard := lost.core(3).HardState(f.savedCommit)
		lost.must(lost.members[3].storage.Save(&raft.Write{HardState: hard, HardStateChanged: true}))
	}

	c := newForkCluster(t)
	c.clockMillis = 2000
	c.members[1].unchecked = f.uncheckedLeader
	c.members[3] = &forkMember{disk: lost.members[3].disk, boot: lost.members[3].boot}
	c.restart(1, 2)
	c.elect(1)
	c.write(1, f.newWrites, "new")
	c.restart(3)
	c.sent = nil
	c.drops = func(m raft.Message) bool { return f.dropAppends && m.To == 3 && m.Kind == raft.KindAppendEntries }
	return c
}

func TestForkIsFoundAndRepaired(t *testing.T) {
	for name, f := range map[string]forkCase{
		"longer":                     {lostWrites: 5},
		"shorter":                    {lostWrites: 1, newWrites: 5},
		"no appends":                 {lostWrites: 5, dropAppends: true},
		"compacted":                  {lostWrites: 5, compacted: true},
		"equal terms":                {lostElections: 1, lostWrites: 3, newWrites: 3},
		"equal terms, longer":        {lostElections: 1, lostWrites: 3},
		"equal terms, compacted":     {lostElections: 1, lostWrites: 3, newWrites: 9, compacted: true},
		"equal terms, uncommitted":   {lostElections: 1, lostWrites: 5, newWrites: 2, savedCommit: 2},
		"higher term":                {lostElections: 4, lostWrites: 1, newWrites: 9},
		"higher term, compacted":     {lostElections: 4, lostWrites: 5, compacted: true},
		"higher term, uncommitted":   {lostElections: 4, lostWrites: 1, savedCommit: 6},
		"higher term, early commit":  {lostElections: 4, lostWrites: 1, savedCommit: 3},
		"older leader":               {lostWrites: 5, uncheckedLeader: true},
		"older leader, compacted":    {lostWrites: 5, uncheckedLeader: true, compacted: true},
		"older leader, read indexes": {lostWrites: 5, uncheckedLeader: true, dropAppends: true},
	} {
		t.Run(name, func(t *testing.T) {
			c := f.restore(t)
			c.run(300)
			if got := c.core(3).Parked(); got != raft.ParkForked || !c.core(3).ForkBackupDue() {
				t.Fatalf("Parked() = %q, ForkBackupDue() = %t; want a fork with a backup due", got, c.core(3).ForkBackupDue())
			}
			if got := c.members[3].barriers; got != 0 {
				t.Errorf("the forked member passed %d barriers, want 0", got)
			}
			for _, m := range c.sent {
				grants := !m.Reject && (m.Kind == raft.KindAppendEntriesReply || m.Kind == raft.KindRequestVote)
				if m.From == 3 && grants {
					t.Fatalf("the forked member sent %+v, want no acknowledgement and no campaign", m)
				}
			}

			delayed := c.sent
			c.drops = nil
			c.core(3).ForkBackupSaved()
			c.run(20)
			c.wantOneHistory()

			c.queue = append(c.queue, delayed...)
			c.write(3, 1, "after")
			c.run(20)
			c.wantOneHistory()
		})
	}
}

func TestForkBackupIsCompleteOnParkedMember(t *testing.T) {
	c := forkCase{lostWrites: 5}.restore(t)
	// A comparison of state hashes has parked the member before its history is checked.
	hard := c.members[3].storage.State.HardState
	hard.Parked = true
	c.must(c.members[3].storage.Save(&raft.Write{HardState: hard, HardStateChanged: true}))
	c.restart(3)
	c.run(20)
	if got := c.core(3).Status().Applied; got != hard.Commit {
		t.Errorf("applied index = %d, want %d", got, hard.Commit)
	}
	c.core(3).ForkBackupSaved()
	c.run(20)
	c.wantOneHistory()
}

func TestForkRefusesVote(t *testing.T) {
	c := forkCase{lostWrites: 5}.restore(t)
	c.run(20)
	c.members[1].core = nil
	c.run(300)
	if leader, _ := c.core(2).Leader(); leader != raft.NoMember {
		t.Errorf("Leader() = %v, want none", leader)
	}
}

// The forked log is more up to date than the leader's, so a vote with a log check would leave the cluster without a
// leader until member 2 returns.
func TestForkedMemberReelectsItsLeader(t *testing.T) {
	c := forkCase{lostElections: 4, lostWrites: 1}.restore(t)
	c.run(20)
	c.members[2].core = nil
	c.restart(1)
	c.core(3).ForkBackupSaved()
	c.run(300)
	if c.core(3).Parked() != raft.ParkNone || c.members[3].barriers == 0 {
		t.Errorf("member 3: %v, %d barriers; want not parked, and a barrier", c.core(3).Parked(), c.members[3].barriers)
	}
}

func TestForkedMajorityOutlivesLeaderRestart(t *testing.T) {
	c := forkCase{lostElections: 4, lostWrites: 1, newWrites: 3}.restore(t)
	c.restart(1, 2)
	c.elect(3)
	c.run(20)
	for _, id := range []raft.MemberID{1, 2} {
		if got := c.core(id).Parked(); got != raft.ParkForked {
			t.Fatalf("member %d: Parked() = %q, want a fork", id, got)
		}
		c.core(id).ForkBackupSaved()
	}
	c.restart(3)
	c.run(300)
	c.wantOneHistory()
}

func TestForkSurvivesRestartUntilRepair(t *testing.T) {
	for name, f := range map[string]forkCase{
		"would win":  {lostElections: 4, lostWrites: 1, newWrites: 3},
		"would vote": {lostWrites: 5},
	} {
		t.Run(name, func(t *testing.T) {
			c := f.restore(t)
			c.run(20)
			c.members[1].core = nil
			c.restart(3)
			if got := c.core(3).Parked(); got != raft.ParkForked {
				t.Errorf("Parked() = %q after a restart, want a fork", got)
			}
			c.run(300)
			if leader, _ := c.core(2).Leader(); leader != raft.NoMember {
				t.Fatalf("Leader() = %v, want none", leader)
			}
			c.restart(1)
			c.core(3).ForkBackupSaved()
			c.run(300)
			c.restart(3)
			c.run(100)
			c.wantOneHistory()
		})
	}
}

func TestForkedMajorityOutlivesRestartOfAll(t *testing.T) {
	c := forkCase{lostElections: 4, lostWrites: 1, newWrites: 3}.restore(t)
	c.restart(1, 2)
	c.elect(3)
	c.run(20)
	c.restart(1, 2, 3)
	c.settle()
	for _, id := range []raft.MemberID{1, 2} {
		if !c.core(id).ForkBackupDue() {
			t.Fatalf("member %d: ForkBackupDue() = false, want true", id)
		}
		c.core(id).ForkBackupSaved()
	}
	c.run(300)
	c.wantOneHistory()
}

// forkHash returns a state hash at an index that both histories have.
func forkHash(sum byte) raft.StateHash {
	return raft.StateHash{Index: 3, Version: 1, Sum: [32]byte{sum}}
}

func TestForkReplayRaisesNoAlarm(t *testing.T) {
	c := forkCase{lostWrites: 5}.restore(t)
	c.core(2).StateHashed(forkHash(1))
	c.core(3).StateHashed(forkHash(2))
	c.run(20)
	if got := c.core(2).Disagreement(); got != 0 {
		t.Errorf("Disagreement() = %d on a healthy member, want 0", got)
	}
}

func TestLeaderIgnoresForkedHashes(t *testing.T) {
	c := forkCase{lostElections: 4, lostWrites: 1, newWrites: 3}.restore(t)
	c.restart(1)
	c.members[2].core = nil
	// One hash precedes its sender's verdict, and the other comes from an unchecked member.
	c.deliver(raft.Message{Kind: raft.KindStateHash, From: 1, To: 3, State: forkHash(1)})
	c.elect(3)
	c.run(20)
	c.deliver(raft.Message{Kind: raft.KindStateHash, From: 2, To: 3, State: forkHash(1)})
	c.core(3).StateHashed(forkHash(2))
	if got := c.core(3).Status(); got.Parked != raft.ParkNone || got.Disagreement != 0 {
		t.Errorf("leader: %v, disagreement at %d; want not parked, and none", got.Parked, got.Disagreement)
	}
}

func TestDeposedLeaderFindsNoFork(t *testing.T) {
	c := newForkCluster(t)
	c.drops = func(m raft.Message) bool { return m.From == 1 || m.To == 1 }
	c.write(1, 2, "never committed")
	c.restart(2, 3)
	c.elect(2)
	c.write(2, 5, "committed")
	// Member 1 still leads term 1, and hears of entries that it lacks, but not from the new leader.
	c.drops = func(m raft.Message) bool { return m.From == 2 && m.To == 1 }
	c.run(100)
	if c.core(1).Status().Role == raft.Leader {
		t.Error("Leads() = true on the deposed leader, want false")
	}
	c.drops = nil
	c.run(50)
	c.wantOneHistory()
}

func TestIdleMemberSavesCommitIndexOnce(t *testing.T) {
	c := newForkCluster(t)
	c.write(1, 1, "last")
	want := c.core(1).Status().Committed
	for _, m := range c.members {
		m.writes = 0
	}
	for _, step := range []struct{ ticks, writes int }{{99, 0}, {1, 1}, {300, 1}} {
		c.run(step.ticks)
		for id, m := range c.members {
			if m.writes != step.writes {
				t.Errorf("member %d: %d writes after %d more ticks, want %d", id, m.writes, step.ticks, step.writes)
			}
		}
	}
	for _, id := range forkMemberIDs {
		c.restart(id)
		if got := c.core(id).Status().Committed; got != want {
			t.Errorf("member %d: commit index after a crash = %d, want %d", id, got, want)
		}
	}
}

// The transport may hold a request for votes until the member is back, long after the election.
func TestForkedVoteReplyKeepsLeader(t *testing.T) {
	for _, kind := range []raft.MessageKind{raft.KindPreVote, raft.KindRequestVote} {
		for _, from := range []raft.MemberID{1, 2} {
			c := forkCase{lostElections: 4, lostWrites: 1, newWrites: 3}.restore(t)
			c.queue = append(c.queue, raft.Message{Kind: kind, From: from, To: 3, Term: 2})
			c.run(300)
			if got := c.core(3).Parked(); got != raft.ParkForked {
				t.Errorf("after a late %v of member %d: Parked() = %q, want a fork", kind, from, got)
			}
		}
	}
}

// Member 3 never gets the verdict of member 1, and wins the next election. The other two are then the forked ones.
func TestLateVerdictDoesNotParkNewLeader(t *testing.T) {
	c := forkCase{lostElections: 1, lostWrites: 5, newWrites: 1}.restore(t)
	var verdicts []raft.Message
	c.drops = func(m raft.Message) bool {
		isVerdict := m.Kind == raft.KindHeartbeat && m.To == 3 && m.History.State == raft.HistoryForked
		if isVerdict {
			verdicts = append(verdicts, m)
		}
		return isVerdict
	}
	c.run(120)
	c.restart(1, 2)
	c.elect(3)
	c.run(20)
	if got := c.core(1).Parked(); got != raft.ParkForked || len(verdicts) == 0 {
		t.Fatalf("member 1: Parked() = %q after %d verdicts, want a fork and a verdict", got, len(verdicts))
	}
	c.drops = nil
	c.queue = append(c.queue, verdicts...)
	c.settle()
	if got := c.core(3).Parked(); got != raft.ParkNone {
		t.Fatalf("the new leader: Parked() = %q, want not parked", got)
	}
	c.core(1).ForkBackupSaved()
	c.core(2).ForkBackupSaved()
	c.run(50)
	c.wantOneHistory()
}

// Members 1 and 2 are restored to an earlier term, while the process of member 3 keeps running.
func TestVerdictOfEarlierTermParksRunningMember(t *testing.T) {
	lost := newForkCluster(t)
	for range 4 {
		lost.restart(1, 2, 3)
		lost.elect(1)
	}
	lost.write(1, 1, "lost")
	lost.run(20)
	c := newForkCluster(t)
	c.members[3] = lost.members[3]
	c.run(300)
	if got := c.core(3).Parked(); got != raft.ParkForked {
		t.Errorf("Parked() = %q, want a fork", got)
	}
}
