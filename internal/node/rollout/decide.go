package rollout

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// MaxNamedReaders limits Progress.Readers.
	MaxNamedReaders = 100
	// decideInterval is the longest time between two decisions.
	decideInterval = time.Second
	// reportLag is the time between decisions while the reports after a bake arrive.
	reportLag = 200 * time.Millisecond
)

// Input is what the leader knows about a running rollout.
type Input struct {
	Channel *config.Channel
	// Level is the store's feature level.
	Level uint64
	// Readers are those whose reports count.
	Readers Readers
	Effects map[*Request]Effect
	// Comparing is set while Effects lacks one of Readers.Requests.
	Comparing bool
	// Reverts is set if the candidate has the values of the channel's previous release.
	Reverts bool
	// Passes holds each check's last pass in this rollout.
	Passes map[string]Pass
	Now    time.Time
}

// Pass records that a check passed during a step. Pending is when it last ran without a result.
type Pass struct {
	Step        uint64
	At, Pending time.Time
}

// Timers are the leader's memory of a rollout between two decisions. The zero value
// restarts the step's bake. The times count from the table's start.
type Timers struct {
	start, complete time.Time
	rollout, step   uint64
	// stepSince is when the step began, and checksSince when a reader first accepted.
	stepSince, checksSince time.Duration
	// asked is when the readers' polls were last ended. Failures before resumed don't count.
	asked, resumed time.Duration
	// idle holds since when a document has no working reader, and rescuers when it got its rescuer.
	idle, rescuers map[uint64]time.Duration
	// documents stands in for Fleet.Documents below config.FleetLevel.
	documents []config.RolloutDocument
}

// with returns a copy of a map with one value changed. The value 0 removes the key.
func with(times map[uint64]time.Duration, key uint64, value time.Duration) map[uint64]time.Duration {
	next := map[uint64]time.Duration{}
	maps.Copy(next, times)
	if next[key] = value; value == 0 {
		delete(next, key)
	}
	return next
}

// Progress describes a running rollout for people and checks.
type Progress struct {
	// Waiting says what the rollout waits for.
	Waiting string `json:"waiting"`
	// These count the readers of the current step.
	Accepted int `json:"accepted"`
	Pending  int `json:"pending"`
	Failed   int `json:"failed"`
	// Rescued counts the accepted readers that fail on the stable release.
	Rescued int `json:"rescued,omitempty"`
	// BakeLeftMillis is 0 outside a bake.
	BakeLeftMillis int64 `json:"bakeLeftMillis"`
	// Readers names up to MaxNamedReaders readers that have accepted the candidate, or their pods.
	Readers []string `json:"readers"`
	// Notes say what limits the evidence.
	Notes []string `json:"notes,omitempty"`
}

// Decision is the result of Decide.
type Decision struct {
	// Next is the channel's next record, or nil to keep it.
	Next *config.Channel
	// Timers go into the next decision. If Next isn't applied, keep the earlier ones.
	Timers   Timers
	Progress Progress
	// Again is the time until the next decision is due.
	Again time.Duration
}

// Decide returns the next move of a running rollout:
//
//  1. Rescue readers that fail on the stable release, and spare new ones that fail on the candidate.
//  2. Withdraw on evidence against the candidate. During a rescue, halt instead.
//  3. Wait for approval, and while the table may lack readers.
//  4. Begin the first step, or complete a rollout that needs none.
//  5. Replace readers that are gone.
//  6. Wait for the bake, then for a new report from each reader and a new pass from each check.
//  7. Begin the next step, or complete the rollout.
func Decide(in Input, timers Timers) Decision {
	old, next := in.Channel, *in.Channel
	in.Channel = &next
	d := &decider{Input: in, old: old, policy: &next.Policy, rollout: &next.Rollout, fleet: &next.Fleet, timers: timers, again: decideInterval}
	d.now = d.clock(in.Now)
	t := &d.timers
	if t.rollout != d.rollout.Start || !t.start.Equal(in.Readers.start) {
		*t = Timers{start: in.Readers.start, rollout: d.rollout.Start, resumed: -ForgetAfter}
	}
	if !t.complete.Equal(in.Readers.Since) {
		t.complete, t.stepSince, t.checksSince = in.Readers.Since, d.now, d.now
	}
	if t.step != d.rollout.Step {
		t.stepSince = d.now
	}
	if len(d.fleet.Documents) == 0 {
		d.fleet.Documents = t.documents
	}
	d.last = inLastStep(&next)
	d.gather()
	d.describeProgress()
	if d.progress.Accepted == 0 || d.rollout.Step == 0 {
		t.checksSince = d.now // A check has nothing to judge yet.
	}
	decided := d.next()
	t.step = d.rollout.Step
	return Decision{decided, d.timers, d.progress, d.again}
}

