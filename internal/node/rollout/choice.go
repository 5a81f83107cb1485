package rollout

import (
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// Choice is what a channel gives one reader.
type Choice struct {
	// Release is empty before the channel's first rollout.
	Release string
	// Rollout is the running rollout if Release is its candidate, and otherwise 0.
	Rollout uint64
	// MaxWait is the longest poll that keeps the reader from looking silent.
	MaxWait time.Duration
}

// Choose returns a reader's release. A reader without a name gets the stable one.
func Choose(c *config.Channel, reader string) Choice {
	choice := Choice{Release: c.Stable.Name, MaxWait: c.Policy.Silence * 2 / 5}
	if c.Rollout.Selects(reader) {
		choice.Release, choice.Rollout = c.Rollout.Release.Name, c.Rollout.Start
	}
	return choice
}

// refillTime is how long a new table takes to hear from every reader of a channel.
func refillTime(p *config.ChannelPolicy) time.Duration { return p.Silence * 3 / 5 }

// Overdue reports whether a rollout has run longer than all its steps may take. The wait
// for approval doesn't count.
func Overdue(c *config.Channel, now time.Time) bool {
	p := &c.Policy
	plan := time.Duration(len(p.Steps)) * (p.Timeout + p.Bake + p.Silence)
	began := time.UnixMilli(int64(max(c.Rollout.StartMillis, c.Rollout.ApprovedMillis))) //nolint:gosec // a wall clock
	return c.Rollout.State == config.RolloutRunning && !c.AwaitsApproval() && now.Sub(began) > plan
}
