package members

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// Only the leader changes the membership, so a command such as "members remove" first looks for it among the
// nodes in --ops.

// leader returns the leader and its status. It waits for an election, but fails at once if the
// leader is not in --ops.
func (c *AdminClient) leader(ctx context.Context) (*admin.Client, *admin.Status, error) {
	var previousErr error
	for {
		all, leader := c.statuses(ctx)
		if err := checkOneCluster(activeNodes(all)); err != nil {
			return nil, nil, err
		}
		if leader != nil {
			return leader.client, leader.status, nil
		}
		if previousErr != nil && ctx.Err() != nil {
			return nil, nil, previousErr // ctx cut this round short, so the previous error is more useful.
		}
		worthWaiting, err := explainNoLeader(all)
		if !worthWaiting {
			return nil, nil, err
		}
		select {
		case <-ctx.Done():
			return nil, nil, err
		case <-time.After(pollInterval):
			previousErr = err
		}
	}
}

// explainNoLeader returns the error for a round of statuses in which no node claims to lead, and whether a later
// round may find the leader.
func explainNoLeader(all []nodeStatus) (worthWaiting bool, _ error) {
	var leaderName string // The leader that the nodes follow, if any.
	var requestErr error
	for _, node := range all {
		switch {
		case node.err != nil:
			if problem, ok := errors.AsType[*admin.Problem](node.err); ok && !problem.Retryable {
				return false, node.err // A permanent error, such as a wrong token.
			}
			requestErr = node.err
		case node.status.Leader != "":
			leaderName = node.status.Leader
		}
	}
	if requestErr != nil {
		return true, requestErr
	}
	// All nodes responded. If none of them is the leader that they name, waiting won't help.
	leaderResponded := slices.ContainsFunc(all, func(node nodeStatus) bool { return node.status.Name == leaderName })
	worthWaiting = leaderName == "" || leaderResponded
	return worthWaiting, &noLeaderError{leader: leaderName}
}

// noLeaderError reports that no node in --ops leads.
type noLeaderError struct{ leader string }

func (e *noLeaderError) Error() string {
	if e.leader == "" {
		return "no leader is known"
	}
	return fmt.Sprintf("%s is the leader, but is not in --ops", e.leader)
}

// nodeStatus is a node's status, or the error of the request.
type nodeStatus struct {
	client *admin.Client
	status *admin.Status
	err    error
}

// statuses requests the status of all nodes in parallel. It returns when all have responded, or soon after a
// leader has. While a node is unresponsive, it keeps polling the others, because they may be electing a new
// leader.
func (c *AdminClient) statuses(ctx context.Context) (all []nodeStatus, leader *nodeStatus) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	all = make([]nodeStatus, len(c.Ops))
	var requests sync.WaitGroup
	var answered atomic.Int64
	for i, url := range c.Ops {
		requests.Go(func() {
			client := c.Node(url)
			status, err := client.Status(ctx)
			all[i] = nodeStatus{client: client, status: status, err: err}
			// Polling ends once every node has responded or failed. Until then, each goroutine that has a status
			// polls its node to see whether it becomes the leader.
			isLast := answered.Add(1) == int64(len(all))
			if isLast {
				cancel()
				return
			}
			if err != nil {
				return
			}
			if leads := all[i].awaitLeading(ctx); leads {
				// Give the other nodes a moment to respond, so that checkOneCluster can detect a different
				// cluster.
				time.AfterFunc(command.IdentityTimeout, cancel)
			}
		})
	}
	requests.Wait()
	for i := range all {
		if all[i].err == nil && all[i].status.Role == "Leader" {
			return all, &all[i]
		}
	}
	return all, nil
}

// awaitLeading refreshes the status until its node leads or ctx ends.
func (node *nodeStatus) awaitLeading(ctx context.Context) bool {
	for node.status.Role != "Leader" {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(pollInterval):
		}
		if status, err := node.client.Status(ctx); err == nil {
			node.status = status
		}
	}
	return true
}
