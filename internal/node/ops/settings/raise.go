package settings

import (
	"context"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/node/ops/cluster"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A store may come from an earlier release, through an upgrade, a restore or a recovery. If it is below
// feature.MinLevel, each member proposes to raise it, with an ordinary write of the settings. Until then the member
// is unready and holds writes, because only the state machine knows the earlier levels.

// needsRaise reports whether a view is below feature.MinLevel.
func needsRaise(view *config.View) bool {
	return view.Settings.FeatureLevel < feature.MinLevel
}

// KeepRaised raises the store to feature.MinLevel whenever it is lower, until ctx ends. Call it after SetUp.
//
// One check at the start isn't enough. A member whose log has forked loads the leader's snapshot, which may be from
// before the raise.
func (s *Manager) KeepRaised(ctx context.Context) {
	for s.retry(ctx, s.raise) {
		if !bounded.SleepAligned(ctx, cluster.PollInterval) {
			return
		}
	}
}

// raise makes one attempt to raise the store to feature.MinLevel. Unlike checkRaise it polls no member, so that a dead
// member can't block it. Every program that speaks an accepted peer protocol knows that level.
func (s *Manager) raise(ctx context.Context) error {
	if !needsRaise(s.state.View()) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, replicator.WriteTimeout)
	defer cancel()
	// This member may only be behind, and still have to apply the raise.
	view, _, err := s.Store.View(ctx, config.ReadOptions{Level: config.Linear})
	if err != nil || !needsRaise(view) {
		return err
	}
	put := &config.PutSettings{Settings: view.Settings, If: config.IfRevision(view.SettingsRevision)}
	put.FeatureLevel = feature.MinLevel
	applied, err := s.replicator.ProposeInternal(ctx, replicator.ExemptCommand{Command: put, View: view})
	if err != nil {
		return err
	}
	if !applied {
		return errConflict
	}
	s.logger.Info("raised the store's feature level", "from", view.Settings.FeatureLevel, "to", feature.MinLevel)
	return nil
}
