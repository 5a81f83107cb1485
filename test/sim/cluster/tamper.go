package cluster

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

// Tampering simulates memory corruption: once, a node applies a command that isn't the one in its log. The
// cluster must detect this by comparing state hashes, and park (quarantine) the node. Until then the node may
// return anything, so its responses count as unknown outcomes. The rules are:
//
//   - A parked node doesn't serve clients, campaign, get entries to apply, or lead for more than an election
//     timeout.
//   - After its repair, the node doesn't serve an older state than before.
//   - Once all faults end, the node converges with the others.
//   - A node with an intact state is never parked for a differing state.
//
// Only one node at a time is tampered with, and the membership doesn't change. The corrupt state is never saved
// in a snapshot, which could reach a lagging member and so corrupt a majority.

// drawHashChecks draws whether members compare state hashes, and whether the run tampers with states. It has its
// own random source, so that it doesn't shift the other draws.
func (o *Options) drawHashChecks() {
	r := rand.New(rand.NewPCG(o.Seed, 0x5ca1e))
	switch r.IntN(6) {
	// A sixth of the runs only compare hashes.
	case 0:
		o.HashEvery = pick[raft.Index](r, 1, 4, 16)
	// Another sixth also tamper, with a fixed membership and disks that lose nothing.
	case 1:
		o.HashEvery = pick[raft.Index](r, 1, 4, 16)
		o.Voters = pick(r, 3, 3, 5)
		o.Spares = 0
		o.ChangeEvery = 0
		o.Watchers = 0
		o.Faults[faultLoseEntries] = 0
		o.Faults[faultWipe] = 0
		o.Faults[faultTamper] = 1 + r.IntN(8)
		if o.FaultEvery == 0 {
			o.FaultEvery = 4 * o.Timeout()
		}
	}
}

// anyTampered reports whether any node's state is corrupt or about to be corrupted.
func (w *world) anyTampered() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return n.tamperPending || n.tampered })
}

// anyParked reports whether any node is parked, in memory or on disk.
func (w *world) anyParked() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool {
		return w.oracle.disks[n.id].hardState.Parked || (n.loop != nil && n.loop.Parked() != raft.ParkNone)
	})
}

// tamper makes a node corrupt its state with the next command, unless a node is already corrupt or parked.
func (w *world) tamper(n *node) {
	if !w.anyTampered() && !w.anyParked() {
		n.tamperPending = true
	}
}

// commandOf returns the command to apply for an entry. If tampering is pending, it returns a wrong command.
func (n *node) commandOf(e *raft.Entry) []byte {
	if e.Kind != raft.EntryCommand {
		return nil
	}
	if !n.tamperPending {
		return e.Data
	}
	// A run with access changes raises the store's feature level by a command. A member that missed that command
	// would stop with a fatal error, which is not simulated. So tampering waits until the level has been raised.
	level := n.machine.View().Settings.FeatureLevel
	awaitsFirstRaise := n.w.options.AccessChanges > 0 && level < feature.AccessLevel
	awaitsSecondRaise := n.w.options.RaiseAt > 0 && level < feature.RetentionLevel
	if awaitsFirstRaise || awaitsSecondRaise {
		return e.Data
	}
	n.tamperPending = false
	n.tampered = true
	n.w.count(StatesTampered)
	n.w.trace.logf(traceFault, n, "applies another command than that of %s", positionText(e.Index, e.Term))
	n.w.sequence++
	command := config.Put{Namespace: namespace, Key: "k1", Value: fmt.Appendf(nil, "wrong %d", n.w.sequence)}
	data, err := command.Encode()
	n.must(err)
	// The store's access rules could refuse the wrong command. Exempt marks the command so that they don't
	// apply.
	data, err = n.machine.View().Exempt(data)
	n.must(err)
	return data
}

// recordHash records the state hash, if index is one at which members compare hashes.
func (n *node) recordHash(index raft.Index) {
	if every := n.w.options.HashEvery; every == 0 || index%every != 0 {
		return
	}
	// View shows only published state, and index may be in the middle of a batch.
	n.machine.Publish()
	n.hashes = append(n.hashes, raft.StateHash{Index: index, Sum: n.machine.View().Hash})
}

// takeHashes returns and clears the recorded hashes.
func (n *node) takeHashes() []raft.StateHash {
	hashes := n.hashes
	n.hashes = nil
	return hashes
}

