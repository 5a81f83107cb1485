package machine

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/config/internal/channel"
	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// hasReleases reports whether the stable release and the candidate exist and can serve the policy.
func hasReleases(c *channel.Channel, releases []*mvcc.Release) bool {
	covers := func(ref channel.ReleaseRef) bool {
		r := mvcc.FindRelease(releases, ref.Name)
		return r != nil && r.Ref() == ref && r.CanServe(&c.Policy)
	}
	return (c.Stable == channel.ReleaseRef{} || covers(c.Stable)) &&
		(c.Rollout.State != channel.RolloutRunning || covers(c.Rollout.Release))
}

func (m *Machine) setChannel(f *logcmd.SetChannel) model.Result {
	next, _ := f.Channel() // logcmd.Decode has checked it.
	sp := m.space(f.Namespace)
	at, old := sp.Channel(f.Name)
	result, rest := model.Result{Revision: m.revision}, sp.AllChannels()[at:]
	if old != nil {
		result.Current, rest = old.Revision, rest[1:]
	}
	growth := channel.QuotaBytes(next) - channel.QuotaBytes(old)
	switch {
	case f.IfRevision != result.Current:
		result.Outcome = model.OutcomeConflict
	case old == nil && len(sp.AllChannels()) >= model.ChannelLimit(m.settings.FeatureLevel):
		result.Outcome = model.OutcomeTooMany
	case next != nil && !hasReleases(next, sp.AllReleases()):
		result.Outcome = model.OutcomeNoRelease
	default:
		result.Outcome = mvcc.CheckQuota(&m.settings, sp, m.bytes, growth)
	}
	if result.Outcome != model.OutcomeApplied {
		return result
	}
	m.revision++
	m.noteChannel(old, next)
	m.record(&mvcc.PackedRevision{})
	m.changes.Add(channel.WatchNamespace(f.Namespace), f.Name)
	sp = m.open(f.Namespace)
	sp.Channels = slices.Concat(sp.Channels[:at], rest)
	if next != nil {
		m.stampChannel(next, old)
		sp.Channels = slices.Insert(sp.Channels, at, next)
	}
	sp.Bytes += growth
	m.bytes += growth
	m.release(sp)
	result.Revision = m.revision
	return result
}

// stampChannel fills in what only Apply knows.
func (m *Machine) stampChannel(c, old *channel.Channel) {
	c.Revision, c.StableSince = m.revision, 0
	if old != nil && old.Stable == c.Stable {
		c.StableSince = old.StableSince
	} else if c.Stable.Name != "" {
		c.StableSince = m.revision
	}
	r := &c.Rollout
	if r.State != channel.RolloutNone && r.Start == 0 {
		r.Start, r.StartMillis, r.Starter = m.revision, m.turn.stamp.TimeMillis, m.turn.Author
	}
	if old.AwaitsApproval() && old.Rollout.Start == r.Start && !c.AwaitsApproval() &&
		r.State != channel.RolloutWithdrawn {
		r.ApprovedMillis = m.turn.stamp.TimeMillis
	}
	if r.State > channel.RolloutRunning && r.EndMillis == 0 {
		r.EndMillis = m.turn.stamp.TimeMillis
	}
}
