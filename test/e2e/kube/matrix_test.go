package kube

import "github.com/conclave-dev/conclave/test/tier"

// failureRows are the faults of pods, of nodes, of the network between them, and of
// what Kubernetes does around them.
var failureRows = []row{
	{
		name: "delete the leader's pod", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).deleteLeaderPod,
		must: "The same member returns with its volume.",
	},
	{
		name: "kill the leader", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).killLeader,
		must: "The others elect a leader. The member restarts in its pod.",
	},
	{
		name: "kill all members at once", tier: tier.CI, needs: aCluster | aWriter | cables, tell: (*story).killAll,
		must: "They restart with every acknowledged write.",
	},
	{
		name: "delete all pods at once", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).deleteAllPods,
		must: "The same members return with their volumes.",
	},
	{
		name: "let a member crash again and again", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).crashLoop,
		must: "The status names it and reports `QuorumAtRisk`. No member is replaced.",
	},
	{
		name: "cut off the leader's node", tier: tier.CI, needs: aCluster | aWriter | cables, tell: (*story).cutLeaderNode,
		must: "The others elect a leader. The member later catches up without an election.",
	},
	{
		name: "cut off a follower's node", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).cutFollowerNode,
		must: "The leader and term don't change, even when it returns.",
	},
	{
		name: "let a follower hear nothing of the leader", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).muteLeaderToOne,
		must: "The leader and term don't change.",
	},
	{
		name: "let nobody hear the leader", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).muteLeader,
		must: "The others elect a new leader.",
	},
	{
		name: "lose a node for good", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).loseNode,
		must: "The member moves with its volume, but only after the node gets the out-of-service taint.",
	},
	{
		name: "lose the quorum and get it back", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).loseQuorum,
		must: "`Available` is Unknown meanwhile. The operator deletes and replaces nothing.",
	},
	{
		name: "take the DNS away while a cluster starts", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).startWithoutDNS,
		must: "It forms without a restart once names resolve. A running cluster keeps serving.",
	},
	{
		name: "form a cluster while the DNS caches for 30 seconds", tier: tier.Release, needs: anOperator | cables, tell: (*story).formWithCachingDNS,
		must: "It forms without a restart.",
	},
	{
		name: "evict members while the DNS caches for 30 seconds", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).evictWithCachingDNS,
		must: "The disruption budget preserves the quorum. No write fails.",
	},
	{
		name: "copy volumes and Secrets to another namespace", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).copyCluster,
		must: "The original is undisturbed. The copy reports the cause, and a recovery makes it a separate cluster.",
	},
	{
		name: "take the API server away in the middle of a scale-out", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).stopAPIServer,
		must: "The cluster survives a killed leader meanwhile. The scale-out then resumes.",
	},
	{
		name: "run without the operator", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).runWithoutOperator,
		must: "The cluster serves. A deleted pod returns as the same member.",
	},
	{
		name: "delete one of two operators while scaling", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).deleteOneOfTwoOperators,
		must: "The other finishes. No voter is lost or changed twice.",
	},
	{
		name: "scale the StatefulSet by hand", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).scaleByHand,
		must: "The operator restores the size, with the same members and volumes.",
	},
	{
		name: "change the size again and again", tier: tier.Long, needs: aCluster | aWriter, tell: (*story).scaleQuickly,
		must: "The operator finishes its step, then scales to the latest size.",
	},
	{
		name: "scale in the leader", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).scaleInLeader,
		must: "It transfers leadership before its removal.",
	},
	{
		name: "make a cluster of the same name in another namespace", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).sameName,
		must: "Each has its own cluster ID and data.",
	},
	{
		name: "delete a namespace while no operator runs", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).deleteNamespace,
		must: "The deletion completes. A cluster in another namespace keeps serving.",
	},
}
