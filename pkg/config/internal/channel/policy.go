package channel

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// A rollout moves a channel's readers, step by step, from its stable release to a new one, the candidate. Each
// reader reports whether it accepts the candidate. A subject is an identity as access rules name it.

// Step is the share of readers that get the candidate, in percent, or StepOne.
type Step uint8

// StepOne is the step that gives the candidate to one reader.
const StepOne Step = 0

// ParseStep reads "1" or a percentage such as "10%".
func ParseStep(text string) (Step, error) {
	if text == "1" {
		return StepOne, nil
	}
	digits, isShare := strings.CutSuffix(text, "%")
	if percent, err := strconv.ParseUint(digits, 10, 8); isShare && err == nil && percent >= 1 && percent <= 100 {
		return Step(percent), nil
	}
	return 0, input.Invalidf("channel", `step %.20q must be "1" for one reader, or a share from "1%%" to "100%%"`, text)
}

// String returns the text that ParseStep reads.
func (s Step) String() string {
	if s == StepOne {
		return "1"
	}
	return strconv.Itoa(int(s)) + "%"
}

// Policy says how a channel's rollouts proceed. It stores durations in whole milliseconds.
type Policy struct {
	// Prefix selects the keys. Readers of the channel may render only folders within it.
	Prefix string
	// Steps are the growing shares of readers that get the candidate.
	Steps []Step
	// Bake is how long a step lasts after its readers have accepted.
	Bake time.Duration
	// Timeout is how long a step waits for its readers to accept.
	Timeout time.Duration
	// Silence is how long a reader or check may send nothing before it counts as failed.
	Silence time.Duration
	// TolerancePercent is the share of a step's readers that may fail.
	TolerancePercent uint64
	// Checks must each pass at the end of every step.
	Checks []string
	// Reporters are the subjects whose reports count. Without any, all reports do.
	Reporters []string
	// Approvers are the subjects of whom one must approve each rollout. Without any, none needs approval.
	Approvers []string
	// Layers, unless empty, are the only folders within Prefix that the channel rolls out. They are
	// full prefixes and don't overlap. The last is the environment's own. They need LayersLevel.
	Layers []string
}

// DefaultPolicy returns the policy of a channel that sets only its prefix.
func DefaultPolicy(prefix string) Policy {
	return Policy{
		Prefix: prefix, Steps: []Step{StepOne, 10, 50, 100},
		Bake: 5 * time.Minute, Timeout: 5 * time.Minute, Silence: 75 * time.Second, TolerancePercent: 1,
	}
}

// Equal reports whether two policies are the same.
func (p *Policy) Equal(other *Policy) bool {
	return bytes.Equal(Encode(&Channel{Policy: *p}), Encode(&Channel{Policy: *other}))
}

// Limits of a policy's numbers.
const (
	maxStepTime         = 7 * 24 * time.Hour
	maxSilence          = 5 * time.Minute
	maxTolerancePercent = 50
)

// Check returns an InvalidError unless a channel can have the policy.
func (p *Policy) Check() error {
	for _, subject := range p.Reporters {
		if err := access.CheckSubject(subject); err != nil {
			return input.Invalidf("channel", "reporters: %v", err)
		}
	}
	for _, subject := range p.Approvers {
		if subject == access.Anonymous || subject == access.Admin {
			return input.Invalidf("channel", "approvers: %s names no person, and can't approve; remove it", subject)
		}
		if err := access.CheckSubject(subject); err != nil {
			return input.Invalidf("channel", "approvers: %v", err)
		}
	}
	return p.checkLimits()
}

// checkLimits is the part of Check that every member repeats when it applies the log.
func (p *Policy) checkLimits() error {
	switch {
	case len(p.Steps) == 0 || max(len(p.Steps), len(p.Checks), len(p.Reporters), len(p.Approvers)) > MaxChannelItems:
		return input.Invalidf("channel", "it has %d steps, %d checks, %d reporters and %d approvers; it needs a step, and may have %d of each",
			len(p.Steps), len(p.Checks), len(p.Reporters), len(p.Approvers), MaxChannelItems)
	case p.Bake < 0 || p.Bake > maxStepTime:
		return input.Invalidf("channel", "bake is %v and must be between 0s and %v", p.Bake, maxStepTime)
	case p.Timeout < time.Second || p.Timeout > maxStepTime:
		return input.Invalidf("channel", "timeout is %v and must be between 1s and %v", p.Timeout, maxStepTime)
	case p.Silence < time.Second || p.Silence > maxSilence:
		return input.Invalidf("channel", "silence is %v and must be between 1s and %v", p.Silence, maxSilence)
	case p.TolerancePercent > maxTolerancePercent:
		return input.Invalidf("channel", "tolerance is %d%% and must be at most %d%%", p.TolerancePercent,
			maxTolerancePercent)
	case slices.ContainsFunc(slices.Concat(p.Reporters, p.Approvers),
		func(subject string) bool { return len(subject) > model.MaxAuthorBytes }):
		return input.Invalidf("channel", "a reporter or approver has more than %d bytes", model.MaxAuthorBytes)
	}
	if err := checkSteps(p.Steps); err != nil {
		return err
	}
	for i, check := range p.Checks {
		if err := checkChannelWord("a check's name", check); err != nil {
			return err
		}
		if slices.Contains(p.Checks[:i], check) {
			return input.Invalidf("channel", "check %s is named twice", check)
		}
	}
	return cmp.Or(model.CheckPrefix(p.Prefix), model.CheckLayers("channel", p.Prefix, p.Layers))
}

func checkSteps(steps []Step) error {
	for i, step := range steps {
		if step > 100 || (i > 0 && step <= steps[i-1]) {
			return input.Invalidf("channel", "the steps %v must grow up to at most 100%%, as in 1,10%%,50%%,100%%",
				steps)
		}
	}
	return nil
}

// CheckName returns an InvalidError unless s has 1 to 63 ASCII letters, digits,
// '.', '_' or '-', and starts with a letter or digit.
func CheckName(s string) error { return checkChannelWord("its name", s) }

func checkChannelWord(what, s string) error {
	if len(s) > MaxChannelNameBytes || model.CheckReleaseName(s) != nil {
		return input.Invalidf("channel", "%s is %.80q; use 1 to %d letters and digits, and after the first also '.', '_' and '-'",
			what, s, MaxChannelNameBytes)
	}
	return nil
}

// Prefixes returns the prefixes that a channel rolls out: its layers, or else its prefix.
func (p *Policy) Prefixes() []string { return model.LayersOrPrefix(p.Layers, p.Prefix) }

// Covers reports whether a channel rolls out a key, or all keys under a prefix.
func (p *Policy) Covers(name string) bool { return model.HasAnyPrefix(name, p.Prefixes()) }
