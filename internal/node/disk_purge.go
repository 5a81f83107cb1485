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

const (
	// purgeInterval is how often a member looks for a new purge.
	purgeInterval = 250 * time.Millisecond
	// restPerRewrite is the pause after a rewrite, as a multiple of its duration. So a series
	// of purges leaves the disk to other work most of the time.
	restPerRewrite = 3
)

// purgedLog is the part of the log that tells what its files may hold.
type purgedLog interface {
	Forgot(raft.Index) error
	Leftovers() ([]string, error)
}

// purges has this member's disk rewritten after each purge, and asks the other members
// about theirs. The state and the files are its only record, so a member that was down or
// crashed midway rewrites when it is back.
type purges struct {
	state    *config.State
	log      purgedLog
	logger   *slog.Logger
	surveyor *surveyor
	// purgeForkBackups, unless nil, deletes the fork backups from before a purge.
	purgeForkBackups func(purgeRevision uint64)
	// turn admits one survey at a time.
	turn chan struct{}
	// checked is the last purge whose values the files were found to lack.
	checked atomic.Pointer[purgeMark]
	// inherited is the last purge that the state had when its generation was first seen.
	inherited atomic.Pointer[purgeMark]
	// failure is the last error of the running rewrite, or nil.
	failure atomic.Pointer[error]
}

// purgeMark identifies a purge. A snapshot from a peer may be older than it, so each
// generation of the state needs its own check.
type purgeMark struct {
	config.Purged
	generation uint64
}

// current returns the last purge, and whether the files are known to lack its values.
func (p *purges) current() (mark purgeMark, clean bool) {
	view, checked := p.state.View(), p.checked.Load()
	mark = purgeMark{view.Purged, view.Generation()}
	return mark, checked != nil && *checked == mark
}

// stale reports whether a rewrite would remove purged values.
func (p *purges) stale() bool {
	mark, clean := p.current()
	return !clean && mark.Index != 0 && !p.check(mark)
}

// check reports whether the files lack the values of a finished purge, and records it if so.
func (p *purges) check(mark purgeMark) bool {
	if mark.Index == 0 || p.log.Forgot(raft.Index(mark.Index)) != nil {
		return false
	}
	if p.purgeForkBackups != nil && p.witnessed(mark) {
		p.purgeForkBackups(mark.Revision)
	}
	p.checked.Store(&mark)
	return true
}

// noteGeneration records the first mark of each generation of the state.
func (p *purges) noteGeneration(mark purgeMark) {
	if inherited := p.inherited.Load(); inherited == nil || inherited.generation != mark.generation {
		p.inherited.Store(&mark)
	}
}

// witnessed reports whether this member saw a purge happen. One that came with a snapshot may be older
// than a fork backup, which nobody could then have exported first.
func (p *purges) witnessed(mark purgeMark) bool {
	inherited := p.inherited.Load()
	return inherited != nil && inherited.generation == mark.generation && inherited.Revision < mark.Revision
}

// keepPurged rewrites the disk whenever it may hold purged values, until ctx ends.
func (p *purges) keepPurged(ctx context.Context, rewrite func(needed func() bool, failed func(error)) bool) {
	failed := func(err error) {
		p.logger.Warn("the disk can't be rewritten after a purge yet; retrying", "error", err)
		p.failure.Store(&err)
	}
	for delay := purgeInterval; bounded.SleepAligned(ctx, purgeInterval); {
		mark, _ := p.current()
		p.noteGeneration(mark)
		if !p.stale() {
			delay = purgeInterval
			continue
		}
		p.logger.Info("rewriting the disk after a purge", "revision", mark.Revision)
		began := time.Now()
		if !rewrite(p.stale, failed) {
			return
		}
		p.failure.Store(nil)
		least := 2 * delay // A file that outlasts a rewrite must not cause constant snapshots.
		// The purge is done even if a newer one came meanwhile.
		if p.check(mark) {
			p.logger.Info("the disk is rewritten", "revision", mark.Revision)
			least = purgeInterval
		}
		delay = min(max(least, restPerRewrite*time.Since(began)), rewritePauseMax)
		if !bounded.Sleep(ctx, delay) {
			return
		}
	}
}

// report returns the fields of wire.Bootstrap that describe the last purge whose values the files lack.
func (p *purges) report() (revision uint64, detail string) {
	checked := p.checked.Load()
	mark, clean := p.current()
	if err := p.failure.Load(); err != nil && !clean {
		return 0, fmt.Sprintf("%.300v", *err)
	}
	if checked == nil || checked.generation != mark.generation {
		return 0, ""
	}
	switch names, err := p.log.Leftovers(); {
	case err != nil:
		return 0, fmt.Sprintf("%.300v", err)
	case len(names) == 0:
		return checked.Revision, ""
	case *checked == mark:
		return checked.Revision, fmt.Sprintf("delete %.300s from its data directory", strings.Join(names, " and "))
	}
	return 0, "" // For the newer purge, a detail would read as the rewrite's error.
}

// disks implements httpapi.Options.Disks. It asks every member now.
func (p *purges) disks(ctx context.Context, revision uint64) (disks []httpapi.PurgedDisk, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*surveyTimeout)
	defer cancel()
	select {
	case p.turn <- struct{}{}:
		defer func() { <-p.turn }()
	case <-ctx.Done():
	}
	var heard map[raft.MemberID]report
	members := p.surveyor.replicator.members()
	if ctx.Err() == nil {
		heard = p.surveyor.survey(ctx, members)
	}
	if ctx.Err() != nil {
		return nil, fmt.Errorf("%w: other requests are asking the members about their disks; retry", config.ErrOverloaded)
	}
	for _, m := range members {
		r, answered := heard[m.ID]
		disk := httpapi.PurgedDisk{Name: m.Name, State: httpapi.DiskRewritten, Detail: r.purgeDetail}
		switch {
		case !answered:
			disk.State = httpapi.DiskUnreachable
		case r.purgedRevision < revision:
			disk.State = httpapi.DiskRewriting
		case r.purgeDetail != "":
			disk.State = httpapi.DiskLeftovers
		}
		disks = append(disks, disk)
	}
	slices.SortFunc(disks, func(a, b httpapi.PurgedDisk) int { return strings.Compare(a.Name, b.Name) })
	return disks, nil
}
