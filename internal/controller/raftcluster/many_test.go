package raftcluster

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

var (
	manyClusters = tier.Size(20, 1000)                      // RaftClusters of three members that one operator runs
	manyTimeout  = tier.Size(3*time.Minute, 10*time.Minute) // how long to wait for all of them
	// passes over each idle RaftCluster in which no write may happen
	restPasses = tier.Size(1, 3)
)

// memoryBoundMiB is what an operator of up to 1,000 RaftClusters may hold.
const memoryBoundMiB = 200

// ServeHTTP answers for the members by their host names.
func (f *fakeMembers) ServeHTTP(reply http.ResponseWriter, request *http.Request) {
	if request.URL.Path == admin.ContactsPath {
		f.serveContacts(reply, request)
		return
	}
	status, err := f.Status(request.Context(), "https://"+request.Host, Access{})
	if err != nil {
		http.Error(reply, err.Error(), http.StatusServiceUnavailable)
		return
	}
	reply.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(reply).Encode(status)
}

// ownAPIServer starts an API server for one test, and members that answer over
// HTTP. No operator runs as yet.
func ownAPIServer(t *testing.T) *environment {
	t.Helper()
	if os.Getenv(assetsVariable) == "" {
		tier.Missing(t, "needs a real API server: make ci installs one and sets %s", assetsVariable)
	}
	e := &environment{}
	t.Cleanup(func() {
		if err := e.stop(); err != nil {
			t.Errorf("stop the API server: %v", err)
		}
	})
	if err := e.startAPIServer(); err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("tcp", net.JoinHostPort(membersAddress.String(), "8402"))
	if err != nil {
		t.Fatal(err)
	}
	members := &httptest.Server{Listener: listener, Config: &http.Server{Handler: e.members}, TLS: &tls.Config{
		MinVersion: tls.VersionTLS13, GetCertificate: e.certificate,
	}}
	members.StartTLS()
	t.Cleanup(members.Close)
	return e
}

// certificate is that of the member whose name a client calls, as its cluster's Secret
// has it.
func (e *environment) certificate(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
	pod, rest, _ := strings.Cut(hello.ServerName, ".")
	_, rest, _ = strings.Cut(rest, ".")
	namespace, _, _ := strings.Cut(rest, ".")
	if known, ok := e.certificates.Load(hello.ServerName); ok {
		return known.(*tls.Certificate), nil
	}
	var secret corev1.Secret
	key := client.ObjectKey{Namespace: namespace, Name: pod[:strings.LastIndexByte(pod, '-')] + "-tls"}
	if err := e.admin.Get(hello.Context(), key, &secret); err != nil {
		return nil, err
	}
	certificate, err := tls.X509KeyPair(secret.Data[pod+".crt"], secret.Data[pod+".key"])
	if err != nil {
		return nil, err
	}
	e.certificates.Store(hello.ServerName, &certificate)
	return &certificate, nil
}

// await waits until check returns "".
func await(t *testing.T, within time.Duration, check func() string) time.Duration {
	t.Helper()
	began := time.Now()
	harness.AwaitWithin(t, "the expected state", within, func() error {
		if problem := check(); problem != "" {
			return errors.New(problem)
		}
		return nil
	})
	return time.Since(began)
}

// populate makes n RaftClusters, and all that isn't the operator's work.
func (e *environment) populate(t *testing.T, namespace string, n int) {
	t.Helper()
	// A worker that fails ends, so no send may wait for one.
	names := make(chan string, n)
	for i := range n {
		names <- fmt.Sprintf("m-%d", i) // short, since fake member IDs are made of names
	}
	close(names)
	var workers sync.WaitGroup
	for range 8 {
		workers.Go(func() {
			for name := range names {
				e.create(t, namespace, v1.RaftClusterSpec{}, name).start()
			}
		})
	}
	workers.Wait()
	if t.Failed() {
		t.FailNow()
	}
}

// settled tells how many RaftClusters aren't ready and at rest.
func (e *environment) settled(t *testing.T, namespace string, n int) string {
	t.Helper()
	var list v1.RaftClusterList
	if err := e.admin.List(t.Context(), &list, client.InNamespace(namespace)); err != nil {
		return err.Error()
	}
	good := 0
	for i := range list.Items {
		conditions := list.Items[i].Status.Conditions
		if meta.IsStatusConditionTrue(conditions, v1.ConditionReady) &&
			meta.IsStatusConditionFalse(conditions, v1.ConditionReconciling) {
			good++
		}
	}
	if good < n {
		return fmt.Sprintf("%d of %d RaftClusters are ready", good, n)
	}
	return ""
}

// awaitReconciles waits until the operator has made so many passes more.
func (p *process) awaitReconciles(t *testing.T, passes int) time.Duration {
	t.Helper()
	before := p.passes(t)
	return await(t, manyTimeout, func() string {
		if now := p.passes(t); now < before+float64(passes) {
			return fmt.Sprintf("%v of %d passes", now-before, passes)
		}
		return ""
	})
}

