package configexport

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// editByHand changes a copy, and records the time as the API server does.
func editByHand(object client.Object, now time.Time) {
	filesOfMode(editedValue).fill(object, false)
	fields := new(metav1.FieldsV1)
	_ = fields.UnmarshalJSON([]byte(`{"f:data":{"f:mode":{}}}`))
	object.SetManagedFields([]metav1.ManagedFieldsEntry{{Time: &metav1.Time{Time: now}, FieldsV1: fields}})
}

func TestPodOnAnEditIsNoEvidence(t *testing.T) {
	f := newTemplateFixture(t)
	f.advance(bake)
	editByHand(f.objects["ConfigMap/web-a"], f.now)
	f.advance(bake)
	f.expectDelivery(v1.DeliveryComplete, "")

	editByHand(f.objects["ConfigMap/web-a"], f.now)
	pod := all[*corev1.Pod](f.cluster)[0]
	pod.Status.ContainerStatuses[0].State.Running.StartedAt = metav1.NewTime(f.now)
	f.advance(bake)
	f.expectCopy("web-a", "good")
	f.expectDelivery(v1.DeliveryUpdating, pod.Name)

	delete(f.objects, keyOf(pod))
	f.advance(bake)
	f.expectDelivery(v1.DeliveryComplete, "")
	f.expectCount("Restarted", 0)
}

func TestEditRevertedByHandIsRemembered(t *testing.T) {
	f := newTemplateFixture(t)
	f.stable = "earlier"
	f.commit("crash") // No source has the copy's content any more.
	f.advance(bake)
	editByHand(f.objects["ConfigMap/web-a"], f.now)
	pod := all[*corev1.Pod](f.cluster)[0]
	rendered := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{StartedAt: metav1.NewTime(f.now)}}
	pod.Status.InitContainerStatuses = []corev1.ContainerStatus{{State: rendered}}
	delete(f.objects, "ConfigMap/"+(&observed{export: f.export()}).previousName())
	f.advance(bake)
	f.expectCopy("web-a", editedValue)
	filesOfMode("good").fill(f.objects["ConfigMap/web-a"], false)
	f.advance(bake)
	f.expectDelivery(v1.DeliveryUpdating, pod.Name)
}
