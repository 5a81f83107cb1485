package settings

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"

	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/system/atomicfile"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A new store that other machines can reach starts enforced. The store itself can't determine whether it is new: an
// existing one may be unused, and its clients lack credentials. So each node that forms the cluster leaves a marker in
// its data directory until the mode is stored. A variable would lose that duty in a restart, and the store would stay
// open.

// enforceMarker is the name of the marker file.
const enforceMarker = "enforce-new-store"

// IsExposed reports whether a listener's address accepts connections from other machines. A closed port has no address.
func IsExposed(address string) bool {
	listener, err := netip.ParseAddrPort(address)
	return err == nil && !listener.Addr().IsLoopback()
}

// MarkForEnforcement makes SetUp enforce the store. Call it before the cluster's first membership is saved.
func (s *Manager) MarkForEnforcement() error {
	text := "The node deletes this file once its new store enforces access rules.\n"
	if err := atomicfile.Write(filepath.Join(s.dataDir, enforceMarker), []byte(text)); err != nil {
		return fmt.Errorf("mark the new store as enforced: %w", err)
	}
	return nil
}

// isMarked reports whether the marker may exist.
func (s *Manager) isMarked() bool {
	_, err := os.Stat(filepath.Join(s.dataDir, enforceMarker))
	return !errors.Is(err, os.ErrNotExist)
}

// enforce makes one attempt to give the store the minimum mode enforced, unless it has a minimum mode. Then it deletes
// the marker.
func (s *Manager) enforce(ctx context.Context) error {
	view, _, err := s.Store.View(ctx, config.ReadOptions{Level: config.Linear})
	if err != nil {
		return err
	}
	if view.Access().MinimumMode() == "" {
		set := setMinimumMode(view, access.Enforced)
		applied, err := s.replicator.ProposeInternal(ctx, replicator.ExemptCommand{Command: &set, View: view})
		if err != nil {
			return err
		}
		if !applied {
			return errConflict
		}
	}
	s.logger.Info("the new store enforces access rules, because other machines can reach it",
		"next", "write the first rule with `conclave access set --admin-token-file FILE`, where FILE has a token of this "+
			"node's --admin-token-file, or use an admin's certificate; see docs/access.md")
	return os.Remove(filepath.Join(s.dataDir, enforceMarker))
}
