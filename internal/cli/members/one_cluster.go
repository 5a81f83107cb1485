package members

import (
	"fmt"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// IdentityOf returns the cluster identity in the status of the node at url.
func IdentityOf(url string, status *admin.Status) command.ClusterIdentity {
	identity := command.ClusterIdentity{Source: url, ID: status.ClusterID}
	// A node that waits to be added has no members, so only its cluster ID can be compared.
	if len(status.Members) == 0 {
		return identity
	}
	// A new member replays old memberships, whose members may all have been replaced since. Its own ID links it to
	// the current membership.
	identity.Members = []string{status.MemberID}
	for _, member := range status.Members {
		identity.Members = append(identity.Members, member.MemberID)
	}
	return identity
}

// severalClustersError reports that the nodes in --ops belong to more than one cluster.
type severalClustersError struct{ difference error }

func (e *severalClustersError) Error() string {
	return fmt.Sprintf("%v; list only one cluster in --ops, and stop the nodes that a recovery or an earlier cluster left behind",
		e.difference)
}

// checkOneCluster returns an error if the nodes that responded belong to several clusters.
func checkOneCluster(all []nodeStatus) error {
	var identities []command.ClusterIdentity
	for _, node := range all {
		if node.err == nil {
			identities = append(identities, IdentityOf(node.client.BaseURL, node.status))
		}
	}
	if err := command.CheckOneCluster(identities...); err != nil {
		return &severalClustersError{err}
	}
	return nil
}

// activeNodes returns the nodes that are ready or lead. A change compares only their clusters. Any other node
// can't receive the change, and may be a leftover at the address of the very member that the user is replacing.
func activeNodes(all []nodeStatus) []nodeStatus {
	var active []nodeStatus
	for _, node := range all {
		if node.err == nil && (node.status.Ready || node.status.Role == "Leader") {
			active = append(active, node)
		}
	}
	return active
}

// warnOfUnknownPeers prints one warning for each unknown peer that the nodes report.
func (c *AdminClient) warnOfUnknownPeers(all []nodeStatus) {
	warned := map[admin.UnknownPeer]bool{}
	for _, node := range all {
		if node.err != nil {
			continue
		}
		for _, peer := range node.status.UnknownPeers {
			if warned[peer] {
				continue
			}
			warned[peer] = true
			c.Warnf("%s refuses node %q at %q (member %s), which has the same cluster ID but other members; stop the nodes of the cluster that you don't need",
				node.client.BaseURL, peer.Name, peer.Address, peer.MemberID)
		}
	}
}
