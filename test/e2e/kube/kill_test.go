package kube

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// killMember sends SIGKILL to the processes of a member's container, as the OOM killer does.
func (s *suite) killMember(t *testing.T, pod *corev1.Pod) {
	t.Helper()
	killed := false
	for _, pid := range containerProcesses(t, pod) {
		killed = syscall.Kill(pid, syscall.SIGKILL) == nil || killed
	}
	if !killed {
		t.Fatalf("no process of %s could be killed", pod.Name)
	}
}

// containerProcesses returns the processes in a pod's container, at least one. The
// processes of test/harness/kube's nodes are processes of this machine.
func containerProcesses(t *testing.T, pod *corev1.Pod) (pids []int) {
	t.Helper()
	if len(pod.Status.ContainerStatuses) == 0 {
		t.Fatalf("%s has no container", pod.Name)
	}
	_, container, _ := strings.Cut(pod.Status.ContainerStatuses[0].ContainerID, "://")
	groups, err := filepath.Glob("/proc/[0-9]*/cgroup")
	if err != nil || container == "" {
		t.Fatalf("%s runs in container %q, %v", pod.Name, container, err)
	}
	for _, path := range groups {
		text, err := os.ReadFile(path) // fails for a process that has ended
		if err != nil || !strings.Contains(string(text), container) {
			continue
		}
		if pid, err := strconv.Atoi(filepath.Base(filepath.Dir(path))); err == nil {
			pids = append(pids, pid)
		}
	}
	if len(pids) == 0 {
		t.Fatalf("no process is in container %s of %s", container, pod.Name)
	}
	return pids
}

// restarts returns the restart count of each member's container, by pod name.
func (s *suite) restarts(t *testing.T) map[string]int32 {
	t.Helper()
	pods, err := s.pods(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	restarts := make(map[string]int32)
	for _, pod := range pods {
		restarts[pod.Name] = pod.Status.ContainerStatuses[0].RestartCount
	}
	return restarts
}

// awaitRestart waits until a pod's container runs with a restart count above since.
func (s *suite) awaitRestart(t *testing.T, name string, since int32) *corev1.Pod {
	t.Helper()
	var pod *corev1.Pod
	s.await(t, name+" to run again", settleTimeout, func(context.Context) (bool, any) {
		pod = s.pod(t, testNamespace, name)
		status := pod.Status.ContainerStatuses[0]
		return status.RestartCount > since && status.State.Running != nil, fmt.Sprintf("%+v", status)
	})
	return pod
}

// members returns the members' IDs by name.
func (s *suite) members(t *testing.T) map[string]string {
	t.Helper()
	cluster, err := s.cluster(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	members := make(map[string]string)
	for _, member := range cluster.Status.Members {
		members[member.Name] = member.MemberID
	}
	return members
}

// checkMembers checks that the members' names and IDs are unchanged.
func (s *suite) checkMembers(t *testing.T, before map[string]string) {
	t.Helper()
	if now := s.members(t); !maps.Equal(before, now) {
		t.Errorf("the members were %v, and are %v", before, now)
	}
}

// killLeader kills the leader's process.
func (s *suite) killLeader(t *testing.T) {
	tr := s.startFaultRun(t, "while-killing", "")
	leader := s.awaitLeader(t, sampleCluster+"-0", "")
	before, members := s.restarts(t), s.members(t)
	tr.inject(t, func() { s.killMember(t, s.pod(t, testNamespace, leader)) })
	s.awaitRestart(t, leader, before[leader])
	tr.awaitRecovery(t, 3)
	s.checkMembers(t, members)
}

// killAll kills all members' processes.
func (s *suite) killAll(t *testing.T) {
	tr := s.startFaultRun(t, "while-killing-all", "")
	pods, err := s.pods(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	before, members := s.restarts(t), s.members(t)
	tr.inject(t, func() {
		for i := range pods {
			s.killMember(t, &pods[i])
		}
	})
	for _, pod := range pods {
		s.awaitRestart(t, pod.Name, before[pod.Name])
	}
	tr.awaitRecovery(t, 3)
	s.checkMembers(t, members)
}

// deleteAllPods deletes all pods of the cluster.
func (s *suite) deleteAllPods(t *testing.T) {
	tr := s.startFaultRun(t, "while-deleting-all", "")
	before, err := s.pods(t.Context(), sampleCluster)
	if err != nil {
		t.Fatal(err)
	}
	members := s.members(t)
	tr.inject(t, func() {
		s.kubectl(t, "delete", "pod", "--selector", v1.LabelCluster+"="+sampleCluster, "--wait=false")
	})
	s.await(t, "all pods to be others", settleTimeout, func(ctx context.Context) (bool, any) {
		pods, err := s.pods(ctx, sampleCluster)
		same := slices.ContainsFunc(pods, func(pod corev1.Pod) bool {
			return slices.ContainsFunc(before, func(old corev1.Pod) bool { return old.UID == pod.UID })
		})
		return err == nil && len(pods) == len(before) && !same, fmt.Sprint(len(pods), " pods, ", err)
	})
	tr.awaitRecovery(t, 3)
	s.checkMembers(t, members)
	s.checkSpread(t)
}

// crashLoop kills a follower after each restart, until its pod is in CrashLoopBackOff.
func (s *suite) crashLoop(t *testing.T) {
	tr := s.startFaultRun(t, "while-crashing", "")
	leader := s.awaitLeader(t, sampleCluster+"-0", "")
	victim := sampleCluster + "-0"
	if victim == leader {
		victim = sampleCluster + "-1"
	}
	members, before := s.members(t), s.restarts(t)[victim]
	tr.inject(t, func() { s.killMember(t, s.pod(t, testNamespace, victim)) })
	for i := range int32(2) {
		s.killMember(t, s.awaitRestart(t, victim, before+i))
		s.await(t, "the status to tell that "+victim+" crashes", settleTimeout, func(ctx context.Context) (bool, any) {
			cluster, err := s.cluster(ctx, sampleCluster)
			if err != nil {
				return false, err
			}
			for _, c := range cluster.Status.Conditions {
				if c.Type == v1.ConditionMembersReady {
					return c.Reason == v1.ReasonCrashLooping && strings.Contains(c.Message, victim), c
				}
			}
			return false, "no condition MembersReady"
		})
	}
	s.awaitCondition(t, sampleCluster, v1.ConditionQuorumAtRisk, metav1.ConditionTrue)
	tr.awaitWrites(t, enoughWrites)
	tr.awaitRecovery(t, 3)
	s.checkMembers(t, members)
	s.kubectl(t, "delete", "pod", victim) // A new pod starts without the back-off.
	s.await(t, victim+" to be another and ready", settleTimeout, func(context.Context) (bool, any) {
		pods, err := s.pods(t.Context(), sampleCluster)
		return err == nil && len(pods) == 3 &&
			!slices.ContainsFunc(pods, func(p corev1.Pod) bool { return !podReady(&p) }), fmt.Sprint(len(pods), err)
	})
}
