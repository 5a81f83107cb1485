package kube

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	discoveryv1 "k8s.io/api/discovery/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// partitionRows separate nodes from each other, but not from the API server. Kubernetes notices nothing.
var partitionRows = []row{
	{
		name: "drain a node during a partition", tier: tier.Long, needs: aCluster | aWriter | nodeControl,
		run: (*suite).drainDuringPartition,
	},
	{
		name: "take a cut-off member out of the Service", tier: tier.Long, needs: aCluster | nodeControl,
		run: (*suite).excludeCutOffMembers,
	},
	{
		name: "forward reads around a partition", tier: tier.Long, needs: anOperator | nodeControl,
		run: (*suite).forwardAroundPartition,
	},
}

// partition separates one member's node from the others' nodes, until heal is called or the row ends.
func (s *suite) partition(t *testing.T, lost placement, others ...placement) (heal func()) {
	t.Helper()
	for _, other := range others {
		s.kubeOnCleanup(t, "join", lost.number(), other.number())
		s.run(t, "kube", "part", lost.number(), other.number())
	}
	return func() {
		for _, other := range others {
			s.run(t, "kube", "join", lost.number(), other.number())
		}
	}
}

// awaitEndpoints waits until exactly these members are ready endpoints of the client Service.
func (s *suite) awaitEndpoints(t *testing.T, namespace string, members ...placement) {
	t.Helper()
	var want []string
	for _, member := range members {
		want = append(want, member.pod)
	}
	slices.Sort(want)
	ofService := client.MatchingLabels{discoveryv1.LabelServiceName: sampleCluster}
	s.await(t, "the Service to have "+strings.Join(want, ", "), fixtureTimeout, func(ctx context.Context) (bool, any) {
		var list discoveryv1.EndpointSliceList
		if err := s.client.List(ctx, &list, client.InNamespace(namespace), ofService); err != nil {
			return false, err
		}
		var got []string
		for _, slice := range list.Items {
			for _, endpoint := range slice.Endpoints {
				if ptr.Deref(endpoint.Conditions.Ready, true) {
					got = append(got, endpoint.TargetRef.Name)
				}
			}
		}
		slices.Sort(got)
		return slices.Equal(got, want), got
	})
}

// awaitExclusion waits until the operator has marked a pod as silent while the pod is Ready. The Service's endpoints
// alone don't show that, because a member also fails its readiness probe for some seconds after an earlier partition.
func (s *suite) awaitExclusion(t *testing.T, name string) {
	t.Helper()
	s.await(t, "the operator to exclude "+name, fixtureTimeout, func(context.Context) (bool, any) {
		pod := s.pod(t, testNamespace, name)
		isMarked := pod.Annotations[v1.AnnotationSilentSince] != ""
		return isMarked && podReady(pod), []any{pod.Annotations, pod.Status.Conditions}
	})
}

// awaitEvictable waits until the PDB admits, or refuses, a dry run of a pod's eviction.
func (s *suite) awaitEvictable(t *testing.T, pod string, want bool) {
	t.Helper()
	eviction := &policyv1.Eviction{
		ObjectMeta:    metav1.ObjectMeta{Namespace: testNamespace, Name: pod},
		DeleteOptions: &metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}},
	}
	s.await(t, "the PDB's decision on "+pod, settleTimeout, func(ctx context.Context) (bool, any) {
		request := s.clientset.CoreV1().RESTClient().Post().Namespace(testNamespace).Resource("pods").Name(pod)
		err := request.SubResource("eviction").Body(eviction).MaxRetries(0).Do(ctx).Error()
		if want {
			return err == nil, err
		}
		return apierrors.IsTooManyRequests(err), err
	})
}

// drainDuringPartition drains a healthy follower's node while the other follower is cut off, but Ready.
func (s *suite) drainDuringPartition(t *testing.T) {
	leader, followers := s.placements(t)
	lost, drained := followers[0], followers[1]
	s.moveOperatorFrom(t, lost.node)
	tr := s.startFaultRun(t, "while-draining", leader.node)
	before := s.pod(t, testNamespace, drained.pod)
	s.awaitEvictable(t, drained.pod, true)

	var heal func()
	tr.inject(t, func() { heal = s.partition(t, lost, leader, drained) })
	s.awaitEvictable(t, drained.pod, false)
	s.recordMeasurement("partition -> the PDB refuses evictions", time.Since(tr.since))

	t.Cleanup(func() { _, _ = s.try(context.WithoutCancel(t.Context()), "", "kubectl", "uncordon", drained.node) })
	_, err := s.try(t.Context(), "", "kubectl", "drain", drained.node, "--pod-selector="+v1.LabelCluster, "--timeout=20s")
	if err == nil || !strings.Contains(err.Error(), "disruption budget") {
		t.Errorf("drain %s: got %v, want a refusal by the disruption budget", drained.node, err)
	}
	if now := s.pod(t, testNamespace, drained.pod); now.UID != before.UID || now.DeletionTimestamp != nil {
		t.Errorf("%s was evicted, want it to stay for the quorum", drained.pod)
	}
	if !podReady(s.pod(t, testNamespace, lost.pod)) {
		t.Errorf("%s is unready, want it Ready: any PDB would refuse this drain", lost.pod)
	}
	s.awaitEvictable(t, lost.pod, true)
	tr.awaitWrites(t, enoughWrites)

	tr.repair(t, heal)
	s.awaitEvictable(t, drained.pod, true)
	tr.awaitRecovery(t, 3)
}

