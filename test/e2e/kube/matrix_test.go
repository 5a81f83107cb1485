package kube

import "github.com/conclave-dev/conclave/test/harness/tier"

// failureRows inject faults into pods, nodes, the network, DNS, the API server and the operator.
var failureRows = []row{
	{
		name: "delete the leader's pod", tier: tier.Release, needs: aCluster | aWriter, run: (*suite).deleteLeaderPod,
		expected: "The same member returns with its volume.",
	},
	{
		name: "kill the leader", tier: tier.Release, needs: aCluster | aWriter | nodeControl, run: (*suite).killLeader,
		expected: "The others elect a leader. The member restarts in its pod.",
	},
	{
		name: "kill all members at once", tier: tier.CI, needs: aCluster | aWriter | nodeControl, run: (*suite).killAll,
		expected: "They restart with every acknowledged write.",
	},
	{
		name: "delete all pods at once", tier: tier.Release, needs: aCluster | aWriter, run: (*suite).deleteAllPods,
		expected: "The same members return with their volumes.",
	},
	{
		name: "let a member crash again and again", tier: tier.Release,
		needs: aCluster | aWriter | nodeControl, run: (*suite).crashLoop,
		expected: "The status names it and reports `QuorumAtRisk`. No member is replaced.",
	},
	{
		name: "cut off the leader's node", tier: tier.CI, needs: aCluster | aWriter | nodeControl,
		run:      (*suite).cutLeaderNode,
		expected: "The others elect a leader. The member later catches up without an election.",
	},
	{
		name: "cut off a follower's node", tier: tier.Release,
		needs: aCluster | aWriter | nodeControl, run: (*suite).cutFollowerNode,
		expected: "The leader and term don't change, even when it returns.",
	},
	{
		name: "let a follower hear nothing of the leader", tier: tier.Release,
		needs: aCluster | aWriter | nodeControl, run: (*suite).muteLeaderToOne,
		expected: "The leader and term don't change.",
	},
	{
		name: "let nobody hear the leader", tier: tier.Release,
		needs: aCluster | aWriter | nodeControl, run: (*suite).muteLeader,
		expected: "The others elect a new leader.",
	},
	{
		name: "lose a node for good", tier: tier.Release, needs: aCluster | aWriter | nodeControl, run: (*suite).loseNode,
		expected: "The member moves with its volume, but only after the node gets the out-of-service taint.",
	},
	{
		name: "lose the quorum and get it back", tier: tier.Release,
		needs: aCluster | aWriter | nodeControl, run: (*suite).loseQuorum,
		expected: "`Available` is Unknown meanwhile. The operator deletes and replaces nothing.",
	},
	{
		name: "take the DNS away while a cluster starts", tier: tier.Release,
		needs: aCluster | aWriter | nodeControl, run: (*suite).startWithoutDNS,
		expected: "It forms without a restart once names resolve. A running cluster keeps serving.",
	},
	{
		name: "form a cluster while the DNS caches for 30 seconds", tier: tier.Release,
		needs: anOperator | nodeControl, run: (*suite).formWithCachingDNS,
		expected: "It forms without a restart.",
	},
	{
		name: "evict members while the DNS caches for 30 seconds", tier: tier.Release,
		needs: aCluster | aWriter | nodeControl, run: (*suite).evictWithCachingDNS,
		expected: "The disruption budget preserves the quorum. No write fails.",
	},
	{
		name: "copy volumes and Secrets to another namespace", tier: tier.Release,
		needs: aCluster | aWriter | nodeControl, run: (*suite).copyCluster,
		expected: "The original is undisturbed. The copy reports the cause, and a recovery makes it a separate cluster.",
	},
	{
		name: "take the API server away in the middle of a scale-out", tier: tier.Release,
		needs: aCluster | aWriter | nodeControl, run: (*suite).stopAPIServer,
		expected: "The cluster survives a killed leader meanwhile. The scale-out then resumes.",
	},
	{
		name: "run without the operator", tier: tier.Release, needs: aCluster | aWriter, run: (*suite).runWithoutOperator,
		expected: "The cluster serves. A deleted pod returns as the same member.",
	},
	{
		name: "delete one of two operators while scaling", tier: tier.Release,
		needs: aCluster | aWriter, run: (*suite).deleteOneOfTwoOperators,
		expected: "The other finishes. No voter is lost or changed twice.",
	},
	{
		name: "scale the StatefulSet by hand", tier: tier.Release, needs: aCluster | aWriter, run: (*suite).scaleByHand,
		expected: "The operator restores the size, with the same members and volumes.",
	},
	{
		name: "change the size again and again", tier: tier.Long, needs: aCluster | aWriter, run: (*suite).scaleQuickly,
		expected: "The operator finishes its step, then scales to the latest size.",
	},
	{
		name: "scale in the leader", tier: tier.Release, needs: aCluster | aWriter, run: (*suite).scaleInLeader,
		expected: "It transfers leadership before its removal.",
	},
	{
		name: "make a cluster of the same name in another namespace", tier: tier.Release,
		needs: aCluster | aWriter, run: (*suite).reuseClusterName,
		expected: "Each has its own cluster ID and data.",
	},
	{
		name: "delete a namespace while no operator runs", tier: tier.Release,
		needs: aCluster | aWriter, run: (*suite).deleteNamespace,
		expected: "The deletion completes. A cluster in another namespace keeps serving.",
	},
}