var errTampered = errors.New("a state that was tampered with is written nowhere")

// checkParkedLeader runs at every tick. It fails the run if a parked member leads for longer than a leadership
// transfer may take.
func (n *node) checkParkedLeader() {
	s := n.loop.Status()
	if s.Parked == raft.ParkNone || s.Role != raft.Leader {
		n.parkedLeaderTicks = 0
		return
	}
	n.parkedLeaderTicks++
	if n.parkedLeaderTicks > n.w.options.ElectionTicksMax+1 {
		n.w.fail("%v is parked and has led on for %d ticks", n, n.parkedLeaderTicks)
	}
}

// checkParking checks a node's step against the rules above. While the node isn't parked (ParkNone), its state
// must never go back. If it is parked because its hash differs (ParkDiffers), it must have been tampered with,
// and must get no entries to apply.
func (o *oracle) checkParking(n *node, effects *replica.Effects) {
	cause := n.loop.Parked()
	if cause != n.parkCause {
		if cause == raft.ParkDiffers {
			o.w.count(Parkings)
		}
		o.w.trace.logf(traceFault, n, "parked: %v", cause)
		n.parkCause = cause
	}
	if cause == raft.ParkNone {
		n.startedParked = false
		index := raft.Index(n.machine.View().Index)
		if index < n.servedIndex {
			o.w.fail("%v serves the state at %d, and has served that at %d", n, index, n.servedIndex)
		}
		n.servedIndex = index
	}
	if cause != raft.ParkDiffers {
		return
	}
	// Parking is saved on disk, but the corrupt state is not. So a node that restarts while parked has an intact
	// state, and is still rightly parked.
	if !n.tampered && !n.startedParked {
		o.w.fail("%v is parked, and its state was left alone", n)
	}
	for i := range effects.Apply {
		if len(effects.Apply[i].Entries) > 0 {
			o.w.fail("%v is parked, and is to apply entries from %d on", n, effects.Apply[i].Entries[0].Index)
		}
	}
}

// checkAdoption checks a received snapshot that replaces a node's own snapshots while the node keeps its log.
func (o *oracle) checkAdoption(n *node, s *shadowDisk, meta *raft.SnapshotMeta) {
	o.w.count(Adoptions)
	o.checkSnapshotMeta(n, meta)
	if !s.holds(o, meta.Index, meta.Term) {
		o.w.fail("%v adopts a snapshot at %s, which its log does not hold", n, positionText(meta.Index, meta.Term))
	}
}

// discardIfTampered reports whether a successful response came from a corrupt state, and if so ends the
// operation with an unknown outcome. A successful response from a parked member fails the run.
func (op *operation) discardIfTampered(a replica.Answer) bool {
	n := op.node
	if a.Err != nil {
		return false
	}
	if cause := n.loop.Parked(); cause != raft.ParkNone {
		op.client.w.fail("client %d gets an answer from %v, which is parked: %v", op.client.number, n, cause)
	}
	if n.tampered {
		op.finish(history.Unknown, "the node's state was tampered with")
	}
	return n.tampered
}

// advanceLogForRepair sends a write while a node is corrupt or parked, because members compare hashes only as
// the log grows.
func (w *world) advanceLogForRepair(leader *node) {
	if !w.anyTampered() && !w.anyParked() {
		return
	}
	if w.repairClient == nil {
		w.repairClient = newClient(w)
		w.clients = append(w.clients, w.repairClient)
	}
	if w.repairClient.current == nil {
		w.sequence++
		w.repairClient.startOperation(leader, &request{Operation: history.Operation{
			Worker: w.repairClient.number, Kind: history.Put, Key: "probe", Value: fmt.Sprintf("p%d", w.sequence),
		}})
	}
}

// repairTimeouts returns how many extra election timeouts a run with tampering gets for recovery. The result is
// a count, typed as a Duration for multiplying. Corruption shows only at the next compared index, up to
// HashEvery writes away, and each write is allowed one timeout. The other 20 cover leadership transfers, and the
// intervals between hashes and between snapshots.
func (o *Options) repairTimeouts() time.Duration {
	if o.Faults[faultTamper] == 0 {
		return 0
	}
	return time.Duration(o.HashEvery) + 20
}
