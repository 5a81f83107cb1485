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
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// nextVersion is the version of the image in variableNextImage.
const nextVersion = "99.0.0"

// rolloutRows replace pods on purpose. The writers may send each request twice.
var rolloutRows = []row{
	{
		name: "restart the pods one by one", tier: tier.CI, needs: aCluster | aWriter, run: (*suite).restartPods,
		expected: "The leader transfers leadership and restarts last. No write fails.",
	},
	{
		name: "upgrade to another version and back", tier: tier.Release, needs: aCluster | aWriter, run: (*suite).upgrade,
		expected: "Both versions work together. No write fails.",
	},
	{
		name: "roll out a bad image and take it back", tier: tier.Release,
		needs: aCluster | aWriter, run: (*suite).rollOutBadImage,
		expected: "Only one pod gets it, and the status names that pod. No write fails.",
	},
	{
		name: "drain the leader's node", tier: tier.Release, needs: aCluster | aWriter | nodeControl, run: (*suite).drainNode,
		expected: "The member transfers leadership and moves with its volume. No write fails.",
	},
}

// restartPods changes restartedTime under load.
func (s *suite) restartPods(t *testing.T) {
	w := s.startWriter(t, "while-restarting", "", "--attempts=2")
	before := s.podUIDs(t)
	w.mark(t, "asked")
	began := time.Now()
	s.edit(t, fmt.Sprintf(`{"spec":{"restartedTime":%q}}`, began.UTC().Format(time.RFC3339)))
	s.awaitRolledOut(t)
	s.recordReadyTime("restartedTime changed -> three pods replaced", began)
	after := s.podUIDs(t)
	for name, uid := range before {
		if after[name] == uid || after[name] == "" {
			t.Errorf("%s was not replaced", name)
		}
	}
	w.awaitWrites(t, enoughWrites)
	s.expectNoFailedWrite(t, "restart", w.stop(t))
}

// upgrade changes the cluster to another version's image and back, under load.
func (s *suite) upgrade(t *testing.T) {
	image := os.Getenv(variableNextImage)
	if image == "" {
		tier.Missing(t, "needs %s, an image whose nodes have the version %s", variableNextImage, nextVersion)
	}
	w := s.startWriter(t, "while-upgrading", "", "--attempts=2")
	first := s.versions(t)
	w.mark(t, "asked")
	began := time.Now()
	s.edit(t, fmt.Sprintf(`{"spec":{"image":{"reference":%q}}}`, image))
	s.awaitRolledOut(t)
	s.recordReadyTime("image of another version -> three pods replaced", began)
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
	s.expectNoFailedWrite(t, "upgrade and back", w.stop(t))
}

// rollOutBadImage sets an image that doesn't exist and then reverts it, under load.
func (s *suite) rollOutBadImage(t *testing.T) {
	w := s.startWriter(t, "while-misled", "", "--attempts=2")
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
	s.recordReadyTime("bad image taken back -> Ready", began)
	replaced := 0
	for name, uid := range s.podUIDs(t) {
		if before[name] != uid {
			replaced++
		} else if stopped[name] != uid {
			t.Errorf("%s has its original UID, but didn't while the update was stopped", name)
		}
	}
	if replaced != 1 {
		t.Errorf("%d pods were replaced, want one", replaced)
	}
	w.awaitWrites(t, enoughWrites)
	s.expectNoFailedWrite(t, "bad image", w.stop(t))
}

// drainNode drains the leader's node under load, and then moves the member back.
func (s *suite) drainNode(t *testing.T) {
	leader := s.awaitLeader(t, sampleCluster+"-0", "")
	before := s.pod(t, testNamespace, leader)
	_, elsewhere := s.memberElsewhere(t, before.Spec.NodeName)
	w := s.startWriter(t, "while-draining", elsewhere, "--attempts=2")
	t.Cleanup(func() {
		_, _ = s.try(context.WithoutCancel(t.Context()), "", "kubectl", "uncordon", before.Spec.NodeName)
	}) // for a step that failed
	w.mark(t, "asked")
	began := time.Now()
	s.kubectl(t, "drain", before.Spec.NodeName,
		"--ignore-daemonsets", "--delete-emptydir-data", "--pod-selector", v1.LabelCluster+"="+sampleCluster, "--timeout=60s")
	s.awaitOtherPod(t, leader, before.UID)
	s.recordReadyTime("leader's node drained -> its pod ready elsewhere", began)
	moved := s.pod(t, testNamespace, leader)
	if moved.Spec.NodeName == before.Spec.NodeName {
		t.Errorf("%s is back on %s, which is drained", leader, before.Spec.NodeName)
	}
	s.awaitSize(t, 3)
	w.awaitWrites(t, enoughWrites)
	s.kubectl(t, "uncordon", before.Spec.NodeName)
	s.expectNoFailedWrite(t, "drain", w.stop(t))
	s.kubectl(t, "delete", "pod", leader, "--wait=false") // each on a node of its own again
	s.awaitOtherPod(t, leader, moved.UID)
	s.awaitSize(t, 3)
	s.checkSpread(t)
}

// edit patches the sample cluster.
func (s *suite) edit(t *testing.T, patch string) {
	t.Helper()
	s.kubectl(t, "patch", "raftcluster", sampleCluster, "--type=merge", "--patch", patch)
}

// awaitRolledOut waits until every pod matches the current spec, and the cluster is Ready.
func (s *suite) awaitRolledOut(t *testing.T) {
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
func (s *suite) awaitOtherPod(t *testing.T, name string, before types.UID) {
	t.Helper()
	s.await(t, name+" to be replaced and ready", settleTimeout, func(ctx context.Context) (bool, any) {
		pods, err := s.pods(ctx, sampleCluster)
		at := slices.IndexFunc(pods, func(pod corev1.Pod) bool { return pod.Name == name })
		return err == nil && at >= 0 && pods[at].UID != before && podReady(&pods[at]), fmt.Sprint(len(pods), " pods, ", err)
	})
}

// podUIDs returns the UIDs of the cluster's pods, by name.
func (s *suite) podUIDs(t *testing.T) map[string]types.UID {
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

// versions returns the distinct versions of the members in the status, sorted.
func (s *suite) versions(t *testing.T) []string {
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

// recordReadyTime records the time since began, both as a measurement and in the row's column "Ready again".
func (s *suite) recordReadyTime(what string, began time.Time) {
	s.current.ready = time.Since(began)
	s.recordMeasurement(what, s.current.ready)
}

// expectNoFailedWrite checks that no write has failed since the mark "asked", and records the longest pause of
// writes.
func (s *suite) expectNoFailedWrite(t *testing.T, what string, h *history.History) {
	t.Helper()
	at := h.At("asked")
	count := h.Count(at)
	s.current.pause = h.LongestPause(at, h.At("stopped")).Length()
	s.recordMeasurement(what+": longest pause of writes", s.current.pause)
	s.recordMeasurement("  meanwhile", count)
	if count.Rejected+count.Unknown > 0 {
		t.Errorf("%s: %v, want none that failed", what, count)
	}
}
