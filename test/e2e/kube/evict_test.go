package kube

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// evictWithCachingDNS evicts the members in turn, each as soon as the disruption
// budget admits it. One round evicts all three.
func (s *suite) evictWithCachingDNS(t *testing.T) {
	servers := s.cacheDNS(t)
	w := s.startWriter(t, "while-evicting", "", "--attempts=2", "--timeout=2s")
	members := s.members(t)
	w.mark(t, "asked")
	evictions, stale, began := 3*tier.Size(1, 10), 0, time.Now()
	var last *corev1.Pod
	for i := range evictions {
		pod := s.pod(t, testNamespace, fmt.Sprintf("%s-%d", sampleCluster, i%3))
		s.await(t, "the budget to admit the eviction of "+pod.Name, settleTimeout, func(ctx context.Context) (bool, any) {
			eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Namespace: testNamespace, Name: pod.Name}}
			request := s.clientset.CoreV1().RESTClient().Post().Namespace(testNamespace).Resource("pods").Name(pod.Name)
			err := request.SubResource("eviction").Body(eviction).MaxRetries(0).Do(ctx).Error() // a retry would wait 10 s
			return err == nil, err
		})
		dnsIsStale(t, servers, pod) // puts the old address into every cache
		if last != nil {
			moved := s.pod(t, testNamespace, last.Name)
			_, err := s.clientset.CoreV1().Pods(testNamespace).ProxyGet("https", moved.Name, "8402", "quorumz", nil).
				DoRaw(t.Context())
			if err != nil || moved.UID == last.UID {
				t.Errorf("eviction %d was admitted before %s had rejoined the quorum: %v", i+1, moved.Name, err)
			}
			if dnsIsStale(t, servers, moved) {
				stale++
			}
		}
		last = pod
	}
	s.awaitOtherPod(t, last.Name, last.UID)
	s.awaitSize(t, 3)
	s.recordReadyTime(fmt.Sprintf("%d evictions, DNS caching for 30 s", evictions), began)
	s.recordMeasurement("  members that rejoined while DNS was stale", stale)
	if stale == 0 && tier.Full() { // in a single round, the records may expire by chance
		t.Error("no member rejoined before DNS knew its new address")
	}
	w.mark(t, "recovered")
	w.awaitWrites(t, enoughWrites)
	s.expectNoFailedWrite(t, "evictions", w.stop(t))
	s.checkMembers(t, members)
}

// cacheDNS gives CoreDNS the `ttl 30` and `cache 30` of a usual cluster for the rest
// of the row. It checks both on each server, and returns the servers' addresses.
func (s *suite) cacheDNS(t *testing.T) (servers []string) {
	t.Helper()
	before := s.dns(t, "get", "configmap", "coredns", "--output", `jsonpath={.data.Corefile}`)
	s.setCorefile(t,
		strings.NewReplacer("ttl 1\n", "ttl 30\n", "  loadbalance\n", "  loadbalance\n  cache 30\n").Replace(before))
	t.Cleanup(func() { s.setCorefile(t, before) })
	var pods corev1.PodList
	if err := s.client.List(t.Context(), &pods, client.InNamespace("kube-system"),
		client.MatchingLabels{"k8s-app": "kube-dns"}); err != nil {
		t.Fatal(err)
	}
	for _, pod := range pods.Items {
		if !podReady(&pod) {
			continue
		}
		servers = append(servers, pod.Status.PodIP)
		// Only a cache counts the TTL down.
		s.await(t, pod.Name+" to count a TTL down from 30", settleTimeout, func(context.Context) (bool, any) {
			_, ttl := lookUpA(t, pod.Status.PodIP, "kubernetes.default")
			return ttl >= 25 && ttl < 30, ttl
		})
	}
	if len(servers) == 0 {
		t.Fatal("no DNS server is ready")
	}
	return servers
}

// dnsIsStale reports whether no server returns the pod's current address.
func dnsIsStale(t *testing.T, servers []string, pod *corev1.Pod) bool {
	t.Helper()
	var answers []string
	for _, server := range servers {
		ip, _ := lookUpA(t, server, pod.Name+"."+pod.Spec.Subdomain+"."+pod.Namespace)
		answers = append(answers, ip)
	}
	return !slices.Contains(answers, pod.Status.PodIP)
}

// lookUpA asks one server for a name under svc.cluster.local. It returns zero values
// if the name has no address.
func lookUpA(t *testing.T, server, name string) (ip string, ttl uint32) {
	t.Helper()
	check := func(err error) {
		if err != nil {
			t.Fatalf("look up %s at %s: %v", name, server, err)
		}
	}
	message := dnsmessage.Message{Questions: []dnsmessage.Question{{
		Name: dnsmessage.MustNewName(name + ".svc.cluster.local."), Type: dnsmessage.TypeA, Class: dnsmessage.ClassINET,
	}}}
	query, err := message.Pack()
	check(err)
	conn, err := new(net.Dialer).DialContext(t.Context(), "udp", net.JoinHostPort(server, "53"))
	check(err)
	defer func() { _ = conn.Close() }()
	check(conn.SetDeadline(time.Now().Add(settleTimeout)))
	_, err = conn.Write(query)
	check(err)
	reply := make([]byte, 512)
	n, err := conn.Read(reply)
	check(err)
	check(message.Unpack(reply[:n]))
	for _, answer := range message.Answers {
		if a, ok := answer.Body.(*dnsmessage.AResource); ok {
			return net.IP(a.A[:]).String(), answer.Header.TTL
		}
	}
	return "", 0
}
