package cluster

import (
	"fmt"
	"io"
	"math/rand/v2"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/test/harness/rafttest"
)

// idsPerGeneration is added to a node's member ID whenever its disk is wiped, because a wiped node is a new
// member. For example, the node in slot 0 has the IDs 1, 17, 33 and so on.
const idsPerGeneration = 16

// node is a simulated machine: a disk and, while it is up, a process.
type node struct {
	w *world
	// slot is the node's index in world.nodes. Unlike id, it survives a wipe.
	slot int
	id   raft.MemberID
	disk *rafttest.MemoryDisk
	// incarnation grows whenever the process starts or exits. Events scheduled for an earlier incarnation are
	// dropped.
	incarnation int

	// loop is the real replica's event loop, or nil while the process is down. It takes events, such as messages
	// and ticks, and returns effects, such as disk writes, which the node then simulates.
	loop    *replica.Loop
	storage rafttest.OpenedStorage
	machine *config.State
	// store serves only watches. Reads and writes go directly to loop.
	store *config.Store
	// boot is a number that identifies this process start among the starts of all nodes.
	boot uint64
	// writing is the disk write in flight, or nil.
	writing    *raft.Write
	applyQueue []applyStep
	// applying is set while a step of applyQueue is scheduled.
	applying bool
	// batching is set while the node collects more events before it runs their effects.
	batching bool
	// paused is set while the process is suspended.
	paused bool
	// deferred holds the events that arrived during the pause.
	deferred []func()

	// tick is the length of this node's tick, including clock skew.
	tick time.Duration
	// wallOffset is how far the node's wall clock is ahead of virtual time.
	wallOffset time.Duration
	// loopMillis is the time that was last reported to the loop.
	loopMillis uint64
	// stalledUntil is the time before which the disk completes no write.
	stalledUntil time.Duration
	// diskSlow is added to the duration of each disk write.
	diskSlow time.Duration
	// minSync is the shortest duration of a disk write while all disks are slow (see slow_disks.go).
	minSync time.Duration
	// applySlow is added to the duration of each apply step.
	applySlow time.Duration
	// space is the disk's level of free space.
	space raft.Space
	// base is the index after which the log begins.
	base raft.Index
	// restores counts the snapshots that the state machine has restored.
	restores int
	// notifiedRevision is the revision up to which watches have been notified.
	notifiedRevision uint64
	// notifyPending is set while the next notification is scheduled.
	notifyPending bool
	// tamperPending makes the node corrupt its state with the next command (see tamper.go).
	tamperPending bool
	// tampered is set while the state is corrupt.
	tampered bool
	// hashes holds the state hashes that haven't been reported to the loop yet.
	hashes []raft.StateHash
	// parkCause is why the node was parked (quarantined, serving nothing) at its last step.
	parkCause raft.ParkCause
	// startedParked is set if the node has been parked ever since it started.
	startedParked bool
	// servedIndex is the applied index at the last step at which the node wasn't parked.
	servedIndex raft.Index
	// parkedLeaderTicks counts the consecutive ticks for which the node has been a parked leader.
	parkedLeaderTicks int
	// forked is set while the disk, restored from a newer backup than the majority's, holds committed entries
	// that the cluster has lost (see restore.go).
	forked *forkedDisk
	// forkedState is set while the state machine holds the result of those lost entries. It outlasts forked: the
	// leader's snapshot first replaces the disk's log, and only later the state in memory.
	forkedState bool
	// pending holds the callbacks of the requests in flight. Don't iterate over it: map order isn't
	// deterministic.
	pending map[raft.RequestID]func(replica.Answer)
}

// applyStep is one task for the state machine. If freezeView is set, the task is to freeze a view for a
// snapshot.
type applyStep struct {
	replica.ApplyWork
	freezeView bool
}

func newNode(w *world, slot int) *node {
	n := &node{w: w, slot: slot, tick: w.options.Tick}
	n.wipe()
	return n
}

