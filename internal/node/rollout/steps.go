package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// dropAfter is how long a document may have no working reader before the rollout goes on without it.
	dropAfter = 10 * time.Minute
	// drainTime is how long a reader must keep saying that it leaves to show that it drains.
	drainTime = 5 * time.Second
)

// updateDocuments records what the readers showed about each document, and drops the idle ones.
func (d *decider) updateDocuments() {
	passed := slices.ContainsFunc(d.documents, func(doc *document) bool { return doc.Passed || doc.witness().proven })
	for _, doc := range d.documents {
		if !doc.Passed {
			doc.Exits = max(doc.Exits, uint64(doc.exited)) //nolint:gosec // a count of rows
		}
		doc.Several = doc.Several || doc.present > 1
		doc.Ended = doc.Ended || doc.Exits > 0 || doc.blamed+doc.lost+doc.restarting > 0
		since, idle := d.timers.idle[doc.ID]
		switch {
		case doc.working > 0:
			if doc.Dropped = false; idle {
				d.timers.idle = with(d.timers.idle, doc.ID, 0)
			}
		case !idle:
			d.timers.idle = with(d.timers.idle, doc.ID, d.now)
		case passed && !doc.Passed && !doc.Ended && doc.suspects == 0 && doc.ID != otherDocuments && d.now-since >= dropAfter:
			doc.Dropped = true
		}
	}
}

// replace frees the places of named readers that can give no evidence any more, and fills
// those that the step needs. It reports whether it changed any.
func (d *decider) replace() (changed bool) {
	if first := d.rollout.First; first != "" && d.isGone(d.rollout.Hash(first)) {
		d.rollout.First, d.rollout.Replaced, changed = "", d.rollout.Replaced+1, true
	}
	for _, doc := range d.documents {
		if doc.Trier != 0 && d.isGone(doc.Trier) {
			doc.Trier, changed = 0, true
		}
	}
	return changed || d.fill() > 0
}

// isGone reports whether a named reader must be replaced. It counts an exit that the candidate may have caused.
func (d *decider) isGone(hash uint64) bool {
	var ended *reader
	for i := range d.readers {
		switch r := &d.readers[i]; {
		case r.hash != hash || r.standing == mute:
		case r.standing == left:
			p := &r.past
			if r.sent && !p.exited && r.seen-p.since < drainTime && d.now-p.since <= d.policy.Silence {
				return false // A liveness probe may have restarted it.
			}
			// A reader without facts says no more than that it leaves, whatever the cause.
			if r.exited() || r.sent && p.kind == 0 && r.stable != fails {
				ended = r
			}
		case r.stable == fails && d.Level < config.FleetLevel && d.all.spare == 0: // It stands in for a rescuer.
			return false
		case r.stable != fails && r.standing != excused && r.standing != blamed && !r.past.noTrial:
			return false
		}
	}
	if ended != nil && !ended.document.Passed {
		ended.document.Exits++
	}
	return true
}

// fill names a reader for the step and for each document that needs one, and returns their number.
func (d *decider) fill() int {
	chosen := map[string]bool{}
	if d.rollout.First == "" && d.all.trying == 0 {
		if r := d.choose(nil, chosen); r != nil {
			d.rollout.First, chosen[r.Name] = r.Name, true
		}
	}
	for _, doc := range d.documents {
		if d.Level < config.FleetLevel || doc.Trier != 0 || doc.trying > 0 || doc.spare == 0 || !d.needsEvidence(doc, d.fleet.Wide, d.last) || d.awaitsFirst(doc) {
			continue
		}
		if r := d.choose(doc, chosen); !chosen[r.Name] {
			doc.Trier, chosen[r.Name] = r.hash, true
		}
	}
	return len(chosen)
}

// awaitsFirst reports whether the first reader has left a document, and may still return.
func (d *decider) awaitsFirst(doc *document) bool {
	return slices.ContainsFunc(d.readers, func(r reader) bool { return r.document == doc && r.Name == d.rollout.First })
}

