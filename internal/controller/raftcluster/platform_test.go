package raftcluster

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/yaml"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// kstatus reports "in progress" while observedGeneration is present and differs
// from the generation, or Reconciling is True.
func TestNewClusterIsInProgressUntilReady(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	c := &fakeCluster{t: t, environment: e, namespace: e.namespace(t), name: "cfg"}
	created := fromYAML(t, c.namespace, c.name, "{}")
	c.must(e.admin.Create(t.Context(), created)) // the reply precedes the operator's first pass
	if observed, found, _ := unstructured.NestedInt64(created.Object, "status", "observedGeneration"); !found ||
		observed == created.GetGeneration() {
		t.Errorf("a new resource has the status %v", created.Object["status"])
	}
	c.roll("revision-1")
	c.awaitCondition(v1.ConditionReconciling, metav1.ConditionTrue, v1.ReasonWaitingForLeader)
	c.start()
	c.awaitCondition(v1.ConditionReconciling, metav1.ConditionFalse, v1.ReasonSettled)
	if cluster := c.resource(); cluster.Status.ObservedGeneration != cluster.Generation {
		t.Errorf("a ready cluster has observedGeneration %d", cluster.Status.ObservedGeneration)
	}
}

func TestIDsCanBeLeftToThePlatform(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	for want, ids := range map[string]*v1.PodSecurityContext{
		`[65532,65532,65532,"OnRootMismatch"]`: nil,
		`[null,null,null,"Always"]`:            {},
		`[1000680000,0,2000,"Always"]`: {
			RunAsUser: ptr.To[int64](1000680000), RunAsGroup: ptr.To[int64](0), FSGroup: ptr.To[int64](2000),
		},
	} {
		c := e.create(t, e.namespace(t), v1.RaftClusterSpec{Replicas: 1, Pod: v1.PodSpec{SecurityContext: ids}})
		pod := c.start().Spec.Template.Spec.SecurityContext // the namespace admits only restricted pods
		got, err := json.Marshal([]any{pod.RunAsUser, pod.RunAsGroup, pod.FSGroup, pod.FSGroupChangePolicy})
		c.must(err)
		if string(got) != want {
			t.Errorf("user, group, fsGroup and policy are %s, want %s", got, want)
		}
		c.awaitCondition(v1.ConditionReconciling, metav1.ConditionFalse, v1.ReasonSettled)
	}
}

func TestDocumentedAmbientPolicyOpensTheTunnelToMembers(t *testing.T) {
	page, err := os.ReadFile("../../../docs/operate/platforms.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "## Istio ambient mode")
	_, block, _ := strings.Cut(section, "```yaml\n")
	manifest, _, _ := strings.Cut(block, "```")
	var policy networkingv1.NetworkPolicy
	if err := yaml.UnmarshalStrict([]byte(manifest), &policy); err != nil {
		t.Fatal(err)
	}
	tunnel := slices.ContainsFunc(policy.Spec.Ingress, func(rule networkingv1.NetworkPolicyIngressRule) bool {
		return len(rule.From) == 0 && len(rule.Ports) == 1 && rule.Ports[0].Port.IntVal == 15008
	})
	if !tunnel || policy.Name == "cfg" ||
		!maps.Equal(policy.Spec.PodSelector.MatchLabels, resources.SelectorLabels("cfg")) {
		t.Errorf("the policy is %+v", policy)
	}
}
