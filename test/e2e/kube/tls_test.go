package kube

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// reloadMessage is the message that a node logs when it has loaded new certificates.
const reloadMessage = "reloaded the certificate"

// renewCertificates requests new certificates while a writer runs over TLS. The writer may send each request
// twice. All members must load the certificates without a restart.
func (s *suite) renewCertificates(t *testing.T) {
	s.checkEncrypted(t)
	w := s.startWriter(t, "while-renewing", "", "--attempts=2")
	before, err := s.pods(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	reloads := make(map[string]int)
	for _, pod := range before {
		reloads[pod.Name] = strings.Count(s.kubectl(t, "logs", pod.Name), reloadMessage)
	}
	w.mark(t, "asked")
	began := time.Now()
	s.kubectl(t, "patch", "raftcluster", sampleCluster, "--type", "merge", "--patch",
		fmt.Sprintf(`{"spec":{"tls":{"certificatesRenewedTime":%q}}}`, began.UTC().Format(time.RFC3339)))
	s.awaitCondition(t, sampleCluster, v1.ConditionTLSReady, metav1.ConditionTrue)
	for _, pod := range before {
		// The kubelet refreshes a changed pod's Secrets at once, and other pods' only within a minute or two.
		s.kubectl(t, "annotate", "pod", pod.Name, "--overwrite", "test/renewed="+began.UTC().Format("150405"))
		s.await(t, pod.Name+" to read its new certificate", 2*settleTimeout, func(ctx context.Context) (bool, any) {
			logs, err := s.try(ctx, "", "kubectl", "--namespace", testNamespace, "logs", pod.Name)
			return strings.Count(logs, reloadMessage) > reloads[pod.Name], err
		})
	}
	s.recordReadyTime("renewal asked for -> all members use new certificates", began)
	w.awaitWrites(t, enoughWrites)
	s.runInPod(t, "after-renewal", "list", writerNamespace, "--prefix", w.keyPrefix+"/shared/")
	for _, pod := range before {
		if now := s.pod(t, testNamespace, pod.Name); now.UID != pod.UID ||
			now.Status.ContainerStatuses[0].RestartCount != pod.Status.ContainerStatuses[0].RestartCount {
			t.Errorf("%s was restarted", pod.Name)
		}
	}
	s.expectNoFailedWrite(t, "renewal", w.stop(t))
}

// checkEncrypted checks that the HTTPS and operations ports refuse plain HTTP, and that conclave works in a
// member's pod without TLS flags.
func (s *suite) checkEncrypted(t *testing.T) {
	t.Helper()
	member := sampleCluster + "-0"
	for _, plain := range [][]string{
		{"status", "--endpoint", "http://localhost:8443"},
		{"members", "list", "--ops", "http://localhost:8402"},
	} {
		if _, err := s.execInMember(t.Context(), member, plain...); err == nil || !strings.Contains(err.Error(), "https://") {
			t.Errorf("%v: %v", plain, err)
		}
	}
	for _, usual := range [][]string{
		{"status"},
		{"members", "list", "--token-file", "/etc/conclave/admin/token"},
		{"members", "list"},
	} {
		if output, err := s.execInMember(t.Context(), member, usual...); err != nil || !strings.Contains(output, member) {
			t.Errorf("%v: %s, %v", usual, output, err)
		}
	}
}
