package raftcluster

import (
	"testing"

	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestNetworkPolicyFollowsTheResource(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	c := e.create(t, e.namespace(t), v1.RaftClusterSpec{NetworkPolicy: v1.NetworkPolicySpec{
		ClientFrom: []v1.NetworkPeer{
			{NamespaceSelector: &metav1.LabelSelector{}},
			{IPBlock: &v1.IPBlock{CIDR: "2001:db8::/32", Except: []string{"2001:db8:1::/48"}}},
		},
	}})
	policy := awaitObject(c, &networkingv1.NetworkPolicy{}, "cfg", nil)
	if peers := policy.Spec.Ingress[2].From; len(peers) != 3 || peers[1].NamespaceSelector == nil ||
		peers[2].IPBlock.Except[0] != "2001:db8:1::/48" {
		t.Errorf("clients are let in from %+v", peers)
	}
	cluster := c.resource()
	before := cluster.DeepCopy()
	cluster.Spec.NetworkPolicy.Mode = v1.NetworkPolicyDisabled
	c.must(e.admin.Patch(t.Context(), cluster, client.MergeFrom(before)))
	eventually(t, func() string {
		if err := c.get(policy, "cfg"); !apierrors.IsNotFound(err) {
			return "the NetworkPolicy is still there"
		}
		return ""
	})
}
