package channel

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// Event describes a change to a channel, a schema or access rules. Apply derives it
// from the command. History stores it after the revision's reason, so whatever prunes or
// purges the reason removes the event too.
type Event struct {
	// Kinds has one or more of started, retried, waiting, approved, completed, withdrawn, undone, halted,
	// held and policy, or else schema or access. It is empty if the revision has no event.
	Kinds []string
	// Prefix is the channel's or the schema's.
	Prefix, Channel string
	// Release is the rollout's release or, after an undo, the former stable release. Stable is the channel's
	// stable release after the event.
	Release, Stable string
	// Rollout is the revision that started the rollout.
	Rollout uint64
	// Cause is the starter's message, or why the rollout ended or stopped.
	Cause string
	// Policy says how the channel's policy changed, as in "bake 5m -> 1s". It goes with the kind policy.
	Policy string
	// Layers are the channel's layers at that revision.
	Layers []string
}

// RolloutEvent returns the event for a change of a channel from old to next, at revision. old is nil for a new
// channel, and next for a deleted one. The event has no Kinds if there is nothing to report.
//
// A rollout moves the channel's readers from its stable release to another. A new rollout has Start 0 until
// Apply fills it in, so call RolloutEvent before that.
func RolloutEvent(old, next *Channel, revision uint64) Event {
	if next == nil {
		return Event{}
	}
	if old == nil {
		old = &Channel{}
	}
	rollout := &next.Rollout
	started := rollout.State != RolloutNone && rollout.Start == 0
	// A running rollout may have given readers another release, and a held channel serves no reader.
	allHadStable := old.Rollout.State != RolloutRunning && old.Held == ""
	if started && allHadStable && rollout.Release == old.Stable {
		return Event{} // Every reader has the release already.
	}
	e := Event{
		Prefix:  next.Policy.Prefix,
		Channel: next.Name,
		Release: rollout.Release.Name,
		Stable:  next.Stable.Name,
		Rollout: cmp.Or(rollout.Start, revision),
	}
	if started {
		e.addKind("started", rollout.Message)
		if next.Attempt.Retry != "" {
			e.addKind("retried", "")
		}
		if next.AwaitsApproval() {
			e.addKind("waiting", "")
		}
	} else if rollout.ApprovedBy != old.Rollout.ApprovedBy {
		e.addKind("approved", "")
	}
	hasEnded := rollout.State > RolloutRunning // completed, withdrawn or undone
	if hasEnded && (started || rollout.State != old.Rollout.State) {
		e.addKind(rollout.State.String(), rollout.Reason)
	}
	if next.Fleet.Halted != "" && old.Fleet.Halted == "" {
		e.addKind("halted", next.Fleet.Halted)
	}
	if next.Held != "" && old.Held == "" {
		e.addKind("held", next.Held)
	}
	if rollout.State == RolloutUndone {
		e.Release = old.Stable.Name
	}
	return e
}

// addKind adds one of an event's kinds. The event keeps the first cause that isn't empty.
func (e *Event) addKind(kind, cause string) {
	e.Kinds = append(e.Kinds, kind)
	if e.Cause == "" {
		e.Cause = cause
	}
}

const (
	// PolicyEventKind is the kind of an event that creates or deletes a channel, or changes its policy.
	PolicyEventKind = "policy"
	// policyTextBytes limits each prefix and each list of names in Event.Policy.
	policyTextBytes = 200
)

// WithPolicyChange adds to an event how a channel's policy changed. For a new channel (old is nil), it lists the
// differences from the default policy. For a deleted one, next is nil.
//
// History stores the text, and all members must store the same bytes. So another wording needs a feature level.
func WithPolicyChange(e Event, old, next *Channel) Event {
	channel := next
	switch {
	case old == nil && next == nil:
	case old == nil:
		defaults := DefaultPolicy(next.Policy.Prefix)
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
	if len(e.Kinds) == 0 { // Only the policy changed, so drop the fields about the rollout.
		e = Event{Prefix: channel.Policy.Prefix, Channel: channel.Name, Policy: e.Policy}
	}
	e.Kinds = append(e.Kinds, PolicyEventKind)
	return e
}

func newValue(_, next string) string { return next }

func bothValues(old, next string) string { return old + " -> " + next }

// policyChanges returns a phrase for each field that differs. show formats the field's two values. Reordering
// checks, reporters or approvers is no change.
func policyChanges(old, next *Policy, show func(old, next string) string) (changes []string) {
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
	unit := time.Millisecond
	name := "ms"
	switch {
	case d >= time.Hour && d%time.Hour == 0:
		unit = time.Hour
		name = "h"
	case d >= time.Minute && d%time.Minute == 0:
		unit = time.Minute
		name = "m"
	case d%time.Second == 0:
		unit = time.Second
		name = "s"
	}
	return strconv.FormatInt(int64(d/unit), 10) + name
}

// clipPolicyText shortens a text over policyTextBytes by cutting out its middle.
func clipPolicyText(text string) string {
	if len(text) <= policyTextBytes {
		return text
	}
	const half = policyTextBytes / 2
	return strings.ToValidUTF8(text[:half]+"..."+text[len(text)-half:], "")
}

// Prefixes returns the layers of an event's channel, or else the event's prefix.
func (e *Event) Prefixes() []string { return model.LayersOrPrefix(e.Layers, e.Prefix) }
