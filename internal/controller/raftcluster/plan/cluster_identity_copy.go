package plan

import (
	"slices"
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file recognizes a cluster that runs on a copy of another namespace's volumes, as after a restore of
// prod's volume snapshots into staging. Decide checks for that after it has planned the membership.

// blockCopiedCluster stops all membership changes in a cluster whose volumes were copied from another namespace,
// such as from prod to staging. Its log still holds the addresses in prod, so any member that it adds would dial
// the original. A recovery that the spec asks for goes ahead: it gives the copy a cluster ID and addresses of
// its own.
func (p Plan) blockCopiedCluster(o *Observed) Plan {
	origin := copiedFrom(o, p.identity.clusterID)
	if origin == "" {
		return p
	}
	reason := p.membership.why.Reason
	recoveryRequested := reason == v1.ReasonRecoveringQuorum || reason == v1.ReasonRecoveryBlocked
	if recoveryRequested || ActiveRecovery(o.Cluster) != nil {
		return p
	}
	if len(p.view.voters()) == 1 && p.membership.stable {
		return p // A single member has no peers to dial.
	}
	remedy := "To make it a separate cluster, set spec.recovery.quorumLoss.survivor to the member with the newest log (see Available) " +
		"and confirmClusterID to " + p.identity.clusterID
	if p.view.leader != nil { // a recovery is refused while there is a leader
		remedy = "Its membership can't change. Keep spec.replicas as it was, or export the data and import it into a new RaftCluster"
	}
	p.membership = memberAction{
		operation: o.Cluster.Status.Operation,
		stalled:   true,
		why: explainf(v1.ReasonCopiedFromNamespace,
			"the volumes in namespace %s are a copy, and their membership has the addresses of namespace %s. %s",
			o.Cluster.Namespace, origin, remedy),
	}
	// Also cancel the leadership transfer that a rolling update may have planned.
	p.update.leaderTransfer = memberAction{}
	return p
}

// copiedFrom returns the namespace from which the volumes were copied, or "". They are a copy if some member
// reports a membership whose addresses are all in one namespace, and that isn't the RaftCluster's namespace.
func copiedFrom(o *Observed, clusterID string) string {
	for _, name := range sortedNames(o.Reports) {
		status := o.Reports[name].Status
		if status == nil || status.ClusterID != clusterID || len(status.Members) == 0 {
			continue
		}
		origin := namespaceOf(o.Cluster.Name, status.Members[0])
		outsideOrigin := func(member admin.Member) bool { return namespaceOf(o.Cluster.Name, member) != origin }
		if origin != "" && origin != o.Cluster.Namespace && !slices.ContainsFunc(status.Members, outsideOrigin) {
			return origin
		}
	}
	return ""
}

// namespaceOf returns NAMESPACE from a member's address POD.CLUSTER-peers.NAMESPACE.svc, or "" if the address
// has another form.
func namespaceOf(cluster string, member admin.Member) string {
	rest, isPod := strings.CutPrefix(member.Address, member.Name+"."+resources.PeersServiceName(cluster)+".")
	namespace, _, isService := strings.Cut(rest, ".svc")
	if !isPod || !isService {
		return ""
	}
	return namespace
}
