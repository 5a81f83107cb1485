package rollout

import (
	"cmp"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// group sums up the readers of one document, or of all.
type group struct {
	// present readers may get the candidate before the last step, and haven't left.
	present int
	// working readers work on the stable release, or have shown that they work on the candidate.
	working int
	// spare readers could try the candidate for the group. trying readers do, and haven't failed.
	spare, trying int
	// needStable counts the live readers that don't fail on the stable release.
	needStable int
	// failing readers fail on the stable release. Of those, rescued accept the candidate, and
	// hopeless have failed on it too.
	failing, rescued, hopeless int
	// blamed readers count against the candidate, and lost are suspects that never returned.
	blamed, lost, suspects, exited int
	// restarting readers have left and returned with the candidate more than once.
	restarting int
	// firstBlamed is an example of blamed, and firstLost of lost.
	firstBlamed, firstLost *reader
	// own is the evidence of the readers that don't fail on the stable release, and other that of those that do.
	own, other witness
}

// witness is the best evidence of some readers for the candidate.
type witness struct {
	// since is when the first of them began the step's bake, if found is set.
	since time.Duration
	found bool
	// proven is set once one of them has reported after a whole bake, and verified if its program read the document.
	proven, verified bool
}

// witness returns the group's evidence. Readers that fail on the stable release may run another
// image, so they speak only for a group that has no others.
func (g *group) witness() witness {
	if g.trying+g.spare > 0 {
		return g.own
	}
	return g.other
}

// mayTry reports whether a reader can be chosen to try the candidate.
func (d *decider) mayTry(r *reader) bool {
	return r.standing == idle && r.stable != fails && !r.past.noTrial
}

func (d *decider) add(g *group, r *reader) {
	p := &r.past
	g.exited += count(r.exited())
	g.restarting += count(r.sent && p.restarts >= maxRestarts && !r.isExport())
	switch r.standing {
	case left:
		return
	case mute:
		if _, _, failed := d.failure(r); failed && r.stable != fails {
			g.lost, g.firstLost = g.lost+1, cmp.Or(g.firstLost, r)
		}
		return
	case blamed:
		if g.blamed++; g.firstBlamed == nil || r.isExport() {
			g.firstBlamed = r
		}
	case suspect:
		g.suspects++
	case accepted:
		w := &g.own
		if r.stable == fails {
			w = &g.other
		}
		began := d.bakeStart(r)
		if !w.found || began < w.since {
			w.since, w.found = began, true
		}
		if r.seen-began >= d.policy.Bake {
			w.proven, w.verified = true, w.verified || !p.unverified
		}
	default:
	}
	holds := r.standing == accepted && d.now-p.acceptedAt >= min(rescueHold, d.policy.Bake)
	g.present += count(!p.noTrial)
	g.working += count(holds || r.live && r.stable != fails && (r.stable == works || p.waiting != 0))
	if g.spare += count(d.mayTry(r)); r.stable == fails {
		g.failing++
		g.rescued += count(r.standing == accepted)
		g.hopeless += count(r.standing == excused)
		return
	}
	g.needStable += count(r.live)
	g.trying += count(r.standing == pending || r.standing == accepted || r.standing == suspect)
}

// bakeStart returns when a reader that accepts the candidate began the step's bake.
func (d *decider) bakeStart(r *reader) time.Duration {
	return max(r.past.acceptedAt, d.timers.stepSince)
}

// needsEvidence reports whether the step can't end before a reader of a document has passed it.
func (d *decider) needsEvidence(doc *document, wide, last bool) bool {
	switch {
	case doc.Passed || doc.Dropped || doc.ID == otherDocuments:
		return false
	case d.Level < config.FleetLevel: // Only the hash can select its readers.
		return last && d.rollout.Cut == config.CutAll
	}
	return last || wide && doc.Several
}
