package settings

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file chooses the settings of a new store: its feature level, which selects the commands that the log may
// contain, and its sizes (the quota and the history limit). Every member holds the whole store, so all must support
// the level, and the sizes must fit the smallest limits (memory and volume) that any member reports.

const (
	// The backoff between two attempts of setUpStore doubles within these bounds.
	setupBackoffMin = 20 * time.Millisecond
	setupBackoffMax = 500 * time.Millisecond
)

// errConflict means that another write came between the read and the write of a step. The next attempt sees that write.
var errConflict = errors.New("the store changed meanwhile")

// SetUp repeats setUpStore until it succeeds. It returns false if ctx ends first.
func (s *Manager) SetUp(ctx context.Context) bool {
	if !s.retry(ctx, s.setUpStore) {
		return false
	}
	s.setupDone.Store(true)
	return true
}

// retry repeats a step of the setup until it succeeds, and records each result. It returns false if ctx ends first.
func (s *Manager) retry(ctx context.Context, step func(context.Context) error) bool {
	backoff := bounded.Backoff{Min: setupBackoffMin, Max: setupBackoffMax}
	for {
		err := step(ctx)
		s.setupErr.Store(&err)
		if err == nil {
			return true
		}
		if !backoff.Wait(ctx) {
			return false
		}
	}
}

// diskFullError returns the error of the last step of the setup if a full disk caused it, and otherwise nil.
func (s *Manager) diskFullError() error {
	if err := s.setupErr.Load(); err != nil && errors.Is(*err, config.ErrDiskFull) {
		return *err
	}
	return nil
}

// isUnused reports whether a store has had no write, except for the one that set its access mode.
func isUnused(view *config.View) bool {
	return view.Revision == 0 || (view.Revision == 1 && view.AccessRevision == 1)
}

// setUpStore gives an unused store its first feature level and its sizes. If MarkForEnforcement was called, it also
// enforces the store.
//
// Every member runs it at its start, so several may propose the same commands. That is safe: FirstLevel applies only at
// revision 0, and the other writes only if their subject is still unchanged.
func (s *Manager) setUpStore(ctx context.Context) error {
	if _, err := s.replicator.RequireCluster(); err != nil {
		return err
	}
	isMarked := s.isMarked()
	if !isMarked && !isUnused(s.state.View()) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, replicator.WriteTimeout)
	defer cancel()
	s.poller.Poll(ctx, s.replicator.Members())
	// A member of an existing store is at revision 0 too, until it has loaded its log or a snapshot. Only a
	// linearizable read shows that the store is really unused.
	view, _, err := s.Store.View(ctx, config.ReadOptions{Level: config.Linear})
	if err != nil {
		return err
	}
	first := max(firstLevel(s.replicator.Members(), s.poller.CachedReports()), feature.MinLevel)
	if view.Revision == 0 && first > view.Settings.FeatureLevel {
		if _, err := s.replicator.ProposeInternal(ctx, &config.FirstLevel{Level: first}); err != nil {
			return err
		}
	}
	// The mode comes before the sizes, because any revision lets the other members take writes.
	if isMarked {
		if err := s.enforce(ctx); err != nil {
			return err
		}
	}
	if view = s.state.View(); !isUnused(view) {
		return nil
	}
	return s.resize(ctx, view, s.poller.SmallestLimits().AutoSize())
}

// AwaitSetup delays a request until the store is set up and has at least feature.MinLevel, for at most
// replicator.WriteTimeout. Otherwise a client's write could end revision 0 before the setup, or use a command that the
// store's level lacks.
func (s *Manager) AwaitSetup(ctx context.Context) error {
	if _, err := s.replicator.RequireCluster(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, replicator.WriteTimeout)
	defer cancel()
	for !s.isSetUp() {
		// Report a full disk at once. The timeout below would blame a missing quorum.
		if err := s.diskFullError(); err != nil {
			return err
		}
		if !bounded.Sleep(ctx, replicator.Tick) {
			return fmt.Errorf("%w: this node needs a quorum to set up or load the store", config.ErrNoLeader)
		}
	}
	return nil
}

// IsPending reports whether the member should stay unready, because the store has yet to be set up or raised. It is
// false while a full disk blocks that: only an admin can end such a wait, and reads must continue meanwhile.
func (s *Manager) IsPending() bool {
	return !s.isSetUp() && s.diskFullError() == nil
}

// isSetUp reports whether the store may take a client's write.
func (s *Manager) isSetUp() bool {
	view := s.state.View()
	if needsRaise(view) {
		return false
	}
	return s.setupDone.Load() || (!isUnused(view) && !s.isMarked())
}

// GrowStore lets the store's sizes follow when its members get more memory or disk. Every member polls, which
// refreshes its cached reports, but only the leader writes. Sizes that a user chose never change.
func (s *Manager) GrowStore(ctx context.Context) {
	responded := s.poller.Poll(ctx, s.replicator.Members())
	if !s.replicator.IsLeader() {
		return
	}
	// A member with unknown limits may be the smallest. So don't grow if one is unreachable.
	for _, m := range s.replicator.Members() {
		if _, ok := responded[m.ID]; !ok {
			return
		}
	}
	view := s.state.View()
	if err := s.resize(ctx, view, s.poller.SmallestLimits().Grow(SizesOf(view))); err != nil {
		s.logger.Debug("growing the store failed; the next survey retries", "error", err)
	}
}

// resize writes sizes, unless the settings have changed since view.
func (s *Manager) resize(ctx context.Context, view *config.View, sizes sizing.Store) error {
	if sizes == SizesOf(view) {
		return nil
	}
	put := &config.PutSettings{Settings: view.Settings, If: config.IfRevision(view.SettingsRevision)}
	put.QuotaBytes = sizes.QuotaBytes
	put.HistoryBytes = sizes.HistoryBytes
	put.FeatureLevel = 0 // Keeps the current level.
	applied, err := s.replicator.ProposeInternal(ctx, replicator.ExemptCommand{Command: put, View: view})
	if applied {
		s.logger.Info("fitted the store to its smallest member",
			"quota", sizing.MiB(sizes.QuotaBytes), "history", sizing.MiB(sizes.HistoryBytes))
	}
	return err
}