// choose returns the reader that should try the candidate for a document or, with nil, for
// the step. It returns nil if there is none.
func (d *decider) choose(doc *document, chosen map[string]bool) (best *reader) {
	rank := func(r *reader) int {
		return 16*count(chosen[r.Name]) + 8*count(r.stable != fails) + 4*count(r.stable == works && r.State == Accepted) +
			2*count(r.document.ID != otherDocuments) + count(!r.isExport())
	}
	for i := range d.readers {
		r := &d.readers[i]
		standIn := d.Level < config.FleetLevel && r.failing() && !r.selected
		if (doc == nil || r.document == doc) && (d.mayTry(r) || standIn) &&
			(best == nil || cmp.Or(rank(r)-rank(best), cmp.Compare(r.seen, best.seen)) > 0) {
			best = r
		}
	}
	return best
}

// begin begins the first step, or completes a rollout that needs none.
func (d *decider) begin() *config.Channel {
	switch {
	case d.all.present > 0:
		return d.advance(1)
	case d.onlyUntried():
		return d.advance(len(d.Channel.Steps()))
	case slices.ContainsFunc(d.readers, func(r reader) bool { return r.standing == mute }):
		return d.wait("a silent reader whose document would change")
	case len(d.readers) > 0: // It may be restarting, and would get the candidate untried.
		return d.wait("a reader whose document would change; " + d.readers[0].Name + " has left")
	case len(d.documents) > 0 && (d.unchanged == 0 || d.now-d.timers.stepSince < dropAfter): // An earlier leader saw its readers.
		return d.wait("a reader of " + d.documents[0].Name)
	case len(d.documents) > 0:
		return Complete(d.Channel, fmt.Sprintf("it changes no remaining reader's document; dropped after %v without a working reader: %s", dropAfter, d.documents[0].Name))
	case d.unchanged > 0:
		return Complete(d.Channel, "it changes no reader's document")
	}
	return d.wait("a reader that reports")
}

// onlyUntried reports whether all readers are exports that allow no trial.
func (d *decider) onlyUntried() bool {
	return d.all.needStable+d.all.failing > 0 && !slices.ContainsFunc(d.readers, func(r reader) bool { return !r.past.noTrial })
}

// pass ends a bake that has passed.
func (d *decider) pass() *config.Channel {
	for _, doc := range d.documents {
		doc.Passed = doc.Passed || doc.witness().proven
	}
	step, steps := int(d.rollout.Step), d.Channel.Steps() //nolint:gosec // at most 8
	if step == 1 && steps[0] == config.StepOne && !d.fleet.Wide && d.Level >= config.FleetLevel {
		only := len(steps) == 1
		if slices.ContainsFunc(d.documents, func(doc *document) bool { return d.needsEvidence(doc, true, only) }) ||
			slices.ContainsFunc(d.readers, func(r reader) bool { return r.isExport() && r.live && (only || !r.selected && !r.past.noTrial) }) {
			d.fleet.Wide = true
			return d.advance(1)
		}
	}
	if step >= len(steps) {
		return Complete(d.Channel, strings.Join(append([]string{"every step passed"}, d.reservations()...), "; "))
	}
	return d.advance(step + 1)
}

// advance begins a step.
func (d *decider) advance(step int) *config.Channel {
	r, steps := d.rollout, d.Channel.Steps()
	r.Step = uint64(step) //nolint:gosec // at most 8
	if steps[0] == config.StepOne && d.Level >= config.FleetLevel && (step > 1 && len(d.documents) > 1 || d.onlyUntried()) {
		d.fleet.Wide = true
	}
	var hashes []uint64
	named := 0
	for i := range d.readers {
		switch reader := &d.readers[i]; {
		case !reader.live || reader.past.noTrial || reader.stable == fails && d.Level >= config.FleetLevel:
		case reader.selected && reader.hash >= r.Cut:
			named++
		default:
			hashes = append(hashes, reader.hash)
		}
	}
	slices.Sort(hashes)
	hashes = slices.Compact(hashes)
	if share := int(steps[step-1]); share == 100 {
		r.Cut = config.CutAll
	} else if wanted := ((len(hashes)+named)*share+99)/100 - named; wanted > 0 {
		r.Cut = max(r.Cut, hashes[wanted-1]+1)
	}
	// The new selection shows which places are empty.
	d.timers.stepSince = d.now
	d.judgeAgain()
	r.Expected = uint64(d.fill() + d.all.trying + d.all.rescued) //nolint:gosec // a count of rows
	return d.record()
}

