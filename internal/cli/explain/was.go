package explain

import (
	"cmp"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/releasename"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file finds the value that pods or a reader ran before a field's last change. The keys' history doesn't show
// it, because it also has the values of withdrawn rollouts, and those that no rollout has taken.

// A search for a channel's earlier releases reads up to eventPagesMax pages of eventsPerPage events.
const (
	eventPagesMax = 10
	eventsPerPage = 200
)

// channelPast lists the releases that a channel has served to all its readers.
type channelPast struct {
	// stables is sorted, newest first. isWhole is set if the channel has had no other stable releases.
	stables []*stableRelease
	isWhole bool
	// policyRevision is the last change of the channel's policy, or 0 if history has no such change.
	policyRevision uint64
}

// stableRelease is one period in which a release was stable.
type stableRelease struct {
	name string
	// replaced is the end of the period. It is zero if the period lasts, or if history lacks its end.
	replaced time.Time
	// version caches the release's keys.
	version *version
}

// setWas replaces each field's Was, which describe has taken from the keys' history, with the value that has run.
func (sec *section) setWas() {
	s := sec.source
	var previous *version
	if digest := sec.content.previousDigest; digest != "" {
		previous = s.findRelease(content{digest: digest})
	}
	rendered := map[*version]map[fieldID]string{}
	for _, f := range sec.Fields {
		switch {
		case f.Change == nil:
		case s.channelName+s.pinnedRelease != "":
			before, isKnown := sec.stableBefore(f.Change.Revision)
			// An export may skip a stable release, as while it is paused, or deliver a candidate that never becomes stable.
			if before != nil && previous != nil && previous.revision < f.Change.Revision {
				before = previous
			}
			if before != nil && rendered[before] == nil {
				rendered[before], _ = s.values(before)
			}
			f.WasUnknown = !isKnown && f.Was != nil
			f.Was = valueOf(rendered[before], f.id)
		// Without releases, each change of the keys is delivered, so their history is right.
		case sec.predates(f.Change.Time):
			f.Was = nil
		}
		if f.Was != nil && sec.missesChanges {
			f.Was, f.WasUnknown = nil, true
		}
		if f.Was != nil && f.Value != nil && *f.Was == *f.Value {
			f.Was = nil
		}
	}
}

// predates reports whether a time is known to be before the section's pods could get any value.
func (sec *section) predates(t time.Time) bool { return !t.IsZero() && t.Before(sec.since) }

// stableBefore returns the keys that were stable until the change of a revision arrived. It returns nil and true if
// the section's pods or reader began with that change.
func (sec *section) stableBefore(revision uint64) (_ *version, isKnown bool) {
	s := sec.source
	if s.pinnedRelease != "" {
		return nil, false // Nothing records the earlier pins.
	}
	if s.past == nil {
		s.past = s.readPast()
	}
	// A candidate isn't in the list, and follows all of it.
	running := slices.IndexFunc(s.past.stables, func(r *stableRelease) bool { return r.name == sec.Release })
	for _, stable := range s.past.stables[running+1:] {
		release := s.release(stable.name)
		namedRevision, _ := releasename.RevisionOf(stable.name, s.channelName)
		releaseRevision := cmp.Or(release.Revision, namedRevision)
		switch {
		case sec.predates(stable.replaced):
			return nil, true
		case releaseRevision == 0:
			return nil, false
		case releaseRevision >= revision:
			continue
		case stable.version != nil:
		case release.Name != "":
			stable.version = s.readRelease(release)
		// A channel keeps only a few releases. History has the keys of a deleted one, but not its layers.
		case s.layers != nil || releaseRevision >= s.past.policyRevision:
			stable.version = s.read(s.layersOr(s.channel.Policy.Prefixes()), client.ReadOptions{Revision: releaseRevision})
		}
		return stable.version, stable.version != nil
	}
	return nil, s.past.isWhole
}

// readPast reads the channel's stable releases from the store's events.
func (s *source) readPast() *channelPast {
	past := new(channelPast)
	var replaced time.Time
	query := client.ActivityOptions{Namespace: s.namespace, Kind: "completed,undone,policy", Limit: eventsPerPage}
	for pages := 0; pages < eventPagesMax && s.err == nil; pages++ {
		page, err := s.conn.Activity(s.conn.Ctx, query)
		if command.Denied(err) || !s.succeeded(err) {
			break
		}
		for _, r := range page.Revisions {
			e := r.Event
			if e == nil || e.Channel != s.channelName {
				continue
			}
			if slices.Contains(e.Kinds, "policy") {
				past.policyRevision = max(past.policyRevision, r.Revision)
			}
			if slices.Contains(e.Kinds, "completed") || slices.Contains(e.Kinds, "undone") {
				if n := len(past.stables); n == 0 || past.stables[n-1].name != e.Stable {
					past.stables = append(past.stables, &stableRelease{name: e.Stable, replaced: replaced})
				}
				replaced = r.Time
			}
		}
		if page.Next == 0 {
			past.isWhole = page.Floor == 0
			break
		}
		query.Before = page.Next
	}
	// The channel's record names the two newest releases, even if their events are pruned.
	for i, name := range []string{s.channel.Stable, s.channel.Previous} {
		if i == len(past.stables) && name != "" {
			past.stables = append(past.stables, &stableRelease{name: name, replaced: replaced})
			past.isWhole = false
		}
	}
	return past
}
