package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// inconclusive begins the reason for a withdrawal whose cause may lie outside the candidate.
	inconclusive = "inconclusive: "
	// maxExits is how many readers of a document are replaced after they ended with the candidate.
	maxExits = 2
	// retryTime is how long a reader that fails on both releases stays with one of them.
	retryTime = 2 * time.Minute
	// maxRescuers is how many readers of a document fail on both releases before a halt gives up on the rest.
	maxRescuers = 3
)

// fault returns the evidence against the candidate that the policy doesn't tolerate, or "".
// It also returns the document at fault, or 0 for a check.
func (d *decider) fault() (reason string, document uint64) {
	if r := d.broken; r != nil {
		return fmt.Sprintf("the candidate doesn't render for reader %s, or breaks a schema once merged; to see why, run conclave render with --release %s and that reader's options", r.Name, d.rollout.Release.Name), r.document.ID
	}
	if r := cmp.Or(d.all.firstBlamed, d.all.firstLost); r != nil && (d.failed() > d.tolerated() || d.all.blamed > 0 && r.isExport()) {
		if d.failed() > 1 {
			return fmt.Sprintf("%s; %d readers failed, and the policy tolerates %d", d.describe(r), d.failed(), d.tolerated()), r.document.ID
		}
		return d.describe(r), r.document.ID
	}
	for _, doc := range d.documents {
		switch {
		case doc.blamed > 0 && doc.trying == 0 && doc.ID != otherDocuments:
			return fmt.Sprintf("%s; no reader of %s accepts the candidate", d.describe(doc.firstBlamed), doc.Name), doc.ID
		case doc.Exits > maxExits && doc.exited > 0:
			return fmt.Sprintf("%d readers of %s exited with status 0 right after they got the candidate; see their logs", doc.Exits, doc.Name), doc.ID
		case doc.Exits > maxExits:
			return fmt.Sprintf(inconclusive+"%d readers in a row left %s after they got the candidate; see their logs", doc.Exits, doc.Name), doc.ID
		}
	}
	if check := d.silentCheck(); check != "" && !d.stableIsBroken() {
		return fmt.Sprintf(inconclusive+"check %s didn't pass for %v; make sure that something runs it", check, d.policy.Silence), 0
	}
	return "", 0
}

// failed counts the readers against the candidate.
func (d *decider) failed() int {
	failed := d.all.blamed
	if d.all.failing == 0 { // Otherwise the lost readers probably fail on both releases too.
		failed += d.all.lost
	}
	if failed > 0 && len(d.fleet.Suspects) == config.MaxSparedReaders { // The others can't show how they do.
		failed += max(0, d.all.suspects-config.MaxSparedReaders)
	}
	return failed
}

func (d *decider) tolerated() int { return int(d.rollout.Expected * d.policy.TolerancePercent / 100) } //nolint:gosec // a count of rows

// stableIsBroken reports whether some reader fails on the stable release, and none works on it.
func (d *decider) stableIsBroken() bool {
	return d.all.failing > 0 && !slices.ContainsFunc(d.readers, func(r reader) bool { return r.live && r.stable == works })
}

func (d *decider) silentCheck() string {
	for _, check := range d.policy.Checks {
		pass := d.Passes[check]
		if d.now-max(d.timers.checksSince, d.clock(pass.At), d.clock(pass.Pending)) > d.policy.Silence {
			return check
		}
	}
	return ""
}

// describe says how a reader failed.
func (d *decider) describe(r *reader) string {
	how, _, failed := d.failure(r)
	text := "rejected the candidate"
	switch {
	case !failed:
		text = "failed on the candidate"
	case how == failureSilent:
		return fmt.Sprintf(inconclusive+"reader %s was silent for %v after it got the candidate; see whether it or its machine died", r.Name, d.policy.Silence)
	case how == failureTimeout:
		text = fmt.Sprintf("timed out: it didn't accept the candidate within %v", d.policy.Timeout)
	case how == ReasonRestarted:
		text = "restarted with the candidate"
	case how != "":
		text += " (" + how + ")"
	}
	switch text = "reader " + r.Name + " " + text; {
	case r.standing == blamed && !r.sent && r.past.stableThen == untried && d.Level >= config.FleetLevel:
		return text + ", and works on the stable release"
	case r.stable == untried && r.past.stableThen == untried:
		return inconclusive + text + ", and wasn't seen on the stable release"
	case r.document.failing > r.document.rescued:
		return inconclusive + text + ", while readers of its document fail on the stable release too"
	}
	return text
}

// rescuing reports whether a withdrawal could take the candidate from a reader that needs it.
func (d *decider) rescuing() bool {
	return d.Level >= config.FleetLevel && !d.Channel.AwaitsApproval() && slices.ContainsFunc(d.documents, func(doc *document) bool {
		unheard := doc.Rescuer != 0 && doc.failing == 0 // chooseRescuer keeps it while it may be in a back-off.
		return unheard || doc.rescued > 0 || doc.hopeless < min(doc.failing, maxRescuers)
	})
}

