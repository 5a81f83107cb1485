package node

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/node/ops/adminerror"
	"github.com/conclave-dev/conclave/internal/node/ops/settings"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
)

// readerHold blocks the readers of a new or restored store until the operator has written the declared rules and
// the values of its ConfigSets (Kubernetes resources). The hold comes from Options.HoldReaders and not from the
// log. So it applies before the node's first request, and after each restart. Each member
// limits by itself how long readers wait, so a missing operator can't block them for long.
type readerHold struct{ ended atomic.Bool }

var errReadersHeld = fmt.Errorf("%w: the store is new or was restored from a backup, and readers wait until its rules and ConfigSets have caught up; retry shortly",
	config.ErrNotReady)

// checkReaderHold returns the error that readers get, or nil once they may read.
func (n *node) checkReaderHold() error {
	if n.options.HoldReaders == 0 || n.hold.ended.Load() {
		return nil
	}
	return errReadersHeld
}

// expireHold ends the hold if no request has released the readers within Options.HoldReaders. That time counts
// from when the node is first able to serve reads.
func (n *node) expireHold(ctx context.Context) {
	for n.checkReaderHold() != nil && !n.ready.servesLocalReads.Load() {
		if !bounded.Sleep(ctx, replicator.Tick) {
			return
		}
	}
	if n.checkReaderHold() == nil {
		return
	}
	if !bounded.Sleep(ctx, n.options.HoldReaders) {
		return
	}
	if alreadyEnded := n.hold.ended.Swap(true); !alreadyEnded {
		n.options.Logger.Warn("nobody released the readers in time; they may now read values of the backup, or lack their rules",
			"waited", n.options.HoldReaders)
	}
}

// releaseReaders ends the hold. It first passes a read barrier, so that local reads
// include the writes that the hold waited for.
func (n *node) releaseReaders(ctx context.Context, change admin.StoreChange) error {
	if change != (admin.StoreChange{ReleaseReaders: true}) {
		return adminerror.InvalidChange("releaseReaders takes no other field; send two requests")
	}
	if err := n.store.Refresh(ctx); err != nil {
		return settings.Problem(err)
	}
	if n.checkReaderHold() == nil {
		return nil
	}
	if alreadyEnded := n.hold.ended.Swap(true); !alreadyEnded {
		n.options.Logger.Info("released the readers")
	}
	return nil
}