// wipe gives a node that is down an empty disk, and with it a new ID.
func (n *node) wipe() {
	n.disk = rafttest.NewMemoryDisk()
	if n.id == raft.NoMember {
		n.id = raft.MemberID(n.slot + 1)
	} else {
		n.id += idsPerGeneration
	}
	n.space = raft.SpacePlenty
	n.w.oracle.newDisk(n.id)
}

// String names the node and its member.
func (n *node) String() string {
	if n == nil {
		return "nobody"
	}
	if generation := n.id / idsPerGeneration; generation > 0 {
		return fmt.Sprintf("n%d.%d", n.slot+1, generation)
	}
	return fmt.Sprintf("n%d", n.slot+1)
}

// member returns the node's record for a membership.
func (n *node) member() raft.Member {
	return raft.Member{ID: n.id, Name: fmt.Sprintf("n%d", n.slot+1), Address: fmt.Sprintf("n%d:8401", n.slot+1)}
}

// must ends the run when the simulated hardware itself fails.
func (n *node) must(err error) {
	if err != nil {
		n.w.fail("%v: %v", n, err)
	}
}

// format saves an initial write to the disk, before the node first starts.
func (n *node) format(w *raft.Write) {
	var err error
	n.storage, err = n.disk.Open()
	n.must(err)
	n.must(n.storage.Save(w))
	n.must(n.storage.Close())
	n.w.oracle.checkSavedWrite(n, w)
}

// start starts the process from the state on the disk.
func (n *node) start() {
	n.openDisk()
	n.incarnation++
	n.w.boots++
	n.boot = n.w.boots
	n.createLoop()
	n.loadState()
	n.w.trace.note(traceStarted, n, uint64(n.storage.State.HardState.Term), uint64(n.storage.State.Last), 0)
	n.setClock()
	n.after(n.w.randomUpTo(n.tick), n.ticker())
	n.reportDiskSpace()
	n.runEffects()
}

// openDisk opens the node's storage, and checks that it holds the data that the node had saved.
func (n *node) openDisk() {
	w := n.w
	if w.chance(0.3) {
		// Save a copy of the log, to which loseEntries may revert the disk later.
		n.must(n.disk.Keep())
		w.oracle.disks[n.id].oldCopy = w.oracle.disks[n.id].clone()
	}
	var err error
	n.storage, err = n.disk.Open()
	n.must(err)
	n.forkedState = n.forked != nil
	if n.forked == nil {
		w.oracle.checkOpenedState(n, &n.storage.State)
	}
	n.base = n.storage.State.Base
}

// createLoop creates the replica's event loop, with its Raft core, on the open storage.
func (n *node) createLoop() {
	w := n.w
	core := w.options.core()
	core.ID = n.id
	core.Log = n.storage.Storage
	// A core without Chain can't detect a forked history.
	if n.slot >= w.options.UncheckedNodes {
		core.Chain = n.storage.Storage.(raft.ChainReader)
	}
	core.Random = rand.New(rand.NewPCG(w.random.Uint64(), 1))
	var err error
	n.loop, err = replica.NewLoop(replica.LoopOptions{
		Core: core, State: n.storage.State, Boot: n.boot,
		SnapshotEntries: w.options.SnapshotEntries, SnapshotBytes: 1 << 40,
		MaxProposals: w.options.MaxProposals, MaxReads: w.options.MaxReads, BusyProposals: w.options.BusyProposals,
	})
	n.must(err)
}

// loadState creates the state machine from the newest snapshot, and resets what the node tracks about it.
func (n *node) loadState() {
	n.machine = config.NewState()
	n.parkCause = raft.ParkNone
	n.startedParked = n.storage.State.HardState.Parked
	n.store = newStore(n)
	n.notifiedRevision = 0
	n.notifyPending = false
	n.pending = map[raft.RequestID]func(replica.Answer){}
	if n.storage.State.Snapshot.Index > 0 {
		n.restore(n.storage.State.Snapshot)
	}
}

// ticker returns an event that ticks the node, and schedules itself again until the process exits.
func (n *node) ticker() func() {
	incarnation := n.incarnation
	var tickAndReschedule func()
	tickAndReschedule = func() {
		n.tickOnce()
		if n.incarnation == incarnation {
			n.after(n.tick, tickAndReschedule)
		}
	}
	return tickAndReschedule
}

