package raftcluster

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestEvictionGuardOnAnAPIServer(t *testing.T) {
	tier.CI(t)
	c := apiServer(t).ready(t)
	leader := c.reportOf(0)
	leader.Members = slices.Clone(leader.Members)
	leader.Members[2].SinceContactMillis = nil
	c.members.set(c.url(0), leader)
	c.setPod("cfg-2", corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.Now()}},
		corev1.ConditionTrue)
	selects := func(want string) {
		t.Helper()
		awaitObject(c, &policyv1.PodDisruptionBudget{}, "cfg", func(budget *policyv1.PodDisruptionBudget) bool {
			return metav1.FormatLabelSelector(budget.Spec.Selector) == want && budget.Spec.MinAvailable.IntVal == 2
		})
	}
	selects("conclave.dev/cluster=cfg,statefulset.kubernetes.io/pod-name notin (cfg-2)")
	c.lead(3)
	selects("conclave.dev/cluster=cfg")
}
