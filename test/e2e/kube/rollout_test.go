package kube

import (
	"context"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/e2e/history"
	"github.com/conclave-dev/conclave/test/tier"
)

// nextVersion is what the nodes of the other image say of themselves.
const nextVersion = "99.0.0"

// rolloutRows replace pods on purpose. The writers may send each request twice.
var rolloutRows = []row{
	{
		name: "restart the pods one by one", tier: tier.CI, needs: aCluster | aWriter, tell: (*story).restartPods,
		must: "The leader transfers leadership and restarts last. No write fails.",
	},
	{
		name: "upgrade to another version and back", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).upgrade,
		must: "Both versions work together. No write fails.",
	},
	{
		name: "roll out a bad image and take it back", tier: tier.Release, needs: aCluster | aWriter, tell: (*story).rollOutBadImage,
		must: "Only one pod gets it, and the status names that pod. No write fails.",
	},
	{
		name: "drain the leader's node", tier: tier.Release, needs: aCluster | aWriter | cables, tell: (*story).drainNode,
		must: "The member transfers leadership and moves with its volume. No write fails.",
	},
}

// restartPods changes restartedTime under load.
func (s *story) restartPods(t *testing.T) {
	w := s.startWitness(t, "while-restarting", "", "--attempts=2")
	before := s.podUIDs(t)
	w.mark(t, "asked")
	began := time.Now()
	s.edit(t, fmt.Sprintf(`{"spec":{"restartedTime":%q}}`, began.UTC().Format(time.RFC3339)))
	s.awaitRolledOut(t)
	s.settled("restartedTime changed -> three pods replaced", began)
	after := s.podUIDs(t)
	for name, uid := range before {
		if after[name] == uid || after[name] == "" {
			t.Errorf("%s was not replaced", name)
		}
	}
	w.awaitWrites(t, enoughWrites)
	s.wantNoneFailed(t, "restart", w.stop(t))
}

// upgrade gives the cluster an image of another version under load, and then its
// own again.
func (s *story) upgrade(t *testing.T) {
	image := os.Getenv(variableNextImage)
	if image == "" {
		tier.Missing(t, "needs %s, an image whose nodes have the version %s", variableNextImage, nextVersion)
	}
	w := s.startWitness(t, "while-upgrading", "", "--attempts=2")
	first := s.versions(t)
	w.mark(t, "asked")
	began := time.Now()
	s.edit(t, fmt.Sprintf(`{"spec":{"image":{"reference":%q}}}`, image))
	s.awaitRolledOut(t)
	s.settled("image of another version -> three pods replaced", began)
	if now := s.versions(t); !slices.Equal(now, []string{nextVersion}) {
		t.Errorf("members run %q, want %s", now, nextVersion)
	}
	w.awaitWrites(t, enoughWrites)
	s.edit(t, `{"spec":{"image":{"reference":""}}}`)
	s.awaitRolledOut(t)
	if now := s.versions(t); !slices.Equal(now, first) {
		t.Errorf("members run %q, want %q", now, first)
	}
	w.awaitWrites(t, enoughWrites)
	s.wantNoneFailed(t, "upgrade and back", w.stop(t))
}

// rollOutBadImage names an image that nobody has, under load, and takes it back.
func (s *story) rollOutBadImage(t *testing.T) {
	w := s.startWitness(t, "while-misled", "", "--attempts=2")
	before := s.podUIDs(t)
	w.mark(t, "asked")
	s.edit(t, `{"spec":{"image":{"reference":"conclave.invalid/no:such","pullPolicy":"IfNotPresent"},"update":{"memberReadyTimeoutSeconds":10}}}`)
	s.await(t, "the rollout to stop", settleTimeout, func(ctx context.Context) (bool, any) {
		cluster, err := s.cluster(ctx, sampleCluster)
		if err != nil {
			return false, err
		}
		updated := meta.FindStatusCondition(cluster.Status.Conditions, v1.ConditionMembersUpdated)
		return updated != nil && updated.Reason == v1.ReasonUpdatedMemberNotReady, updated
	})
	stopped := s.podUIDs(t)
	w.awaitWrites(t, enoughWrites)
	began := time.Now()
	s.edit(t, `{"spec":{"image":{"reference":""},"update":{"memberReadyTimeoutSeconds":300}}}`)
	s.awaitRolledOut(t)
	s.settled("bad image taken back -> Ready", began)
	replaced := 0
	for name, uid := range s.podUIDs(t) {
		if before[name] != uid {
			replaced++
		} else if stopped[name] != uid {
			t.Errorf("%s was replaced and is what it was", name)
		}
	}
	if replaced != 1 {
		t.Errorf("%d pods were replaced, want one", replaced)
	}
	w.awaitWrites(t, enoughWrites)
	s.wantNoneFailed(t, "bad image", w.stop(t))
}

