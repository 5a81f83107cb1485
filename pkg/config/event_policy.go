package config

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// PolicyEventLevel is the feature level from which a change of a channel's policy is an event.
const PolicyEventLevel = 7

const (
	policyKind = "policy"
	// policyTextBytes limits each prefix and each list of names in Event.Policy.
	policyTextBytes = 200
)

// withPolicyChange adds to an event how a channel's policy changed. Either record may be nil.
// History stores the text and the state hash covers it, so another wording needs a feature level.
func withPolicyChange(e Event, old, next *Channel) Event {
	channel := next
	switch {
	case old == nil && next == nil:
	case old == nil:
		defaults := DefaultChannelPolicy(next.Policy.Prefix)
		changes := slices.Insert(policyChanges(&defaults, &next.Policy, newValue), 0, "created")
		e.Policy = strings.Join(changes, "; ")
	case next == nil:
		channel = old
		e.Policy = "deleted"
	default:
		e.Policy = strings.Join(policyChanges(&old.Policy, &next.Policy, bothValues), "; ")
	}
	if e.Policy == "" {
		return e
	}
	if len(e.Kinds) == 0 { // The event is about no rollout.
		e = Event{Prefix: channel.Policy.Prefix, Channel: channel.Name, Policy: e.Policy}
	}
	e.Kinds = append(e.Kinds, policyKind)
	return e
}

func newValue(_, next string) string { return next }

func bothValues(old, next string) string { return old + " -> " + next }

// policyChanges returns a phrase for each field that differs. The order of names means nothing.
func policyChanges(old, next *ChannelPolicy, show func(old, next string) string) (changes []string) {
	value := func(field, old, next string) {
		if old != next {
			changes = append(changes, field+" "+show(clipPolicyText(old), clipPolicyText(next)))
		}
	}
	value("prefix", `"`+old.Prefix+`"`, `"`+next.Prefix+`"`)
	value("layers", layersText(old.Layers), layersText(next.Layers))
	value("steps", stepsText(old.Steps), stepsText(next.Steps))
	value("bake", durationText(old.Bake), durationText(next.Bake))
	value("timeout", durationText(old.Timeout), durationText(next.Timeout))
	value("silence", durationText(old.Silence), durationText(next.Silence))
	value("tolerance", fmt.Sprintf("%d%%", old.TolerancePercent), fmt.Sprintf("%d%%", next.TolerancePercent))
	return slices.Concat(changes,
		namesOnlyIn(next.Checks, old.Checks, "added checks "),
		namesOnlyIn(old.Checks, next.Checks, "removed checks "),
		namesOnlyIn(next.Reporters, old.Reporters, "added reporters "),
		namesOnlyIn(old.Reporters, next.Reporters, "removed reporters "),
		namesOnlyIn(next.Approvers, old.Approvers, "added approvers "),
		namesOnlyIn(old.Approvers, next.Approvers, "removed approvers "),
	)
}

// namesOnlyIn returns one phrase with the names that the other list lacks, or none.
func namesOnlyIn(names, others []string, label string) []string {
	only := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return slices.Contains(others, name) })
	if len(only) == 0 {
		return nil
	}
	return []string{label + clipPolicyText(strings.Join(only, ", "))}
}

func layersText(layers []string) string {
	if len(layers) == 0 {
		return "none"
	}
	return strings.Join(layers, " + ")
}

func stepsText(steps []Step) string {
	texts := make([]string, len(steps))
	for i, step := range steps {
		texts[i] = step.String()
	}
	return strings.Join(texts, ",")
}

// durationText uses the largest unit that gives a whole number.
func durationText(d time.Duration) string {
	unit, name := time.Millisecond, "ms"
	switch {
	case d >= time.Hour && d%time.Hour == 0:
		unit, name = time.Hour, "h"
	case d >= time.Minute && d%time.Minute == 0:
		unit, name = time.Minute, "m"
	case d%time.Second == 0:
		unit, name = time.Second, "s"
	}
	return strconv.FormatInt(int64(d/unit), 10) + name
}

// clipPolicyText leaves out the middle of a long text.
func clipPolicyText(text string) string {
	if len(text) <= policyTextBytes {
		return text
	}
	const half = policyTextBytes / 2
	return strings.ToValidUTF8(text[:half]+"..."+text[len(text)-half:], "")
}
