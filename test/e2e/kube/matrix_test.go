package kube

import "github.com/conclave-dev/conclave/test/tier"

// failureRows are the faults of pods, of nodes, of the network between them, and of
// what Kubernetes does around them.
var failureRows = []row{
	{
		name: "delete the leader's pod", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).deleteLeaderPod,
		must: "the same member comes back with its volume; the membership stays",
	},
	{
		name: "kill the leader", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).killLeader,
		must: "SIGKILL: the others elect a leader; it comes back in the same pod",
	},
	{
		name: "kill all members at once", tier: tier.CI, needs: aCluster | aWriter | cables, tell: (*story).killAll,
		must: "they come back in their pods with what they acknowledged",
	},
	{
		name: "delete all pods at once", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).deleteAllPods,
		must: "the same members come back with their volumes; no new cluster is formed",
	},
	{
		name: "let a member crash again and again", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).crashLoop,
		must: "the status names it and tells that the quorum is at risk; no member is replaced",
	},
	{
		name: "cut off the leader's node", tier: tier.CI, needs: aCluster | aWriter | cables, tell: (*story).cutLeaderNode,
		must: "the others elect a leader and write on; the member catches up without an election",
	},
	{
		name: "cut off a follower's node", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).cutFollowerNode,
		must: "the leader and its term stay, also when the follower is back",
	},
	{
		name: "let a follower hear nothing of the leader", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).muteLeaderToOne,
		must: "one direction of one link is cut: the leader and its term stay",
	},
	{
		name: "let nobody hear the leader", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).muteLeader,
		must: "the leader hears the others and they don't hear it: it gives way to one that is heard",
	},
	{
		name: "lose a node for good", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).loseNode,
		must: "nothing is touched until the node has the out-of-service taint; then the member comes up on another node with its volume",
	},
	{
		name: "lose the quorum and get it back", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).loseQuorum,
		must: "Available is Unknown, since the two that are off might lead elsewhere; nothing is deleted or replaced; all is as before when they come back",
	},
	{
		name: "take the DNS away while a cluster starts", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).startWithoutDNS,
		must: "its nodes wait without a restart and form the cluster when names resolve; the running cluster isn't disturbed",
	},
	{
		name: "form a cluster while the DNS caches for 30 seconds", tier: tier.Release, needs: anOperator | cables, tell: (*story).formWithCachingDNS,
		must: "it forms without a restart, at the latest when the cached negative answers expire",
	},
	{
		name: "evict members while the DNS caches for 30 seconds", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).evictWithCachingDNS,
		must: "each member in turn, as fast as the budget allows: the quorum is never lost; no write fails",
	},
	{
		name: "copy volumes and Secrets to another namespace", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).copyCluster,
		must: "the original keeps its connections; the copy names the cause, and a recovery makes it a cluster of its own",
	},
	{
		name: "take the API server away in the middle of a scale-out", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).stopAPIServer,
		must: "clients notice only that a leader is killed; the operator goes on from its journal afterwards",
	},
	{
		name: "run without the operator", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).runWithoutOperator,
		must: "the cluster serves, and a pod that is deleted comes back as the member that it was",
	},
	{
		name: "delete one of two operators while scaling", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).deleteOneOfTwoOperators,
		must: "the other one goes on; no voter is lost or changed twice",
	},
	{
		name: "scale the StatefulSet by hand", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).scaleByHand,
		must: "up and down: the operator sets it back; the membership and the volumes stay",
	},
	{
		name: "change the size again and again", tier: tier.Long, needs: aCluster | aWriter, tell: (*story).scaleQuickly,
		must: "3, 5, 1 and 3 without waiting: the operator ends its step and follows the latest",
	},
	{
		name: "scale in the leader", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).scaleInLeader,
		must: "it hands over before it is removed",
	},
	{
		name: "make a cluster of the same name in another namespace", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).sameName,
		must: "they are two clusters: other cluster ID, other data",
	},
	{
		name: "delete a namespace while no operator runs", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).deleteNamespace,
		must: "it goes, with the cluster in it; the cluster of the other namespace stays",
	},
}
