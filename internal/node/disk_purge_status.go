package node

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/httpapi"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// After a purge of a namespace's history, each member rewrites its files to erase the values (disk_purge.go).
// This file shows a client how far that is: disks polls the members, and each answers with its report.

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
	names, err := p.log.Leftovers()
	switch {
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
