package controller

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// finishDrain makes the drain time elapse for the pods that have left the client Service.
func finishDrain(t *testing.T, api client.Client, namespace string) {
	t.Helper()
	var pods corev1.PodList
	if err := api.List(t.Context(), &pods, client.InNamespace(namespace)); err != nil {
		t.Fatal(err)
	}
	for _, pod := range pods.Items {
		since, err := time.Parse(time.RFC3339Nano, pod.Annotations[v1.AnnotationLeftService])
		if err != nil || time.Since(since) >= serviceDrainTime {
			continue
		}
		before := pod.DeepCopy()
		pod.Annotations[v1.AnnotationLeftService] = since.Add(-serviceDrainTime).Format(time.RFC3339Nano)
		if err := client.IgnoreNotFound(api.Patch(t.Context(), &pod, client.MergeFrom(before))); err != nil {
			t.Fatal(err)
		}
	}
}
