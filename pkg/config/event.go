package config

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
)

// EventLevel is the feature level from which history keeps events.
const EventLevel = 6

const (
	// eventSeparator precedes each stored field of an event. No reason, name or prefix has it.
	eventSeparator = "\x00"
	// maxEventBytes is more than all fields of an event at their limits.
	maxEventBytes = 4096 + MaxLayers*(MaxKeyBytes+1)
)

// Event is what a revision did to a channel, a schema or access rules. Apply derives it
// from the command. History stores it after the revision's reason, so whatever prunes or
// purges the reason removes the event too.
type Event struct {
	// Kinds has one or more of started, retried, waiting, approved, completed, withdrawn, undone, halted,
	// held and policy, or else schema or access. It is empty if the revision has no event.
	Kinds []string
	// Prefix is the channel's or the schema's.
	Prefix, Channel string
	// Release is the rollout's, or the one that an undo took away. Stable is the channel's afterwards.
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

// note attaches an event to the next revision.
func (s *State) note(e Event) {
	if len(e.Kinds) == 0 || s.settings.FeatureLevel < EventLevel {
		return
	}
	prefixAndLayers := strings.Join(slices.Concat([]string{e.Prefix}, e.Layers), layerSeparator)
	fields := []string{
		s.turn.reason, strings.Join(e.Kinds, " "), prefixAndLayers, e.Channel, e.Release, e.Stable,
		strconv.FormatUint(e.Rollout, 10), e.Cause,
	}
	if e.Policy != "" {
		fields = append(fields, e.Policy)
	}
	s.turn.reason = strings.Join(fields, eventSeparator)
}

// noteChannel attaches the event of a channel's change to the next revision.
func (s *State) noteChannel(old, next *Channel) {
	e := channelEvent(old, next, s.revision)
	if s.settings.FeatureLevel >= PolicyEventLevel {
		e = withPolicyChange(e, old, next)
	}
	e.Layers = cmp.Or(next, old).Policy.Layers
	s.note(e)
}

// writersReason returns a stored reason without its event.
func writersReason(stored string) string {
	reason, _, _ := strings.Cut(stored, eventSeparator)
	return reason
}

// eventIn returns the event of a stored reason.
func eventIn(stored string) Event {
	f := strings.SplitN(stored, eventSeparator, 8)
	if len(f) < 8 {
		return Event{}
	}
	rollout, _ := strconv.ParseUint(f[6], 10, 64) // note wrote it.
	prefix, layers, _ := strings.Cut(f[2], layerSeparator)
	e := Event{
		Kinds: strings.Fields(f[1]), Prefix: prefix, Layers: LayerList(layers).List(), Channel: f[3],
		Release: f[4], Stable: f[5], Rollout: rollout, Cause: f[7],
	}
	if slices.Contains(e.Kinds, policyKind) {
		e.Cause, e.Policy, _ = strings.Cut(e.Cause, eventSeparator)
	}
	return e
}

// channelEvent compares a channel's records, before Apply stamps the next one. Either may be nil.
func channelEvent(old, next *Channel, revision uint64) Event {
	if next == nil {
		return Event{}
	}
	old = cmp.Or(old, &Channel{})
	was, r := &old.Rollout, &next.Rollout
	started := r.State != RolloutNone && r.Start == 0
	if started && r.Release == old.Stable && was.State != RolloutRunning && old.Held == "" {
		return Event{} // Every reader has the release already.
	}
	e := Event{Prefix: next.Policy.Prefix, Channel: next.Name, Release: r.Release.Name, Stable: next.Stable.Name, Rollout: cmp.Or(r.Start, revision)}
	add := func(happened bool, kind, cause string) {
		if happened {
			e.Kinds, e.Cause = append(e.Kinds, kind), cmp.Or(e.Cause, cause)
		}
	}
	add(started, "started", r.Message)
	add(started && next.Attempt.Retry != "", "retried", "")
	add(started && next.AwaitsApproval(), "waiting", "")
	add(!started && r.ApprovedBy != was.ApprovedBy, "approved", "")
	add(r.State > RolloutRunning && (started || r.State != was.State), r.State.String(), r.Reason)
	add(next.Fleet.Halted != "" && old.Fleet.Halted == "", "halted", next.Fleet.Halted)
	add(next.Held != "" && old.Held == "", "held", next.Held)
	if r.State == RolloutUndone {
		e.Release = old.Stable.Name
	}
	return e
}

// WatchChannels selects the changes of all channels of a namespace, and no key.
func WatchChannels(namespace string) Scope { return WatchPrefix(channelTopics(namespace), "") }