// TestManyClustersCostAnOperatorLittle prints what it has measured; in the release
// tier those are the figures of docs/contribute/testing.md.
func TestManyClustersCostAnOperatorLittle(t *testing.T) {
	tier.Long(t)
	e := ownAPIServer(t)
	n := manyClusters
	namespace := e.namespace(t)
	operator := e.startProcess(t, "")
	began := time.Now()
	e.populate(t, namespace, n)
	await(t, manyTimeout, func() string { return e.settled(t, namespace, n) })
	t.Logf("EVIDENCE %d RaftClusters: all ready after %v, 99 of 100 passes within %v, peak of resident memory %d MiB",
		n, time.Since(began).Round(time.Second), operator.slowest(t), operator.residentPeak(t))
	e.checkIdleCost(t, "the operator that made them", operator, n)

	operator.kill()
	next := e.startProcess(t, "")
	took := await(t, manyTimeout, func() string {
		if passes := next.passes(t); passes < float64(n) {
			return fmt.Sprintf("a new operator has made %v passes over %d RaftClusters", passes, n)
		}
		return ""
	})
	t.Logf("EVIDENCE a new operator has looked at all %d after %v, 99 of 100 passes within %v",
		n, took.Round(10*time.Millisecond), next.slowest(t))
	e.checkIdleCost(t, "a new operator", next, n)
	if writes := next.writes(t); writes > 0 {
		t.Errorf("a new operator has made %v writes to clusters at rest", writes)
	}
}

// checkIdleCost lets an operator reconcile idle clusters, and checks its writes and memory.
func (e *environment) checkIdleCost(t *testing.T, who string, operator *process, n int) {
	t.Helper()
	operator.awaitReconciles(t, n) // late events are over
	writes := operator.writes(t)
	took := operator.awaitReconciles(t, restPasses*n)
	if after := operator.writes(t); after != writes {
		t.Errorf("%s has made %v writes in %d passes over clusters at rest", who, after-writes, restPasses*n)
	}
	if refused := operator.refused(t); refused > 0 {
		t.Errorf("%s was refused %v requests for lack of rights", who, refused)
	}
	ready := operator.sum(t, "conclave_raftcluster_condition", func(labels map[string]string) bool {
		return labels["condition"] == v1.ConditionReady
	})
	if ready != float64(n) {
		t.Errorf("by the metrics of %s %v of %d RaftClusters are Ready", who, ready, n)
	}
	heap := operator.sum(t, "go_memstats_heap_inuse_bytes", nil) / (1 << 20)
	resident := operator.sum(t, "process_resident_memory_bytes", nil) / (1 << 20)
	t.Logf("EVIDENCE %s, at rest: %d passes in %v without a write, heap in use %.0f MiB, resident memory %.0f MiB, peak %d MiB, processor time %.0f s",
		who, restPasses*n, took.Round(time.Second), heap, resident, operator.residentPeak(t),
		operator.sum(t, "process_cpu_seconds_total", nil))
	if peak := operator.residentPeak(t); peak > memoryBoundMiB {
		t.Errorf("%s has had %d MiB of memory, more than %d", who, peak, memoryBoundMiB)
	}
}

// TestStandbyReplacesKilledOperator ends the operator that has the lease
// without giving it a chance to return it, by the rules of the chart.
func TestStandbyReplacesKilledOperator(t *testing.T) {
	tier.Long(t)
	e := ownAPIServer(t)
	namespace := e.namespace(t)
	rules, err := rulesOf("lease-rules.yaml")
	if err != nil {
		t.Fatal(err)
	}
	roleMeta := metav1.ObjectMeta{Name: "lease", Namespace: namespace}
	for _, object := range []client.Object{
		&rbacv1.Role{ObjectMeta: roleMeta, Rules: rules},
		&rbacv1.RoleBinding{
			ObjectMeta: roleMeta,
			RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: "lease"},
			Subjects:   []rbacv1.Subject{{Kind: "ServiceAccount", Name: operatorAccount, Namespace: "default"}},
		},
	} {
		if err := e.admin.Create(t.Context(), object); err != nil {
			t.Fatal(err)
		}
	}
	first := e.startProcess(t, namespace)
	e.populate(t, namespace, 1)
	await(t, manyTimeout, func() string { return e.settled(t, namespace, 1) })
	second := e.startProcess(t, namespace)
	await(t, manyTimeout, func() string {
		if second.families(t) == nil {
			return "the second operator hasn't started"
		}
		return ""
	})
	first.awaitReconciles(t, 2)
	if passes := second.passes(t); passes > 0 {
		t.Fatalf("without the lease the second operator has made %v passes", passes)
	}
	first.kill()
	took := await(t, manyTimeout, func() string {
		if second.passes(t) == 0 {
			return "the second operator does nothing"
		}
		return ""
	})
	t.Logf("EVIDENCE the other operator acts %v after the one with the lease was killed", took.Round(100*time.Millisecond))
	if refused := second.refused(t); refused > 0 {
		t.Errorf("%v requests were refused for lack of rights", refused)
	}
}
