package node

import (
	"cmp"
	"context"
	"encoding/hex"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// Members compare hashes of their states to detect a state that has diverged. There are two kinds. The state updates
// its chained hash with every entry, so that hash costs nothing extra, and is compared every hashPeriod. The
// checksum reads the whole state (state_checksum.go), and has the much longer checksumPeriod.
//
// Hashes are comparable only at equal log indexes. All members pick the same indexes without a message:
//   - the first entry of each period, by the time that the leader stamped on the entries;
//   - the last entry, once the log has been idle for a period;
//   - for the chained hash, also each multiple of entriesPerHash.

const (
	// Every entriesPerHash entries, the chained hash also takes in a part of the stored data.
	entriesPerHash = config.ScrubInterval
	// hashPeriod is the period of the chained hash. A change is compared within three periods.
	hashPeriod = 10 * time.Second
	// maxRecentHashes is how many hashes the status shows, and how many may wait for the replica.
	maxRecentHashes = 16
)

// stateHashes collects the state hashes that members compare. Callers of afterEntry, add and requestChecksum
// must hold backups.applying, so that a restore can't replace the state meanwhile.
type stateHashes struct {
	hashPeriod     time.Duration
	checksumPeriod time.Duration
	// checksumDue receives a token when checksumSnapshot is set.
	checksumDue chan struct{}
	// lastEntryMillis is the time of the last applied entry, or 0 after a restore. Only the
	// goroutine that applies entries uses it.
	lastEntryMillis uint64

	mu sync.Mutex
	// recent holds the latest chained hashes for the node's status, oldest first.
	recent []admin.StateHash
	// unreported holds the chained hashes that the replica has yet to take, to compare them with other members'.
	unreported []raft.StateHash
	// checksumSnapshot is the snapshot whose checksum is due or being computed, or nil.
	checksumSnapshot *config.Snapshot
	// checksum is a result that the replica hasn't taken yet, or nil.
	checksum *raft.StateHash
}

func (h *stateHashes) init(o *Options) {
	h.hashPeriod = cmp.Or(o.hashPeriod, hashPeriod)
	h.checksumPeriod = cmp.Or(o.checksumPeriod, checksumPeriod)
	h.checksumDue = make(chan struct{}, 1)
}

// isComparable reports whether the view's hash can be compared with other members' hashes. It can't before the
// first entry, or if releases that hash differently have both contributed to it, which leaves HashVersion at 0.
func isComparable(v *config.View) bool { return v.Index > 0 && v.HashVersion != 0 }

// afterEntry records a hash or requests a checksum, if one is due at the entry that was just applied.
func (h *stateHashes) afterEntry(state *config.State, e *raft.Entry) {
	previousMillis := h.lastEntryMillis
	if previousMillis == 0 {
		// After a start or restore, the previous entry's time is unknown. Estimate it from ElapsedMillis, the
		// time between the two entries. The result is inexact, because the two fields come from different
		// clocks.
		previousMillis = e.TimeMillis - min(e.ElapsedMillis, e.TimeMillis)
	}
	h.lastEntryMillis = e.TimeMillis
	if e.Index%entriesPerHash == 0 || !samePeriod(previousMillis, e.TimeMillis, h.hashPeriod) {
		// Publish first, so that View includes this entry.
		state.Publish()
		h.add(state.View())
	}
	if !samePeriod(previousMillis, e.TimeMillis, h.checksumPeriod) {
		h.requestChecksum(state)
	}
}

// samePeriod reports whether two Unix times fall into the same period.
func samePeriod(aMillis, bMillis uint64, period time.Duration) bool {
	periodMillis := uint64(period.Milliseconds())
	return aMillis/periodMillis == bMillis/periodMillis
}

// add records the hash of a view, once for each index.
func (h *stateHashes) add(v *config.View) {
	h.mu.Lock()
	defer h.mu.Unlock()
	recorded := len(h.recent) > 0 && h.recent[len(h.recent)-1].Index == v.Index
	if recorded || !isComparable(v) {
		return
	}
	if len(h.recent) == maxRecentHashes {
		h.recent = h.recent[1:]
	}
	h.recent = append(h.recent, hashOf(v))
	if len(h.unreported) == maxRecentHashes {
		h.unreported = h.unreported[1:]
	}
	h.unreported = append(h.unreported, raft.StateHash{Index: raft.Index(v.Index), Version: v.HashVersion, Sum: v.Hash})
}

// takeUnreported returns the hashes that were added since the last call.
func (h *stateHashes) takeUnreported() []raft.StateHash {
	h.mu.Lock()
	defer h.mu.Unlock()
	added := h.unreported
	if h.checksum != nil {
		added = append(added, *h.checksum)
	}
	h.unreported = nil
	h.checksum = nil
	return added
}

// reset drops the hashes of a state that a snapshot replaces, and cancels its checksum.
func (h *stateHashes) reset() {
	h.lastEntryMillis = 0
	h.mu.Lock()
	defer h.mu.Unlock()
	h.recent = nil
	h.unreported = nil
	h.checksumSnapshot = nil
	h.checksum = nil
}

// runIdleHashes records and reports hashes and checksums while no entries arrive. It returns nil when ctx ends.
func (n *node) runIdleHashes(ctx context.Context) error {
	var previousIndex uint64
	var nextChecksum time.Time
	for bounded.Sleep(ctx, n.hashes.hashPeriod) {
		n.backups.applying.Lock()
		view := n.state.View()
		switch {
		case view.Index != previousIndex:
			// Entries arrive, so afterEntry does the work.
			previousIndex = view.Index
			nextChecksum = time.Now().Add(n.hashes.checksumPeriod)
		case n.state.Fault() != nil:
			// The state has stopped applying entries, and isn't compared.
		default:
			// The log has been idle for a period.
			n.hashes.add(view)
			if time.Now().After(nextChecksum) {
				n.hashes.requestChecksum(n.state)
				nextChecksum = time.Now().Add(n.hashes.checksumPeriod)
			}
		}
		n.backups.applying.Unlock()
		if running := n.replicator.Replica.Load(); running != nil {
			running.ReportHashes(ctx, n.hashes.takeUnreported)
		}
	}
	return nil
}

func hashOf(v *config.View) admin.StateHash {
	return admin.StateHash{Index: v.Index, Version: v.HashVersion, Hash: hex.EncodeToString(v.Hash[:])}
}

// forStatus returns the recent hashes, followed by the hash of the current view if the view is newer.
func (h *stateHashes) forStatus(current *config.View) []admin.StateHash {
	h.mu.Lock()
	defer h.mu.Unlock()
	// Copy h.recent, so that the append below can't modify it.
	all := append(make([]admin.StateHash, 0, maxRecentHashes+1), h.recent...)
	hash := hashOf(current)
	isNewer := len(all) == 0 || all[len(all)-1].Index < hash.Index
	if hash.Version != 0 && isNewer {
		all = append(all, hash)
	}
	return all
}
