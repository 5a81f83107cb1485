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
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// recoveryRows permanently delete the volumes of a majority of the members.
var recoveryRows = []row{
	{
		name: "delete all volume claims", tier: tier.Release, needs: aCluster | aWriter, run: (*suite).loseAllPVCs,
		expected: "The operator waits until you delete two pods in turn. It replaces those members, then the third.",
	},
	{
		name: "lose two volumes of three and recover from the third", tier: tier.Release,
		needs: aCluster | aWriter, run: (*suite).recoverFromSurvivor,
		expected: "Once you name the survivor, it keeps its data under a new cluster ID. Two new members join.",
	},
}

// loseAllPVCs deletes the PVCs of all members. Each PVC stays until its pod is gone, so the operator must not
// stop a pod. The test deletes the followers' pods in turn, and each is replaced by a new member. Those two are
// a quorum, so the operator can then replace the leader.
func (s *suite) loseAllPVCs(t *testing.T) {
	tr := s.startFaultRun(t, "while-claims-go", "")
	before := s.members(t)
	tr.inject(t, func() {
		s.kubectl(t, "delete", "persistentvolumeclaim", "--selector", v1.LabelCluster+"="+sampleCluster, "--wait=false")
	})
	s.await(t, "the operator to stop no pod", settleTimeout, func(ctx context.Context) (bool, any) {
		cluster, err := s.cluster(ctx, sampleCluster)
		if err != nil {
			return false, err
		}
		condition := meta.FindStatusCondition(cluster.Status.Conditions, v1.ConditionMembersUpdated)
		return condition != nil && condition.Reason == v1.ReasonRolloutBlocked, condition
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
	tr.awaitRecovery(t, 3)
}

// awaitReplaced waits until the named member is a voter with a new ID.
func (s *suite) awaitReplaced(t *testing.T, name, before string) {
	t.Helper()
	s.await(t, "a new "+name+" to vote", settleTimeout, func(ctx context.Context) (bool, any) {
		cluster, err := s.cluster(ctx, sampleCluster)
		if err != nil {
			return false, err
		}
		votes := slices.ContainsFunc(cluster.Status.Members, func(member v1.MemberStatus) bool {
			return member.Name == name && member.MemberID != before && member.Role == v1.MemberVoter
		})
		return votes && meta.IsStatusConditionTrue(cluster.Status.Conditions,
			v1.ConditionMembershipStable), cluster.Status.Members
	})
}

// recoverFromSurvivor deletes the volumes and pods of both followers under load. The leader has every
// acknowledged write. As an admin would, the test names it as the survivor and confirms the cluster ID.
func (s *suite) recoverFromSurvivor(t *testing.T) {
	tr := s.startFaultRun(t, "while-recovering", "")
	survivor := s.awaitLeader(t, sampleCluster+"-0", "")
	before, err := s.cluster(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	tr.inject(t, func() {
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
		condition := meta.FindStatusCondition(cluster.Status.Conditions, v1.ConditionAvailable)
		return condition != nil && condition.Status == metav1.ConditionFalse &&
			strings.Contains(condition.Message, "on "+survivor+" up to entry "), condition
	})

	// Without the right confirmation nothing happens.
	s.askForRecovery(t, survivor, strings.Repeat("0", 32))
	s.await(t, "the wrong confirmation to be told", settleTimeout, func(ctx context.Context) (bool, any) {
		cluster, err := s.cluster(ctx, sampleCluster)
		if err != nil {
			return false, err
		}
		condition := meta.FindStatusCondition(cluster.Status.Conditions, v1.ConditionAvailable)
		return condition != nil && strings.Contains(condition.Message, "isn't acted on"), condition
	})
	tr.repair(t, func() { s.askForRecovery(t, survivor, before.Status.ClusterID) })
	s.await(t, survivor+" to lead alone", settleTimeout, func(ctx context.Context) (bool, any) {
		cluster, err := s.cluster(ctx, sampleCluster)
		if err != nil {
			return false, err
		}
		return cluster.Status.ClusterID != before.Status.ClusterID && cluster.Status.Leader == survivor &&
			meta.IsStatusConditionTrue(cluster.Status.Conditions, v1.ConditionAvailable), fmt.Sprintf("%+v", cluster.Status)
	})
	s.recordMeasurement("recovery asked for -> writes possible", time.Since(tr.since))
	tr.awaitRecovery(t, 3)

	after, err := s.cluster(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	if done := after.Status.Recovery; done == nil || done.Survivor != survivor ||
		done.FromClusterID != before.Status.ClusterID {
		t.Errorf("status.recovery is %+v, want the survivor and the old cluster ID", done)
	}
	pvcs, err := s.objects(t.Context(), sampleCluster, pvcKind)
	if err != nil {
		t.Fatal(err)
	}
	for _, pvc := range pvcs {
		if id := pvc.Annotations[v1.AnnotationClusterID]; id != after.Status.ClusterID {
			t.Errorf("%s notes the cluster ID %q, want %q", pvc.Name, id, after.Status.ClusterID)
		}
	}
}

// askForRecovery fills in spec.recovery.quorumLoss.
func (s *suite) askForRecovery(t *testing.T, survivor, clusterID string) {
	t.Helper()
	patch, err := json.Marshal(map[string]any{"spec": map[string]any{"recovery": map[string]any{
		"quorumLoss": map[string]any{"survivor": survivor, "confirmClusterID": clusterID}}}})
	if err != nil {
		t.Fatal(err)
	}
	s.kubectl(t, "patch", "raftcluster", sampleCluster, "--type=merge", "--patch", string(patch))
}
