package raftcluster

import (
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

func TestTrimPod(t *testing.T) {
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "cfg-0", UID: "u", Labels: map[string]string{"a": "b"}},
		Status:     corev1.PodStatus{Phase: corev1.PodRunning, PodIP: "10.0.0.1"},
		Spec: corev1.PodSpec{
			NodeName: "n1",
			Containers: []corev1.Container{
				{Name: "node", Image: "example.test/node:1"},
				{Name: "beside", Image: "example.test/mesh:2"},
			},
		},
	}
	full := pod.DeepCopy()
	full.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "kubelet"}}
	full.Spec.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{}}
	full.Spec.Volumes = []corev1.Volume{{Name: "data"}}
	full.Spec.Containers[0].Args = []string{"--config=/etc/node.yaml"}
	if kept, err := trimPod(full); err != nil || !reflect.DeepEqual(kept, pod) {
		t.Errorf("it keeps %+v, %v", kept, err)
	}
	gone := cache.DeletedFinalStateUnknown{Key: "prod/cfg-0"}
	if kept, err := trimPod(gone); err != nil || kept != gone {
		t.Errorf("word of a deletion becomes %+v, %v", kept, err)
	}
}
