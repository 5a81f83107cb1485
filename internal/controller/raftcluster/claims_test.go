package raftcluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// This file tests how a running operator treats PVCs that lack the cluster's label.
func TestClaimWithoutALabelIsFoundByItsNameAndNeverDeleted(t *testing.T) {
	tier.Long(t)
	c, _, g, passes := memoryCluster(t, 3)
	passes(60)
	c.isSettled(g, 3)

	claim, pod := &corev1.PersistentVolumeClaim{}, &corev1.Pod{}
	c.must(c.get(claim, "data-cfg-2"))
	byHand := &corev1.PersistentVolumeClaim{Spec: *claim.Spec.DeepCopy()}
	byHand.Name, byHand.Namespace = claim.Name, claim.Namespace
	c.must(c.admin.Delete(t.Context(), claim))
	c.must(c.get(pod, "cfg-2"))
	c.must(c.admin.Delete(t.Context(), pod))
	c.must(c.get(claim, "data-cfg-2"))
	claim.Finalizers = nil // pvc-protection lets go
	c.must(c.admin.Update(t.Context(), claim))
	c.must(c.admin.Create(t.Context(), byHand))
	before := len(g.done)
	passes(60)
	if got, want := strings.Join(g.done[before:], ", "), "Remove cfg-2, AddLearner cfg-2, Promote cfg-2"; got != want {
		t.Errorf("changes of the membership: %s, want %s", got, want)
	}
	c.isSettled(g, 3)
	c.must(c.get(pod, "cfg-2"))
	running := pod.UID
	passes(60)
	c.must(c.get(pod, "cfg-2"))
	if pod.UID != running {
		t.Error("the pod is deleted again and again")
	}

	c.resize(1)
	passes(60)
	c.must(c.get(claim, "data-cfg-2"))
	if claim.UID != byHand.UID || claim.DeletionTimestamp != nil || claim.Annotations[v1.AnnotationRemovedMember] == "" {
		t.Errorf("the claim that somebody made has become %+v", claim.ObjectMeta)
	}
	if err := c.get(&corev1.PersistentVolumeClaim{}, "data-cfg-1"); err == nil {
		t.Error("the cluster's own claim is still there")
	}
	c.resize(3)
	passes(60)
	if !slices.ContainsFunc(c.resource().Status.Conditions, func(now metav1.Condition) bool {
		return now.Type == v1.ConditionStalled && now.Reason == v1.ReasonVolumeRetained
	}) {
		t.Errorf("with what a removed member left in the way: %+v", c.resource().Status.Conditions)
	}
}

func TestPendingPVCReportsProvisionerWarning(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	class := "nosuch"
	c := e.create(t, e.namespace(t), v1.RaftClusterSpec{Storage: v1.StorageSpec{StorageClassName: &class}})
	set := awaitObject(c, &appsv1.StatefulSet{}, "cfg", nil)
	claim := set.Spec.VolumeClaimTemplates[0].DeepCopy()
	claim.Name, claim.Namespace = "data-cfg-0", c.namespace
	c.must(e.admin.Create(t.Context(), claim))
	for i, said := range []string{"an older complaint", `storageclass.storage.k8s.io "nosuch" not found`} {
		c.must(e.admin.Create(t.Context(), &corev1.Event{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("said-", i), Namespace: c.namespace},
			InvolvedObject: corev1.ObjectReference{
				Kind: "PersistentVolumeClaim", Namespace: c.namespace, Name: claim.Name, UID: claim.UID,
			},
			Type: corev1.EventTypeWarning, Reason: "ProvisioningFailed",
			Message: said, LastTimestamp: metav1.Unix(int64(1000+i), 0),
		}))
	}
	for ordinal := range int32(2) {
		c.makeClaim(set, ordinal+1)
	}
	eventually(t, func() string {
		told := c.awaitCondition(v1.ConditionVolumesReady, metav1.ConditionFalse, v1.ReasonVolumePending).Message
		if !strings.Contains(told, "not found") || strings.Contains(told, "older") {
			return told
		}
		return ""
	})
}
