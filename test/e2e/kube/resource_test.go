package kube

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// raftCluster returns the manifest of a RaftCluster with a one-line spec.
func raftCluster(name, spec string) string {
	return fmt.Sprintf("apiVersion: conclave.dev/v1\nkind: RaftCluster\nmetadata: {name: %s}\nspec: {%s}\n", name, spec)
}

// refuseInvalid applies invalid resources. kubectl must reject each with the reason.
func (s *suite) refuseInvalid(t *testing.T) {
	for want, manifest := range map[string]string{
		`spec.replicas: Unsupported value: 2: supported values: "1", "3", "5", "7"`: raftCluster("even", "replicas: 2"),
		"electionTimeoutMinMilliseconds must be at least five times": raftCluster("hasty",
			"raft: {heartbeatIntervalMilliseconds: 400}"),
		"the name must be a DNS-1035 label": raftCluster("1st", "replicas: 1"),
		`unknown field "spec.replica"`:      raftCluster("typo", "replica: 3"),
		"storageClassName can't be changed, set or removed once the cluster has members": raftCluster(sampleCluster,
			"storage: {storageClassName: other}"),
	} {
		if err := s.apply(t, manifest); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want it to mention %q, for\n%s", err, want, manifest)
		}
	}
}

// nameMissingImage creates a cluster whose image doesn't exist. The status must name the image, and the cluster
// must still be deletable.
func (s *suite) nameMissingImage(t *testing.T) {
	const image = "127.0.0.1:1/no-such-image:1" // The port is closed, so the pull fails at once.
	err := s.apply(t,
		raftCluster("imageless", "replicas: 1, image: {reference: "+image+"}, storage: {retention: {whenDeleted: Delete}}"))
	if err != nil {
		t.Fatal(err)
	}
	s.await(t, "the status to name the image", settleTimeout, func(ctx context.Context) (bool, any) {
		cluster, err := s.cluster(ctx, "imageless")
		if err != nil {
			return false, err
		}
		for _, condition := range cluster.Status.Conditions {
			if condition.Type == v1.ConditionMembersReady {
				return condition.Reason == v1.ReasonImagePullFailed && strings.Contains(condition.Message, image), condition
			}
		}
		return false, "no condition MembersReady"
	})
	s.eraseCluster(t, "imageless")
}

// eraseCluster deletes a cluster whose retention is Delete, and waits until its objects and PVCs are gone. It
// first waits until the cluster owns its PVCs.
func (s *suite) eraseCluster(t *testing.T, name string) {
	t.Helper()
	s.awaitPVCsOwned(t, name)
	s.kubectl(t, "delete", "raftcluster", name)
	s.awaitGone(t, name, append(ownedKinds, pvcKind)...)
}

// awaitPVCsOwned waits until the RaftCluster is the only owner of each of its PVCs.
func (s *suite) awaitPVCsOwned(t *testing.T, name string) {
	t.Helper()
	s.await(t, "the volume claims to belong to "+name, settleTimeout, func(ctx context.Context) (bool, any) {
		cluster, err := s.cluster(ctx, name)
		if err != nil {
			return false, err
		}
		pvcs, err := s.objects(ctx, name, pvcKind)
		if err != nil || len(pvcs) == 0 {
			return false, fmt.Sprint("no claims: ", err)
		}
		for _, pvc := range pvcs {
			if owners := pvc.OwnerReferences; len(owners) != 1 || owners[0].UID != cluster.UID {
				return false, fmt.Sprintf("%s belongs to %+v", pvc.Name, owners)
			}
		}
		return true, nil
	})
}

// deleteAndAdopt deletes the cluster and creates it again. Only the PVCs must remain in between, and the new
// cluster must have their data.
func (s *suite) deleteAndAdopt(t *testing.T) {
	before, err := s.cluster(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	s.runInPod(t, "put-before", "put", "app", "kept", "--value", "on the volumes")
	s.kubectl(t, "delete", "raftcluster", sampleCluster)
	s.awaitGone(t, sampleCluster, ownedKinds...)
	pvcs, err := s.objects(t.Context(), sampleCluster, pvcKind)
	if err != nil || len(pvcs) != 3 {
		t.Fatalf("want three volume claims to stay: %d, %v", len(pvcs), err)
	}
	for _, pvc := range pvcs {
		if id := pvc.Annotations[v1.AnnotationClusterID]; id != before.Status.ClusterID {
			t.Errorf("%s notes the cluster ID %q, want %q", pvc.Name, id, before.Status.ClusterID)
		}
	}

	began := time.Now()
	s.applySample(t)
	s.awaitCondition(t, sampleCluster, v1.ConditionReady, metav1.ConditionTrue)
	s.recordMeasurement("made again -> Ready, with its old volumes", time.Since(began))
	after, err := s.cluster(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	if after.UID == before.UID || after.Status.ClusterID != before.Status.ClusterID {
		t.Errorf("cluster ID %s became %s, UID %s became %s",
			before.Status.ClusterID, after.Status.ClusterID, before.UID, after.UID)
	}
	if got := s.runInPod(t, "get-again", "get", "app", "kept"); got != "on the volumes" {
		t.Errorf("the value from before is now %q", got)
	}
}

// deleteWithVolumes sets the retention to Delete. The PVCs must survive a deletion of the StatefulSet, and be
// deleted with the RaftCluster.
func (s *suite) deleteWithVolumes(t *testing.T) {
	s.kubectl(t, "patch", "raftcluster", sampleCluster,
		"--type=merge", "--patch", `{"spec":{"storage":{"retention":{"whenDeleted":"Delete"}}}}`)
	s.awaitPVCsOwned(t, sampleCluster)
	s.awaitCondition(t, sampleCluster, v1.ConditionReconciling, metav1.ConditionFalse)
	members := s.members(t)
	pvcs, err := s.objects(t.Context(), sampleCluster, pvcKind)
	if err != nil {
		t.Fatal(err)
	}
	pods, err := s.pods(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	s.kubectl(t, "delete", "statefulset", sampleCluster)
	s.await(t, "the pods to be made anew", settleTimeout, func(ctx context.Context) (bool, any) {
		now, err := s.pods(ctx, sampleCluster)
		stays := slices.ContainsFunc(now, func(pod corev1.Pod) bool {
			return slices.ContainsFunc(pods, func(before corev1.Pod) bool { return before.UID == pod.UID })
		})
		return err == nil && len(now) == len(pods) &&
			!stays, fmt.Sprintf("%d pods, some from before: %v, %v", len(now), stays, err)
	})
	s.awaitSize(t, len(pods))
	s.checkMembers(t, members)
	s.checkPVCs(t, pvcs)
	s.eraseCluster(t, sampleCluster)
}
