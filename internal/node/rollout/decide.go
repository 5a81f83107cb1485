package rollout

import (
	"fmt"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// maxReplacements is how often a first reader that left is replaced.
	maxReplacements = 2
	// MaxNamedReaders limits Progress.Readers.
	MaxNamedReaders = 100
)

// Input is what the leader knows about a running rollout.
type Input struct {
	Channel *config.Channel
	// Readers are those whose reports count.
	Readers Readers
	Effects map[*Request]Effect
	// Comparing is set while Effects lacks one of Readers.Requests.
	Comparing bool
	// Passes holds each check's last pass in this rollout.
	Passes map[string]Pass
	Now    time.Time
}

// Pass records that a check passed during a step.
type Pass struct {
	Step uint64
	At   time.Time
}

// Timers are the leader's memory of a rollout between two decisions. The zero value
// restarts the step's bake and timeout.
type Timers struct {
	table         time.Time
	rollout, step uint64
	first         string
	// checksSince is when a reader first accepted, stepSince when the step began, and bakeSince its bake.
	checksSince, stepSince, bakeSince time.Time
	// left is the most readers that were seen to have left during the step. The table forgets them.
	left int
}

// at returns the timers for a channel's current step.
func (t Timers) at(r *config.Rollout, table, now time.Time) Timers {
	if t.rollout != r.Start || !t.table.Equal(table) {
		t = Timers{table: table, rollout: r.Start, checksSince: now}
	}
	if t.stepSince.IsZero() || t.step != r.Step || t.first != r.First {
		t.step, t.first, t.stepSince, t.bakeSince, t.left = r.Step, r.First, now, time.Time{}, 0
	}
	return t
}

// Progress describes a running rollout for people and checks.
type Progress struct {
	// Waiting says what the rollout waits for.
	Waiting string `json:"waiting"`
	// These count the readers of the current step.
	Accepted int `json:"accepted"`
	Pending  int `json:"pending"`
	Failed   int `json:"failed"`
	// BakeLeftMillis is 0 outside a bake.
	BakeLeftMillis int64 `json:"bakeLeftMillis"`
	// Readers names up to MaxNamedReaders readers that have accepted the candidate.
	Readers []string `json:"readers"`
}

// Decision is the result of Decide.
type Decision struct {
	// Next is the channel's next record, or nil to keep it.
	Next *config.Channel
	// Timers go into the next decision. If Next isn't applied, keep the earlier ones.
	Timers   Timers
	Progress Progress
}

// Decide returns the next move of a running rollout:
//
//  1. Withdraw if the candidate doesn't render, too many readers fail, or a check is silent.
//  2. Wait for approval, and while the table may lack readers.
//  3. Begin the first step, or complete a rollout that changes no reader's document.
//  4. Begin the bake once the step's readers have accepted.
//  5. After the bake, wait for a new report from each reader and a new pass from each check.
//  6. Begin the next step, or complete the rollout.
//
// A wait in 4 or 5 ends with a withdrawal after the policy's timeout.
func Decide(in Input, timers Timers) Decision {
	d := decider{Input: in, policy: &in.Channel.Policy, rollout: &in.Channel.Rollout}
	d.timers = timers.at(d.rollout, in.Readers.Since, in.Now)
	d.evidence = gather(&in, d.timers.stepSince)
	d.tally = d.count(time.Time{})
	d.timers.left = max(d.timers.left, d.tally.left)
	if d.tally.accepted == 0 {
		d.timers.checksSince = in.Now // A check has nothing to judge yet.
	}
	d.progress = Progress{Accepted: d.tally.accepted, Pending: d.tally.pending, Failed: d.tally.failed, Readers: d.names()}
	next := d.next()
	if next != nil {
		d.timers = d.timers.at(&next.Rollout, in.Readers.Since, in.Now)
	}
	return Decision{next, d.timers, d.progress}
}

type decider struct {
	Input
	evidence
	policy   *config.ChannelPolicy
	rollout  *config.Rollout
	timers   Timers
	tally    tally
	progress Progress
}

func (d *decider) next() *config.Channel {
	if reason := d.fault(); reason != "" {
		return Withdraw(d.Channel, reason)
	}
	complete := d.Readers.Since.Add(refillTime(d.policy))
	switch {
	case d.Channel.AwaitsApproval():
		return d.wait("approval")
	case d.Now.Before(complete):
		return d.wait("the leader to hear from every reader")
	case d.Comparing:
		return d.wait("the leader to compare the releases")
	case d.rollout.Step == 0:
		return d.begin()
	case d.firstIsGone():
		return d.replaceFirst()
	case d.timers.bakeSince.IsZero() && !d.enough(d.tally):
		return d.waitUntil(later(complete, d.timers.stepSince), d.missing(d.tally, "accept the candidate"))
	case d.timers.bakeSince.IsZero():
		d.timers.bakeSince = d.Now
	}
	bakeEnd := d.timers.bakeSince.Add(d.policy.Bake)
	if d.Now.Before(bakeEnd) {
		d.progress.BakeLeftMillis = bakeEnd.Sub(d.Now).Milliseconds()
		return d.wait("the bake to end")
	}
	if fresh := d.count(bakeEnd); !d.enough(fresh) {
		return d.waitUntil(bakeEnd, d.missing(fresh, "report after the bake"))
	}
	for _, check := range d.policy.Checks {
		if pass := d.Passes[check]; pass.Step != d.rollout.Step || pass.At.Before(bakeEnd) {
			return d.waitUntil(bakeEnd, "check "+check+" to pass after the bake")
		}
	}
	if d.rollout.Step >= uint64(len(d.policy.Steps)) {
		return Complete(d.Channel, "every step passed")
	}
	return d.advance()
}

