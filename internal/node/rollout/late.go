package rollout

import (
	"fmt"
	"time"
)

// A rollout's step gives the candidate (the new release) to selected readers, and waits until they accept it by
// reporting that they work. This file finds the readers that are late with that report, and decides whether the step
// can continue without them. An export is a ConfigExport: one reader that reports for many pods. Times are durations
// since the leader's reader table was created.

// lateReaders summarizes the readers that a step waits for.
type lateReaders struct {
	count int
	// example is the reader that the status names: an export if there is one, and otherwise the first reader.
	example *reader
}

// lateReadersAt returns the readers that block the step, and haven't reported an acceptance at or after a time.
func (d *decider) lateReadersAt(at time.Duration) lateReaders {
	joinCutoff := d.joinCutoff()
	return d.lateReaders(func(r *reader) bool { return r.lacksAcceptanceSince(at) && r.blocksStep(joinCutoff) })
}

// lateReadersAfterBake returns the readers of lateReadersAt, and the new readers that have the candidate and haven't
// reported since the bake's end. The candidate may have killed a new reader, such as a server's replaced worker,
// whose silence would count only after the rollout has completed. Readers that join after the end are never late,
// so a fleet that keeps changing can't prolong this wait.
func (d *decider) lateReadersAfterBake(end time.Duration) lateReaders {
	joinCutoff := d.joinCutoff()
	return d.lateReaders(func(r *reader) bool {
		mayHaveDied := r.hasCandidate && r.stableHealth != fails && r.lastSeen < end
		return r.lacksAcceptanceSince(end) && (r.blocksStep(joinCutoff) || mayHaveDied)
	})
}

// lateReaders returns the readers that match isLate, and all suspects. A suspect has failed on the candidate,
// and has yet to show whether it works on the stable release.
func (d *decider) lateReaders(isLate func(*reader) bool) (late lateReaders) {
	for i := range d.readers {
		r := &d.readers[i]
		if isLate(r) || r.class == suspect {
			late.count++
			if late.example == nil || r.isExport() {
				late.example = r
			}
		}
	}
	return late
}

// lacksAcceptanceSince reports whether a selected reader hasn't reported an acceptance at or after a time.
func (r *reader) lacksAcceptanceSince(at time.Duration) bool {
	return r.isPending() || (r.acceptsCandidate() && r.lastSeen < at)
}

// blocksStep reports whether the step must wait for this reader, provided that the reader is selected.
//
// The step always waits for a reporting export or importer. It waits for another reader only if that reader doesn't
// fail on the stable release, and had joined by joinCutoff. If each new pod extended the wait, a fleet that keeps
// changing would never finish a bake.
func (r *reader) blocksStep(joinCutoff time.Duration) bool {
	if r.isOperator() && r.isReporting() {
		return true
	}
	return r.stableHealth != fails && r.joinedAt() <= joinCutoff
}

// joinCutoff returns the time after which a joining reader counts as new to the step. After an election all
// readers seem to join, so the cutoff is no earlier than the time at which the reader table is complete.
func (d *decider) joinCutoff() time.Duration {
	return max(d.timers.stepSince, d.heardFromAllAt())
}

// beyondTolerance returns late if the step must wait for these readers, and otherwise no readers. For example, if the
// policy tolerates 3 failures and 1 reader has failed, 2 late readers can't change the result, so the step continues.
// It always waits for a late export, which represents many pods.
func (d *decider) beyondTolerance(late lateReaders) lateReaders {
	hasExport := late.count > 0 && late.example.isExport()
	if !hasExport && late.count+d.failures() <= d.tolerated() {
		return lateReaders{}
	}
	return late
}

// describe returns a text such as "web-0 to accept the candidate", or "" if no reader is late.
func (late lateReaders) describe(action string) string {
	r := late.example
	switch {
	case late.count == 0:
		return ""
	case r.class == suspect && r.failure == fellSilent && !r.isReporting():
		action = "return, after it fell silent on the candidate"
	case r.class == suspect:
		action = "show whether it works on the stable release, after it failed on the candidate"
	case r.waitsForCapacity():
		action = "get a pod that can try the candidate"
	}
	if late.count > 1 {
		return fmt.Sprintf("%s to %s, and for %d more", r.name(), action, late.count-1)
	}
	return r.name() + " to " + action
}
