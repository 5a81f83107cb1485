package podread

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/stamp"
)

func at(second int) time.Time { return time.Unix(1e9+int64(second), 0) }

// The export has written its object and restarted its workloads at second 0.
var export = &v1.ConfigExport{
	ObjectMeta: metav1.ObjectMeta{Name: "web"},
	Status:     v1.ConfigExportStatus{Digest: "new", RestartedTime: &metav1.Time{Time: at(0)}},
}

// newPod returns a running pod that uses the export's object, and was restarted for the given digest, if any.
func newPod(created, started int, digest string) *corev1.Pod {
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{CreationTimestamp: metav1.NewTime(at(created))}}
	if digest != "" {
		pod.Annotations = map[string]string{stamp.Key(export): stamp.Value(export, &v1.ConfigExportStatus{Digest: digest})}
	}
	source := &corev1.ConfigMapEnvSource{LocalObjectReference: corev1.LocalObjectReference{Name: export.Name}}
	pod.Spec.Containers = []corev1.Container{{EnvFrom: []corev1.EnvFromSource{{ConfigMapRef: source}}}}
	running := &corev1.ContainerStateRunning{StartedAt: metav1.NewTime(at(started))}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Running: running}}}
	return pod
}

func TestPredicates(t *testing.T) {
	type answers struct{ beforeWrite, beforeCreation, beforeRestart, during bool }
	ended := newPod(-9, -9, "")
	ended.Status.Phase = corev1.PodFailed
	stranger := newPod(-9, -9, "")
	stranger.Spec.Containers[0].EnvFrom = nil
	for name, c := range map[string]struct {
		pod  *corev1.Pod
		want answers
	}{
		"an old pod":                        {newPod(-9, -9, ""), answers{true, true, true, false}},
		"in the same second":                {newPod(0, 0, ""), answers{true, false, true, true}},
		"within the margin":                 {newPod(0, 2, ""), answers{true, false, false, true}},
		"after the margin":                  {newPod(0, 4, ""), answers{}},
		"restarted for this content":        {newPod(0, 1, "new"), answers{during: true}},
		"restarted for other content":       {newPod(0, 1, "old"), answers{true, false, false, true}},
		"restarted for it, but earlier":     {newPod(-9, -5, "new"), answers{true, true, false, false}},
		"it has ended":                      {ended, answers{}},
		"it doesn't refer to the ConfigMap": {stranger, answers{beforeRestart: true}},
	} {
		got := answers{
			BeforeWrite(c.pod, export, "new", at(0)), BeforeCreation(c.pod, export, at(0)),
			BeforeRestart(c.pod, export), During(c.pod, export, at(0), at(3)),
		}
		if got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestMayStartWithout(t *testing.T) {
	for _, c := range []struct {
		created          int
		isOptional, want bool
	}{{0, true, true}, {1, true, false}, {0, false, false}} {
		pod := newPod(c.created, 5, "")
		pod.Spec.Containers[0].EnvFrom[0].ConfigMapRef.Optional = &c.isOptional
		if got := MayStartWithout(pod, export, at(0)); got != c.want {
			t.Errorf("MayStartWithout = %t for %+v", got, c)
		}
	}
}
