//go:build linux

package main

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

func TestPodSettingsMatchOperator(t *testing.T) {
	input := resources.Input{Cluster: fixture.PlaintextCluster(3), Members: 3}
	pod := resources.StatefulSet(input).Spec.Template.Spec
	node := pod.Containers[0]
	checkProbe(t, startupProbe, livenessPath, node.StartupProbe)
	checkProbe(t, livenessProbe, livenessPath, node.LivenessProbe)
	checkProbe(t, readinessProbe, readinessPath, node.ReadinessProbe)
	if want := time.Duration(*pod.TerminationGracePeriodSeconds) * time.Second; gracePeriod != want {
		t.Errorf("gracePeriod = %v, want %v", gracePeriod, want)
	}
	config := resources.ConfigMap(input).Data["node.yaml"]
	for name, got := range nodeTiming {
		want, err := time.ParseDuration(fixture.Setting(config, name))
		if err != nil || got != want {
			t.Errorf("--%s = %v, want %v (error: %v)", name, got, want, err)
		}
	}
}

func checkProbe(t *testing.T, got probe, gotPath string, operators *corev1.Probe) {
	t.Helper()
	want := probe{
		period:           time.Duration(operators.PeriodSeconds) * time.Second,
		timeout:          time.Duration(operators.TimeoutSeconds) * time.Second,
		failureThreshold: int(operators.FailureThreshold),
	}
	if got != want || gotPath != operators.HTTPGet.Path {
		t.Errorf("probe = %s %+v, want %s %+v", gotPath, got, operators.HTTPGet.Path, want)
	}
	if operators.SuccessThreshold != 1 || operators.InitialDelaySeconds != 0 {
		t.Errorf("the operator's probe is %v, want one success and no initial delay, as in runProbe", operators)
	}
}
