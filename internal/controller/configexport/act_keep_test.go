package configexport

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

const crashLog = "FATAL: out of memory"

// crashAndRestart lets a trial pod crash and run again before the operator sees it, and returns that pod after the
// operator's next reconcile. Like a kubelet, it reports the crash's log only if the container asks for that.
func (s *fixture) crashAndRestart() *corev1.Pod {
	s.start("late")
	s.until("a trial pod", func() bool { return slices.Contains(s.modes(), "late?") })
	pods := all[*corev1.Pod](s.cluster)
	pod := pods[slices.IndexFunc(pods, func(pod *corev1.Pod) bool { return onTrial(pod) })]
	status := &pod.Status.ContainerStatuses[0]
	for status.RestartCount == 0 {
		s.now = s.now.Add(tick)
		s.stepPod(pod)
	}
	if pod.Spec.Containers[0].TerminationMessagePolicy == corev1.TerminationMessageFallbackToLogsOnError {
		status.LastTerminationState.Terminated.Message = crashLog
	}
	s.run(tick)
	return s.objects[keyOf(pod)].(*corev1.Pod)
}

func TestFailedPodStopsAtOnce(t *testing.T) {
	s := newFixture(t, "Deployment", "")
	pod := s.crashAndRestart()
	s.require(isKept(pod) && pod.Status.Phase == corev1.PodFailed, "want the pod kept and stopped")
	s.require(pod.Annotations[v1.AnnotationCrashLog] == crashLog, "want the crash's log in the pod's annotation")
	command := "get pod " + pod.Name + ` -o jsonpath='{.metadata.annotations.conclave\.dev/crash-log}'`
	s.require(strings.Contains(s.ready(), command), "want the command at the rejection")
	s.settle()
	s.require(strings.Contains(s.ready(), command), "want the command after the stop")
	s.require(!strings.Contains(fmt.Sprint(s.export().Status, s.notes), crashLog), "want no log in a status or event")
}

// withVolume returns an option that gives the workload's pods a volume.
func withVolume(source corev1.VolumeSource) func(*fixture) {
	return func(s *fixture) {
		pod := &templateOf(s.objects[s.workload]).Spec
		pod.Volumes = append(pod.Volumes, corev1.Volume{Name: "other", VolumeSource: source})
	}
}

// withPassword gives the workload's container a variable from a Secret that no export writes.
func withPassword(s *fixture) {
	key := &corev1.SecretKeySelector{Key: "password", Optional: new(true)}
	key.Name = "db"
	app := &templateOf(s.objects[s.workload]).Spec.Containers[0]
	app.Env = append(app.Env, corev1.EnvVar{Name: "PASSWORD", ValueFrom: &corev1.EnvVarSource{SecretKeyRef: key}})
}

func TestFailedPodWithOtherConfigMapHasCrashLog(t *testing.T) {
	other := &corev1.ConfigMapVolumeSource{Optional: new(true)}
	other.Name = "dashboards"
	s := newFixture(t, "Deployment", "", withVolume(corev1.VolumeSource{ConfigMap: other}))
	pod := s.crashAndRestart()
	s.require(pod.Annotations[v1.AnnotationCrashLog] == crashLog, "want the crash's log in the pod's annotation")
}

func TestFailedPodOfSecretHasNoCrashLog(t *testing.T) {
	mounted := corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "db", Optional: new(true)}}
	for _, s := range []*fixture{
		newFixture(t, "Deployment", v1.TargetSecret), newFixture(t, "Deployment", "", withSecondExport),
		newFixture(t, "Deployment", "", withPassword), newFixture(t, "Deployment", "", withVolume(mounted)),
	} {
		pod := s.crashAndRestart()
		s.require(isKept(pod) && pod.Status.Phase == corev1.PodFailed, "want the pod kept and stopped")
		s.require(!strings.Contains(pod.String(), crashLog), "want no log in the pod's status or annotations")
		s.require(strings.Contains(s.ready(), "logs "+pod.Name) && !strings.Contains(s.ready(), "jsonpath"),
			"want only the command for the last run's log")
	}
}
