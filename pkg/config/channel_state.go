package config

import (
	"slices"
	"strings"
)

// channelOverheadBytes is what a channel counts beside the texts of its policy. It is
// fixed, so no step of a rollout can exceed a quota. It includes a
// namespace's overhead, because a channel keeps its namespace alive.
const channelOverheadBytes = 4096

// bytes returns what a channel counts towards the quotas. A nil channel counts nothing.
func (c *Channel) bytes() int64 {
	if c == nil {
		return 0
	}
	size := channelOverheadBytes + len(c.Policy.Prefix)
	for _, text := range slices.Concat(c.Policy.Checks, c.Policy.Reporters, c.Policy.Approvers, c.Policy.Layers) {
		size += len(text)
	}
	return int64(size)
}

// coveredBy reports whether the stable release and the candidate exist and can serve the policy.
func (c *Channel) coveredBy(releases []*Release) bool {
	covers := func(ref ReleaseRef) bool {
		r := findRelease(releases, ref.Name)
		return r != nil && r.Ref() == ref && r.CanServe(&c.Policy)
	}
	return (c.Stable == ReleaseRef{} || covers(c.Stable)) && (c.Rollout.State != RolloutRunning || covers(c.Rollout.Release))
}

// allChannels returns the channels, sorted by name. A nil space has none.
func (s *space) allChannels() []*Channel {
	if s == nil {
		return nil
	}
	return s.channels
}

// channel returns a channel, or nil, and its place in the list.
func (s *space) channel(name string) (int, *Channel) {
	at, found := slices.BinarySearchFunc(s.allChannels(), name, func(c *Channel, name string) int { return strings.Compare(c.Name, name) })
	if !found {
		return at, nil
	}
	return at, s.channels[at]
}

// serves reports whether a channel needs a release.
func (s *space) serves(release string) bool {
	return slices.ContainsFunc(s.channels, func(c *Channel) bool { return c.Serves(release) })
}

func (s *State) setChannel(f *channelFields) Result {
	next, _ := f.channel() // decodeCommand has checked it.
	sp := s.space(f.Namespace)
	at, old := sp.channel(f.Name)
	result, rest := Result{Revision: s.revision}, sp.allChannels()[at:]
	if old != nil {
		result.Current, rest = old.Revision, rest[1:]
	}
	growth := next.bytes() - old.bytes()
	switch {
	case f.IfRevision != result.Current:
		result.Outcome = OutcomeConflict
	case old == nil && len(sp.allChannels()) >= ChannelLimit(s.settings.FeatureLevel):
		result.Outcome = OutcomeTooMany
	case next != nil && !next.coveredBy(sp.allReleases()):
		result.Outcome = OutcomeNoRelease
	default:
		result.Outcome = s.settings.admit(sp, s.bytes, growth)
	}
	if result.Outcome != OutcomeApplied {
		return result
	}
	s.revision++
	s.noteChannel(old, next)
	s.record(&packedRevision{})
	s.changes.add(channelTopics(f.Namespace), f.Name)
	sp = s.open(f.Namespace)
	sp.channels = slices.Concat(sp.channels[:at], rest)
	if next != nil {
		s.stampChannel(next, old)
		sp.channels = slices.Insert(sp.channels, at, next)
	}
	sp.bytes += growth
	s.bytes += growth
	s.release(sp)
	result.Revision = s.revision
	return result
}

// stampChannel fills in what only Apply knows.
func (s *State) stampChannel(c, old *Channel) {
	c.Revision, c.StableSince = s.revision, 0
	if old != nil && old.Stable == c.Stable {
		c.StableSince = old.StableSince
	} else if c.Stable.Name != "" {
		c.StableSince = s.revision
	}
	r := &c.Rollout
	if r.State != RolloutNone && r.Start == 0 {
		r.Start, r.StartMillis, r.Starter = s.revision, s.turn.stamp.TimeMillis, s.turn.author
	}
	if old.AwaitsApproval() && old.Rollout.Start == r.Start && !c.AwaitsApproval() && r.State != RolloutWithdrawn {
		r.ApprovedMillis = s.turn.stamp.TimeMillis
	}
	if r.State > RolloutRunning && r.EndMillis == 0 {
		r.EndMillis = s.turn.stamp.TimeMillis
	}
}
