package kube

import (
	"bytes"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// limitRows create their own clusters, on file systems of 1 GiB.
var limitRows = []row{
	{
		name: "rewrite one large key", tier: tier.Release, needs: anOperator | nodeControl, run: (*suite).rewriteLargeKey,
		expected: "Every write of 500 KB succeeds within the sample's memory and disk. No pod restarts.",
	},
	{
		name: "run under an arbitrary UID", tier: tier.Long, needs: anOperator | nodeControl,
		run:      (*suite).runUnderArbitraryUID,
		expected: "The operator and members work with IDs like OpenShift's.",
	},
}

// rewriteLargeKey rewrites one key until the values add up to more than the memory limit. In the release tier,
// they add up to more than twice the volume.
func (s *suite) rewriteLargeKey(t *testing.T) {
	writes := tier.Size(1100, 5000)
	if _, err := s.cluster(t.Context(), sampleCluster); err == nil {
		s.edit(t, `{"spec":{"storage":{"retention":{"whenDeleted":"Delete"}}}}`)
		s.eraseCluster(t, sampleCluster)
	}
	s.offerVolumes(t, testNamespace, sampleCluster, s.formatVolume(t), s.formatVolume(t), s.formatVolume(t))
	s.applySample(t)
	s.awaitSize(t, 3)
	pods := s.memberPods(t, sampleCluster)
	for i := range pods {
		checkSampleLimits(t, &pods[i])
	}
	const path = "/v1/kv/app/large"
	value, began := make([]byte, 500_000), time.Now()
	for i := range writes {
		rand.Read(value)
		if _, err := requestPod(t.Context(), &pods[i%3], http.MethodPut, path, value); err != nil {
			t.Fatalf("write %d of %d: %v; restarts: %v", i+1, writes, err, s.restarts(t))
		}
	}
	s.recordMeasurement(fmt.Sprintf("%d writes of 500 KB to one key", writes), time.Since(began))
	for i, pod := range s.memberPods(t, sampleCluster) {
		if got, err := requestPod(t.Context(), &pod, http.MethodGet, path, nil); err != nil || !bytes.Equal(got, value) {
			t.Errorf("%s doesn't return the last value: %v", pod.Name, err)
		}
		if pod.UID != pods[i].UID || pod.Status.ContainerStatuses[0].RestartCount != 0 {
			t.Errorf("%s was restarted: %+v", pod.Name, pod.Status.ContainerStatuses[0])
		}
		s.recordMeasurement("  peak resident memory of "+pod.Name, podProcessField(t, &pod, "VmHWM"))
	}
}

// checkSampleLimits asks the kernel for the limits of a member's container.
func checkSampleLimits(t *testing.T, pod *corev1.Pod) {
	t.Helper()
	root := fmt.Sprintf("/proc/%d/root", containerProcesses(t, pod)[0])
	limit, err := os.ReadFile(root + "/sys/fs/cgroup/memory.max")
	if err != nil {
		limit, err = os.ReadFile(root + "/sys/fs/cgroup/memory/memory.limit_in_bytes")
	}
	if err != nil || strings.TrimSpace(string(limit)) != strconv.Itoa(512<<20) {
		t.Fatalf("%s has the memory limit %q, want 512 MiB: %v", pod.Name, limit, err)
	}
	var volume syscall.Statfs_t
	if err := syscall.Statfs(root+memberData, &volume); err != nil || volume.Blocks*uint64(volume.Bsize) > 1<<30 {
		t.Fatalf("%s has a volume of %d blocks of %d bytes, want at most 1 GiB: %v",
			pod.Name, volume.Blocks, volume.Bsize, err)
	}
}

// runUnderArbitraryUID runs the operator and a cluster under a UID like OpenShift's. The operator keeps that UID
// after the row.
func (s *suite) runUnderArbitraryUID(t *testing.T) {
	const name, uid = "uid", "1000680000"
	s.offerVolumes(t, testNamespace, name, s.formatVolume(t), s.formatVolume(t), s.formatVolume(t))
	s.run(t, "kubectl", "--namespace", operatorNamespace, "patch", "deployment", release, "--patch",
		`{"spec":{"template":{"spec":{"securityContext":{"runAsUser":`+uid+`,"runAsGroup":0}}}}}`)
	s.run(t, "kubectl", "--namespace", operatorNamespace, "rollout", "status", "deployment/"+release)
	s.scaleOperator(t, 1)
	if ids := podProcessField(t, s.operatorPod(t), "Uid"); !strings.HasPrefix(ids, uid) {
		t.Errorf("the operator runs as %s, want %s", ids, uid)
	}
	spec := "replicas: 3, pod: {securityContext: {runAsUser: " + uid + ", runAsGroup: 0, fsGroup: " + uid + "}}"
	if err := s.apply(t, raftCluster(name, spec+", "+openAccess)); err != nil {
		t.Fatal(err)
	}
	s.awaitCondition(t, name, v1.ConditionReady, metav1.ConditionTrue)
	s.kubectl(t, "exec", name+"-0", "--", "/conclave", "put", "app", "uid", "--value", uid)
	for _, pod := range s.memberPods(t, name) {
		if ids := podProcessField(t, &pod, "Uid"); !strings.HasPrefix(ids, uid) {
			t.Errorf("%s runs as %s, want %s", pod.Name, ids, uid)
		}
		if got, err := s.execInMember(t.Context(), pod.Name, "get", "app", "uid"); got != uid {
			t.Errorf("%s reads %q, %v", pod.Name, got, err)
		}
	}
}

// memberPods returns the pods of a cluster of three, sorted by name.
func (s *suite) memberPods(t *testing.T, cluster string) []corev1.Pod {
	t.Helper()
	pods, err := s.pods(t.Context(), cluster)
	if err != nil || len(pods) != 3 {
		t.Fatalf("%d pods, want 3: %v", len(pods), err)
	}
	return pods
}

// podProcessField returns a field of /proc/PID/status for a pod's process.
func podProcessField(t *testing.T, pod *corev1.Pod, field string) string {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", containerProcesses(t, pod)[0]))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(status), "\n"+field+":")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(value)
}

// requestPod sends one request to a member's client port, without a retry.
func requestPod(ctx context.Context, pod *corev1.Pod, method, path string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method,
		"http://"+net.JoinHostPort(pod.Status.PodIP, "8400")+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	reply, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer func() { _ = reply.Body.Close() }()
	answer, err := io.ReadAll(reply.Body)
	if reply.StatusCode >= http.StatusMultipleChoices {
		return nil, fmt.Errorf("%s: %s: %s", pod.Name, reply.Status, answer)
	}
	return answer, err
}