// excludeCutOffMembers cuts off a follower, and then the leader. The operator can't reach them either.
func (s *suite) excludeCutOffMembers(t *testing.T) {
	leader, followers := s.placements(t)
	s.excludeAndRestore(t, "follower", followers[0], leader, followers[1])
	leader, followers = s.placements(t)
	s.excludeAndRestore(t, "leader", leader, followers...)
}

func (s *suite) excludeAndRestore(t *testing.T, role string, lost placement, others ...placement) {
	s.moveOperatorFrom(t, lost.node)
	before := s.pod(t, testNamespace, lost.pod)
	heal := s.partition(t, lost, others...)
	began := time.Now()
	s.awaitExclusion(t, lost.pod)
	s.awaitEndpoints(t, testNamespace, others...)
	s.recordMeasurement(role+" cut off -> out of the Service", time.Since(began))
	sample := &fixture{suite: s, t: t, namespace: testNamespace}
	sample.awaitReason(v1.ConditionMembersReady, v1.ReasonMemberStale, lost.pod)

	heal()
	began = time.Now()
	s.awaitEndpoints(t, testNamespace, append(others, lost)...)
	s.recordMeasurement("  healed -> back in the Service", time.Since(began))
	s.awaitSize(t, 3)
	if got := s.pod(t, testNamespace, lost.pod).UID; got != before.UID {
		t.Errorf("%s has the UID %s, want the same pod %s", lost.pod, got, before.UID)
	}
}

// forwardAroundPartition cuts a follower of the production sample off from the leader only. The sample
// has peer TLS, enforced access and a NetworkPolicy, which this row enforces.
func (s *suite) forwardAroundPartition(t *testing.T) {
	shop := s.newFixture(t, "forward")
	shop.create(shop.sample("claimName: unused"))
	status := shop.connect()
	shop.grant()
	shop.enforceNetworkPolicies()
	shop.expectPeerPortsBlocked()
	token := strings.TrimSpace(shop.ctl("create", "token", "checkout", "--audience=cfg."+shop.namespace+".svc"))

	var members []placement
	for _, member := range status.Members {
		members = append(members, placement{member.Name, s.pod(t, shop.namespace, member.Name).Spec.NodeName})
	}
	leader := slices.IndexFunc(members, func(member placement) bool { return member.pod == status.Leader })
	lost, peer := (leader+1)%3, (leader+2)%3
	heal := s.partition(t, members[lost], members[leader])
	shop.expect(leader, shop.adminToken, "PUT /v1/kv/pay/db/url", `"postgres://new"`, "20")
	shop.expect(leader, shop.adminToken, "PUT /v1/kv/pay/other", `"private"`, "20")
	shop.awaitReason(v1.ConditionMembersReady, v1.ReasonMemberStale, members[lost].pod)
	s.awaitEndpoints(t, shop.namespace, members[leader], members[peer])
	time.Sleep(time.Second) // The cut-off pod may have another label now, which the enforcer must see.
	shop.expectPeerPortsBlocked()

	for _, path := range []string{"/v1/kv/pay/db/url", "/v1/render/pay?prefix=db/"} {
		shop.expectForwarded(lost, token, path, members[peer].pod, "postgres://new")
	}
	shop.expect(lost, token, "GET /v1/kv/pay/other", "", "403")
	shop.expect(lost, "", "GET /v1/kv/pay/db/url", "", "401")
	// The cut-off member still has the old rule, so only its peer can refuse this read.
	shop.expect(leader, shop.adminToken, "PUT /v1/access/pay", `{"sensitive": ["db/password"], "rules": []}`, "20")
	shop.expect(lost, token, "GET /v1/kv/pay/db/url", "", "403")

	heal()
	s.awaitEndpoints(t, shop.namespace, members...)
	shop.awaitReason(v1.ConditionReady, v1.ReasonAllGood, "")
}

// expectForwarded reads a path from a member, and checks which peer served it and a part of the body.
func (p *fixture) expectForwarded(member int, token, path, wantPeer, wantPart string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.t.Context(), settleTimeout)
	defer cancel()
	response, err := roundTrip(ctx, p.members[member], p.ca, token, "GET "+path, "")
	p.must(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	p.must(err)
	peer := response.Header.Get("Conclave-Served-By")
	if response.StatusCode != http.StatusOK || peer != wantPeer || !strings.Contains(string(body), wantPart) {
		p.t.Errorf("GET %s: got %d %s from %q, want 200 %s from %q",
			path, response.StatusCode, body, peer, wantPart, wantPeer)
	}
}
