package backup

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/admin"
)

// statusTimeout limits the wait for the nodes' applied indexes.
const statusTimeout = 3 * time.Second

// preferNewestNode moves the node with the highest applied index to the front of --ops. A backup with
// --consistency local copies one node's state, and should lack as few writes as possible.
func (j *job) preferNewestNode(ctx context.Context) {
	if len(j.nodes.Ops) == 1 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	statuses := make([]admin.Status, len(j.nodes.Ops))
	failures := make([]error, len(j.nodes.Ops))
	var requests sync.WaitGroup
	for i, url := range j.nodes.Ops {
		node := j.nodes.Node(url)
		// An error leaves the status empty. A backup token isn't allowed to read the status.
		requests.Go(func() {
			status, err := node.Status(ctx)
			if err != nil {
				failures[i] = err
				return
			}
			statuses[i] = *status
		})
	}
	requests.Wait()
	if !slices.Contains(failures, nil) {
		j.Warnf("can't read any node's status, so the backup comes from the first node that responds, "+
			"which may not have the newest state; check --ops, and pass an admin token with --token-file: %v",
			failures[0])
		return
	}
	j.nodes.Ops = newestFirst(j.nodes.Ops, statuses)
}

// newestFirst sorts URLs by their nodes' applied indexes. Indexes of different clusters can't be
// compared, so only the cluster of the first node with a status counts.
func newestFirst(urls []string, statuses []admin.Status) []string {
	clusterID := ""
	applied := map[string]uint64{}
	for i := range statuses {
		status := &statuses[i]
		clusterID = cmp.Or(clusterID, status.ClusterID)
		if status.ClusterID == clusterID {
			applied[urls[i]] = status.AppliedIndex
		}
	}
	return slices.SortedStableFunc(slices.Values(urls), func(a, b string) int {
		return cmp.Compare(applied[b], applied[a])
	})
}
