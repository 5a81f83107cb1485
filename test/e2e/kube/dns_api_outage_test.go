package kube

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/e2e/history"
)

// secondCluster names a temporary cluster, whose volumes are deleted with it.
const secondCluster = "late"

// outage is the shortest time for which a test stops the API server or DNS.
const outage = 20 * time.Second

// dns runs kubectl in the namespace of CoreDNS.
func (s *suite) dns(t *testing.T, args ...string) string {
	t.Helper()
	return s.run(t, "kubectl", append([]string{"--namespace", "kube-system"}, args...)...)
}

// createSecondCluster applies the second cluster, of three members.
func (s *suite) createSecondCluster(t *testing.T) {
	t.Helper()
	if err := s.apply(t,
		raftCluster(secondCluster, "replicas: 3, storage: {retention: {whenDeleted: Delete}}")); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_, _ = s.try(context.WithoutCancel(t.Context()), "", "kubectl", "--namespace", testNamespace,
			"delete", "raftcluster", secondCluster, "--ignore-not-found")
	})
}

// deleteSecondCluster removes the second cluster.
func (s *suite) deleteSecondCluster(t *testing.T) {
	t.Helper()
	s.eraseCluster(t, secondCluster)
}

// startWithoutDNS forms a cluster while no name resolves.
func (s *suite) startWithoutDNS(t *testing.T) {
	tr := s.startFaultRun(t, "while-without-dns", "")
	t.Cleanup(func() {
		_, _ = s.try(context.WithoutCancel(t.Context()), "", "kubectl", "--namespace", "kube-system",
			"scale", "deployment/coredns", "--replicas=2")
	})
	tr.inject(t, func() { s.dns(t, "scale", "deployment/coredns", "--replicas=0") })
	s.dns(t, "wait", "--for=delete", "pod", "--selector", "k8s-app=kube-dns", "--timeout=60s")
	s.createSecondCluster(t)
	s.await(t, "three pods to run", settleTimeout, func(ctx context.Context) (bool, any) {
		pods, err := s.pods(ctx, secondCluster)
		running := 0
		for _, pod := range pods {
			if pod.Status.Phase == corev1.PodRunning {
				running++
			}
		}
		return running == 3, fmt.Sprint(running, " of ", len(pods), " pods, ", err)
	})
	time.Sleep(outage)
	tr.awaitWrites(t, enoughWrites)
	tr.repair(t, func() { s.dns(t, "scale", "deployment/coredns", "--replicas=2") })
	s.awaitCondition(t, secondCluster, v1.ConditionReady, metav1.ConditionTrue)
	late := time.Since(tr.since)
	pods, err := s.pods(t.Context(), secondCluster)
	if err != nil {
		t.Fatal(err)
	}
	for _, pod := range pods {
		if n := pod.Status.ContainerStatuses[0].RestartCount; n != 0 {
			t.Errorf("%s was restarted %d times", pod.Name, n)
		}
	}
	s.deleteSecondCluster(t)
	tr.awaitRecovery(t, 3)
	s.current.ready = late // The table shows the time of the new cluster, not of the sample cluster.
	s.recordMeasurement("DNS back -> a cluster that waited for it is Ready", late)
}

// formWithCachingDNS forms a cluster while DNS caches all responses, including NXDOMAIN, for 30 seconds. Most
// clusters have that setting.
func (s *suite) formWithCachingDNS(t *testing.T) {
	s.cacheDNS(t)
	began := time.Now()
	s.createSecondCluster(t)
	s.awaitCondition(t, secondCluster, v1.ConditionAvailable, metav1.ConditionTrue)
	s.current.ready = time.Since(began)
	s.recordMeasurement("apply -> Available, DNS caching for 30 s", s.current.ready)
	s.awaitCondition(t, secondCluster, v1.ConditionReady, metav1.ConditionTrue)
	s.recordMeasurement("apply -> Ready, DNS caching for 30 s", time.Since(began))
	for _, pod := range s.memberPods(t, secondCluster) {
		if n := pod.Status.ContainerStatuses[0].RestartCount; n != 0 {
			t.Errorf("%s was restarted %d times", pod.Name, n)
		}
	}
	s.deleteSecondCluster(t)
}

// setCorefile replaces the configuration of CoreDNS, restarts it and waits until it is ready.
func (s *suite) setCorefile(t *testing.T, text string) {
	t.Helper()
	ctx := context.WithoutCancel(t.Context()) // Cleanups call this too.
	patch, err := json.Marshal(map[string]any{"data": map[string]string{"Corefile": text}})
	if err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{
		{"patch", "configmap", "coredns", "--type=merge", "--patch", string(patch)},
		{"rollout", "restart", "deployment/coredns"},
		{"rollout", "status", "deployment/coredns", "--timeout=60s"},
	} {
		if _, err := s.try(ctx, "", "kubectl", append([]string{"--namespace", "kube-system"}, args...)...); err != nil {
			t.Error(err)
		}
	}
}

// stopAPIServer stops the API server when the operator has begun to add members. It then kills the leader, which
// the kubelet restarts by itself.
func (s *suite) stopAPIServer(t *testing.T) {
	leader, _ := s.placements(t)
	tr := s.startFaultRun(t, "while-without-api", "")
	address := net.JoinHostPort(s.pod(t, testNamespace, tr.name).Status.PodIP, "8080")
	victim := s.pod(t, testNamespace, leader.pod)
	s.kubectl(t, "scale", "raftcluster", sampleCluster, "--replicas", "5")
	s.awaitOperation(t)
	s.kubeOnCleanup(t, "start-api")
	tr.inject(t, func() { s.run(t, "kube", "stop-api") })
	s.killMember(t, victim)
	time.Sleep(outage)
	before := countAt(t, address)
	s.await(t, "writes without the API server", settleTimeout, func(context.Context) (bool, any) {
		now := countAt(t, address)
		return now >= before+enoughWrites, fmt.Sprintf("%d, then %d writes", before, now)
	})
	tr.since = time.Now() // tr.repair can't be used, because it needs the API server.
	s.run(t, "kube", "start-api")
	tr.awaitSize(t, 5)
	ready := time.Since(tr.since)
	s.kubectl(t, "scale", "raftcluster", sampleCluster, "--replicas", "3")
	tr.awaitRecovery(t, 3)
	s.current.ready = ready
}

// countAt returns a writer pod's count of acknowledged writes, without using the API server.
func countAt(t *testing.T, address string) int {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/count", nil)
	if err != nil {
		t.Fatal(err)
	}
	transport := &http.Transport{DisableKeepAlives: true}
	reply, err := transport.RoundTrip(request)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = reply.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(reply.Body, 1<<10))
	var count history.Count
	if err == nil {
		err = json.Unmarshal(body, &count)
	}
	if err != nil {
		t.Fatal(err)
	}
	return count.Acknowledged
}