// fault returns the reason to withdraw that needs no complete table, or "".
func (d *decider) fault() string {
	if row := d.broken; row != nil {
		return fmt.Sprintf("the candidate doesn't render for reader %s; render the release with that reader's options to see why", row.Name)
	}
	if d.tally.failed > d.tolerated() {
		row, others := d.tally.firstFailed, ""
		if d.tally.failed > 1 {
			others = fmt.Sprintf("; %d readers failed, and the policy tolerates %d", d.tally.failed, d.tolerated())
		}
		switch {
		case row.Failed != d.rollout.Start:
			return fmt.Sprintf("reader %s was silent for %v%s", row.Name, d.policy.Silence, others)
		case row.Failure == ReasonRestarted:
			return fmt.Sprintf("reader %s restarted with the candidate%s", row.Name, others)
		case row.Failure != "":
			others = " (" + row.Failure + ")" + others
		}
		return fmt.Sprintf("reader %s rejected the candidate%s", row.Name, others)
	}
	for _, check := range d.policy.Checks {
		if d.Now.Sub(later(d.timers.checksSince, d.Passes[check].At)) > d.policy.Silence {
			return fmt.Sprintf("check %s didn't pass for %v", check, d.policy.Silence)
		}
	}
	return ""
}

func (d *decider) tolerated() int { return int(d.rollout.Expected * d.policy.TolerancePercent / 100) } //nolint:gosec // a count of rows

// enough reports whether the step's readers have accepted. The last condition notices
// readers that the table has never seen, as after a change of leader.
func (d *decider) enough(t tally) bool {
	return t.accepted > 0 && t.pending+t.failed <= d.tolerated() &&
		uint64(t.accepted+d.timers.left+d.tolerated()) >= d.rollout.Expected //nolint:gosec // a count of rows
}

func (d *decider) missing(t tally, action string) string {
	text := fmt.Sprintf("readers to %s (%d of %d did", action, t.accepted, max(int(d.rollout.Expected)-d.timers.left, t.accepted+t.pending+t.failed)) //nolint:gosec // a count of rows
	if t.firstPending != nil {
		text += "; " + t.firstPending.Name + " didn't"
	}
	return text + ")"
}

func (d *decider) wait(what string) *config.Channel {
	d.progress.Waiting = what
	return nil
}

// waitUntil waits for the policy's timeout from since, and then withdraws.
func (d *decider) waitUntil(since time.Time, what string) *config.Channel {
	if d.Now.Sub(since) > d.policy.Timeout {
		return Withdraw(d.Channel, fmt.Sprintf("timed out after %v waiting for %s", d.policy.Timeout, what))
	}
	return d.wait(what)
}

func (d *decider) begin() *config.Channel {
	switch {
	case slices.ContainsFunc(d.readers, func(r reader) bool { return r.live() }):
		return d.advance()
	case slices.ContainsFunc(d.readers, func(r reader) bool { return r.standing == mute }):
		return d.wait("a silent reader whose document would change")
	case len(d.readers) > 0: // It may be restarting, and would get the candidate untried.
		return d.wait("a reader whose document would change; " + d.readers[0].row.Name + " has left")
	case d.unchanged > 0:
		return Complete(d.Channel, "it changes no reader's document")
	}
	return d.wait("a reader that reports")
}

// advance begins the next step. There is a live reader.
func (d *decider) advance() *config.Channel {
	next := *d.Channel
	r := &next.Rollout
	share := int(d.policy.Steps[r.Step])
	if r.Step++; r.Step == 1 && share == int(config.StepOne) {
		r.First, r.Expected = d.chooseFirst(), 1
		return &next
	}
	var hashes []uint64
	first := 0
	for i := range d.readers {
		if reader := &d.readers[i]; reader.live() && reader.row.Name == r.First {
			first = 1
		} else if reader.live() {
			hashes = append(hashes, r.Hash(reader.row.Name))
		}
	}
	slices.Sort(hashes)
	if wanted := ((len(hashes)+first)*share+99)/100 - first; share == 100 {
		r.Cut = config.CutAll
	} else if wanted > 0 {
		r.Cut = max(r.Cut, hashes[wanted-1]+1)
	}
	selected, _ := slices.BinarySearch(hashes, r.Cut)
	r.Expected = uint64(selected + first) //nolint:gosec // a count of rows
	return &next
}

// firstIsGone reports whether the candidate's only reader left, and stayed away for
// longer than a restart takes.
func (d *decider) firstIsGone() bool {
	return d.rollout.Cut == 0 && slices.ContainsFunc(d.readers, func(r reader) bool {
		return r.selected && (r.standing == left || r.standing == absent) && d.silent(r.row)
	})
}

func (d *decider) replaceFirst() *config.Channel {
	if d.rollout.Replaced >= maxReplacements {
		return Withdraw(d.Channel, fmt.Sprintf("%d readers in a row left after they got the candidate; the last was %s", maxReplacements+1, d.rollout.First))
	}
	next := *d.Channel
	if next.Rollout.First = d.chooseFirst(); next.Rollout.First == "" {
		return d.waitUntil(d.timers.stepSince, "a reader to replace "+d.rollout.First)
	}
	next.Rollout.Replaced++
	return &next
}

// names returns Progress.Readers. The choice is stable, so that a check follows the same readers.
func (d *decider) names() []string {
	names := []string{}
	for i := range d.readers {
		r := &d.readers[i]
		if r.standing != accepted || len(names) == MaxNamedReaders && r.row.Name > names[MaxNamedReaders-1] {
			continue
		}
		at, _ := slices.BinarySearch(names, r.row.Name)
		names = slices.Insert(names, at, r.row.Name)
		names = names[:min(len(names), MaxNamedReaders)]
	}
	return names
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
