package disk

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// A purge removes a namespace's history, for example after a secret was written by mistake. The log and the
// snapshots still hold those values, so each member then rewrites its files.
//
// No file records that a member must rewrite its disk after a purge. A rewrite is due if its first log segment
// began before the purge ended, so downtime and crashes need no special case.
//
// A purge keeps set-aside directories, fork backups and idempotency records. A directory or a fork backup may hold
// the last copy of another namespace's writes, so the status names it instead. An idempotency record holds only a
// hash, and must still prevent a retry from applying twice.

const (
	// purgeInterval is how often a member checks for a new purge.
	purgeInterval = 250 * time.Millisecond
	// rewriteIdleFactor is the delay after a rewrite, as a multiple of the rewrite's duration. So a series of
	// purges leaves the disk to other work most of the time.
	rewriteIdleFactor = 3
)

// purgedLog is the part of the log that reports whether its files may still contain purged values.
type purgedLog interface {
	// Forgot returns nil if no file holds the log entries up to the index, or a snapshot from before it.
	Forgot(raft.Index) error
	// Leftovers lists the old logs and fork backups in the data directory. No rewrite erases their values.
	Leftovers() ([]string, error)
}

// Purger erases purged values from this member's disk, by rewriting the log and the snapshots after each
// purge. It decides from the state and the files alone, so a member that was down or crashed midway
// rewrites after its restart.
type Purger struct {
	State  *config.State
	Log    purgedLog
	Logger *slog.Logger
	// erased is the last purge whose values were verified to be gone from the files.
	erased atomic.Pointer[purgeID]
	// failure is the last error of the running rewrite, or nil.
	failure atomic.Pointer[error]
}

// purgeID identifies a purge within one generation of the state. Loading a snapshot starts a new generation. A
// peer's snapshot may predate the purge, and bring the values back to this disk, so each generation needs its
// own check.
type purgeID struct {
	config.Purged
	generation uint64
}

// RunRewrites rewrites the disk whenever it may hold purged values, until ctx ends. rewrite replaces the files,
// retries while needed reports true, and returns false if ctx ends.
func (p *Purger) RunRewrites(ctx context.Context, rewrite func(needed func() bool, onError func(error)) bool) {
	onError := func(err error) {
		p.Logger.Warn("the disk can't be rewritten after a purge yet; retrying", "error", err)
		p.failure.Store(&err)
	}
	delay := purgeInterval
	for bounded.SleepAligned(ctx, purgeInterval) {
		purge, _ := p.lastPurge()
		if needsRewrite := p.checkLastPurge(); !needsRewrite {
			delay = purgeInterval
			continue
		}
		p.Logger.Info("rewriting the disk after a purge", "revision", purge.Revision)
		began := time.Now()
		if !rewrite(p.checkLastPurge, onError) {
			return
		}
		p.failure.Store(nil)
		// Check the purge that started this rewrite. A newer one is left to the next round.
		if finished := p.finishIfErased(purge); finished {
			p.Logger.Info("the disk is rewritten", "revision", purge.Revision)
			delay = purgeInterval
		} else {
			// The values survived, so the next round rewrites again. Back off, or the member would take
			// snapshots constantly.
			delay *= 2
		}
		delay = max(delay, rewriteIdleFactor*time.Since(began))
		delay = min(delay, rewriteBackoffMax)
		if !bounded.Sleep(ctx, delay) {
			return
		}
	}
}

// lastPurge returns the last purge, and whether its values are known to be gone from the files.
func (p *Purger) lastPurge() (purge purgeID, isErased bool) {
	view := p.State.View()
	erased := p.erased.Load()
	purge = purgeID{Purged: view.Purged, generation: view.Generation()}
	return purge, erased != nil && *erased == purge
}

// checkLastPurge checks the files against the last purge, and finishes the purge if its values are gone.
// It reports whether a rewrite would remove purged values.
func (p *Purger) checkLastPurge() (needsRewrite bool) {
	purge, isErased := p.lastPurge()
	if isErased {
		return false
	}
	if purge.Index == 0 {
		// The state in memory hasn't dropped the values yet, so a rewrite would only save them again.
		return false
	}
	finished := p.finishIfErased(purge)
	return !finished
}

// finishIfErased reports whether a purge's values are gone from the log and the snapshots. If so, it sets
// p.erased.
func (p *Purger) finishIfErased(purge purgeID) bool {
	if purge.Index == 0 || p.Log.Forgot(raft.Index(purge.Index)) != nil {
		return false
	}
	p.erased.Store(&purge)
	return true
}

// Report returns this member's progress, which cluster.PurgeSurvey interprets. The results are:
//   - a revision and "": the purge at that revision is erased from the files.
//   - a revision and a text: it is erased, except from the leftover files that the text asks the user to delete.
//   - 0 and "": the member can't confirm a purge yet.
//   - 0 and a text: the work has failed with that error.
func (p *Purger) Report() (revision uint64, detail string) {
	erased := p.erased.Load()
	purge, isErased := p.lastPurge()
	if err := p.failure.Load(); err != nil && !isErased {
		return 0, fmt.Sprintf("%.300v", *err)
	}
	if erased == nil || erased.generation != purge.generation {
		return 0, ""
	}
	names, err := p.Log.Leftovers()
	switch {
	case err != nil:
		return 0, fmt.Sprintf("%.300v", err)
	case len(names) == 0:
		return erased.Revision, ""
	case *erased == purge:
		return erased.Revision, fmt.Sprintf("delete %.300s from its data directory", strings.Join(names, " and "))
	}
	// There are leftovers, but a newer purge is still being erased. Until the erasure is done, the status poll shows this
	// member as rewriting, and the text would be mistaken for an error of that rewrite.
	return 0, ""
}
