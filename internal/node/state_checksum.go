package node

import (
	"context"
	"crypto/sha256"
	"errors"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// Members compare two digests of their states (see state_hashes.go). The chained hash is updated with each
// entry, and notices corrupted memory only after thousands of entries. The checksum finds it without any writes:
// it is the SHA-256 of the whole state in the snapshot format. It is computed in the background, from an
// in-memory snapshot.

const (
	// checksumPeriod is the period of the checksum. At most two periods pass between two checksums.
	checksumPeriod = 12 * time.Hour
	// checksumVersion is the raft.StateHash.Version of a checksum. Its high bit separates it from
	// config.HashVersion. Raise it if a release encodes the same state in other bytes.
	checksumVersion = 1<<31 | 1
	// checksumMemoryDivisor limits the memory that a checksum retains to a sixteenth of the budget.
	checksumMemoryDivisor = 16
)

var errChecksumObsolete = errors.New("a restore or a newer checksum has superseded this checksum")

// requestChecksum snapshots the state, in constant time, and passes it to runChecksums. It cancels an unfinished
// checksum, so a replay of many days of log computes only the last checksum in full.
func (h *stateHashes) requestChecksum(state *config.State) {
	snapshot := state.Snapshot()
	if !isComparable(snapshot.View()) || state.Fault() != nil {
		return
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.checksumSnapshot = snapshot
	select {
	case h.checksumDue <- struct{}{}:
	default:
	}
}

// pendingChecksum returns the snapshot whose checksum is wanted, or nil.
func (h *stateHashes) pendingChecksum() *config.Snapshot {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.checksumSnapshot
}

// finishChecksum releases a snapshot and records its checksum, which is nil after a failure. It ignores a
// canceled request.
func (h *stateHashes) finishChecksum(snapshot *config.Snapshot, checksum *raft.StateHash) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.checksumSnapshot == snapshot {
		h.checksumSnapshot = nil
		h.checksum = checksum
	}
}

// runChecksums computes the requested checksums. It returns nil when ctx ends.
func (n *node) runChecksums(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-n.hashes.checksumDue:
		}
		snapshot := n.hashes.pendingChecksum()
		if snapshot == nil {
			continue
		}
		checksum, err := n.computeChecksum(ctx, snapshot)
		n.hashes.finishChecksum(snapshot, checksum)
		canceled := ctx.Err() != nil || errors.Is(err, errChecksumObsolete)
		if err != nil && !canceled {
			n.options.Logger.Warn("state checksum skipped", "index", snapshot.Index(), "error", err)
		}
	}
}

// computeChecksum hashes a snapshot of the state, with the same rate limit as a backup.
func (n *node) computeChecksum(ctx context.Context, snapshot *config.Snapshot) (*raft.StateHash, error) {
	appliedBefore := n.backups.appliedBytes.Load()
	budget := n.options.budgets().RuntimeBytes / checksumMemoryDivisor
	checkWanted := func() error {
		if n.hashes.pendingChecksum() != snapshot {
			return errChecksumObsolete
		}
		// The snapshot shares its memory with the live state, but keeps alive the values that later writes
		// replace. Estimate those by the bytes applied since the checksum began, up to the snapshot's whole
		// size.
		retained := min(n.backups.appliedBytes.Load()-appliedBefore, snapshot.View().StateBytes())
		overBudget := budget > 0 && retained > budget
		if overBudget || (retained > 0 && n.options.MemoryGuard.Pressure()) {
			return errors.New("concurrent writes need the memory; raise the memory limit if this recurs")
		}
		return ctx.Err()
	}
	hasher := sha256.New()
	if _, err := snapshot.WriteTo(&pacedWriter{to: hasher, checkValid: checkWanted}); err != nil {
		return nil, err
	}
	sum := [sha256.Size]byte(hasher.Sum(nil))
	return &raft.StateHash{Index: raft.Index(snapshot.Index()), Version: checksumVersion, Sum: sum}, nil
}
