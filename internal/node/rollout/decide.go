package rollout

import (
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// decideInterval is the longest time between two decisions.
	decideInterval = time.Second
	// reportLag is the time between decisions while the leader expects reports at any moment.
	reportLag = 200 * time.Millisecond
)

// Effect is what the candidate does to the document of one request.
type Effect uint8

const (
	// Uncompared requests count as changed.
	Uncompared Effect = iota
	// Unchanged means that both releases give the same bytes, or that neither renders.
	Unchanged
	// Changed means that the candidate gives other bytes.
	Changed
	// Broken means that only the stable release renders, or satisfies its schemas once merged.
	Broken
)

// Input is what the leader knows about a running rollout.
type Input struct {
	Channel *config.Channel
	// Level is the store's feature level.
	Level uint64
	// Readers are those whose reports count.
	Readers readertable.Readers
	Effects map[*readertable.Request]Effect
	// RenderFailures names the key and field behind a Broken effect. It may lack a request.
	RenderFailures map[*readertable.Request]string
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

// Decide returns the next move of a running rollout. It changes neither its input nor the timers.
func Decide(in Input, timers Timers) Decision {
	d := newDecider(in, timers)
	d.observe()
	d.judge()
	// The progress describes the readers before the plan changes their selection.
	d.progress = d.describeProgress()
	next := AtLevel(d.plan(), in.Level)
	d.timers.step = d.rollout.Step
	return Decision{Next: next, Timers: d.timers, Progress: d.progress, Again: d.again}
}

// decider makes one decision. All its times count from the start of the table of readers.
type decider struct {
	in  Input
	can features
	now time.Duration

	// observe sets these, and judge completes them.
	observation
	// all counts the readers of all documents.
	all tally

	// The plan changes these. channel starts as a copy of in.Channel, and becomes the next record.
	channel  *config.Channel
	timers   Timers
	progress Progress
	again    time.Duration

	// These point into channel.
	policy  *config.ChannelPolicy
	rollout *config.Rollout
	fleet   *config.Fleet
	attempt *config.Attempt
}

func newDecider(in Input, timers Timers) *decider {
	channel := *in.Channel
	d := &decider{
		in: in, can: featuresAt(in.Level), again: decideInterval,
		channel: &channel, policy: &channel.Policy, rollout: &channel.Rollout, fleet: &channel.Fleet, attempt: &channel.Attempt,
	}
	d.now = d.clock(in.Now)
	d.timers = timers.continued(d.rollout, &in.Readers, d.now)
	if len(d.fleet.Documents) == 0 {
		d.fleet.Documents = d.timers.documents
	}
	return d
}

// clock converts a time to the table's clock.
func (d *decider) clock(t time.Time) time.Duration { return t.Sub(d.in.Readers.Start) }

// heardFromAllAt is when the table has heard from every reader.
func (d *decider) heardFromAllAt() time.Duration {
	return d.clock(d.in.Readers.Since) + refillTime(d.policy)
}

// heardFromAll reports whether a reader that the table lacks is really gone.
func (d *decider) heardFromAll() bool { return d.now >= d.heardFromAllAt() }
