package replica

import (
	"context"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// work is one task for the state machine's goroutine.
type work struct {
	// apply is the task if neither flag is set.
	apply ApplyWork
	// snapshot asks for a frozen view of the state.
	snapshot bool
	// saveFork asks for a call of Options.SaveFork.
	saveFork bool
}

// maxWorks is the capacity of Replica.works, large enough that the loop never blocks on it. The core
// hands out only a few batches before it needs an Applied event. At most one restore and one
// snapshot view can follow them.
const maxWorks = 64

// maxDrain bounds the events that one pass of the loop handles, so that a flood can't delay ticks
// and answers.
const maxDrain = 4096

// The goroutine that brings an event also runs the loop, if loopMu is free. That may be a caller, a
// goroutine that reads a connection, or the storage's goroutine. Waking a dedicated goroutine
// instead would cost more than the loop's work.
//
// Such a goroutine makes one pass, which handles all queued events, so batches grow with load. It
// leaves events that arrive during the pass to runLoop, and can soon return to its own work.

// runLoop is the loop's own goroutine. It delivers ticks, and handles the events that other
// goroutines left. It holds loopMu on entry and on return.
func (r *Replica) runLoop(ctx context.Context) error {
	r.clock.start(r.options.TickInterval)
	defer r.clock.timer.Stop()
	r.performEffects()
	for r.failure == nil {
		r.unlockLoop()
		select {
		case <-ctx.Done():
			r.loopMu.Lock()
			return context.Cause(ctx)
		case <-r.clock.timer.C:
			r.loopMu.Lock()
			r.clock.recordExpiry()
			r.runPass()
		case <-r.wake:
			r.loopMu.Lock()
			r.runPass()
		case reply := <-r.statuses:
			r.loopMu.Lock()
			if r.clock.idle.Load() {
				r.runPass() // The status has ages in ticks, so deliver the ticks that have passed.
			}
			reply <- r.loop.Status()
		}
	}
	return r.failure
}

// tryRun makes one pass of the loop, unless another goroutine is making one or is about to. In that
// case the caller's event is still handled: by that pass, or by runLoop after it.
func (r *Replica) tryRun() {
	if !r.passPending.CompareAndSwap(false, true) {
		return
	}
	// Yield, so that other goroutines can queue their events for the same pass. On a busy machine
	// this may take long, so it happens before taking the lock, where it can't delay ticks.
	// An idle member has nothing to batch, and a yield would wake another thread.
	if !r.clock.idle.Load() {
		runtime.Gosched()
	}
	r.passPending.Store(false)
	if r.loopMu.TryLock() {
		defer endProcessOnPanic()
		r.runPass()
		r.unlockLoop()
	}
}

// endProcessOnPanic makes a panic in the loop fatal. The loop may run on a goroutine that recovers
// from panics, such as an HTTP handler's. A member that has violated an invariant must not keep
// running, so the panic is raised again on a new goroutine.
func endProcessOnPanic() {
	if cause := recover(); cause != nil {
		go panic(fmt.Sprintf("%v\n\n%s", cause, debug.Stack()))
		// Block until that panic has ended the process.
		select {}
	}
}

// unlockLoop releases loopMu. It wakes runLoop if events are still queued or the loop has failed.
func (r *Replica) unlockLoop() {
	failed := r.failure != nil
	r.loopMu.Unlock()
	if failed || len(r.feedback)+len(r.received)+len(r.requests) > 0 {
		select {
		case r.wake <- struct{}{}:
		default:
		}
	}
}

// runPass handles the due ticks (see ticks.go) and the queued events, and performs their effects. The caller
// holds loopMu.
func (r *Replica) runPass() {
	if r.failure != nil {
		return
	}
	r.updateClock()
	r.clock.countPass()
	handlesTicks := r.clock.needsAttention()
	if handlesTicks {
		for range r.clock.takeTicks() {
			r.loop.Handle(Tick{})
		}
	}
	r.drain()
	r.performEffects()
	if handlesTicks {
		r.clock.plan(r.loop.quietTicks())
	}
}

// updateClock gives the loop the current time. It must precede all other events of a pass.
func (r *Replica) updateClock() {
	now := r.options.Now()
	r.loop.Handle(TimeIs{
		WallMillis:      uint64(max(now.UnixMilli(), 0)),
		MonotonicMillis: uint64(max(now.Sub(r.clockStart).Milliseconds(), 0)),
	})
}

// drain passes up to maxDrain queued events to the loop, without blocking.
func (r *Replica) drain() {
	for range maxDrain {
		select {
		case e := <-r.feedback:
			r.loop.Handle(e)
		case m := <-r.received:
			r.receivedBytes.Add(-payloadBytes(&m))
			r.loop.Handle(Received{Message: m})
		case q := <-r.requests:
			r.acceptRequest(q)
		default:
			return
		}
	}
}

// acceptRequest records where a caller's answer goes, and passes its event to the loop.
func (r *Replica) acceptRequest(q request) {
	if q.reply != nil {
		r.waiters[q.id] = q.reply
	}
	r.loop.Handle(q.event)
}

// performEffects performs the loop's effects. It never blocks.
func (r *Replica) performEffects() {
	effects, err := r.loop.Effects()
	if err != nil {
		r.failure = fmt.Errorf("replica: reading the log: %w", err)
		return
	}
	// Publish before answering: a caller that got ErrParked must also see it in Parked.
	r.publishParking()
	if len(effects.Send) > 0 {
		r.options.Sender.Send(effects.Send)
	}
	for _, m := range effects.Stream {
		r.streamSnapshot(m)
	}
	if effects.Write != nil {
		r.writes <- effects.Write
	}
	for _, apply := range effects.Apply {
		r.works <- work{apply: apply}
	}
	if effects.TakeSnapshot {
		r.works <- work{snapshot: true}
	}
	if effects.SaveFork {
		r.works <- work{saveFork: true}
	}
	if effects.SaveSnapshot != nil {
		r.saves <- *effects.SaveSnapshot
	}
	if effects.Trim {
		r.trims <- struct{}{}
	}
	r.deliver(effects.Answers)
	r.publish()
}

// deliver sends answers to their callers. It never blocks, because each reply channel buffers one
// answer.
func (r *Replica) deliver(answers []Answer) {
	for _, a := range answers {
		if reply, ok := r.waiters[a.ID]; ok {
			delete(r.waiters, a.ID)
			reply <- a
		}
	}
}

// report queues the result of background work for the loop.
func (r *Replica) report(e Event) {
	select {
	case r.feedback <- e:
		r.tryRun()
	case <-r.stopping:
	}
}

// runStorage saves Writes, one at a time. The first error stops the replica, because after a failed
// sync the storage may have lost data that it seems to hold.
func (r *Replica) runStorage(ctx context.Context) error {
	timer := time.NewTimer(spaceInterval)
	defer timer.Stop()
	r.measureSpace()
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-timer.C:
			r.measureSpace()
			// End at a multiple of the interval, when other periodic work may wake the process anyway.
			interval := r.nextSpaceInterval()
			now := time.Now()
			timer.Reset(interval - now.Sub(now.Truncate(interval)))
		case w := <-r.writes:
			// The core may have issued this Write before it learned that the disk is full. The Write is saved
			// anyway, because later changes of term and vote would be stuck behind it. It fits, because a disk
			// counts as full while it still has a reserve of many times that size. measureSpace reports a full
			// disk before the Saved event, so the core issues no further Write with entries.
			if w.NeedsDisk() {
				if err := r.options.Storage.Save(w); err != nil {
					return fmt.Errorf("replica: writing the log: %w", err)
				}
				r.measureSpace()
			}
			r.report(Saved{ID: w.ID})
		}
	}
}

