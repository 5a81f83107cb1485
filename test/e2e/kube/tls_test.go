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

// readAgain is what a node logs when it has read new certificates.
const readAgain = "reloaded the certificate"

// renewCertificates asks for new certificates, as anyone may, while a writer goes on
// over TLS that may send each request twice. All members read them while they run.
func (s *story) renewCertificates(t *testing.T) {
	s.checkEncrypted(t)
	w := s.startWitness(t, "while-renewing", "", "--attempts=2")
	before, err := s.pods(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	told := make(map[string]int)
	for _, pod := range before {
		told[pod.Name] = strings.Count(s.kubectl(t, "logs", pod.Name), readAgain)
	}
	w.mark(t, "asked")
	began := time.Now()
	s.kubectl(t, "patch", "raftcluster", sampleCluster, "--type", "merge", "--patch",
		fmt.Sprintf(`{"spec":{"tls":{"certificatesRenewedTime":%q}}}`, began.UTC().Format(time.RFC3339)))
	s.awaitCondition(t, sampleCluster, v1.ConditionTLSReady, metav1.ConditionTrue)
	for _, pod := range before {
		// A kubelet looks at a pod that has changed at once, at others within a minute or two.
		s.kubectl(t, "annotate", "pod", pod.Name, "--overwrite", "test/renewed="+began.UTC().Format("150405"))
		s.await(t, pod.Name+" to read its new certificate", 2*settleTimeout, func(ctx context.Context) (bool, any) {
			logs, err := s.try(ctx, "", "kubectl", "--namespace", storyNamespace, "logs", pod.Name)
			return strings.Count(logs, readAgain) > told[pod.Name], err
		})
	}
	s.settled("renewal asked for -> all members use new certificates", began)
	w.awaitWrites(t, enoughWrites)
	s.inPod(t, "after-renewal", "list", witnessNamespace, "--prefix", "while-renewing/shared/")
	for _, pod := range before {
		if now := s.pod(t, storyNamespace, pod.Name); now.UID != pod.UID || now.Status.ContainerStatuses[0].RestartCount != pod.Status.ContainerStatuses[0].RestartCount {
			t.Errorf("%s was restarted", pod.Name)
		}
	}
	s.wantNoneFailed(t, "renewal", w.stop(t))
}

// checkEncrypted sees to it that no port but that of HTTP answers without TLS, and that
// people use the command line in a pod as without.
func (s *story) checkEncrypted(t *testing.T) {
	t.Helper()
	member := sampleCluster + "-0"
	for _, plain := range [][]string{
		{"status", "--endpoint", "http://localhost:8443"},
		{"members", "list", "--ops", "http://localhost:8402"},
	} {
		if _, err := s.askMember(t.Context(), member, plain...); err == nil || !strings.Contains(err.Error(), "https://") {
			t.Errorf("%v: %v", plain, err)
		}
	}
	for _, usual := range [][]string{
		{"status"},
		{"members", "list", "--token-file", "/etc/conclave/admin/token"},
		{"members", "list"},
	} {
		if output, err := s.askMember(t.Context(), member, usual...); err != nil || !strings.Contains(output, member) {
			t.Errorf("%v: %s, %v", usual, output, err)
		}
	}
}
