package node

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/internal/sizing"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// internalWriteTimeout limits a write that the node makes on its own behalf, and a client's wait for the
	// setup of a new store.
	internalWriteTimeout = 5 * time.Second
	// The backoff between two attempts of setUpStore doubles within these bounds.
	setupBackoffMin = 20 * time.Millisecond
	setupBackoffMax = 500 * time.Millisecond
)

// setUpStore gives a store at revision 0 its first feature level, and sizes that fit the smallest member. Every
// member calls it before it proposes a client's write. Both commands are conditional, so each takes effect once.
func (s *storeSettings) setUpStore(ctx context.Context) (err error) {
	defer func() { s.setupErr.Store(&err) }()
	if _, err := s.replicator.requireCluster(); err != nil || s.store.Revision() > 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, internalWriteTimeout)
	defer cancel()
	// Poll for the members' feature levels and limits. That is unnecessary only if this node supports just level
	// 1, and the bootstrap has a report from every peer.
	if s.options.maxLevel() > 1 || len(s.poller.bootstrap.initialReports())+1 < len(s.replicator.members()) {
		s.poller.poll(ctx, s.replicator.members())
	}
	level := func() uint64 {
		return firstLevel(s.replicator.members(), s.poller.reports.merge(s.replicator.members(), nil))
	}
	sizes := s.poller.smallestLimits().AutoSize()
	// If the store's defaults already fit, there is nothing to write.
	if level() <= 1 && sizes == sizing.Default {
		return nil
	}
	// An existing store is at revision 0 too, until its log or snapshot is loaded.
	view, _, err := s.store.View(ctx, config.ReadOptions{Level: config.Linear})
	if err != nil || view.Revision > 0 {
		return err
	}
	if first := level(); first > view.Settings.FeatureLevel {
		if _, err := s.replicator.proposeInternal(ctx, &config.FirstLevel{Level: first}); err != nil {
			return err
		}
	}
	return s.resize(ctx, view, sizes)
}

// awaitSetup waits until the store is set up or has a revision, for at most internalWriteTimeout.
func (s *storeSettings) awaitSetup(ctx context.Context) error {
	if _, err := s.replicator.requireCluster(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, internalWriteTimeout)
	defer cancel()
	for s.store.Revision() == 0 {
		if err := s.setupErr.Load(); err != nil && errors.Is(*err, config.ErrDiskFull) {
			return *err
		}
		select {
		case <-s.setupDone:
			return nil
		case <-time.After(tick):
		case <-ctx.Done():
			return fmt.Errorf("%w: this node needs a quorum to set up or load the store", config.ErrNoLeader)
		}
	}
	return nil
}

// growStore polls the members. If all report their limits, the leader raises automatically chosen sizes to fit
// the smallest member.
func (s *storeSettings) growStore(ctx context.Context) {
	responded := s.poller.poll(ctx, s.replicator.members())
	if !s.replicator.isLeader() {
		return
	}
	for _, m := range s.replicator.members() {
		if r, ok := responded[m.ID]; !ok || r.legacy {
			return
		}
	}
	view := s.state.View()
	if err := s.resize(ctx, view, s.poller.smallestLimits().Grow(sizesOf(view))); err != nil {
		s.options.Logger.Debug("growing the store failed; the next survey retries", "error", err)
	}
}

// resize writes sizes, unless the settings have changed since view.
func (s *storeSettings) resize(ctx context.Context, view *config.View, sizes sizing.Store) error {
	if sizes == sizesOf(view) {
		return nil
	}
	put := &config.PutSettings{Settings: view.Settings, If: config.IfRevision(view.SettingsRevision)}
	// Feature level 0 keeps the current level.
	put.QuotaBytes, put.HistoryBytes, put.FeatureLevel = sizes.QuotaBytes, sizes.HistoryBytes, 0
	applied, err := s.replicator.proposeInternal(ctx, exemptCommand{put, view})
	if applied {
		s.options.Logger.Info("fitted the store to its smallest member",
			"quota", sizing.MiB(sizes.QuotaBytes), "history", sizing.MiB(sizes.HistoryBytes))
	}
	return err
}

// internalCommand is a conditional command that the node proposes for itself.
type internalCommand interface{ Encode() ([]byte, error) }

// exemptCommand wraps a command so that no access rule applies to it.
type exemptCommand struct {
	command internalCommand
	view    *config.View
}

func (e exemptCommand) Encode() ([]byte, error) {
	command, err := e.command.Encode()
	if err != nil {
		return nil, err
	}
	return e.view.Exempt(command)
}