// runStateMachine applies entries, restores snapshots and takes views, in the loop's order.
func (r *Replica) runStateMachine(ctx context.Context) error {
	applied := r.options.State.Snapshot.Index
	for {
		var next work
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case next = <-r.works:
		}
		switch {
		case next.saveFork:
			r.report(ForkSaved{Err: r.saveFork()})
		case next.snapshot:
			r.report(Viewed{Index: applied, Write: r.options.StateMachine.Snapshot()})
		case next.apply.Restore != nil:
			size, err := r.restore(*next.apply.Restore)
			if err != nil {
				return err
			}
			applied = next.apply.Restore.Index
			r.report(Restored{SizeBytes: size})
			r.report(Applied{Work: next.apply})
		default:
			results := r.options.StateMachine.Apply(next.apply.Entries)
			applied = next.apply.Entries[len(next.apply.Entries)-1].Index
			hashes, stuck := r.runSelfCheck()
			r.report(Applied{Work: next.apply, Results: results, Hashes: hashes, Stuck: stuck})
		}
	}
}

// runSelfCheck calls the state machine's SelfCheck, if it has one.
func (r *Replica) runSelfCheck() (hashes []raft.StateHash, stuck bool) {
	if checked, ok := r.options.StateMachine.(SelfCheck); ok {
		return checked.Check()
	}
	return nil, false
}

// restore loads the storage's newest snapshot into the state machine, and returns its size. It fails
// unless that snapshot is the one that the core expects.
func (r *Replica) restore(want raft.SnapshotMeta) (sizeBytes int64, err error) {
	meta, file, err := r.options.Storage.OpenSnapshot()
	if err != nil {
		return 0, fmt.Errorf("replica: opening the snapshot at %d: %w", want.Index, err)
	}
	defer file.Close()
	if meta.Index != want.Index || meta.Term != want.Term {
		return 0, fmt.Errorf("replica: the newest snapshot is %d of term %d, want %d of term %d",
			meta.Index, meta.Term, want.Index, want.Term)
	}
	counted := &countingReader{from: file}
	if err := r.options.StateMachine.Restore(counted); err != nil {
		return 0, fmt.Errorf("replica: restoring the snapshot at %d: %w", want.Index, err)
	}
	return counted.bytes, nil
}

// countingReader counts the bytes that are read through it.
type countingReader struct {
	from  io.Reader
	bytes int64
}

func (c *countingReader) Read(p []byte) (int, error) {
	n, err := c.from.Read(p)
	c.bytes += int64(n)
	return n, err
}
