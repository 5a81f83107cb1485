package machine

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/config/internal/channel"
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// A channel names the release that the readers of a prefix get. A rollout moves them, step by step, from
// the stable release to another. Each step arrives here as one SetChannel command.

// applySetChannel creates, replaces or removes a channel, as a revision that changes no key. It decides nothing
// about the rollout: the proposer sends the whole new record.
func (m *Machine) applySetChannel(f *logcmd.SetChannel) model.Result {
	next, _ := f.Channel() // logcmd.Decode has checked it.
	ns := m.namespace(f.Namespace)
	at, old := ns.Channel(f.Name)
	result := model.Result{Revision: m.revision}
	following := ns.AllChannels()[at:] // the channels that sort after this one
	if old != nil {
		result.Current = old.Revision
		following = following[1:]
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
	// Create a revision without keys. commitEmptyRevisionIn would wake all watchers of the namespace at each step of
	// a rollout, so do its work here, and wake only the channel's watchers.
	m.revision++
	m.attachChannelEvent(old, next)
	m.recordRevision(&mvcc.PackedRevision{})
	m.changes.Add(channel.WatchNamespace(f.Namespace), f.Name)
	ns = m.mutableNamespace(f.Namespace)
	// Build a new slice, because published views share the old one.
	ns.Channels = slices.Concat(ns.Channels[:at], following)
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

// hasReleases reports whether the releases that a channel serves exist, and hold all keys of its policy. Those
// are its stable release, if it has one, and the release of a running rollout.
func hasReleases(c *channel.Channel, releases []*mvcc.Release) bool {
	covers := func(ref channel.ReleaseRef) bool {
		r := mvcc.FindRelease(releases, ref.Name)
		return r != nil && r.Ref() == ref && r.CanServe(&c.Policy)
	}
	if hasStable := c.Stable != (channel.ReleaseRef{}); hasStable && !covers(c.Stable) {
		return false
	}
	return c.Rollout.State != channel.RolloutRunning || covers(c.Rollout.Release)
}

// stampChannel sets the revisions, times and starter of next, which only Apply knows. old may be nil.
func (m *Machine) stampChannel(next, old *channel.Channel) {
	next.Revision = m.revision
	switch {
	case old != nil && old.Stable == next.Stable:
		next.StableSince = old.StableSince
	case next.Stable.Name != "":
		next.StableSince = m.revision
	default:
		next.StableSince = 0
	}

	rollout := &next.Rollout
	nowMillis := m.current.stamp.TimeMillis
	if isNew := rollout.State != channel.RolloutNone && rollout.Start == 0; isNew {
		rollout.Start = m.revision
		rollout.StartMillis = nowMillis
		rollout.Starter = m.current.Author
	}
	// A withdrawal also ends the wait for approval, but is no approval.
	wasWaiting := old.AwaitsApproval() && old.Rollout.Start == rollout.Start
	if wasWaiting && !next.AwaitsApproval() && rollout.State != channel.RolloutWithdrawn {
		rollout.ApprovedMillis = nowMillis
	}
	hasEnded := rollout.State > channel.RolloutRunning // completed, withdrawn or undone
	if hasEnded && rollout.EndMillis == 0 {
		rollout.EndMillis = nowMillis
	}
}
