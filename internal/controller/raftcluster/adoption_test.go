package raftcluster

import (
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestAdoptionKeepsTheCAAndTokensOnAnAPIServer(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	c := e.ready(t)
	before := c.resource()
	objects := append(ownedObjects(before), named(&corev1.ConfigMap{}, before, "cfg-ca"))
	for _, name := range []string{"cfg-admin", "cfg-operator", "cfg-ca-key", "cfg-tls", "cfg-issuer"} {
		objects = append(objects, named(&corev1.Secret{}, before, name))
	}
	c.must(e.admin.Delete(t.Context(), before))
	for _, object := range objects {
		c.must(e.admin.Patch(t.Context(), object,
			client.RawPatch("application/merge-patch+json", []byte(`{"metadata":{"ownerReferences":null}}`))))
	}
	c = e.create(t, c.namespace, v1.RaftClusterSpec{})
	c.awaitEvent("Adopted")
	c.awaitCondition(v1.ConditionReconciling, metav1.ConditionFalse, v1.ReasonSettled)
	after := c.resource()
	if after.Status.ClusterID != before.Status.ClusterID {
		t.Errorf("cluster %s became %s", before.Status.ClusterID, after.Status.ClusterID)
	}
	for _, old := range objects {
		now := old.DeepCopyObject().(client.Object)
		c.must(c.get(now, old.GetName()))
		if !metav1.IsControlledBy(now, after) || now.GetGeneration() != old.GetGeneration() ||
			!reflect.DeepEqual(plan.Content(now)["data"], plan.Content(old)["data"]) {
			t.Errorf("%s was not adopted unchanged", plan.Describe(old))
		}
	}
}
