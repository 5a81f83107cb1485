package machine

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config/internal/channel"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// An event describes a change to a channel, a schema or access rules, for the activity log. It has no storage of
// its own: its fields are appended to the revision's reason (the writer's comment), and are pruned with it. A
// channel keeps only its last rollout, so its events can't be computed later. Steps aren't events, because they
// would hide the important ones.

const (
	// eventSeparator precedes each stored field of an event. No reason, name or prefix has it.
	eventSeparator = "\x00"
	// maxEventBytes is more than all fields of an event at their limits.
	maxEventBytes = 4096 + model.MaxLayers*(model.MaxKeyBytes+1)
)

// attachEvent attaches an event to the next revision.
func (m *Machine) attachEvent(e channel.Event) {
	if len(e.Kinds) == 0 || m.settings.FeatureLevel < feature.EventLevel {
		return
	}
	prefixAndLayers := strings.Join(slices.Concat([]string{e.Prefix}, e.Layers), model.LayerSeparator)
	fields := []string{
		m.current.reason, strings.Join(e.Kinds, " "), prefixAndLayers, e.Channel, e.Release, e.Stable,
		strconv.FormatUint(e.Rollout, 10), e.Cause,
	}
	if e.Policy != "" {
		fields = append(fields, e.Policy)
	}
	m.current.reason = strings.Join(fields, eventSeparator)
}

// attachChannelEvent attaches the event of a channel's change to the next revision.
func (m *Machine) attachChannelEvent(old, next *channel.Channel) {
	e := channel.RolloutEvent(old, next, m.revision)
	if m.settings.FeatureLevel >= feature.PolicyEventLevel {
		e = channel.WithPolicyChange(e, old, next)
	}
	e.Layers = cmp.Or(next, old).Policy.Layers
	m.attachEvent(e)
}

// DecodeReason returns a stored reason without its event.
func DecodeReason(stored string) string {
	reason, _, _ := strings.Cut(stored, eventSeparator)
	return reason
}

// DecodeEvent returns the event of a stored reason.
func DecodeEvent(stored string) channel.Event {
	// The positions of the fields, in attachEvent's order.
	const (
		_ = iota // the reason
		kindsAt
		prefixAndLayersAt
		channelAt
		releaseAt
		stableAt
		rolloutAt
		causeAndPolicyAt
		fieldCount
	)
	fields := strings.SplitN(stored, eventSeparator, fieldCount)
	if len(fields) < fieldCount {
		return channel.Event{}
	}
	rollout, _ := strconv.ParseUint(fields[rolloutAt], 10, 64) // attachEvent wrote a valid number.
	prefix, layers, _ := strings.Cut(fields[prefixAndLayersAt], model.LayerSeparator)
	e := channel.Event{
		Kinds:   strings.Fields(fields[kindsAt]),
		Prefix:  prefix,
		Layers:  model.LayerList(layers).List(),
		Channel: fields[channelAt],
		Release: fields[releaseAt],
		Stable:  fields[stableAt],
		Rollout: rollout,
		Cause:   fields[causeAndPolicyAt],
	}
	if slices.Contains(e.Kinds, channel.PolicyEventKind) {
		e.Cause, e.Policy, _ = strings.Cut(e.Cause, eventSeparator)
	}
	return e
}
