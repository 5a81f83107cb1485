package rollouts

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// This file formats the state of a rollout. A rollout moves a channel's readers in steps from the stable release
// to a new one, the candidate. After a step's readers have accepted it, the step bakes: it waits for failures to
// show. A halted rollout gives the candidate only to readers that fail on the stable release.

// describeRollout returns one line about a channel's running or last rollout.
func describeRollout(channel *client.Channel) string {
	line := "none yet"
	switch r := channel.Rollout; {
	case r == nil:
	case r.State != client.RolloutRunning:
		line = fmt.Sprintf("%s %s: %s",
			r.Release, r.State, r.Reason) + parenthesize("by ", r.EndedBy) + parenthesize("approved by ", r.ApprovedBy)
	case r.AwaitsApproval:
		line = fmt.Sprintf("%s waits for approval by %s", r.Release, strings.Join(channel.Policy.Approvers, " or "))
	default:
		line = describeStep(r)
	}
	if r := channel.Rollout; r != nil && r.Retry != "" {
		line += parenthesize("", r.Message)
	}
	if channel.Held != "" {
		line += "; the channel is held, and serves nothing until \"rollout start --now\": " + channel.Held
	}
	return line
}

// describeStep returns one line about a running rollout's step.
func describeStep(r *client.Rollout) string {
	line := r.Release + " started" + parenthesize("approved by ", r.ApprovedBy)
	if steps := r.Steps.List(); r.Step > 0 && len(steps) > 0 {
		share := steps[min(r.Step, len(steps))-1]
		// The step "1" has a single reader, so show its name.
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

// parenthesize returns label and text in parentheses after a space, or "" if text is empty.
func parenthesize(label, text string) string {
	if text == "" {
		return ""
	}
	return " (" + label + text + ")"
}

// describeBake returns a suffix such as " (3 accepted, 40s left)" while a step bakes, or else "". It is separate
// from describeRollout, because it changes every second. "Rescued" readers got the candidate early, because they
// fail on the stable release.
func describeBake(channel *client.Channel) string {
	r, rescued := channel.Rollout, ""
	if r == nil || r.Progress == nil || r.Progress.BakeLeftMillis <= 0 {
		return ""
	}
	if r.Progress.Rescued > 0 {
		rescued = fmt.Sprintf(", %d rescued", r.Progress.Rescued)
	}
	return fmt.Sprintf(" (%d accepted%s, %v left)",
		r.Progress.Accepted, rescued, duration(&r.Progress.BakeLeftMillis).Round(time.Second))
}

// describeStatus adds the bake and the leader's notes to describeRollout.
func describeStatus(channel *client.Channel) string {
	lines := []string{describeRollout(channel) + describeBake(channel)}
	if r := channel.Rollout; r != nil && r.Progress != nil {
		lines = append(lines, r.Progress.Notes...)
	}
	return strings.Join(lines, "\nnote: ")
}
