package node

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/internal/node/httpapi"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// A purge removes a namespace's history, for example after a secret was written by mistake. The log and the
// snapshots still hold those values, so each member then rewrites its files. Fork backups may hold them too:
// those are copies of the state that a member saves when its committed log contradicts the leader's.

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

// diskPurger erases purged values from this member's disk, by rewriting the log and the snapshots after each
// purge. It also asks the other members for their progress. It decides from the state and the files alone, so a
// member that was down or crashed midway rewrites after its restart.
type diskPurger struct {
	state  *config.State
	log    purgedLog
	logger *slog.Logger
	poller *statusPoller
	// purgeForkBackups, unless nil, deletes the fork backups from before a purge.
	purgeForkBackups func(purgeRevision uint64)
	// pollSemaphore lets one call of disks at a time poll the members.
	pollSemaphore chan struct{}
	// erased is the last purge whose values were verified to be gone from the files.
	erased atomic.Pointer[purgeID]
	// purgeAtLoad is the last purge that the state already contained when runRewrites first saw it, after the
	// node's start or after a snapshot was loaded. Any later purge was applied from this member's log.
	purgeAtLoad atomic.Pointer[purgeID]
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

// lastPurge returns the last purge, and whether its values are known to be gone from the files.
func (p *diskPurger) lastPurge() (purge purgeID, isErased bool) {
	view, erased := p.state.View(), p.erased.Load()
	purge = purgeID{view.Purged, view.Generation()}
	return purge, erased != nil && *erased == purge
}

// needsRewrite reports whether a rewrite would remove purged values. A purge's Index is 0 until the state in
// memory has dropped those values, and a rewrite before that would only save them again. If the values turn out
// to be gone already, it has the side effects of finishIfErased.
func (p *diskPurger) needsRewrite() bool {
	purge, isErased := p.lastPurge()
	return !isErased && purge.Index != 0 && !p.finishIfErased(purge)
}

// finishIfErased reports whether a purge's values are gone from the log and the snapshots. If so, it sets
// p.erased, and deletes older fork backups if this member applied the purge itself.
func (p *diskPurger) finishIfErased(purge purgeID) bool {
	if purge.Index == 0 || p.log.Forgot(raft.Index(purge.Index)) != nil {
		return false
	}
	if p.purgeForkBackups != nil && p.appliedLocally(purge) {
		p.purgeForkBackups(purge.Revision)
	}
	p.erased.Store(&purge)
	return true
}

// recordPurgeAtLoad sets p.purgeAtLoad, once for each generation of the state.
func (p *diskPurger) recordPurgeAtLoad(purge purgeID) {
	if atLoad := p.purgeAtLoad.Load(); atLoad == nil || atLoad.generation != purge.generation {
		p.purgeAtLoad.Store(&purge)
	}
}

// appliedLocally reports whether this member applied the purge from its log, instead of receiving it in a
// snapshot. Only such a purge deletes fork backups. A purge in a snapshot may have happened before the backup
// was saved, so the user would have had no chance to export the backup first.
func (p *diskPurger) appliedLocally(purge purgeID) bool {
	atLoad := p.purgeAtLoad.Load()
	return atLoad != nil && atLoad.generation == purge.generation && atLoad.Revision < purge.Revision
}

// runRewrites rewrites the disk whenever it may hold purged values, until ctx ends. rewrite replaces the files,
// retries while needed reports true, and returns false if ctx ends.
func (p *diskPurger) runRewrites(ctx context.Context, rewrite func(needed func() bool, onError func(error)) bool) {
	onError := func(err error) {
		p.logger.Warn("the disk can't be rewritten after a purge yet; retrying", "error", err)
		p.failure.Store(&err)
	}
	for delay := purgeInterval; bounded.SleepAligned(ctx, purgeInterval); {
		purge, _ := p.lastPurge()
		p.recordPurgeAtLoad(purge)
		if !p.needsRewrite() {
			delay = purgeInterval
			continue
		}
		p.logger.Info("rewriting the disk after a purge", "revision", purge.Revision)
		began := time.Now()
		if !rewrite(p.needsRewrite, onError) {
			return
		}
		p.failure.Store(nil)
		// If the values survive the rewrite, the next round rewrites again. Double the delay in that case, so
		// that the member doesn't take snapshots constantly.
		minDelay := 2 * delay
		// Check the purge that started this rewrite. A newer one is left to the next round.
		if p.finishIfErased(purge) {
			p.logger.Info("the disk is rewritten", "revision", purge.Revision)
			minDelay = purgeInterval
		}
		delay = min(max(minDelay, rewriteIdleFactor*time.Since(began)), rewriteBackoffMax)
		if !bounded.Sleep(ctx, delay) {
			return
		}
	}
}

// report returns this member's progress, which the method disks interprets. The results are:
//   - a revision and "": the purge at that revision is erased from the files.
//   - a revision and a text: it is erased, except from the leftover files that the text asks the user to delete.
//   - 0 and "": the member can't confirm a purge yet.
//   - 0 and a text: the work has failed with that error.
func (p *diskPurger) report() (revision uint64, detail string) {
	erased := p.erased.Load()
	purge, isErased := p.lastPurge()
	if err := p.failure.Load(); err != nil && !isErased {
		return 0, fmt.Sprintf("%.300v", *err)
	}
	if erased == nil || erased.generation != purge.generation {
		return 0, ""
	}
	switch names, err := p.log.Leftovers(); {
	case err != nil:
		return 0, fmt.Sprintf("%.300v", err)
	case len(names) == 0:
		return erased.Revision, ""
	case *erased == purge:
		return erased.Revision, fmt.Sprintf("delete %.300s from its data directory", strings.Join(names, " and "))
	}
	// There are leftovers, but a newer purge is still being erased. Until that is done, disks shows this member
	// as rewriting, and the text would be mistaken for an error of that rewrite.
	return 0, ""
}

// disks implements httpapi.Options.Disks. It asks every member whether it has erased the purge at revision.
func (p *diskPurger) disks(ctx context.Context, revision uint64) (disks []httpapi.PurgedDisk, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*statusPollTimeout)
	defer cancel()
	select {
	case p.pollSemaphore <- struct{}{}:
		defer func() { <-p.pollSemaphore }()
	case <-ctx.Done():
	}
	var responded map[raft.MemberID]memberReport
	members := p.poller.replicator.members()
	if ctx.Err() == nil {
		responded = p.poller.poll(ctx, members)
	}
	if ctx.Err() != nil {
		return nil, fmt.Errorf("%w: other requests are asking the members about their disks; retry", config.ErrOverloaded)
	}
	for _, m := range members {
		r, answered := responded[m.ID]
		disk := httpapi.PurgedDisk{Name: m.Name, State: httpapi.DiskRewritten, Detail: r.purgeDetail}
		switch {
		case !answered:
			disk.State = httpapi.DiskUnreachable
		case r.purgedRevision < revision:
			disk.State = httpapi.DiskRewriting
		// Once the purge is erased, a detail can only name leftovers; see report.
		case r.purgeDetail != "":
			disk.State = httpapi.DiskLeftovers
		}
		disks = append(disks, disk)
	}
	slices.SortFunc(disks, func(a, b httpapi.PurgedDisk) int { return strings.Compare(a.Name, b.Name) })
	return disks, nil
}
