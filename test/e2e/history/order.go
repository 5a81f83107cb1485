package history

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"
)

// checkKey determines whether one key's operations are linearizable.
//
// It first tries the order that the revisions imply, which takes only one pass to verify. If that order is
// invalid and some write has no known revision, another order may exist, and Porcupine searches for it. The
// search is the last resort, because Porcupine doesn't use revisions to guide it. Clients that time out on an
// isolated node leave dozens of overlapping writes, and Porcupine would try every subset of them.
func checkKey(operations []Operation, limit time.Duration) porcupine.CheckResult {
	all := porcupineCalls(operations)
	switch order, ok := orderByRevision(all); {
	case ok && isLinearization(order):
		return porcupine.Ok
	case !slices.ContainsFunc(all, lacksRevision):
		return porcupine.Illegal // No other order is possible: see orderByRevision.
	default:
		return porcupine.CheckOperationsTimeout(model, all, limit)
	}
}

// lacksRevision reports whether a call's outcome is unknown, or it is an acknowledged write without a revision.
func lacksRevision(call porcupine.Operation) bool {
	o := call.Input.(Operation)
	return o.Outcome == Unknown || (o.Acknowledged() && o.Revision == 0)
}

// isLinearization reports whether each call is legal after the calls before it, and no call ended before an
// earlier call in the order began.
func isLinearization(order []porcupine.Operation) bool {
	state, latest := model.Init(), int64(math.MinInt64)
	for _, call := range order {
		latest = max(latest, call.Call)
		ok, next := model.Step(state, call.Input, nil)
		if !ok || call.Return < latest {
			return false
		}
		state = next
	}
	return true
}

// orderByRevision returns one key's calls in the order that their revisions imply:
//
//   - Writes are ordered by revision.
//   - A call that observed a write directly follows that write.
//   - A call that found no key takes the earliest position at which the key is absent and that real time allows.
//   - Writes of unknown outcome come last, as if they had never happened.
//
// ok is false if a call has no such position.
//
// If every write has a revision and this order isn't a linearization, then none exists. The positions of writes
// and their observers are forced, and placing a call that found no key earlier never restricts another call.
func orderByRevision(all []porcupine.Operation) (order []porcupine.Operation, ok bool) {
	type placed struct {
		porcupine.Operation
		position int
	}
	byStart := make([]*placed, len(all))
	for i, call := range all {
		byStart[i] = &placed{Operation: call}
	}
	slices.SortStableFunc(byStart, func(a, b *placed) int { return cmp.Compare(a.Call, b.Call) })
	byEnd := slices.SortedFunc(slices.Values(byStart), func(a, b *placed) int { return cmp.Compare(a.Return, b.Return) })
	changes := changesOf(all)
	// earliest is the highest position among the calls that ended before the current call began.
	earliest := 0
	for _, call := range byStart {
		for len(byEnd) > 0 && byEnd[0].Return < call.Call {
			earliest = max(earliest, byEnd[0].position)
			byEnd = byEnd[1:]
		}
		call.position, ok = changes.position(call.Input.(Operation), earliest)
		if !ok {
			return nil, false
		}
	}
	slices.SortStableFunc(byStart, func(a, b *placed) int { return cmp.Compare(a.position, b.position) })
	for _, call := range byStart {
		order = append(order, call.Operation)
	}
	return order, true
}

// changes holds one key's acknowledged writes, ordered by revision. The n-th write has position 2n-1, and the
// calls between it and the next write have position 2n. Position 0 precedes all writes.
type changes []Operation

func changesOf(all []porcupine.Operation) changes {
	var writes changes
	for _, call := range all {
		if o := call.Input.(Operation); o.Acknowledged() {
			writes = append(writes, o)
		}
	}
	slices.SortStableFunc(writes, compareRevisions)
	return writes
}

func compareRevisions(a, b Operation) int { return cmp.Compare(a.Revision, b.Revision) }

// position returns an operation's position among the writes. An operation that found no key gets the first
// position, from earliest on, at which the key is absent.
func (c changes) position(o Operation, earliest int) (place int, ok bool) {
	switch {
	case o.Outcome == Unknown:
		return 2*len(c) + 1, true
	// A conflict reports the key's revision, so a conflict with revision 0 found no key either.
	case o.absent(), o.Outcome == Conflict && o.Revision == 0:
		// Position 2n follows n writes. The key is absent there if n is 0, or if the n-th write is a delete.
		for n := (earliest + 1) / 2; n <= len(c); n++ {
			if n == 0 || c[n-1].deletes() {
				return 2 * n, true
			}
		}
		return 0, false
	}
	// before is the number of writes that precede the write which o made or observed.
	before, ok := slices.BinarySearchFunc(c, o, compareRevisions)
	if o.Acknowledged() {
		return 2*before + 1, ok
	}
	return 2*before + 2, ok
}
