package raftcluster

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

func TestTokenIsTheFirstOfItsSecret(t *testing.T) {
	for content, want := range map[string]string{
		"one": "one", " one \n": "one", "\n\r\none\r\ntwo\n": "one", " \n": "", "": "",
	} {
		if got := firstToken(&corev1.Secret{Data: map[string][]byte{"token": []byte(content)}}); got != want {
			t.Errorf("of %q the operator presents %q, want %q", content, got, want)
		}
	}
}

// firstMemberEverywhere responds as cfg-0 at every address.
type firstMemberEverywhere struct{ MemberClient }

func (firstMemberEverywhere) Status(context.Context, string, Access) (*admin.Status, error) {
	return &admin.Status{Name: "cfg-0"}, nil
}

func TestPollDiscardsReplyFromWrongPod(t *testing.T) {
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	pod := &corev1.Pod{Status: corev1.PodStatus{
		Phase:             corev1.PodRunning,
		PodIP:             "127.0.0.1",
		ContainerStatuses: []corev1.ContainerStatus{{Name: resources.ContainerName, State: running}},
	}}
	observed := &plan.Observed{Cluster: &v1.RaftCluster{}, Pods: map[string]*corev1.Pod{"cfg-0": pod, "cfg-1": pod}}
	r := &Reconciler{Members: firstMemberEverywhere{}}
	reports := r.pollMembers(t.Context(), observed, Access{Token: "token"})
	if reports["cfg-0"].Status == nil || reports["cfg-1"].Status != nil || reports["cfg-1"].Err == nil {
		t.Errorf("got %+v, want a status for cfg-0 and an error for cfg-1", reports)
	}
}
