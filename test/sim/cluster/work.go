package cluster

import (
	"bytes"
	"io"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// This file simulates the slow work that a node's replica.Loop asks for: disk writes, applying entries,
// snapshots and trimming the log. Each job takes some virtual time, and then reports its result to the loop as
// an event.

// write starts a disk write. The loop is notified once the write is durable.
func (n *node) write(w *raft.Write) {
	if !w.NeedsDisk() {
		n.after(1, func() { n.reportSaved(w) })
		return
	}
	d := n.w.randomUpTo(n.w.options.DiskDelay) + n.diskSlow
	d += n.drawTermDelay(w)
	d = max(d, n.minSync, n.stalledUntil-n.w.now)
	n.after(d, func() { n.finishWrite(w) })
}

// drawTermDelay returns an extra delay for some writes of a new term. The node can then learn of that term's commits,
// apply them and take a snapshot before the write ends.
func (n *node) drawTermDelay(w *raft.Write) time.Duration {
	isNewTerm := w.HardState.Term > n.w.oracle.disks[n.id].hardState.Term
	mayDelay := isNewTerm && n.w.options.SnapshotsOvertake && !n.w.faultsEnded
	if !mayDelay || !n.w.chance(0.2) {
		return 0
	}
	return n.w.randomUpTo(2 * n.w.options.Timeout())
}

// finishWrite completes a write, or retries later if the disk is stalled or full.
func (n *node) finishWrite(w *raft.Write) {
	switch {
	case n.stalledUntil > n.w.now:
		n.after(n.stalledUntil-n.w.now, func() { n.finishWrite(w) })
	case n.lacksSpaceFor(w):
		n.after(100*time.Millisecond, func() { n.finishWrite(w) })
	default:
		n.persist(w)
		n.reportSaved(w)
	}
}

// lacksSpaceFor reports whether a write must wait for disk space. The no-op entry that starts a term fits even on a
// full disk.
func (n *node) lacksSpaceFor(w *raft.Write) bool {
	return n.space == raft.SpaceFull &&
		slices.ContainsFunc(w.Entries, func(e raft.Entry) bool { return e.Kind != raft.EntryNoOp })
}

// persist makes a write durable.
func (n *node) persist(w *raft.Write) {
	n.w.count(Writes)
	n.w.trace.write(n, w)
	n.must(n.storage.Save(w))
	if w.Snapshot != nil {
		n.base = w.Snapshot.Index
	}
	// A forked disk was restored with entries that the cluster has lost (restore.go), so it doesn't match the
	// oracle's records. Its writes are checked again only once a snapshot replaces its log.
	if n.forked != nil && w.Snapshot != nil {
		n.endFork()
	}
	if n.forked == nil {
		n.w.oracle.checkSavedWrite(n, w)
	}
}

func (n *node) reportSaved(w *raft.Write) {
	n.writing = nil
	n.handle(replica.Saved{ID: w.ID})
}

// scheduleApply schedules the next step of the apply queue, unless a step is already scheduled.
func (n *node) scheduleApply() {
	if n.applying || len(n.applyQueue) == 0 {
		return
	}
	n.applying = true
	n.after(n.w.randomUpTo(n.w.options.ApplyDelay)+n.applySlow, func() {
		n.applying = false
		step := n.applyQueue[0]
		n.applyQueue = n.applyQueue[1:]
		n.runApplyStep(step)
	})
}

// runApplyStep freezes a view, restores a snapshot or applies entries, and reports the result to the loop.
func (n *node) runApplyStep(step applyStep) {
	switch {
	case step.freezeView:
		n.scheduleApply()
		n.handle(replica.Viewed{Index: raft.Index(n.machine.View().Index), Write: n.freeze()})
	case step.Restore != nil:
		n.w.count(Restores)
		n.w.trace.note(traceRestored, n, uint64(step.Restore.Index), 0, 0)
		n.forkedState = false
		n.restore(*step.Restore)
		n.scheduleApply()
		n.handle(replica.Applied{Work: step.ApplyWork})
	default:
		results := n.apply(step.Entries)
		n.scheduleApply()
		n.handle(replica.Applied{Work: step.ApplyWork, Results: results, Hashes: n.takeHashes()})
	}
}

// apply drives the state machine as a real node does.
func (n *node) apply(entries []raft.Entry) []any {
	results := make([]any, len(entries))
	for i := range entries {
		e := &entries[i]
		result := n.machine.Apply(uint64(e.Index), stamp(e), origin(e), n.commandOf(e))
		results[i] = result
		// A state that the simulator has corrupted or forked is expected to give other results.
		if !n.tampered && !n.forkedState {
			n.w.oracle.checkApplied(n, e, result)
		}
		n.recordHash(e.Index)
	}
	n.machine.Publish()
	n.w.oracle.checkPublished(n)
	return results
}

// stamp converts the time at which the leader appended an entry to the store's type.
func stamp(e *raft.Entry) config.Stamp {
	return config.Stamp{TimeMillis: e.TimeMillis, ElapsedMillis: e.ElapsedMillis}
}

// origin converts the identity of an entry's proposer to the store's type.
func origin(e *raft.Entry) config.Origin {
	o := &e.Origin
	return config.Origin{Member: uint64(o.Member), Boot: o.Boot, Sequence: o.Sequence, Answered: o.Answered}
}

// saveSnapshot writes a snapshot in the background. The write may fail if a newer snapshot is installed first.
func (n *node) saveSnapshot(job *replica.SaveSnapshot) {
	if !n.forkedState {
		n.w.oracle.checkSnapshotMeta(n, &job.Meta)
	}
	d := n.w.randomUpTo(n.w.options.DiskDelay) * 3
	if !n.w.options.SnapshotsOvertake {
		d = max(d+n.diskSlow, n.stalledUntil-n.w.now)
	}
	n.after(d, func() {
		var size int64
		first, err := n.storage.SaveSnapshot(job.Meta, func(out io.Writer) error {
			// A corrupt snapshot could spread to other members, so the simulator fails its write.
			if n.tampered {
				return errTampered
			}
			var whole bytes.Buffer
			if err := job.Write(&whole); err != nil {
				return err
			}
			size = int64(whole.Len())
			_, err := whole.WriteTo(out)
			return err
		})
		done := replica.SnapshotSaved{Meta: job.Meta, SizeBytes: size, Err: err}
		if err == nil {
			// first is the first index left in the compacted log, and a log's base is the index before that.
			done.Base = first - 1
			n.base = first - 1
			n.w.count(Snapshots)
			n.w.oracle.checkSavedSnapshot(n, &job.Meta)
		}
		n.w.trace.note(traceSnapshot, n, uint64(job.Meta.Index), uint64(done.Base), boolToUint(err == nil))
		n.handle(done)
	})
}

// trim cuts the log at the newest snapshot. The loop learns of it a little later.
func (n *node) trim() {
	storage, _ := n.storage.Storage.(interface{ Trim() (raft.Index, error) })
	n.after(n.w.randomUpTo(n.w.options.DiskDelay)+n.diskSlow, func() {
		base, err := storage.Trim()
		n.must(err)
		n.base = base
		n.after(n.w.randomUpTo(n.w.options.DiskDelay), func() { n.handle(replica.Trimmed{Base: base}) })
	})
}

// stall keeps the disk from finishing anything for a while.
func (n *node) stall(d time.Duration) { n.stalledUntil = max(n.stalledUntil, n.w.now+d) }
