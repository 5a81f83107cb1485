package httpapi

import (
	"math"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/withdrawn"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file converts channels to and from the JSON of /v1/channels. A channel serves its readers a stable
// release, a named copy of some keys. Its policy says how a rollout moves the readers to the next release.

// policyBody is a config.ChannelPolicy. In a request, an omitted field has its default.
type policyBody struct {
	Prefix           string   `json:"prefix"`
	Steps            []string `json:"steps"`
	BakeMillis       *uint64  `json:"bakeMillis"`
	TimeoutMillis    *uint64  `json:"timeoutMillis"`
	SilenceMillis    *uint64  `json:"silenceMillis"`
	TolerancePercent *uint64  `json:"tolerancePercent"`
	Checks           []string `json:"checks"`
	Reporters        []string `json:"reporters"`
	Approvers        []string `json:"approvers"`
	// Layers keeps its stored value if a request omits it, so that an update of the other fields doesn't change
	// what the channel rolls out.
	Layers []string `json:"layers,omitempty"`
}

// channelBody is a channel in a response.
type channelBody struct {
	client.Channel
	// Policy hides the field of client.Channel, which would omit the empty lists.
	Policy policyBody `json:"policy"`
	// Withdrawn is set only if the request has withdrawn=1.
	Withdrawn *withdrawn.Report `json:"withdrawn,omitempty"`
}

// policy converts the body to a validated policy, with defaults for the omitted fields.
func (b *policyBody) policy() (config.ChannelPolicy, error) {
	p := config.DefaultChannelPolicy(b.Prefix)
	p.Checks = b.Checks
	p.Reporters = b.Reporters
	p.Approvers = b.Approvers
	p.Layers = b.Layers
	if b.Steps != nil {
		// The body's steps replace the default steps.
		p.Steps = nil
	}
	for _, text := range b.Steps {
		step, err := config.ParseStep(text)
		if err != nil {
			return p, err
		}
		p.Steps = append(p.Steps, step)
	}
	p.Bake = millisOr(b.BakeMillis, p.Bake)
	p.Timeout = millisOr(b.TimeoutMillis, p.Timeout)
	p.Silence = millisOr(b.SilenceMillis, p.Silence)
	if b.TolerancePercent != nil {
		p.TolerancePercent = *b.TolerancePercent
	}
	return p, p.Check()
}

// millisOr converts an optional number of milliseconds to a duration. It returns fallback if millis is nil.
func millisOr(millis *uint64, fallback time.Duration) time.Duration {
	if millis == nil {
		return fallback
	}
	const maxMillis = math.MaxInt64 / 1_000_000 // More would overflow as nanoseconds.
	return time.Duration(min(*millis, maxMillis)) * time.Millisecond
}

// describeChannel converts a channel to its response body.
func describeChannel(view *config.View, namespace string, c *config.Channel) channelBody {
	channel := client.Channel{
		Name:        c.Name,
		Revision:    c.Revision,
		Stable:      c.Stable.Name,
		StableSince: c.StableSince,
		Previous:    c.Previous.Name,
		Held:        c.Held,
		Rollout:     describeRollout(view, namespace, c),
	}
	return channelBody{Channel: channel, Policy: describePolicy(&c.Policy)}
}

// describePolicy converts a policy to its response body. It copies lists onto empty slices, so that they
// are encoded as [] and not as null.
func describePolicy(p *config.ChannelPolicy) policyBody {
	millis := func(d time.Duration) *uint64 { return new(uint64(d.Milliseconds())) }
	return policyBody{
		Prefix:           p.Prefix,
		Layers:           p.Layers,
		Steps:            stepNames(p.Steps),
		BakeMillis:       millis(p.Bake),
		TimeoutMillis:    millis(p.Timeout),
		SilenceMillis:    millis(p.Silence),
		TolerancePercent: &p.TolerancePercent,
		Checks:           append([]string{}, p.Checks...),
		Reporters:        append([]string{}, p.Reporters...),
		Approvers:        append([]string{}, p.Approvers...),
	}
}

// describeRollout converts a channel's running or last rollout to its response body. It returns nil if there is none.
func describeRollout(view *config.View, namespace string, c *config.Channel) *client.Rollout {
	r := &c.Rollout
	if r.State == config.RolloutNone {
		return nil
	}
	body := &client.Rollout{
		ID:               r.Start,
		State:            client.RolloutState(r.State.String()),
		Release:          r.Release.Name,
		Started:          timeOf(r.StartMillis),
		By:               r.Starter,
		Step:             int(r.Step),
		First:            r.First,
		Expected:         int(r.Expected),
		Reason:           r.Reason,
		NoReplicas:       rollout.HadNoReplicas(r),
		SkippedImporter:  rollout.SkippedImporter(r),
		Message:          r.Message,
		Now:              r.Now,
		AwaitsApproval:   c.AwaitsApproval(),
		ChangesLayers:    rollout.ChangesLayers(view, namespace, c),
		ApprovedBy:       r.ApprovedBy,
		Steps:            client.StepList(strings.Join(stepNames(c.Steps()), ",")),
		EndedBy:          c.Fleet.EndedBy,
		Halted:           c.Fleet.Halted,
		Cause:            client.WithdrawalCause(c.Attempt.Cause),
		Retry:            client.RetryKind(c.Attempt.Retry),
		ScheduledRetries: int(c.Attempt.ScheduledRetries),
		Accepted:         c.Attempt.Accepted,
		Shared:           c.Attempt.Shared,
	}
	if r.ApprovedBy != "" {
		body.Approved = timeOf(r.ApprovedMillis)
	}
	if r.State != config.RolloutRunning {
		body.Ended = timeOf(r.EndMillis)
	}
	// A deleted release's name can be reused, so compare the whole reference.
	if release, err := view.Release(namespace, r.Release.Name); err == nil && release.Ref() == r.Release {
		body.ReleaseRevision = release.Revision
	}
	return body
}

func stepNames(steps []config.Step) (names []string) {
	for _, step := range steps {
		names = append(names, step.String())
	}
	return names
}
