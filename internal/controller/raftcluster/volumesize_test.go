package raftcluster

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestRefusedExpansionIsLoweredOnAnAPIServer(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	e.growingClass(t, "limited", true)
	c := e.create(t, e.namespace(t), v1.RaftClusterSpec{
		Replicas: 1, Storage: v1.StorageSpec{StorageClassName: ptr.To("limited")},
	})
	c.start()
	c.awaitCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
	c.volumes()
	asksFor := func(size string) *corev1.PersistentVolumeClaim {
		return awaitObject(c, &corev1.PersistentVolumeClaim{}, "data-cfg-0", func(claim *corev1.PersistentVolumeClaim) bool {
			return claim.Spec.Resources.Requests.Storage().String() == size
		})
	}
	c.enlarge("1Pi")
	claim := asksFor("1Pi")
	before := claim.DeepCopy()
	fixture.RefuseResize(claim)
	c.must(e.admin.Status().Patch(t.Context(), claim, client.MergeFrom(before)))
	c.awaitCondition(v1.ConditionVolumesReady, metav1.ConditionFalse, v1.ReasonVolumeExpanding)
	c.enlarge("2Gi")
	asksFor("2Gi")
	c.enlarge("1Gi")
	c.awaitCondition(v1.ConditionVolumesReady, metav1.ConditionTrue, v1.ReasonAllVolumesBound)
}

func TestRefusedFirstSizeIsLoweredOnAnAPIServer(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	c := e.create(t, e.namespace(t), v1.RaftClusterSpec{Storage: v1.StorageSpec{Size: *fixture.Quantity("1Pi")}})
	awaitObject(c, &appsv1.StatefulSet{}, "cfg", nil)
	c.wait()
	c.awaitCondition(v1.ConditionVolumesReady, metav1.ConditionFalse, v1.ReasonVolumePending)
	c.enlarge("1Gi")
	eventually(t, func() string {
		c.wait()
		var claims corev1.PersistentVolumeClaimList
		c.must(e.admin.List(t.Context(), &claims, client.InNamespace(c.namespace)))
		sizes := ""
		for _, claim := range claims.Items {
			sizes += " " + claim.Spec.Resources.Requests.Storage().String()
		}
		if sizes != " 1Gi 1Gi 1Gi" {
			return "the claims ask for" + sizes
		}
		return ""
	})
}
