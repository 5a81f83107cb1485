package backup

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/cli/members"
	"github.com/conclave-dev/conclave/internal/contract/admin"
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
	sorted, difference := newestFirst(j.nodes.Ops, statuses)
	if difference != nil {
		j.Warnf("%v; the backup comes from %s if it responds. List only one cluster in --ops", difference, sorted[0])
	}
	j.nodes.Ops = sorted
}

// newestFirst sorts URLs by their nodes' applied indexes. Indexes of different clusters can't be compared, even
// if the clusters have the same ID, so only the cluster of the first node with a membership counts. If a node
// belongs to another cluster, difference says so.
func newestFirst(urls []string, statuses []admin.Status) (sorted []string, difference error) {
	hasMembers := func(status admin.Status) bool { return len(status.Members) > 0 }
	first := slices.IndexFunc(statuses, hasMembers)
	if first < 0 {
		return urls, nil
	}
	cluster := members.IdentityOf(urls[first], &statuses[first])
	applied := map[string]uint64{}
	for i, url := range urls {
		if err := command.CheckOneCluster(cluster, members.IdentityOf(url, &statuses[i])); err != nil {
			difference = err
			continue
		}
		applied[url] = statuses[i].AppliedIndex
	}
	sorted = slices.SortedStableFunc(slices.Values(urls), func(a, b string) int {
		return cmp.Compare(applied[b], applied[a])
	})
	return sorted, difference
}