// reportDiskSpace gives a new loop its first measurements of the disk.
func (n *node) reportDiskSpace() {
	// A loop trims its log up to the newest snapshot only if it has received a HeadroomMeasured event. A third
	// of the seeds send one, and so trim when disk space is low. Half of those set Tight, and trim after every
	// snapshot.
	if seed := n.w.options.Seed; seed%3 == 2 {
		n.loop.Handle(replica.HeadroomMeasured{Tight: seed%2 == 0})
	}
	n.loop.Handle(replica.SpaceMeasured{Space: n.space})
}

func (n *node) tickOnce() {
	n.checkParkedLeader()
	n.handle(replica.Tick{})
}

// setClock draws how fast the node's clock goes, and what its wall clock shows.
func (n *node) setClock() {
	n.tick = n.w.options.Tick
	if skew := n.w.options.Skew; skew > 0 && !n.w.faultsEnded {
		n.tick = time.Duration(float64(n.tick) * (1 + skew*(2*n.w.random.Float64()-1)))
	}
	n.wallOffset = n.w.randomUpTo(time.Hour)
}

// crash kills the process. A write in flight may be lost, or be saved wholly or partly without being reported.
func (n *node) crash() {
	if n.writing != nil && !n.lacksSpaceFor(n.writing) && n.w.chance(0.5) {
		n.w.count(CrashesAfterWrite)
		n.persist(n.maybeTear(n.writing))
	} else if n.writing != nil {
		n.w.count(CrashesBeforeWrite)
	}
	n.w.trace.note(traceCrashed, n, 0, 0, 0)
	n.clearProcess()
	n.must(n.disk.Crash())
}

// maybeTear returns the part of a write that survives a crash: usually all of it, and sometimes only a prefix of
// its entries, because storage may split a write into several steps.
func (n *node) maybeTear(w *raft.Write) *raft.Write {
	if len(w.Entries) == 0 || !n.w.chance(0.3) {
		return w
	}
	n.w.count(WritesTorn)
	part := *w
	part.Entries = w.Entries[:n.w.random.IntN(len(w.Entries))]
	// The saved commit index must not point beyond the surviving entries.
	part.HardState.Commit = min(w.HardState.Commit, w.Entries[0].Index+raft.Index(len(part.Entries))-1)
	return &part
}

// stop shuts the process down gracefully.
func (n *node) stop() {
	if n.writing != nil && !n.lacksSpaceFor(n.writing) {
		n.persist(n.writing)
	}
	// Fail the requests in flight, and save the loop's final write, if it has one.
	n.dispatchResponses(n.loop.Abandon())
	if last := n.loop.LastWord(); last != nil {
		n.w.oracle.checkPlannedWrite(n, n.w.oracle.disks[n.id], last)
		n.persist(last)
	}
	n.w.trace.note(traceStopped, n, 0, 0, 0)
	n.clearProcess()
	n.must(n.storage.Close())
}

// clearProcess discards the volatile state of a process that has exited.
func (n *node) clearProcess() {
	n.incarnation++
	n.loop = nil
	n.writing = nil
	n.applyQueue = nil
	n.applying = false
	n.batching = false
	n.paused = false
	n.deferred = nil
	n.tamperPending = false
	n.tampered = false
	n.hashes = nil
	n.servedIndex = 0
	n.w.dropRequests(n)
	n.pending = nil
	n.w.oracle.dropPendingWrite(n)
}

// after schedules run after d. It doesn't run if the process exits first.
func (n *node) after(d time.Duration, run func()) {
	n.w.queue.push(event{at: n.w.now + d, node: n, incarnation: n.incarnation, run: run})
}

// resume ends a pause and runs all deferred events at once.
func (n *node) resume() {
	if n.loop == nil || !n.paused {
		return
	}
	n.w.trace.note(traceResumed, n, uint64(len(n.deferred)), 0, 0)
	n.paused = false
	deferred, incarnation := n.deferred, n.incarnation
	n.deferred = nil
	for _, run := range deferred {
		if n.incarnation == incarnation {
			run()
		}
	}
}

