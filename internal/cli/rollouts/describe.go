package rollouts

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// describeRollout returns one line about a channel's running or last rollout.
func describeRollout(channel *client.Channel) string {
	line := "none yet"
	switch r := channel.Rollout; {
	case r == nil:
	case r.State != client.RolloutRunning:
		line = fmt.Sprintf("%s %s: %s", r.Release, r.State, r.Reason) + aside("by ", r.EndedBy) + aside("approved by ", r.ApprovedBy)
	case r.AwaitsApproval:
		line = fmt.Sprintf("%s waits for approval by %s", r.Release, strings.Join(channel.Policy.Approvers, " or "))
	default:
		line = describeStep(r, channel.Policy.Steps)
	}
	if r := channel.Rollout; r != nil && r.Retry != "" {
		line += aside("", r.Message)
	}
	if channel.Held != "" {
		line += "; the channel is held, and serves nothing until \"rollout start --now\": " + channel.Held
	}
	return line
}

// describeStep uses the policy's steps if the member is too old to name the rollout's.
func describeStep(r *client.Rollout, steps []string) string {
	line := r.Release + " started" + aside("approved by ", r.ApprovedBy)
	if r.Steps != "" {
		steps = r.Steps.List()
	}
	if r.Step > 0 {
		share := steps[min(r.Step, len(steps))-1]
		if share == "1" {
			share = cmp.Or(r.First, share)
		}
		line = fmt.Sprintf("%s step %d/%d (%s)", r.Release, r.Step, max(r.Step, len(steps)), share)
	}
	if r.Halted != "" {
		return line + ", halted: " + r.Halted
	}
	if r.Progress != nil {
		line += ": waiting for " + r.Progress.Waiting
	}
	return line
}

// aside returns words in parentheses, or "" without a text.
func aside(label, text string) string {
	if text == "" {
		return ""
	}
	return " (" + label + text + ")"
}

// describeBake returns the end of describeRollout's line during a bake, which changes every second.
func describeBake(channel *client.Channel) string {
	r, rescued := channel.Rollout, ""
	if r == nil || r.Progress == nil || r.Progress.BakeLeftMillis <= 0 {
		return ""
	}
	if r.Progress.Rescued > 0 {
		rescued = fmt.Sprintf(", %d rescued", r.Progress.Rescued)
	}
	return fmt.Sprintf(" (%d accepted%s, %v left)", r.Progress.Accepted, rescued, duration(&r.Progress.BakeLeftMillis).Round(time.Second))
}

// describeStatus adds the bake and the leader's notes to describeRollout.
func describeStatus(channel *client.Channel) string {
	lines := []string{describeRollout(channel) + describeBake(channel)}
	if r := channel.Rollout; r != nil && r.Progress != nil {
		lines = append(lines, r.Progress.Notes...)
	}
	return strings.Join(lines, "\nnote: ")
}
