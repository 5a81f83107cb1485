package verdict

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/conclave-dev/conclave/test/harness/kubesim"
)

// This file runs the pods of a timeline. The deploy is at second 0.

const never = 1 << 30

func at(second int) metav1.Time { return metav1.NewTime(time.Unix(1_800_000_000+int64(second), 0)) }

// run is one run of a container.
type run = kubesim.Program

// podLife is the timeline of a pod. A container's last run repeats. A zero until means never.
type podLife struct {
	from, until         int
	init, runs, sidecar []run
	// outdated is the second from which the pod has an old template. Zero means never.
	outdated                                            int
	hasLiveness, hasStartupProbe, isEvicted, lacksImage bool
}

func (l podLife) create(pod *corev1.Pod) {
	pod.CreationTimestamp = at(l.from)
	app := corev1.Container{Name: "app"}
	if l.hasLiveness {
		app.LivenessProbe = new(corev1.Probe)
	}
	if l.hasStartupProbe {
		app.StartupProbe = new(corev1.Probe)
	}
	pod.Spec.Containers = []corev1.Container{app}
	if l.sidecar != nil {
		pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{Name: "proxy"})
	}
	if l.init != nil {
		pod.Spec.InitContainers = []corev1.Container{{Name: "init"}}
	}
	if l.isEvicted {
		pod.Status = corev1.PodStatus{Phase: corev1.PodFailed, Reason: "Evicted", Message: "usage exceeds the limit"}
	}
}

// advance moves a pod to the next second.
func (l podLife) advance(pod *corev1.Pod, now int) {
	if now == l.from {
		l.create(pod)
	}
	kubelet := kubesim.Kubelet{Program: func(_ *corev1.Pod, _ *corev1.Container, c *corev1.ContainerStatus) run {
		runs := map[string][]run{"init": l.init, "app": l.runs, "proxy": l.sidecar}[c.Name]
		return runs[min(int(c.RestartCount), len(runs)-1)]
	}}
	if l.lacksImage {
		kubelet.Start = func(*corev1.Pod, *corev1.Container) *corev1.ContainerStateWaiting {
			return &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}
		}
	}
	kubelet.StepPod(pod, at(now).Time)
}
