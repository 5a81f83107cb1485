package raftcluster

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// fromYAML makes a RaftCluster of a name and the YAML of its spec.
func fromYAML(t *testing.T, namespace, name, spec string) *unstructured.Unstructured {
	t.Helper()
	fields := map[string]any{}
	if err := yaml.Unmarshal([]byte(spec), &fields); err != nil {
		t.Fatal(err)
	}
	object := &unstructured.Unstructured{Object: map[string]any{"spec": fields}}
	object.SetGroupVersionKind(v1.GroupVersion.WithKind(v1.KindRaftCluster))
	object.SetNamespace(namespace)
	object.SetName(name)
	return object
}

func TestDefaultsAreVisible(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	namespace := e.namespace(t)
	object := fromYAML(t, namespace, "cfg", "{}")
	unstructured.RemoveNestedField(object.Object, "spec")
	if err := e.admin.Create(t.Context(), object); err != nil {
		t.Fatal(err)
	}
	var cluster v1.RaftCluster
	if err := e.admin.Get(t.Context(), client.ObjectKeyFromObject(object), &cluster); err != nil {
		t.Fatal(err)
	}
	if difference := cmp.Diff(fixture.Cluster(3).Spec, cluster.Spec); difference != "" {
		t.Errorf("the defaults differ (-want +got):\n%s", difference)
	}
	if problems := cluster.Validate(); len(problems) > 0 {
		t.Errorf("the defaults are invalid: %v", problems)
	}
}

func TestSchemaRefusesChanges(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	namespace := e.namespace(t)
	withClass, withoutClass, empty, late := "withclass", "withoutclass", "empty", "late"
	for name, spec := range map[string]string{
		withClass:    "{reconcilePolicy: Paused, storage: {storageClassName: a}}",
		withoutClass: "reconcilePolicy: Paused", empty: "storage: {storageClassName: a}",
		late: "{reconcilePolicy: Paused, storage: {storageClassName: a}}",
	} {
		if err := e.admin.Create(t.Context(), fromYAML(t, namespace, name, spec)); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{withClass, withoutClass} {
		patch := client.RawPatch("application/merge-patch+json",
			[]byte(`{"status":{"members":[{"memberID":"00000000000000aa","name":"x-0","role":"Voter","ready":true}]}}`))
		if err := e.admin.Status().Patch(t.Context(), fromYAML(t, namespace, name, "{}"), patch); err != nil {
			t.Fatal(err)
		}
	}
	// Its first members have formed the cluster while somebody changed the class.
	told := client.RawPatch("application/merge-patch+json", []byte(`{"status":{"members":[{"memberID":"00000000000000aa","name":"x-0","role":"Voter","ready":true}],
		"conditions":[{"type":"VolumesReady","status":"False","reason":"StorageClassUnchangeable","message":"","lastTransitionTime":"2026-03-01T12:00:00Z"}]}}`))
	if err := e.admin.Status().Patch(t.Context(), fromYAML(t, namespace, late, "{}"), told); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct{ resource, patch, want string }{
		"late class set back": {late, `{"spec":{"storage":{"storageClassName":"b"}}}`, ""},
		"scaling":             {withoutClass, `{"spec":{"replicas":5}}`, ""},
		"scaling to two":      {withoutClass, `{"spec":{"replicas":2}}`, "Unsupported value"},
		"larger volume":       {withoutClass, `{"spec":{"storage":{"size":"2Gi"}}}`, ""},
		"smaller volume":      {withoutClass, `{"spec":{"storage":{"size":"1023Mi"}}}`, "size can't shrink"},
		"other class": {withClass, `{"spec":{"storage":{"storageClassName":"b"}}}`,
			"storageClassName can't be changed"},
		"class removed": {withClass, `{"spec":{"storage":{"storageClassName":null}}}`,
			"storageClassName can't be changed"},
		"class set": {withoutClass, `{"spec":{"storage":{"storageClassName":"b"}}}`,
			"storageClassName can't be changed"},
		"other class of none so far":   {empty, `{"spec":{"storage":{"storageClassName":"b"}}}`, ""},
		"default class of none so far": {empty, `{"spec":{"storage":{"storageClassName":null}}}`, ""},
		"default class by no spec":     {empty, `{"spec":null}`, ""},
		"same size anew":               {withoutClass, `{"spec":{"storage":{"size":"1024Mi"}}}`, ""},
		"retention":                    {withoutClass, `{"spec":{"storage":{"retention":{"whenDeleted":"Delete"}}}}`, ""},
		"no encryption":                {withoutClass, `{"spec":{"tls":{"mode":"Disabled"}}}`, "mode can't be changed"},
		"renewal":                      {withoutClass, `{"spec":{"tls":{"certificatesRenewedTime":"2026-03-01T12:00:00Z"}}}`, ""},
		"image":                        {withoutClass, `{"spec":{"image":{"reference":"a/b:c"}}}`, ""},
		"spec removed":                 {withoutClass, `{"spec":null}`, ""},
	} {
		t.Run(name, func(t *testing.T) {
			object := fromYAML(t, namespace, test.resource, "{}")
			err := e.admin.Patch(t.Context(), object,
				client.RawPatch("application/merge-patch+json", []byte(test.patch)), client.DryRunAll)
			switch {
			case test.want == "" && err != nil:
				t.Errorf("refused: %v", err)
			case test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)):
				t.Errorf("got %v, want it to mention %q", err, test.want)
			}
		})
	}
}

func TestScaleSubresourceRefusesWhatTheSchemaRefuses(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	c := e.create(t, e.namespace(t), v1.RaftClusterSpec{})
	scale := &autoscalingv1.Scale{Spec: autoscalingv1.ScaleSpec{Replicas: 4}}
	err := e.admin.SubResource("scale").Update(t.Context(), c.resource(), client.WithSubResourceBody(scale))
	if err == nil || !strings.Contains(err.Error(), "Unsupported value") {
		t.Errorf("got %v, want the reason", err)
	}
}

func TestPodsMeetTheRestrictedStandard(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	c := e.create(t, e.namespace(t), v1.RaftClusterSpec{Replicas: 1, Pod: v1.PodSpec{
		Labels:       map[string]string{"team": "platform"},
		Tolerations:  []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
		NodeSelector: map[string]string{"pool": "config"},
		Resources:    v1.PodResources{Limits: corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("512Mi")}},
	}})
	c.start() // the namespace admits no other pods
	c.awaitCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
	c.awaitCondition(v1.ConditionQuorumAtRisk, metav1.ConditionTrue, v1.ReasonSingleVoter)
}

func TestSchemaAcceptsVersionLabel(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	labels := map[string]string{"app.kubernetes.io/version": "1.2"}
	cluster := &v1.RaftCluster{ObjectMeta: metaOf(e.namespace(t), "cfg")}
	cluster.Spec.InheritedMetadata.Labels = labels
	cluster.Spec.Pod.Labels = labels
	cluster.Spec.Jobs.Labels = labels
	noError(t, e.admin.Create(t.Context(), cluster, client.DryRunAll))
	if errs := cluster.Validate(); len(errs) > 0 {
		t.Errorf("Validate() = %v, want no error", errs)
	}
}
