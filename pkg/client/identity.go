package client

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
)

// A recovery or a restore forms a new cluster, with a new ID and a far higher revision. Nodes of the old,
// abandoned cluster may still run at some endpoints, where reads would be outdated and writes would be lost.
// This file keeps a client that has seen the new cluster from failing over to them.

const clusterIDHeader = "Conclave-Cluster-Id"

// recoveryGap is the difference of revisions that marks one cluster as the successor of another.
// A recovery or a restore advances the revision by at least twice as much.
const recoveryGap = 500_000_000

// errAbandonedCluster marks a response from a cluster that a recovery or restore has replaced, but whose nodes
// still run.
var errAbandonedCluster = errors.New("the endpoint serves an abandoned cluster")

// clusterIdentity records which cluster a client uses.
type clusterIdentity struct {
	mu sync.Mutex
	// id is empty until a node has named its cluster.
	id string
	// revision is the cluster's highest known revision.
	revision uint64
	// endpoints lists the endpoints at which the client has seen this cluster.
	endpoints []string
	// refusedID is the last abandoned cluster that caused a warning.
	refusedID string
}

// observe records the cluster and the revision of a response. It returns a warning if the cluster
// is new to the client, and an errAbandonedCluster if the response must not be used.
func (i *clusterIdentity) observe(endpoint, id string, revision uint64) (warning string, err error) {
	i.mu.Lock()
	defer i.mu.Unlock()
	// If another cluster appears at an endpoint that served the client's cluster, an admin has replaced the
	// cluster there. The client then follows, even to a lower revision.
	servedKnownCluster := slices.Contains(i.endpoints, endpoint)
	switch {
	case id == i.id:
		i.revision = max(i.revision, revision)
		if !servedKnownCluster {
			i.endpoints = append(i.endpoints, endpoint)
		}
		return "", nil
	// The response is from another cluster, which is so far behind that the client's cluster must have replaced
	// it.
	case !servedKnownCluster && revision+recoveryGap < i.revision:
		err = fmt.Errorf("%w: %s has cluster %.32s, but %s has the recovered or restored cluster %.32s; "+
			"stop the old cluster's nodes, or correct the endpoints and restart this program",
			errAbandonedCluster, endpoint, id, i.endpoints[0], i.id)
		if id != i.refusedID {
			warning = err.Error()
		}
		i.refusedID = id
		return warning, err
	// Any other change of cluster is accepted with a warning. The client's first cluster needs no warning.
	case i.id != "":
		warning = fmt.Sprintf("the cluster changed from %.32s at revision %d to %.32s at revision %d, served by %s; "+
			"unless it was recovered, restored or re-created, correct the endpoints",
			i.id, i.revision, id, revision, endpoint)
	}
	i.id = id
	i.revision = revision
	i.endpoints = []string{endpoint}
	return warning, nil
}

// newestSeen returns the ID of the client's cluster, and the highest revision that the client has seen of it.
func (i *clusterIdentity) newestSeen() (id string, revision uint64) {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.id, i.revision
}

// observeEvent records the revision of a watch's event, unless the client has moved on to another cluster.
func (i *clusterIdentity) observeEvent(id string, revision uint64) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if id != "" && id == i.id {
		i.revision = max(i.revision, revision)
	}
}

// mayBeAbandoned reports whether the endpoint might still serve an old cluster: the client uses a recovered or
// restored cluster, and hasn't yet seen that cluster at the endpoint.
func (i *clusterIdentity) mayBeAbandoned(endpoint string) bool {
	i.mu.Lock()
	defer i.mu.Unlock()
	// A revision above recoveryGap is taken as the sign of a recovery or restore.
	return i.revision > recoveryGap && !slices.Contains(i.endpoints, endpoint)
}

// checkCluster returns an *Error if a response comes from an abandoned cluster.
func (c *Client) checkCluster(endpoint string, call call, response *http.Response) error {
	id := response.Header.Get(clusterIDHeader)
	if id == "" || response.StatusCode >= http.StatusInternalServerError {
		return nil
	}
	revision, err := readRevision(response.Header)
	if err != nil || revision == 0 {
		return nil // The node may not have loaded its store yet.
	}
	warning, err := c.identity.observe(endpoint, id, revision)
	if warning != "" && c.options.OnWarning != nil {
		c.options.OnWarning(warning)
	}
	if err == nil {
		return nil
	}
	return &Error{
		Op: call.describe(), Endpoint: endpoint, Outcome: outcomeWithoutResponse(call), Retryable: !call.writes(), Err: err,
	}
}

// checkBeforeWrite returns an *Error if a write might go to an abandoned cluster. It probes a doubtful endpoint
// with a read, because the write's own response would come too late.
func (c *Client) checkBeforeWrite(ctx context.Context, endpoint string, write call, token string) error {
	if !write.writes() || !c.identity.mayBeAbandoned(endpoint) {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, c.options.AttemptTimeout)
	defer cancel()
	response, err := c.send(ctx, endpoint, call{method: http.MethodGet, path: "/v1/cluster"}, token)
	if err == nil {
		_, _ = new(progress).readBody(response) // Only a drained connection is reused.
		_ = response.Body.Close()
	}
	// An error with an HTTP status has passed checkCluster, so the write may go ahead. Without a status, the
	// endpoint is abandoned or unreachable.
	if failure, failed := errors.AsType[*Error](err); failed && failure.Status == 0 {
		failure.Op = write.describe()
		return failure
	}
	return nil
}