// bake returns what the step waits for, or "" once it has passed.
func (d *decider) bake() (waiting string) {
	// The bake ends when the step's own readers, and one reader of each needed group, have held the candidate.
	began, proven := d.timers.stepSince, true
	need := func(g *group, what string) {
		if w := g.witness(); w.found {
			began, proven = max(began, w.since), proven && w.proven
		} else if waiting == "" {
			waiting = what
		}
	}
	need(&d.all, "a reader that works")
	for _, doc := range d.documents {
		if d.needsEvidence(doc, d.fleet.Wide, d.last) {
			need(&doc.group, "a reader of "+doc.Name+" that works; if it has none any more, promote the rollout")
		}
	}
	for i := range d.readers {
		if r := &d.readers[i]; r.standing == accepted && d.holdsUp(r) {
			began = max(began, d.bakeStart(r))
		}
	}
	if r, n := d.laggard(0, waiting != ""); r != nil {
		return d.awaited(r, n, "accept the candidate")
	} else if waiting != "" {
		return waiting
	}
	end := began + d.policy.Bake
	if d.now < end {
		d.progress.BakeLeftMillis, d.again = max(1, (end-d.now).Milliseconds()), min(d.again, end-d.now)
		return "the bake to end"
	}
	if d.bakeEnd = end; d.now-end < 2*time.Second {
		d.again = reportLag
	}
	if r, n := d.laggard(end, false); r != nil || !proven {
		if d.Level >= config.FleetLevel && d.timers.asked < end {
			d.fleet.Round, d.timers.asked, d.again = d.fleet.Round+1, d.now, reportLag
		}
		return d.awaited(r, n, "report after the bake")
	}
	for _, check := range d.policy.Checks {
		if pass := d.Passes[check]; pass.Step != d.rollout.Step || d.clock(pass.At) < end {
			d.overdueCheck = check
			return "check " + check + " to pass after the bake"
		}
	}
	return ""
}

// holdsUp reports whether the step waits for a selected reader. Newcomers have their own time.
func (d *decider) holdsUp(r *reader) bool {
	return r.isExport() && r.live || r.stable != fails && r.past.born <= max(d.timers.stepSince, d.completeAt())
}

// laggard returns a reader that the step waits for, and their number. It returns nil if the
// policy tolerates them, unless anyone is wanted. An acceptance before a time doesn't count.
func (d *decider) laggard(notBefore time.Duration, anyone bool) (first *reader, n int) {
	required := anyone
	for i := range d.readers {
		r := &d.readers[i]
		behind := r.standing == pending || r.standing == accepted && r.seen < notBefore
		if behind && (anyone && r.live || d.holdsUp(r)) || r.standing == suspect || r.standing == mute && r.selected && r.isExport() {
			if n++; first == nil || r.isExport() {
				first = r
			}
			required = required || r.isExport() // It stands for many pods.
		}
	}
	if !required && n+d.failed() <= d.tolerated() {
		return nil, 0
	}
	return first, n
}

// awaited describes the wait for n readers, of which r is one.
func (d *decider) awaited(r *reader, n int, action string) string {
	switch {
	case r == nil:
		return "a reader to " + action
	case r.standing == suspect:
		action = "show whether it works on the stable release, after it failed on the candidate"
	case r.past.waiting == waitRoom:
		action = "get a pod that can try the candidate"
	}
	if n > 1 {
		return fmt.Sprintf("%s to %s, and for %d more", r.Name, action, n-1)
	}
	return r.Name + " to " + action
}

// reservations returns what limits the evidence for the candidate.
func (d *decider) reservations() (notes []string) {
	if r := d.all.firstBlamed; r != nil {
		notes = append(notes, fmt.Sprintf("the policy tolerated the failure of %d of %d readers, such as %s", d.all.blamed, d.rollout.Expected, r.Name))
	}
	var dropped []string
	for _, doc := range d.documents {
		if doc.Dropped {
			dropped = append(dropped, doc.Name)
		}
	}
	if len(dropped) > 0 {
		notes = append(notes, fmt.Sprintf("dropped after %v without a working reader: %s", dropAfter, clip(strings.Join(dropped, ", "), 160)))
	}
	if d.others > 0 && !d.Comparing {
		notes = append(notes, fmt.Sprintf("%d documents beyond the %d most common were not tried first", d.others, MaxCompared))
	}
	if w := d.all.witness(); w.proven && !w.verified && len(d.policy.Checks) == 0 {
		notes = append(notes, "no reader could tell whether its program read the change (--on-change nothing)")
	}
	return notes
}
