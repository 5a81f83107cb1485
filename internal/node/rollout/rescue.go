package rollout

import (
	"cmp"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
)

// A rescue gives the candidate (the release being rolled out) early to readers that fail on the stable release,
// such as a new image that needs a new key. The leader picks one failing reader of each reader group (all
// readers of one document): the rescue reader, whose hash is RolloutDocument.Rescuer. Once the candidate has
// fixed a reader, the group is Rescued, and all its failing readers get the candidate. A rescue can begin at any
// time, because a reader group that has passed can still get a pod that needs the candidate.

// alternateAfter is how long a reader that fails on both releases stays with one of them.
const alternateAfter = 2 * time.Minute

// planRescues updates the rescue of each group that has or needs one.
func (d *decider) planRescues() {
	for _, group := range d.groups {
		if group.failingOnStable == 0 && group.Rescuer == 0 {
			continue
		}
		group.Rescued = d.candidateFixesGroup(group)
		next := d.nextRescueReader(group)
		if next != 0 && next != group.Rescuer {
			d.timers.rescueSince = d.timers.rescueSince.with(group.ID, d.now)
		}
		group.Rescuer = next
	}
}

// candidateFixesGroup reports whether all of a group's failing readers should get the candidate. That begins
// when one of them has worked on it for readertable.MinHealthyTime. It ends if some fail on it, and none works.
func (d *decider) candidateFixesGroup(group *readerGroup) bool {
	if group.failingOnBoth > 0 && group.rescued == 0 && !d.awaitsRescuedReaders(group) {
		return false
	}
	if group.Rescued {
		return true
	}
	return d.anyReader(func(r *reader) bool {
		return r.group == group && r.class == rescued && d.now-r.acceptedAt() >= readertable.MinHealthyTime
	})
}

// awaitsRescuedReaders reports whether the record says that the candidate has fixed readers of a group, and those
// readers may not have reported to this leader yet.
func (d *decider) awaitsRescuedReaders(group *readerGroup) bool {
	return group.Rescued && !d.heardFromAll()
}

// nextRescueReader returns the hash of a group's rescue reader, or 0 if the group needs no rescue.
func (d *decider) nextRescueReader(group *readerGroup) uint64 {
	current := d.rescueReaderOf(group)
	best := d.bestReader(func(r *reader) bool { return r.group == group && r.failsOnStable() }, compareForRescue)
	// The leader's table of reports starts empty after an election, and a crashed reader may not report for up
	// to MaxBackOff.
	tableIsNew := d.now-d.tableTime(d.in.Readers.Since) < readertable.MaxBackOff
	switch {
	case best == nil && current == nil && tableIsNew:
		return group.Rescuer // The rescue reader may just not have reported yet, so keep it.
	case best == nil:
		return 0
	case current != nil && d.keepsRescueReader(current, best):
		return group.Rescuer
	}
	return best.hash
}

// rescueReaderOf returns a group's current rescue reader, or nil. If several readers have that name, it returns
// the last to report.
func (d *decider) rescueReaderOf(group *readerGroup) (found *reader) {
	for i := range d.readers {
		if r := &d.readers[i]; r.group == group && r.hash == group.Rescuer {
			found = r
		}
	}
	return found
}

// keepsRescueReader reports whether current stays the rescue reader. Otherwise best, the first choice among the
// failing readers, replaces it.
func (d *decider) keepsRescueReader(current, best *reader) bool {
	switch {
	case !current.failsOnStable():
		return false // It needs no rescue any more.
	case current.class == failedOnBoth:
		return d.keepsFailedRescueReader(current, best)
	case current.hasCandidate:
		return true // It is trying the candidate, or works on it.
	}
	// current hasn't fetched the candidate, and may be in a crash back-off. Keep it only if best can't try the
	// candidate sooner. An agent waits briefly at its start to be picked. A script, which sends no facts, doesn't.
	waitsToBePicked := best.sendsFacts()
	bestCanTrySooner := waitsToBePicked || best.hasCandidate
	return !bestCanTrySooner
}

// keepsFailedRescueReader is keepsRescueReader for a current reader that has failed on the candidate too.
func (d *decider) keepsFailedRescueReader(current, best *reader) bool {
	switch {
	case best.class == failedOnBoth:
		return true // Even the best reader has failed on it, so a switch gains nothing.
	case best.class == rescued:
		return false // best already works on the candidate.
	case current.failure == fellSilent:
		return false // It may have been deleted, which says nothing about the candidate.
	}
	// Give current until alternateAfter, and then let another reader try.
	return d.now-d.timers.rescueSince[current.group.ID] < alternateAfter
}

// compareForRescue orders failing readers by how soon they can show that the candidate fixes them. The better
// reader is the greater.
func compareForRescue(a, b *reader) int {
	hasChance := func(r *reader) bool { return r.class != failedOnBoth }
	isTrying := func(r *reader) bool { return hasChance(r) && r.hasCandidate }
	return cmp.Or(
		prefer(a.class == rescued, b.class == rescued),
		prefer(isTrying(a), isTrying(b)),
		prefer(hasChance(a), hasChance(b)),
		cmp.Compare(a.lastSeen, b.lastSeen),
	)
}
