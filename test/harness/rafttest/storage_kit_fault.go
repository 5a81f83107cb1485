package rafttest

import (
	"github.com/conclave-dev/conclave/pkg/raft"
)

// faultTests cover a disk that restarts with an older log than the storage had acknowledged. The storage must
// then report State.Faulty, with the end of the lost log as the watermark. The tests need a ForgetfulDisk.
// k.append and commands take a term, a first index and a last index.
var faultTests = []storageTest{
	{"a log that ends before what was acknowledged is faulty up to there", func(k *storageKit) {
		k.hard = raft.HardState{Term: 1}
		k.append(1, 1, 5)
		disk := k.backUpLog()
		k.hard = raft.HardState{Term: 2, Vote: 3}
		k.append(2, 6, 10)
		k.rollBackLog(disk)
		k.wantFaulty(5, raft.LogPosition{Index: 10, Term: 2})
		k.wantEntries(commands(1, 1, 5)...)
		// The term and vote must survive the loss of the log, or the member could vote twice.
		if got := k.State.HardState; got.Term != 2 || got.Vote != 3 {
			k.t.Fatalf("opened with term %d and vote %s, last saved were 2 and %s", got.Term, got.Vote, raft.MemberID(3))
		}
		k.reopen()
		k.wantFaulty(5, raft.LogPosition{Index: 10, Term: 2})
	}},
	{"the parked flag survives the loss of the log", func(k *storageKit) {
		k.hard = raft.HardState{Term: 2, Vote: 3}
		k.append(2, 1, 5)
		disk := k.backUpLog()
		k.hard.Parked = true
		k.save(raft.Write{HardStateChanged: true})
		k.rollBackLog(disk)
		k.wantParked(true)
		k.reopen()
		k.wantParked(true)
		k.hard.Parked = false
		k.receive(snapshotAt(5, 2), "right")
		k.save(raft.Write{HardStateChanged: true, Snapshot: &raft.SnapshotMeta{Index: 5, Term: 2}})
		k.crash()
		k.wantParked(false)
	}},
	{"a faulty log recovers once it ends with the watermark", func(k *storageKit) {
		k.hard = raft.HardState{Term: 2}
		k.append(2, 1, 5)
		disk := k.backUpLog()
		k.append(2, 6, 10)
		k.rollBackLog(disk)
		k.append(2, 6, 9)
		k.crash()
		k.wantFaulty(9, raft.LogPosition{Index: 10, Term: 2})
		k.append(2, 10, 10)
		k.crash()
		k.wantNotFaulty(10)
		k.append(2, 11, 11)
		k.crash()
		k.wantNotFaulty(11)
	}},
	{"a faulty log recovers once it ends with a later term", func(k *storageKit) {
		k.hard = raft.HardState{Term: 2}
		k.append(1, 1, 5)
		disk := k.backUpLog()
		k.append(2, 6, 10)
		k.rollBackLog(disk)
		k.hard = raft.HardState{Term: 3}
		k.append(3, 6, 6)
		k.crash()
		k.wantNotFaulty(6)
		k.append(3, 7, 8)
		k.reopen()
		k.wantNotFaulty(8)
	}},
	{"a truncation does not clear the faulty flag", func(k *storageKit) {
		// The disk returns to an older log, whose end the lost log had overwritten. The entries that are
		// truncated now are therefore not the lost ones.
		k.hard = raft.HardState{Term: 3}
		k.append(1, 1, 8)
		disk := k.backUpLog()
		k.save(raft.Write{TruncateFrom: 6, Entries: commands(2, 6, 10)})
		k.rollBackLog(disk)
		k.wantFaulty(8, raft.LogPosition{Index: 10, Term: 2})
		k.save(raft.Write{TruncateFrom: 6, Entries: commands(2, 6, 7)})
		k.crash()
		k.wantFaulty(7, raft.LogPosition{Index: 10, Term: 2})
		k.save(raft.Write{TruncateFrom: 6})
		k.crash()
		k.wantFaulty(5, raft.LogPosition{Index: 10, Term: 2})
		k.append(2, 6, 10)
		k.crash()
		k.wantNotFaulty(10)
	}},
	{"a snapshot that ends below the watermark does not clear the faulty flag", func(k *storageKit) {
		k.hard = raft.HardState{Term: 2}
		k.append(2, 1, 5)
		disk := k.backUpLog()
		k.append(2, 6, 20)
		k.rollBackLog(disk)
		k.receive(snapshotAt(15, 2), "at 15")
		k.save(raft.Write{Snapshot: &raft.SnapshotMeta{Index: 15, Term: 2}})
		k.crash()
		k.wantFaulty(15, raft.LogPosition{Index: 20, Term: 2})
		k.receive(snapshotAt(20, 2), "at 20")
		k.save(raft.Write{Snapshot: &raft.SnapshotMeta{Index: 20, Term: 2}})
		k.crash()
		k.wantNotFaulty(20)
		k.wantSnapshot(20, "at 20")
	}},
	{"a faulty log that loses more is faulty up to the first watermark", func(k *storageKit) {
		k.hard = raft.HardState{Term: 2}
		k.append(2, 1, 5)
		disk := k.backUpLog()
		k.append(2, 6, 10)
		k.rollBackLog(disk)
		k.append(2, 6, 8)
		k.rollBackLog(disk)
		k.wantFaulty(5, raft.LogPosition{Index: 10, Term: 2})
	}},
}

// backUpLog closes the storage, saves a copy of its log, and opens it again.
func (k *storageKit) backUpLog() ForgetfulDisk {
	k.t.Helper()
	disk, ok := k.disk.(ForgetfulDisk)
	if !ok {
		k.t.Fatalf("%T is no ForgetfulDisk", k.disk)
	}
	k.close()
	k.must(disk.Keep(), "keep")
	k.open()
	return disk
}

// rollBackLog closes the storage, restores the log that backUpLog saved, and opens it again.
func (k *storageKit) rollBackLog(disk ForgetfulDisk) {
	k.t.Helper()
	k.close()
	k.must(disk.Forget(), "forget")
	k.open()
}

func (k *storageKit) wantFaulty(last raft.Index, watermark raft.LogPosition) {
	k.t.Helper()
	if s := k.State; !s.Faulty || s.Watermark != watermark || s.Last != last {
		k.t.Fatalf("opened with a log that ends at %d, faulty %t with the watermark %+v, expected %d, faulty with %+v",
			s.Last, s.Faulty, s.Watermark, last, watermark)
	}
}

func (k *storageKit) wantParked(want bool) {
	k.t.Helper()
	if s := k.State.HardState; s.Parked != want {
		k.t.Fatalf("opened with the hard state %+v, expected parked to be %t", s, want)
	}
}

func (k *storageKit) wantNotFaulty(last raft.Index) {
	k.t.Helper()
	if s := k.State; s.Faulty || s.Watermark != (raft.LogPosition{}) || s.Last != last {
		k.t.Fatalf("opened with a log that ends at %d, faulty %t with the watermark %+v, expected %d, not faulty",
			s.Last, s.Faulty, s.Watermark, last)
	}
}
