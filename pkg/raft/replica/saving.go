package replica

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// runSnapshots writes snapshots and trims the log, one task at a time.
func (r *Replica) runSnapshots(ctx context.Context) error {
	// trimmer may be nil. The loop requests trims only from a storage that is a Trimmer.
	trimmer, _ := r.options.Storage.(Trimmer)
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case save := <-r.saves:
			r.saveSnapshot(save)
		case <-r.trims:
			r.trim(trimmer)
		}
	}
}

// saveSnapshot writes a frozen view of the state while the replica keeps running. A failure only
// leaves the log longer, and the loop retries later.
func (r *Replica) saveSnapshot(save SaveSnapshot) {
	var size int64
	first, err := r.options.Storage.SaveSnapshot(save.Meta, func(to io.Writer) error {
		w := &throttledWriter{replica: r, to: to, resumedAt: time.Now()}
		err := save.Write(w)
		size = w.bytes
		return err
	})
	result := SnapshotSaved{Meta: save.Meta, SizeBytes: size, Err: err}
	switch {
	case err == nil:
		result.Base = first - 1
		r.options.Logger.Info("snapshot taken", "index", save.Meta.Index, "bytes", size, "first", first)
	case errors.Is(err, ErrStopping), errors.Is(err, ErrParked):
		r.options.Logger.Info("snapshot abandoned", "index", save.Meta.Index, "cause", err)
	default:
		r.options.Logger.Error("snapshot failed; retrying later", "index", save.Meta.Index, "error", err)
	}
	r.report(result)
}

const (
	// chunkBytes is how much a throttledWriter writes between two pauses. A state machine serializes
	// that much in about a millisecond.
	chunkBytes = 256 << 10
	// pauseFactor is the length of a delay, relative to the time that the last chunk took. A snapshot thus uses
	// a quarter of a CPU and of the disk's time, whatever the size of the state.
	pauseFactor = 3
	// maxThrottlePause caps the delay, so that a stalled disk doesn't cause a long one.
	maxThrottlePause = 100 * time.Millisecond
)

// throttledWriter slows down the writing of a snapshot, because clients need the CPU more urgently. It runs at
// full speed while a parked (quarantined) member waits for the snapshot, or disk space is tight.
//
// It fails when the replica stops. It also fails when the member parks, because the state may then
// be wrong.
type throttledWriter struct {
	replica *Replica
	to      io.Writer
	bytes   int64
	// bytesSincePause counts the bytes written since resumedAt.
	bytesSincePause int
	// resumedAt is when the last pause ended.
	resumedAt time.Time
}

// Write writes p, and pauses if that completes a chunk.
func (w *throttledWriter) Write(p []byte) (int, error) {
	if w.replica.Parked() != raft.ParkNone {
		return 0, ErrParked
	}
	select {
	case <-w.replica.stopping:
		return 0, ErrStopping
	default:
	}
	n, err := w.to.Write(p)
	w.bytes += int64(n)
	w.bytesSincePause += n
	if w.bytesSincePause >= chunkBytes && err == nil {
		if !w.replica.snapshotWanted.Load() && !w.replica.reported.tight.Load() {
			time.Sleep(min(pauseFactor*time.Since(w.resumedAt), maxThrottlePause))
		}
		w.bytesSincePause = 0
		w.resumedAt = time.Now()
	}
	return n, err
}
