package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/internal/admin"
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

// maintainSettings sets up a new store. Then, until ctx ends, it surveys the
// members, grows fitted sizes and logs settings that don't fit.
func (n *node) maintainSettings(ctx context.Context) {
	n.reports.merge(n.members(), n.bootstrap.founders())
	for pause := setupPauseMin; n.setUpStore(ctx) != nil; pause = min(2*pause, setupPauseMax) {
		if !pauseFor(ctx, pause) {
			return
		}
	}
	close(n.storeSetUp)
	for logged := ""; ; {
		if n.stage() == admin.StateRunning {
			n.storeInitialFloor(ctx)
			n.growStore(ctx)
		}
		if warning := (storeSettings{n}).Warning(); warning != logged && n.ready.caughtUp.Load() {
			if logged = warning; warning != "" {
				n.options.Logger.Warn("the store's settings don't fit; lower them or enlarge the members", "reason", warning)
			}
		}
		if !pauseFor(ctx, cmp.Or(n.options.surveyInterval, surveyInterval)) {
			return
		}
	}
}

// setUpStore gives a store at revision 0 its first level and fitted sizes. Every
// member does so before it proposes a client's write. Both commands are
// conditional, so each takes effect once.
func (n *node) setUpStore(ctx context.Context) error {
	if _, err := n.replicator.member(); err != nil || n.store.Revision() > 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, ownWriteTimeout)
	defer cancel()
	if n.options.maxLevel() > 1 || len(n.bootstrap.founders())+1 < len(n.members()) {
		n.survey(ctx, n.members())
	}
	level := func() uint64 { return firstLevel(n.members(), n.reports.merge(n.members(), nil)) }
	sizes := n.smallest().Fitted()
	if level() <= 1 && sizes == sizing.Default {
		return nil
	}
	// An existing store is at revision 0 too, until its log or snapshot is loaded.
	view, _, err := n.store.View(ctx, config.ReadOptions{Level: config.Linear})
	if err != nil || view.Revision > 0 {
		return err
	}
	if first := level(); first > view.Settings.FeatureLevel {
		if _, err := n.proposeOwn(ctx, &config.FirstLevel{Level: first}); err != nil {
			return err
		}
	}
	return n.resize(ctx, view, sizes)
}

// awaitSetup holds a write back until the store is set up.
func (n *node) awaitSetup(ctx context.Context) error {
	if _, err := n.replicator.member(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, ownWriteTimeout)
	defer cancel()
	for n.store.Revision() == 0 {
		select {
		case <-n.storeSetUp:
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
func (n *node) growStore(ctx context.Context) {
	heard := n.survey(ctx, n.members())
	if !n.leads() {
		return
	}
	for _, m := range n.members() {
		if r, ok := heard[m.ID]; !ok || r.legacy {
			return
		}
	}
	view := n.state.View()
	if err := n.resize(ctx, view, n.smallest().Grow(sizesOf(view))); err != nil {
		n.options.Logger.Debug("growing the store failed; the next survey retries", "error", err)
	}
}

// resize writes sizes, unless the settings have changed since view.
func (n *node) resize(ctx context.Context, view *config.View, sizes sizing.Store) error {
	if sizes == sizesOf(view) {
		return nil
	}
	put := &config.PutSettings{Settings: view.Settings, If: config.IfRevision(view.SettingsRevision)}
	put.QuotaBytes, put.HistoryBytes, put.FeatureLevel = sizes.QuotaBytes, sizes.HistoryBytes, 0
	applied, err := n.proposeOwn(ctx, exempt{put, view})
	if applied {
		n.options.Logger.Info("fitted the store to its smallest member",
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

// proposeOwn proposes a command even if space is low or the store isn't set up.
// A failed condition is no error.
func (n *node) proposeOwn(ctx context.Context, c ownCommand) (applied bool, err error) {
	command, err := c.Encode()
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, ownWriteTimeout)
	defer cancel()
	result, err := n.replicator.Propose(ctx, command, true)
	if err != nil || errors.Is(result.Err(), config.ErrConflict) {
		return false, err
	}
	return result.Outcome == config.OutcomeApplied, result.Err()
}

func (n *node) leads() bool {
	running := n.replicator.replica.Load()
	return running != nil && running.Leader() == n.self.ID
}
