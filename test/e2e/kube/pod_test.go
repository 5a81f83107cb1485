package kube

import (
	"context"
	"fmt"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// sampleEndpoint is the address of the sample cluster for a pod in its namespace.
const sampleEndpoint = "https://" + sampleCluster + ":8443"

// caDir is where a client pod mounts the cluster's CA bundle.
const caDir = "/etc/conclave"

// startPod starts a client pod of the sample cluster. Its command gets the address in --endpoint, and the CA
// bundle in CONCLAVE_CA. An empty node leaves the choice to the scheduler. The pod meets the restricted Pod
// Security Standard.
func (s *suite) startPod(t *testing.T, name, image, node string, restart corev1.RestartPolicy, command ...string) {
	t.Helper()
	s.startClientOf(t, sampleCluster, name, image, node, restart, command...)
}

// startClientOf is startPod for any RaftCluster.
func (s *suite) startClientOf(
	t *testing.T, cluster, name, image, node string, restart corev1.RestartPolicy, command ...string,
) {
	t.Helper()
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: testNamespace, Name: name, Labels: map[string]string{"app.kubernetes.io/name": "e2e"},
		},
		Spec: corev1.PodSpec{
			NodeName:                     node,
			RestartPolicy:                restart,
			AutomountServiceAccountToken: ptr.To(false),
			SecurityContext: &corev1.PodSecurityContext{
				RunAsNonRoot:   ptr.To(true),
				RunAsUser:      ptr.To[int64](65532),
				SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
			},
			Containers: []corev1.Container{{
				Name:            "main",
				Image:           image,
				ImagePullPolicy: corev1.PullIfNotPresent,
				Command:         slices.Insert(command, 1, "--endpoint=https://"+cluster+":8443"),
				Env:             []corev1.EnvVar{{Name: "CONCLAVE_CA", Value: caDir + "/ca.crt"}},
				VolumeMounts:    []corev1.VolumeMount{{Name: "authorities", MountPath: caDir, ReadOnly: true}},
				// Without a request, a busy node starves the pod and its calls time out.
				Resources: corev1.ResourceRequirements{
					Requests: corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("100m")},
				},
				SecurityContext: &corev1.SecurityContext{
					AllowPrivilegeEscalation: ptr.To(false),
					ReadOnlyRootFilesystem:   ptr.To(true),
					Capabilities:             &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
				},
			}},
			Volumes: []corev1.Volume{{
				Name: "authorities",
				VolumeSource: corev1.VolumeSource{ConfigMap: &corev1.ConfigMapVolumeSource{
					LocalObjectReference: corev1.LocalObjectReference{Name: cluster + "-ca"},
				}},
			}},
		},
	}
	if err := s.client.Create(t.Context(), pod); err != nil {
		t.Fatalf("start pod %s: %v", name, err)
	}
	t.Cleanup(func() {
		// The test's own context has ended by now.
		_ = s.client.Delete(context.WithoutCancel(t.Context()), pod, client.GracePeriodSeconds(0))
	})
}

// awaitPhase waits until a pod is in a phase.
func (s *suite) awaitPhase(t *testing.T, name string, phase corev1.PodPhase) {
	t.Helper()
	s.await(t, fmt.Sprintf("pod %s to be %s", name, phase), settleTimeout, func(ctx context.Context) (bool, any) {
		pod := new(corev1.Pod)
		err := s.client.Get(ctx, client.ObjectKey{Namespace: testNamespace, Name: name}, pod)
		if err == nil && pod.Status.Phase == corev1.PodFailed {
			t.Fatalf("pod %s failed: %s", name, s.kubectl(t, "logs", name))
		}
		return err == nil && pod.Status.Phase == phase, fmt.Sprint(pod.Status.Phase, err)
	})
}

// runInPod runs conclave in a new pod, which reaches the cluster through its Service, and returns the output.
// The pod restarts on failure, because a node learns of new endpoints slightly after the status shows them.
func (s *suite) runInPod(t *testing.T, name string, args ...string) string {
	t.Helper()
	s.startPod(t, name, s.image, "", corev1.RestartPolicyOnFailure, append([]string{"/conclave"}, args...)...)
	s.awaitPhase(t, name, corev1.PodSucceeded)
	return s.kubectl(t, "logs", name)
}
