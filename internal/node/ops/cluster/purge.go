package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// After a purge of a namespace's history, each member rewrites its files to erase the values (package disk).
// This file shows a client how far that is: Disks polls the members, and each answers with its report.

// PurgeSurvey asks the members how far they are with a purge.
type PurgeSurvey struct {
	poller *Poller
	// pollSemaphore lets one call of Disks at a time poll the members.
	pollSemaphore chan struct{}
}

// NewPurgeSurvey returns a PurgeSurvey that polls through poller.
func NewPurgeSurvey(poller *Poller) *PurgeSurvey {
	return &PurgeSurvey{poller: poller, pollSemaphore: make(chan struct{}, 1)}
}

// Disks implements httpapi.Options.Disks. It asks every member whether it has erased the purge at revision.
func (p *PurgeSurvey) Disks(ctx context.Context, revision uint64) (disks []httpapi.PurgedDisk, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*statusPollTimeout)
	defer cancel()
	select {
	case p.pollSemaphore <- struct{}{}:
		defer func() { <-p.pollSemaphore }()
	case <-ctx.Done():
	}
	var responded map[raft.MemberID]Report
	members := p.poller.Replicator.Members()
	if ctx.Err() == nil {
		responded = p.poller.Poll(ctx, members)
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
		// Once the purge is erased, a detail can only name leftovers; see disk.Purger.Report.
		case r.purgeDetail != "":
			disk.State = httpapi.DiskLeftovers
		}
		disks = append(disks, disk)
	}
	slices.SortFunc(disks, func(a, b httpapi.PurgedDisk) int { return strings.Compare(a.Name, b.Name) })
	return disks, nil
}