// receive passes a message to the loop.
func (n *node) receive(m *raft.Message) {
	n.w.count(MessagesDelivered)
	n.w.trace.message(traceReceived, n, m)
	n.w.oracle.recordReceived(n, m)
	n.handle(replica.Received{Message: *m})
}

// handle passes an event to the loop. It runs the effects at once, or sometimes after a delay, so that they
// cover several events.
func (n *node) handle(e replica.Event) {
	if now := uint64(n.w.now / time.Millisecond); now != n.loopMillis {
		n.loopMillis = now
		n.loop.Handle(replica.TimeIs{WallMillis: now + uint64(n.wallOffset/time.Millisecond), MonotonicMillis: now})
	}
	n.loop.Handle(e)
	if n.batching {
		return
	}
	if n.w.options.BatchChance > 0 && n.w.chance(n.w.options.BatchChance) {
		n.batching = true
		n.after(n.w.randomUpTo(n.w.options.Delay/4), func() {
			n.batching = false
			n.runEffects()
		})
		return
	}
	n.runEffects()
}

// runEffects takes the loop's pending effects, has the oracle check them, and executes them.
func (n *node) runEffects() {
	effects, err := n.loop.Effects()
	if err != nil {
		n.w.fail("%v can't go on: %v", n, err)
	}
	if effects.Write != nil {
		n.writing = effects.Write
	}
	if n.loop.IsCollecting() {
		n.w.count(Collections)
	}
	n.w.oracle.checkEffects(n, &effects)
	for i := range effects.Send {
		n.w.send(n, &effects.Send[i])
	}
	for _, m := range effects.Stream {
		n.w.stream(n, m)
	}
	if effects.Write != nil {
		n.write(effects.Write)
	}
	for _, step := range effects.Apply {
		n.applyQueue = append(n.applyQueue, applyStep{ApplyWork: step})
	}
	if effects.TakeSnapshot {
		n.applyQueue = append(n.applyQueue, applyStep{freezeView: true})
	}
	if effects.SaveSnapshot != nil {
		n.saveSnapshot(effects.SaveSnapshot)
	}
	if effects.SaveFork {
		n.saveFork()
	}
	if effects.Trim {
		n.trim()
	}
	n.scheduleApply()
	n.dispatchResponses(effects.Answers)
}

// dispatchResponses passes each response to the callback of its request.
func (n *node) dispatchResponses(answers []replica.Answer) {
	for _, a := range answers {
		if callback := n.pending[a.ID]; callback != nil {
			delete(n.pending, a.ID)
			callback(a)
		}
	}
}

// submit passes a request to the loop. callback gets the response, unless the process exits first.
func (n *node) submit(newEvent func(id raft.RequestID) replica.Event, callback func(replica.Answer)) raft.RequestID {
	n.w.sequence++
	// As in a real replica, the top bit keeps these IDs apart from those that the loop creates itself.
	id := raft.RequestID{Boot: n.boot, Sequence: 1<<63 | n.w.sequence}
	n.pending[id] = callback
	n.handle(newEvent(id))
	return id
}

// restore brings the state machine to the newest snapshot.
func (n *node) restore(want raft.SnapshotMeta) {
	meta, file, err := n.storage.OpenSnapshot()
	n.must(err)
	if meta.Index != want.Index || meta.Term != want.Term {
		n.w.fail("%v is to restore a snapshot at %d of term %d, the newest is at %d of term %d",
			n, want.Index, want.Term, meta.Index, meta.Term)
	}
	n.must(n.machine.Restore(file))
	n.restores++
	n.tampered = false
	n.hashes = nil
	n.w.oracle.checkRestored(n, meta.Index)
}

// freeze returns a function that writes a snapshot of the state machine as it is now.
func (n *node) freeze() func(io.Writer) error {
	snapshot := n.machine.Snapshot()
	return func(out io.Writer) error {
		_, err := snapshot.WriteTo(out)
		return err
	}
}
