package command

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// IdentityTimeout is how long an unresponsive node may delay the check that all nodes belong to one cluster.
const IdentityTimeout = 250 * time.Millisecond

// ClusterIdentity identifies the cluster of a node or a backup.
type ClusterIdentity struct {
	// Source names the node or the backup in messages.
	Source string
	// ID is empty if the cluster is unknown.
	ID string
	// Members lists the Raft members' IDs, if they are known. Two clusters that were formed with the same node
	// names may have the same ID, and then differ only in these.
	Members []string
}

// IdentityOf returns the identity in a node's view of its cluster.
func IdentityOf(source string, cluster *client.Cluster) ClusterIdentity {
	identity := ClusterIdentity{Source: source, ID: cluster.ClusterID}
	for _, member := range cluster.Members {
		identity.Members = append(identity.Members, member.MemberID)
	}
	return identity
}

// CheckOneCluster returns an error if two identities belong to different clusters.
func CheckOneCluster(identities ...ClusterIdentity) error {
	for i, a := range identities {
		for _, b := range identities[i+1:] {
			shareMember := slices.ContainsFunc(a.Members, func(id string) bool { return slices.Contains(b.Members, id) })
			switch {
			case a.ID == "" || b.ID == "":
			case a.ID != b.ID:
				return fmt.Errorf("%s belongs to cluster %s, but %s to cluster %s", a.Source, a.ID, b.Source, b.ID)
			case len(a.Members) > 0 && len(b.Members) > 0 && !shareMember:
				return fmt.Errorf("%s and %s share no member, so they seem to belong to two clusters with the ID %s",
					a.Source, b.Source, a.ID)
			}
		}
	}
	return nil
}

// compareEndpoints asks all endpoints for their cluster, and warns if they differ. A new client has
// no earlier response to compare with, and would use whichever cluster is listed first.
func (env *Env) compareEndpoints(transport http.RoundTripper, warn func(string)) {
	if len(env.Endpoints) < 2 || env.Kube.Tunnel != nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), IdentityTimeout)
	defer cancel()
	identities := make([]ClusterIdentity, len(env.Endpoints))
	var requests sync.WaitGroup
	for i, endpoint := range env.Endpoints {
		c, err := client.New(client.Options{
			Endpoints: []string{endpoint}, HTTPClient: &http.Client{Transport: transport},
			Attempts: 1, Token: env.Login.Token,
		})
		if err != nil {
			continue // The command's own client reports it.
		}
		requests.Go(func() {
			if cluster, err := c.Cluster(ctx); err == nil && cluster.Ready {
				identities[i] = IdentityOf(endpoint, cluster)
			}
		})
	}
	requests.Wait()
	if err := CheckOneCluster(identities...); err != nil {
		warn(err.Error() + "; list only one cluster in --endpoint, and stop the nodes that a recovery left behind")
	}
}
