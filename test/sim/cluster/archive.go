package cluster

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file changes the store's settings, and tests feature.RetentionLevel. Some runs raise a store that already has
// releases and pruned history to that level, and then set how many of each key's last writes the archive keeps.

// settingsChange is the change that a kindSettings request asks for, beyond the run's fixed limits.
type settingsChange struct {
	// level is the feature level, or 0 to keep the current one. versions is config.Settings.HistoryVersions.
	level    uint64
	versions int64
}

// appliedSettings is a change of the settings in the model. Its level is never 0.
type appliedSettings struct {
	settingsChange
	revision uint64
}

// drawRaise draws RaiseAt and HistoryVersions. Only runs with releases have them. It has its own random source, so
// that it doesn't shift the other draws.
func (o *Options) drawRaise() {
	if o.Releases > 0 {
		r := rand.New(rand.NewPCG(o.Seed, 0xa2c41))
		o.RaiseAt = pick[uint64](r, 0, 1, 15, 40)
		o.HistoryVersions = pick[int64](r, 1, 3)
	}
}

// firstSettings returns the change that raises a new store as far as the run's requests need.
func (o *Options) firstSettings() settingsChange {
	switch {
	case o.LargeValues > 0:
		return settingsChange{level: feature.CompressionLevel}
	case o.Releases > 0:
		return settingsChange{level: feature.ChannelLevel}
	case o.AccessChanges > 0:
		return settingsChange{level: feature.AccessLevel}
	default:
		return settingsChange{}
	}
}

// dueSettings returns the change of the settings that a node's possibly stale state still lacks, if there is one.
func (o *Options) dueSettings(view *config.View) (change settingsChange, isDue bool) {
	switch level := view.Settings.FeatureLevel; {
	case level < feature.AccessLevel:
		return o.firstSettings(), true
	case o.RaiseAt == 0 || view.Revision < o.RaiseAt:
		return settingsChange{}, false
	case level < feature.RetentionLevel:
		return settingsChange{level: feature.RetentionLevel}, true
	default:
		return settingsChange{versions: o.HistoryVersions}, view.Settings.HistoryVersions != o.HistoryVersions
	}
}

func (r *request) writeSettings(ctx context.Context, s *config.Store, o *Options) (config.Result, error) {
	// The store prunes a revision only if it is both too old and beyond the number to keep. With an age of 1 ms,
	// nearly every revision is too old, so the number decides.
	settings := config.Settings{
		HistoryRevisions: o.HistoryRevisions, HistoryAgeMillis: 1,
		FeatureLevel: r.settings.level, HistoryVersions: r.settings.versions,
	}
	if o.Floors > 0 {
		settings.HistoryBytes = floodHistoryBytes
	}
	return s.PutSettings(ctx, config.PutSettings{Settings: settings})
}

// putSettings applies a change of the settings. A stale node may have proposed a level that is too low by now.
func (m *model) putSettings(r *request) config.Result {
	previous := m.settingsAt(m.revision)
	next := r.settings
	next.level = cmp.Or(next.level, previous.level)
	if next.level < previous.level {
		return config.Result{Outcome: config.OutcomeFeatureLevel, Revision: m.revision, Current: previous.revision}
	}
	m.addRevision()
	m.settings = append(m.settings, appliedSettings{settingsChange: next, revision: m.revision})
	return config.Result{Outcome: config.OutcomeApplied, Revision: m.revision, Current: previous.revision}
}

// settingsAt returns the last change of the settings up to a revision. Before the first, its revision is 0.
func (m *model) settingsAt(revision uint64) appliedSettings {
	for _, s := range slices.Backward(m.settings) {
		if s.revision <= revision {
			return s
		}
	}
	return appliedSettings{settingsChange: settingsChange{level: 1}}
}

// checkArchive checks that each key's history has only true versions that no purge has removed, and that it has
// all the versions that the archive must keep.
func (o *oracle) checkArchive(n *node, view *config.View) {
	settings := o.model.settingsAt(view.Revision)
	if settings.level < feature.RetentionLevel {
		return
	}
	if settings.revision > o.raiseRevision && o.model.settingsAt(settings.revision-1).level < feature.RetentionLevel {
		o.raiseRevision = settings.revision
		o.w.count(Raises)
	}
	purged := o.model.lastPurge(namespace, view.Revision).revision
	for key := range o.model.keys {
		oldest := view.Revision + 1
		for e := range view.History(namespace, key, view.Revision) {
			want := o.model.at(key, e.ModRevision)
			isTrue := want.revision == e.ModRevision && (e.Deleted() || want.matchesRead(e))
			// oldest is the revision that replaced e.
			if !isTrue || oldest < purged {
				o.w.fail("%v lists a version of revision %d that is wrong, or that purge %d has removed", n, e.ModRevision,
					purged)
			}
			oldest = e.ModRevision
		}
		o.checkProtectedWrites(n, view, key, settings.versions, max(settings.revision, purged))
	}
}

// checkProtectedWrites checks that a live key still has the value before each of its last count writes, as far as
// those follow the revision since.
func (o *oracle) checkProtectedWrites(n *node, view *config.View, key string, count int64, since uint64) {
	write := o.model.at(key, view.Revision)
	for range count {
		if write.version <= 1 || write.revision <= since {
			return
		}
		before := o.model.at(key, write.revision-1)
		got, err := view.GetAt(namespace, key, before.revision)
		if err != nil || !before.matchesRead(got) {
			o.w.fail("%v lacks the value that revision %d replaced, one of the key's last %d writes: %v", n,
				write.revision, count, err)
		}
		if write.revision <= view.Floor(namespace) {
			o.w.count(ArchivedVersionsRead)
		}
		write = before
	}
}