// drainNode empties the leader's node of the cluster's pods as an administrator
// does, and lets them back.
func (s *story) drainNode(t *testing.T) {
	leader := s.awaitLeader(t, sampleCluster+"-0", "")
	before := s.pod(t, storyNamespace, leader)
	_, elsewhere := s.memberElsewhere(t, before.Spec.NodeName)
	w := s.startWitness(t, "while-draining", elsewhere, "--attempts=2")
	t.Cleanup(func() {
		_, _ = s.try(context.WithoutCancel(t.Context()), "", "kubectl", "uncordon", before.Spec.NodeName)
	}) // for a step that failed
	w.mark(t, "asked")
	began := time.Now()
	s.kubectl(t, "drain", before.Spec.NodeName, "--ignore-daemonsets", "--delete-emptydir-data", "--pod-selector", v1.LabelCluster+"="+sampleCluster, "--timeout=60s")
	s.awaitOtherPod(t, leader, before.UID)
	s.settled("leader's node drained -> its pod ready elsewhere", began)
	moved := s.pod(t, storyNamespace, leader)
	if moved.Spec.NodeName == before.Spec.NodeName {
		t.Errorf("%s is back on %s, which is drained", leader, before.Spec.NodeName)
	}
	s.awaitSize(t, 3)
	w.awaitWrites(t, enoughWrites)
	s.kubectl(t, "uncordon", before.Spec.NodeName)
	s.wantNoneFailed(t, "drain", w.stop(t))
	s.kubectl(t, "delete", "pod", leader, "--wait=false") // each on a node of its own again
	s.awaitOtherPod(t, leader, moved.UID)
	s.awaitSize(t, 3)
	s.checkSpread(t)
}

// edit patches the sample cluster.
func (s *story) edit(t *testing.T, patch string) {
	t.Helper()
	s.kubectl(t, "patch", "raftcluster", sampleCluster, "--type=merge", "--patch", patch)
}

// awaitRolledOut waits until every pod is what the present spec asks, and the
// cluster Ready.
func (s *story) awaitRolledOut(t *testing.T) {
	t.Helper()
	s.await(t, "the rollout to end", 2*settleTimeout, func(ctx context.Context) (bool, any) {
		cluster, err := s.cluster(ctx, sampleCluster)
		if err != nil {
			return false, err
		}
		for _, kind := range []string{v1.ConditionMembersUpdated, v1.ConditionReady} {
			condition := meta.FindStatusCondition(cluster.Status.Conditions, kind)
			if condition == nil || condition.Status != "True" || condition.ObservedGeneration != cluster.Generation {
				return false, condition
			}
		}
		return cluster.Status.Operation == nil, cluster.Status.Operation
	})
}

// awaitOtherPod waits until a pod has been replaced and its successor is ready.
func (s *story) awaitOtherPod(t *testing.T, name string, before types.UID) {
	t.Helper()
	s.await(t, name+" to be replaced and ready", settleTimeout, func(ctx context.Context) (bool, any) {
		pods, err := s.pods(ctx, sampleCluster)
		at := slices.IndexFunc(pods, func(pod corev1.Pod) bool { return pod.Name == name })
		return err == nil && at >= 0 && pods[at].UID != before && podReady(&pods[at]), fmt.Sprint(len(pods), " pods, ", err)
	})
}

// podUIDs are the cluster's pods.
func (s *story) podUIDs(t *testing.T) map[string]types.UID {
	t.Helper()
	pods, err := s.pods(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	uids := make(map[string]types.UID)
	for _, pod := range pods {
		uids[pod.Name] = pod.UID
	}
	return uids
}

// versions are those that the status tells of the members, each once.
func (s *story) versions(t *testing.T) []string {
	t.Helper()
	cluster, err := s.cluster(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	var versions []string
	for _, member := range cluster.Status.Members {
		versions = append(versions, member.Version)
	}
	slices.Sort(versions)
	return slices.Compact(versions)
}

// settled notes how long something took that was asked for on purpose, also for the
// table.
func (s *story) settled(what string, began time.Time) {
	s.now.ready = time.Since(began)
	s.measured(what, s.now.ready)
}

// wantNoneFailed wants every write since the mark "asked" acknowledged, and notes
// the longest time in which none was.
func (s *story) wantNoneFailed(t *testing.T, what string, h *history.History) {
	t.Helper()
	at := h.At("asked")
	count := h.Count(at)
	s.now.pause, s.now.writes = h.LongestPause(at, h.At("stopped")).Length(), h.Count(0).Acknowledged
	s.measured(what+": longest pause of writes", s.now.pause)
	s.measured("  meanwhile", count)
	if count.Rejected+count.Unknown > 0 {
		t.Errorf("%s: %v, want none that failed", what, count)
	}
}
