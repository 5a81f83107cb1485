package rollout

import (
	"maps"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

// Timers are the leader's memory of a rollout between two decisions. The zero value
// restarts the step's bake. The durations count from the start of the table of readers.
type Timers struct {
	// These identify what the last decision saw: Readers.Start, Readers.Since, and the rollout with its step.
	tableStart, tableSince time.Time
	rollout, step          uint64

	// rolloutSince is when this leader first saw the rollout.
	rolloutSince time.Duration
	// stepSince is when the step began. No bake starts before it.
	stepSince time.Duration
	// heldAt is when silence last held the step. No bake starts before it either.
	heldAt time.Duration
	// checksSince is since when the checks have had a reader to judge.
	checksSince time.Duration
	// askedAt is when the leader last ended the readers' polls.
	askedAt time.Duration
	// resumedAt is when the last halt ended. Earlier failures don't count.
	resumedAt time.Duration
	// troubleAt is when a halt began, or last had a reader that worked on neither release.
	// haltRetries counts the halts that ended for lack of such trouble.
	troubleAt   time.Duration
	haltRetries int
	// idleSince says since when a document has had no working reader.
	idleSince documentTimes
	// rescueSince says since when a document's current rescue reader has been named.
	rescueSince documentTimes

	// documents stands in for Fleet.Documents at a feature level that can't record them.
	documents []config.RolloutDocument
}

// continued returns the timers for a new decision. What has changed since the last one starts again.
func (t Timers) continued(r *config.Rollout, readers *readertable.Readers, now time.Duration) Timers {
	if t.rollout != r.Start || !t.tableStart.Equal(readers.Start) {
		// A report can be older than the table, so resumedAt lies before every row.
		t = Timers{tableStart: readers.Start, rollout: r.Start, rolloutSince: now, resumedAt: -readertable.ForgetAfter}
	}
	if !t.tableSince.Equal(readers.Since) { // The table is new, or has lost reports.
		t.tableSince = readers.Since
		t.stepSince = now
		t.checksSince = now
	}
	if t.step != r.Step {
		t.stepSince = now
	}
	return t
}

// documentTimes has a time for some documents, by their IDs. The time 0 means none.
// Its methods return copies, because the caller of Decide may keep the earlier Timers.
type documentTimes map[uint64]time.Duration

func (times documentTimes) with(id uint64, at time.Duration) documentTimes {
	next := documentTimes{}
	maps.Copy(next, times)
	next[id] = at
	return next
}

func (times documentTimes) without(id uint64) documentTimes {
	if times[id] == 0 {
		return times
	}
	next := maps.Clone(times)
	delete(next, id)
	return next
}