// decider makes one decision. Its Input.Channel is a copy, which becomes the next record.
type decider struct {
	Input
	evidence
	old     *config.Channel
	policy  *config.ChannelPolicy
	rollout *config.Rollout
	fleet   *config.Fleet
	// now is Input.Now on the table's clock.
	now time.Duration
	// last is set in the rollout's last step.
	last     bool
	timers   Timers
	progress Progress
	again    time.Duration
	// overdueCheck is a check that hasn't passed since bakeEnd, if the step waits only for that.
	overdueCheck string
	bakeEnd      time.Duration
}

func (d *decider) clock(t time.Time) time.Duration { return t.Sub(d.Readers.start) }

// completeAt is when the table has heard from every reader.
func (d *decider) completeAt() time.Duration { return d.clock(d.Readers.Since) + refillTime(d.policy) }

func (d *decider) complete() bool { return d.now >= d.completeAt() }

func (d *decider) next() *config.Channel {
	if d.Channel.AwaitsApproval() || d.Comparing {
		d.documents = d.documents[:len(d.fleet.Documents)] // Record no document yet.
	}
	d.updateDocuments()
	if d.Level >= config.FleetLevel {
		d.rescue()
		d.spare()
	}
	if d.Reverts && d.complete() && !d.Comparing && !d.Channel.AwaitsApproval() && d.stableIsBroken() {
		return Complete(d.Channel, "it has the values of the previous release, and no reader works on the stable one")
	}
	if d.fleet.Halted != "" {
		return d.whileHalted()
	}
	if reason, document := d.fault(); reason != "" {
		return d.stop(reason, document)
	}
	switch {
	case d.Channel.AwaitsApproval():
		return d.wait("approval")
	case !d.complete():
		return d.wait("the leader to hear from every reader")
	case d.Comparing:
		return d.wait("the leader to compare the releases")
	case d.rollout.Step == 0:
		return d.begin()
	case !d.last && d.now-d.timers.stepSince >= dropAfter && d.onlyUntried():
		return d.advance(len(d.Channel.Steps()))
	case d.replace():
		d.again = reportLag
		if reason, document := d.fault(); reason != "" {
			return d.stop(reason, document)
		}
		return d.wait("another reader to try the candidate")
	}
	waiting := d.bake()
	switch {
	case waiting == "":
		return d.pass()
	case d.overdueCheck != "" && d.now-d.bakeEnd > d.policy.Timeout && !d.stableIsBroken():
		return d.stop(fmt.Sprintf(inconclusive+"timed out after %v waiting for %s", d.policy.Timeout, waiting), 0)
	}
	return d.wait(waiting)
}

// stop withdraws the candidate or, if a reader needs it, halts the rollout.
func (d *decider) stop(reason string, document uint64) *config.Channel {
	if !d.rescuing() {
		return Withdraw(d.Channel, reason)
	}
	d.fleet.Halted, d.fleet.HaltedBy = clip(reason, config.MaxRolloutReasonBytes), document
	return d.wait("the readers that need the stable release to leave; the rollout is halted")
}

func (d *decider) wait(what string) *config.Channel {
	d.progress.Waiting = what
	return d.record()
}

// record returns the next record, or nil if it equals the last.
func (d *decider) record() *config.Channel {
	d.saveDocuments()
	if d.timers.documents = nil; d.Level < config.FleetLevel {
		d.timers.documents, d.fleet.Documents = d.fleet.Documents, nil
	}
	if *d.rollout == d.old.Rollout && d.fleet.Equal(&d.old.Fleet) {
		return nil
	}
	return d.Channel
}

func (d *decider) saveDocuments() {
	d.fleet.Documents = make([]config.RolloutDocument, len(d.documents))
	for i, doc := range d.documents {
		d.fleet.Documents[i] = doc.RolloutDocument
	}
}

// judgeAgain repeats gather for the next record.
func (d *decider) judgeAgain() {
	d.saveDocuments()
	d.evidence, d.last = evidence{}, inLastStep(d.Channel)
	d.gather()
}

func (d *decider) describeProgress() {
	p := &d.progress
	p.Failed, p.Rescued, p.Readers, p.Notes = d.failed(), d.all.rescued, []string{}, d.reservations()
	// The choice of names is stable, so that a check follows the same readers.
	name := func(name string) {
		if len(p.Readers) == MaxNamedReaders && name > p.Readers[MaxNamedReaders-1] {
			return
		}
		if at, found := slices.BinarySearch(p.Readers, name); !found {
			p.Readers = slices.Insert(p.Readers, at, name)[:min(len(p.Readers)+1, MaxNamedReaders)]
		}
	}
	for i := range d.readers {
		r := &d.readers[i]
		p.Accepted += count(r.standing == accepted)
		p.Pending += count(r.standing == pending || r.standing == suspect)
		switch {
		case r.isExport() && r.sent && r.pods != "" && (r.standing == accepted || r.standing == pending && d.last):
			for pod := range strings.SplitSeq(r.pods, ",") {
				name(pod)
			}
		case r.standing == accepted:
			name(r.Name)
		}
	}
	if d.Level < config.FleetLevel && (len(d.documents) > 1 || d.all.failing > 0) {
		p.Notes = append(p.Notes, "feature level 6 would try each document first, and rescue readers that fail on the stable release")
	}
}