// whileHalted withdraws a halted rollout that rescues nobody, and continues one whose stable
// release nobody needs.
func (d *decider) whileHalted() *config.Channel {
	needed := d.all.needStable
	for _, doc := range d.documents {
		if doc.ID == d.fleet.HaltedBy {
			needed = doc.needStable
		}
	}
	switch {
	case !d.rescuing():
		return Withdraw(d.Channel, d.fleet.Halted)
	case d.all.rescued == 0:
		return d.wait("a reader that fails on the stable release to accept the candidate; the rollout is halted")
	case needed > 0 || !d.complete():
		return d.wait("the readers that need the stable release to leave; the rollout is halted")
	}
	for _, check := range d.policy.Checks {
		if d.rollout.Step > 0 && d.Now.Sub(d.Passes[check].At) > d.policy.Silence/2 {
			return d.wait("check " + check + " to pass; the rollout is halted")
		}
	}
	d.fleet.Halted, d.fleet.HaltedBy, d.fleet.Suspects = "", 0, nil
	for _, doc := range d.documents {
		doc.Exits, doc.Ended = 0, false
	}
	d.timers.resumed, d.timers.stepSince, d.timers.checksSince = d.now, d.now, d.now
	return d.record()
}

// spare gives the stable release to readers that failed on the candidate and don't count yet.
func (d *decider) spare() {
	var suspects, retries []uint64
	// Those on the lists keep their places.
	for _, listed := range []bool{true, false} {
		for i := range d.readers {
			r := &d.readers[i]
			if r.standing < excused && r.stable != fails && len(d.fleet.Suspects) == 0 {
				continue
			}
			isSuspect, isRetry := slices.Contains(d.fleet.Suspects, r.hash), slices.Contains(d.fleet.Retries, r.hash)
			_, at, failed := d.failure(r)
			switch {
			case listed != (isSuspect || isRetry) || r.standing == left:
			case r.stable != fails && (r.standing == suspect || isSuspect):
				suspects = append(suspects, r.hash)
			case r.standing == excused && failed && at > r.past.failedOnStableAt && d.now-r.past.failedOnStableAt > retryTime && (isRetry || r.selected):
				retries = append(retries, r.hash)
			}
		}
		if d.all.suspects+d.all.hopeless == 0 {
			break
		}
	}
	if !d.complete() {
		suspects = slices.Concat(d.fleet.Suspects, slices.DeleteFunc(suspects, func(hash uint64) bool { return slices.Contains(d.fleet.Suspects, hash) }))
	}
	first := func(list []uint64) []uint64 {
		return slices.Compact(slices.Sorted(slices.Values(list[:min(len(list), config.MaxSparedReaders)])))
	}
	d.fleet.Suspects, d.fleet.Retries = first(suspects), first(retries)
}

// rescue lets one reader of each document that fails on the stable release try the candidate.
// Once it works there, the others follow.
func (d *decider) rescue() {
	for _, doc := range d.documents {
		if doc.failing == 0 && doc.Rescuer == 0 {
			continue
		}
		var current, best *reader
		for i := range d.readers {
			r := &d.readers[i]
			if r.document != doc {
				continue
			}
			if r.hash == doc.Rescuer {
				current = r
			}
			if r.failing() && (best == nil || cmp.Or(rescueRank(r)-rescueRank(best), cmp.Compare(r.seen, best.seen)) > 0) {
				best = r
			}
			doc.Rescued = doc.Rescued || r.failing() && r.standing == accepted && d.now-r.past.acceptedAt >= rescueHold
		}
		doc.Rescued = doc.Rescued && (doc.rescued > 0 || doc.hopeless == 0)
		doc.Rescuer = d.chooseRescuer(doc, current, best)
	}
}

// rescueRank prefers a reader that has the candidate, and then one that hasn't failed on it.
func rescueRank(r *reader) int {
	return count(r.standing != excused) + count(r.standing != excused && r.sent) + count(r.standing == accepted)
}

// chooseRescuer keeps the current rescuer, unless the best reader can do more.
func (d *decider) chooseRescuer(doc *document, current, best *reader) uint64 {
	switch {
	case best == nil && current == nil && d.now-d.clock(d.Readers.Since) < maxBackOff: // A new leader hasn't heard from it yet.
		return doc.Rescuer
	case best == nil:
		return 0
	case current == nil || !current.failing():
	case current.standing == excused:
		if best.standing == excused || d.now-d.timers.rescuers[doc.ID] < retryTime && best.standing != accepted {
			return doc.Rescuer
		}
	case current.sent || best.past.kind == 0 && !best.sent: // An agent of 0.3.0 doesn't wait for the choice.
		return doc.Rescuer
	}
	if best.hash != doc.Rescuer {
		d.timers.rescuers = with(d.timers.rescuers, doc.ID, d.now)
	}
	return best.hash
}
