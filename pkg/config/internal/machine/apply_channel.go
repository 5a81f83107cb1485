package machine

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/config/internal/channel"
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// hasReleases reports whether the releases that a channel serves exist, and hold all keys of its policy. Those
// are its stable release, if it has one, and the release of a running rollout.
func hasReleases(c *channel.Channel, releases []*mvcc.Release) bool {
	covers := func(ref channel.ReleaseRef) bool {
		r := mvcc.FindRelease(releases, ref.Name)
		return r != nil && r.Ref() == ref && r.CanServe(&c.Policy)
	}
	return (c.Stable == channel.ReleaseRef{} || covers(c.Stable)) &&
		(c.Rollout.State != channel.RolloutRunning || covers(c.Rollout.Release))
}

// applySetChannel creates, replaces or removes a channel, as a revision that changes no key. It decides nothing
// about the rollout: the proposer sends the whole new record.
func (m *Machine) applySetChannel(f *logcmd.SetChannel) model.Result {
	next, _ := f.Channel() // logcmd.Decode has checked it.
	ns := m.namespace(f.Namespace)
	at, old := ns.Channel(f.Name)
	// rest holds the channels that sort after this one.
	result, rest := model.Result{Revision: m.revision}, ns.AllChannels()[at:]
	if old != nil {
		result.Current, rest = old.Revision, rest[1:]
	}
	growth := channel.QuotaBytes(next) - channel.QuotaBytes(old)
	switch {
	case f.IfRevision != result.Current:
		result.Outcome = model.OutcomeConflict
	case old == nil && len(ns.AllChannels()) >= model.ChannelLimit(m.settings.FeatureLevel):
		result.Outcome = model.OutcomeTooMany
	case next != nil && !hasReleases(next, ns.AllReleases()):
		result.Outcome = model.OutcomeNoRelease
	default:
		result.Outcome = mvcc.CheckQuota(&m.settings, ns, m.bytes, growth)
	}
	if result.Outcome != model.OutcomeApplied {
		return result
	}
	// Create a revision without keys. commitEmptyRevision would wake all watchers at each step of a rollout, so
	// do its work here, and wake only the channel's watchers.
	m.revision++
	m.attachChannelEvent(old, next)
	m.recordRevision(&mvcc.PackedRevision{})
	m.changes.Add(channel.WatchNamespace(f.Namespace), f.Name)
	ns = m.mutableNamespace(f.Namespace)
	// Build a new slice, because published views share the old one.
	ns.Channels = slices.Concat(ns.Channels[:at], rest)
	if next != nil {
		m.stampChannel(next, old)
		ns.Channels = slices.Insert(ns.Channels, at, next)
	}
	ns.Bytes += growth
	m.bytes += growth
	m.deleteIfEmpty(ns)
	result.Revision = m.revision
	return result
}

// stampChannel sets the revisions, times and starter of c, which only Apply knows. old may be nil.
func (m *Machine) stampChannel(c, old *channel.Channel) {
	c.Revision, c.StableSince = m.revision, 0
	if old != nil && old.Stable == c.Stable {
		c.StableSince = old.StableSince
	} else if c.Stable.Name != "" {
		c.StableSince = m.revision
	}
	r := &c.Rollout
	// A Start of 0 marks a new rollout.
	if r.State != channel.RolloutNone && r.Start == 0 {
		r.Start, r.StartMillis, r.Starter = m.revision, m.current.stamp.TimeMillis, m.current.Author
	}
	// Record when the wait for approval ended: the same rollout waited in old, and no longer does in c. A
	// withdrawal also ends the wait, but is no approval.
	if old.AwaitsApproval() && old.Rollout.Start == r.Start && !c.AwaitsApproval() &&
		r.State != channel.RolloutWithdrawn {
		r.ApprovedMillis = m.current.stamp.TimeMillis
	}
	// The states above RolloutRunning are the ends: completed, withdrawn and undone.
	if r.State > channel.RolloutRunning && r.EndMillis == 0 {
		r.EndMillis = m.current.stamp.TimeMillis
	}
}
