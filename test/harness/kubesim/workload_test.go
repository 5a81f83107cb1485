package kubesim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// namespace runs one workload. A program takes 3 s to get ready and to stop. The image "x" never gets ready.
type namespace struct {
	Objects
	workload Object
	now      int64
	created  int
}

func (n *namespace) step(workload Object) {
	now := time.Unix(n.now, 0)
	writes := StepWorkload(workload, n.Objects, now)
	for _, object := range writes.Create {
		n.created++
		object.SetUID(types.UID(fmt.Sprint(n.created)))
		switch object := object.(type) {
		case *corev1.Pod:
			n.Pods = append(n.Pods, object)
		case *appsv1.ReplicaSet:
			n.ReplicaSets = append(n.ReplicaSets, object)
		case *appsv1.ControllerRevision:
			n.Revisions = append(n.Revisions, object)
		}
	}
	for _, object := range writes.Delete {
		object.SetDeletionTimestamp(&metav1.Time{Time: now})
	}
}

// run returns the states that the pods go through. A pod shows as its image, with "!" if it is unready, and "-" if it
// is terminating.
func (n *namespace) run(seconds int) string {
	kubelet := Kubelet{Program: func(_ *corev1.Pod, c *corev1.Container, _ *corev1.ContainerStatus) Program {
		if c.Image == "x" {
			return Program{}
		}
		return Program{Flips: []int{3}, Stop: 3}
	}}
	var states []string
	for range seconds {
		n.now++
		n.Pods = slices.DeleteFunc(n.Pods, func(pod *corev1.Pod) bool { return kubelet.StepPod(pod, time.Unix(n.now, 0)) })
		n.step(n.workload)
		for _, set := range n.ReplicaSets {
			n.step(set)
		}
		state := ""
		for _, pod := range n.Pods {
			state += pod.Spec.Containers[0].Image
			if pod.DeletionTimestamp != nil {
				state += "-"
			} else if !IsReady(pod) {
				state += "!"
			}
		}
		states = append(states, state)
	}
	return strings.Join(slices.Compact(states), " ")
}

func TestStepWorkloadOfBrokenStatefulSet(t *testing.T) {
	for policy, want := range map[appsv1.PodManagementPolicyType]string{
		appsv1.OrderedReadyPodManagement: "x!",
		appsv1.ParallelPodManagement:     "x-x! x!a! x-a aa! aa",
	} {
		set := &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: new(int32(2)), PodManagementPolicy: policy}}
		set.Spec.Template.Spec.Containers = []corev1.Container{{Image: "x"}}
		n := namespace{workload: set}
		n.run(30)
		set.Spec.Template.Spec.Containers[0].Image = "a"
		if got := n.run(60); got != want {
			t.Errorf("%s: after the fix, the pods are %q, want %q", policy, got, want)
		}
	}
}

func TestStepWorkloadReplacesPods(t *testing.T) {
	for _, test := range []struct{ kind, image, want, wantReason string }{
		{"RollingUpdate", "b", "aab! a-abb! abb! a-bb bb", reasonAvailable},
		{"RollingUpdate", "x", "aax!", reasonTimedOut},
		{"Recreate", "b", "a-a- b!b! bb", reasonAvailable},
		{"Recreate", "x", "a-a- x!x!", reasonTimedOut},
		{"StatefulSet", "b", "aa- ab! a-b bb! bb", ""},
		{"StatefulSet", "x", "aa- ax!", ""},
	} {
		template := corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{{Image: "a"}}}}
		d := &appsv1.Deployment{Spec: appsv1.DeploymentSpec{Replicas: new(int32(2)), Template: template}}
		d.Spec.Strategy.Type = appsv1.DeploymentStrategyType(test.kind)
		n := namespace{workload: d}
		if test.kind == "StatefulSet" {
			n.workload = &appsv1.StatefulSet{Spec: appsv1.StatefulSetSpec{Replicas: new(int32(2)), Template: template}}
		}
		n.run(30)
		template.Spec.Containers[0].Image = test.image
		if got := n.run(700); got != test.want {
			t.Errorf("%s to image %s: the pods are %q, want %q", test.kind, test.image, got, test.want)
		}
		if test.wantReason != "" && d.Status.Conditions[0].Reason != test.wantReason {
			t.Errorf("%s to image %s: the conditions are %v, want %s",
				test.kind, test.image, d.Status.Conditions, test.wantReason)
		}
	}
}
