package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/tier"
)

// recoveryRows are the loss of volumes for good, of a quorum of them at last.
var recoveryRows = []row{
	{
		name: "delete all volume claims", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).loseAllClaims,
		must: "The operator waits until you delete two pods in turn. It replaces those members, then the third.",
	},
	{
		name: "lose two volumes of three and recover from the third", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).recoverFromSurvivor,
		must: "Once you name the survivor, it keeps its data under a new cluster ID. Two new members join.",
	},
}

// loseAllClaims deletes the volume claims of all members, which last as long as their
// pods do. A new member takes the place of each pod that is deleted then. When two have come, they
// are the quorum for which the operator has waited.
func (s *story) loseAllClaims(t *testing.T) {
	tr := s.startTrial(t, "while-claims-go", "")
	before := s.members(t)
	tr.strike(t, func() {
		s.kubectl(t, "delete", "persistentvolumeclaim", "--selector", v1.LabelCluster+"="+sampleCluster, "--wait=false")
	})
	s.await(t, "the operator to stop no pod", settleTimeout, func(ctx context.Context) (bool, any) {
		cluster, err := s.cluster(ctx, sampleCluster)
		if err != nil {
			return false, err
		}
		told := meta.FindStatusCondition(cluster.Status.Conditions, v1.ConditionMembersUpdated)
		return told != nil && told.Reason == v1.ReasonRolloutBlocked, told
	})
	s.checkMembers(t, before)
	leader := s.awaitLeader(t, sampleCluster+"-0", "")
	for _, name := range slices.Sorted(maps.Keys(before)) {
		if name != leader {
			s.kubectl(t, "delete", "pod", name, "--wait=false")
			s.awaitReplaced(t, name, before[name])
		}
	}
	s.awaitReplaced(t, leader, before[leader])
	tr.recover(t, 3)
}

// awaitReplaced waits until a member of another ID votes under a name.
func (s *story) awaitReplaced(t *testing.T, name, before string) {
	t.Helper()
	s.await(t, "a new "+name+" to vote", settleTimeout, func(ctx context.Context) (bool, any) {
		cluster, err := s.cluster(ctx, sampleCluster)
		if err != nil {
			return false, err
		}
		votes := slices.ContainsFunc(cluster.Status.Members, func(member v1.MemberStatus) bool {
			return member.Name == name && member.MemberID != before && member.Role == v1.MemberVoter
		})
		return votes && meta.IsStatusConditionTrue(cluster.Status.Conditions, v1.ConditionMembershipStable), cluster.Status.Members
	})
}

// recoverFromSurvivor deletes the volumes and pods of two followers while a writer goes
// on. The leader holds all that was acknowledged; people name it, and confirm the
// cluster ID.
func (s *story) recoverFromSurvivor(t *testing.T) {
	tr := s.startTrial(t, "while-recovering", "")
	survivor := s.awaitLeader(t, sampleCluster+"-0", "")
	before, err := s.cluster(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	tr.strike(t, func() {
		var lost []string
		for _, member := range before.Status.Members {
			if member.Name != survivor {
				lost = append(lost, member.Name)
			}
		}
		s.kubectl(t, "delete", "--wait=false", "persistentvolumeclaim/data-"+lost[0], "persistentvolumeclaim/data-"+lost[1])
		s.kubectl(t, "delete", "--wait=false", "--grace-period=1", "pod/"+lost[0], "pod/"+lost[1])
	})
	s.await(t, "the loss to be told, with the survivor", settleTimeout, func(ctx context.Context) (bool, any) {
		cluster, err := s.cluster(ctx, sampleCluster)
		if err != nil {
			return false, err
		}
		told := meta.FindStatusCondition(cluster.Status.Conditions, v1.ConditionAvailable)
		return told != nil && told.Status == metav1.ConditionFalse && strings.Contains(told.Message, "on "+survivor+" up to entry "), told
	})

	// Without the right confirmation nothing happens.
	s.askForRecovery(t, survivor, strings.Repeat("0", 32))
	s.await(t, "the wrong confirmation to be told", settleTimeout, func(ctx context.Context) (bool, any) {
		cluster, err := s.cluster(ctx, sampleCluster)
		if err != nil {
			return false, err
		}
		told := meta.FindStatusCondition(cluster.Status.Conditions, v1.ConditionAvailable)
		return told != nil && strings.Contains(told.Message, "isn't acted on"), told
	})
	tr.mend(t, func() { s.askForRecovery(t, survivor, before.Status.ClusterID) })
	s.await(t, survivor+" to lead alone", settleTimeout, func(ctx context.Context) (bool, any) {
		cluster, err := s.cluster(ctx, sampleCluster)
		if err != nil {
			return false, err
		}
		return cluster.Status.ClusterID != before.Status.ClusterID && cluster.Status.Leader == survivor &&
			meta.IsStatusConditionTrue(cluster.Status.Conditions, v1.ConditionAvailable), fmt.Sprintf("%+v", cluster.Status)
	})
	s.measured("recovery asked for -> writes possible", time.Since(tr.since))
	tr.recover(t, 3)

	after, err := s.cluster(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	if done := after.Status.Recovery; done == nil || done.Survivor != survivor || done.FromClusterID != before.Status.ClusterID {
		t.Errorf("the status tells of the recovery %+v", done)
	}
	claims, err := s.objects(t.Context(), sampleCluster, claimKind)
	if err != nil {
		t.Fatal(err)
	}
	for _, claim := range claims {
		if id := claim.Annotations[v1.AnnotationClusterID]; id != after.Status.ClusterID {
			t.Errorf("%s notes the cluster ID %q, want %q", claim.Name, id, after.Status.ClusterID)
		}
	}
}

// askForRecovery fills in spec.recovery.quorumLoss.
func (s *story) askForRecovery(t *testing.T, survivor, clusterID string) {
	t.Helper()
	patch, err := json.Marshal(map[string]any{"spec": map[string]any{"recovery": map[string]any{
		"quorumLoss": map[string]any{"survivor": survivor, "confirmClusterID": clusterID}}}})
	if err != nil {
		t.Fatal(err)
	}
	s.kubectl(t, "patch", "raftcluster", sampleCluster, "--type=merge", "--patch", string(patch))
}
