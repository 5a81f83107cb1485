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
	// ownWriteTimeout bounds a write that the node makes for itself, and a client's
	// wait for the setup of a new store.
	ownWriteTimeout = 5 * time.Second
	// The pause between two attempts at that setup doubles within these bounds.
	setupPauseMin = 20 * time.Millisecond
	setupPauseMax = 500 * time.Millisecond
)

// setUpStore gives a store at revision 0 its first level and fitted sizes. Every
// member does so before it proposes a client's write. Both commands are
// conditional, so each takes effect once.
func (s *storeSettings) setUpStore(ctx context.Context) (err error) {
	defer func() { s.setupErr.Store(&err) }()
	if _, err := s.replicator.member(); err != nil || s.store.Revision() > 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, ownWriteTimeout)
	defer cancel()
	if s.options.maxLevel() > 1 || len(s.surveyor.bootstrap.founders())+1 < len(s.replicator.members()) {
		s.surveyor.survey(ctx, s.replicator.members())
	}
	level := func() uint64 {
		return firstLevel(s.replicator.members(), s.surveyor.reports.merge(s.replicator.members(), nil))
	}
	sizes := s.surveyor.smallest().Fitted()
	if level() <= 1 && sizes == sizing.Default {
		return nil
	}
	// An existing store is at revision 0 too, until its log or snapshot is loaded.
	view, _, err := s.store.View(ctx, config.ReadOptions{Level: config.Linear})
	if err != nil || view.Revision > 0 {
		return err
	}
	if first := level(); first > view.Settings.FeatureLevel {
		if _, err := s.replicator.proposeOwn(ctx, &config.FirstLevel{Level: first}); err != nil {
			return err
		}
	}
	return s.resize(ctx, view, sizes)
}

// awaitSetup holds a write back until the store is set up.
func (s *storeSettings) awaitSetup(ctx context.Context) error {
	if _, err := s.replicator.member(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, ownWriteTimeout)
	defer cancel()
	for s.store.Revision() == 0 {
		if err := s.setupErr.Load(); err != nil && errors.Is(*err, config.ErrDiskFull) {
			return *err
		}
		select {
		case <-s.setUp:
			return nil
		case <-time.After(tick):
		case <-ctx.Done():
			return fmt.Errorf("%w: this node needs a quorum to set up or load the store", config.ErrNoLeader)
		}
	}
	return nil
}

// growStore surveys the members. If all report their limits, the leader raises
// fitted sizes to what the smallest member holds.
func (s *storeSettings) growStore(ctx context.Context) {
	heard := s.surveyor.survey(ctx, s.replicator.members())
	if !s.replicator.leads() {
		return
	}
	for _, m := range s.replicator.members() {
		if r, ok := heard[m.ID]; !ok || r.legacy {
			return
		}
	}
	view := s.state.View()
	if err := s.resize(ctx, view, s.surveyor.smallest().Grow(sizesOf(view))); err != nil {
		s.options.Logger.Debug("growing the store failed; the next survey retries", "error", err)
	}
}

// resize writes sizes, unless the settings have changed since view.
func (s *storeSettings) resize(ctx context.Context, view *config.View, sizes sizing.Store) error {
	if sizes == sizesOf(view) {
		return nil
	}
	put := &config.PutSettings{Settings: view.Settings, If: config.IfRevision(view.SettingsRevision)}
	put.QuotaBytes, put.HistoryBytes, put.FeatureLevel = sizes.QuotaBytes, sizes.HistoryBytes, 0
	applied, err := s.replicator.proposeOwn(ctx, exempt{put, view})
	if applied {
		s.options.Logger.Info("fitted the store to its smallest member",
			"quota", sizing.MiB(sizes.QuotaBytes), "history", sizing.MiB(sizes.HistoryBytes))
	}
	return err
}

// ownCommand is a conditional command that the node proposes for itself.
type ownCommand interface{ Encode() ([]byte, error) }

// exempt marks a command as one that no access rule applies to.
type exempt struct {
	command ownCommand
	view    *config.View
}

func (e exempt) Encode() ([]byte, error) {
	command, err := e.command.Encode()
	if err != nil {
		return nil, err
	}
	return e.view.Exempt(command)
}
