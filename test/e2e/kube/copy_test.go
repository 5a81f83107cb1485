package kube

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// copyNamespace holds the copy of the sample cluster.
const copyNamespace = testNamespace + "-copy"

// copyCluster restores the sample's volumes and Secrets into another namespace while the original runs. The
// release tier then follows the advice in the copy's status.
func (s *suite) copyCluster(t *testing.T) {
	s.kubectl(t, "exec", sampleCluster+"-0", "--", "/conclave", "put", "app", "copied", "--value", "before")
	s.restoreCopy(t)
	w := s.startWriter(t, "while-copied", "", "--attempts=2", "--timeout=10s")
	w.mark(t, "asked")
	inCopy := func(args ...string) string {
		return s.run(t, "kubectl", append([]string{"--namespace", copyNamespace}, args...)...)
	}
	since := "--since-time=" + time.Now().UTC().Format(time.RFC3339)
	s.applySampleIn(t, copyNamespace)
	clone := new(v1.RaftCluster)
	s.await(t, "the copy's status to name the cause", settleTimeout, func(ctx context.Context) (bool, any) {
		if err := s.client.Get(ctx, client.ObjectKey{Namespace: copyNamespace, Name: sampleCluster}, clone); err != nil {
			return false, err
		}
		stalled := meta.FindStatusCondition(clone.Status.Conditions, v1.ConditionStalled)
		return stalled != nil && stalled.Reason == v1.ReasonCopiedFromNamespace &&
			strings.Contains(stalled.Message, "quorumLoss"), clone.Status.Conditions
	})
	originals := s.memberPods(t, sampleCluster)
	for _, pod := range originals {
		s.await(t, "the copy of "+pod.Name+" to name the cause", settleTimeout, func(ctx context.Context) (bool, any) {
			body, _ := s.clientset.CoreV1().Pods(copyNamespace).ProxyGet("https", pod.Name, "8402", "readyz", nil).DoRaw(ctx)
			return strings.Contains(string(body), "looks like a copy: another process answers"), string(body)
		})
	}
	w.mark(t, "copy runs")
	w.awaitWrites(t, enoughWrites)
	for _, pod := range originals {
		if logs := s.kubectl(t, "logs", pod.Name, since); strings.Contains(logs, net.ErrClosed.Error()) {
			t.Errorf("the original %s dropped a connection:\n%s", pod.Name, logs)
		}
		if logs := inCopy("logs", pod.Name); strings.Contains(logs, "peer connected") {
			t.Errorf("the copy of %s connected to the original:\n%s", pod.Name, logs)
		}
	}
	if tier.Full() {
		began := time.Now()
		inCopy("patch", "raftcluster", sampleCluster, "--type=merge", "--patch",
			fmt.Sprintf(`{"spec":{"recovery":{"quorumLoss":{"survivor":%q,"confirmClusterID":%q}}}}`,
				sampleCluster+"-2", clone.Status.ClusterID))
		inCopy("wait", "--for=condition=Ready", "raftcluster/"+sampleCluster, "--timeout=115s")
		s.recordReadyTime("copy: recovery requested -> Ready", began)
		if got, err := requestPod(t.Context(), s.pod(t, copyNamespace, sampleCluster+"-0"),
			http.MethodGet, "/v1/kv/app/copied", nil); string(got) != "before" {
			t.Errorf("the recovered copy reads %q, %v", got, err)
		}
	}
	s.expectNoFailedWrite(t, "copy", w.stop(t))
}

// restoreCopy creates the volumes, PVCs and Secrets of the copy, without owners, as
// a backup tool does.
func (s *suite) restoreCopy(t *testing.T) {
	t.Helper()
	var images []string
	for _, pod := range s.memberPods(t, sampleCluster) {
		images = append(images, s.snapshotVolume(t, &pod))
	}
	s.run(t, "kubectl", "create", "namespace", copyNamespace)
	t.Cleanup(func() {
		_, _ = s.try(context.WithoutCancel(t.Context()), "", "kubectl", "delete", "namespace", copyNamespace, "--wait=false")
	})
	s.offerVolumes(t, copyNamespace, sampleCluster, images...)
	var secrets corev1.SecretList
	var pvcs corev1.PersistentVolumeClaimList
	for _, list := range []client.ObjectList{&secrets, &pvcs} {
		if err := s.client.List(t.Context(), list, client.InNamespace(testNamespace),
			client.MatchingLabels{v1.LabelCluster: sampleCluster}); err != nil {
			t.Fatal(err)
		}
	}
	restore := func(object client.Object, m *metav1.ObjectMeta) {
		*m = metav1.ObjectMeta{Namespace: copyNamespace, Name: m.Name, Labels: m.Labels, Annotations: m.Annotations}
		if err := s.client.Create(t.Context(), object); err != nil {
			t.Fatal(err)
		}
	}
	for _, secret := range secrets.Items {
		restore(&secret, &secret.ObjectMeta)
	}
	for _, pvc := range pvcs.Items {
		pvc.Spec.VolumeName = ""
		delete(pvc.Annotations, "pv.kubernetes.io/bind-completed")
		restore(&pvc, &pvc.ObjectMeta)
	}
}

// snapshotVolume returns an image of a member's volume. It pauses the member so that
// the image is of one instant.
func (s *suite) snapshotVolume(t *testing.T, pod *corev1.Pod) string {
	t.Helper()
	pid, files := containerProcesses(t, pod)[0], t.TempDir()
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	_, err := s.try(t.Context(), "", "cp", "--archive", fmt.Sprintf("/proc/%d/root%s/.", pid, memberData), files)
	if err = errors.Join(err, syscall.Kill(pid, syscall.SIGCONT)); err != nil {
		t.Fatal(err)
	}
	return s.formatVolume(t, "-d", files)
}
