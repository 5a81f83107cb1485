package raftcluster

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/silence"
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

// The pod's metadata is all that carries the backoff from one reconcile to the next.
func TestServiceRestorationsBackOff(t *testing.T) {
	o := observeSettled(t)
	builder := fake.NewClientBuilder()
	for _, pod := range o.Pods {
		builder.WithObjects(pod)
	}
	api := builder.Build()
	r := serviceReconciler{&Reconciler{Client: api, Events: &events.FakeRecorder{}}}
	report := silence.Report{Members: map[string]admin.Contact{"cfg-2": admin.ContactSilent}}
	pod := o.Pods["cfg-2"]
	var got []string
	for elapsed := time.Duration(0); elapsed < 9*time.Minute; elapsed += time.Second {
		now := o.Now.Add(elapsed)
		for _, change := range serviceChanges(o.Cluster, report, o.Pods, now) {
			noError(t, r.applyChange(t.Context(), o.Cluster, change, now))
			noError(t, api.Get(t.Context(), client.ObjectKeyFromObject(pod), pod))
			if plan.HasNormalLabel(pod) {
				got = append(got, "in at "+elapsed.String())
			} else {
				got = append(got, "out at "+elapsed.String())
			}
		}
	}
	want := []string{
		"out at 0s", "in at 2m0s", "out at 2m8s", "in at 4m0s", "out at 4m8s", "in at 8m0s", "out at 8m8s",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRejoinKeepsOnlyAnExclusionsRestoration(t *testing.T) {
	o := observeSettled(t)
	for _, excluded := range []bool{false, true} {
		pod := o.Pods["cfg-2"].DeepCopy()
		api := fake.NewClientBuilder().WithObjects(pod).Build()
		r := &Reconciler{Client: api}
		reload := func(err error) {
			t.Helper()
			noError(t, err)
			noError(t, api.Get(t.Context(), client.ObjectKeyFromObject(pod), pod))
		}
		if excluded {
			reload(r.setServiceAnnotation(t.Context(), pod, v1.AnnotationSilentSince, o.Now))
		}
		reload(r.setServiceAnnotation(t.Context(), pod, v1.AnnotationLeftService, o.Now))
		reload(r.restoreLabel(t.Context(), pod, o.Now))
		reload(r.setServiceAnnotation(t.Context(), pod, v1.AnnotationLeftService, time.Time{}))
		if kept := pod.Annotations[resources.AnnotationLabelRestored] != ""; kept != excluded {
			t.Errorf("excluded = %v: got the annotations %v", excluded, pod.Annotations)
		}
	}
}
