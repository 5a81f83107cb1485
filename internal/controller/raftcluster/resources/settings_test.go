package resources

import (
	"fmt"
	"maps"
	"reflect"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/trust/pki"
)

// withSpec sets fields of an input's spec from YAML.
func withSpec(t *testing.T, in Input, fields string) Input {
	t.Helper()
	if err := yaml.UnmarshalStrict([]byte(fields), &in.Cluster.Spec); err != nil {
		t.Fatal(err)
	}
	return in
}

// The golden file predates these settings, so an upgrade of the operator keeps the pod template too.
func TestSettingsThatRestartNothing(t *testing.T) {
	for _, fields := range []string{
		"{}",
		"{inheritedMetadata: {labels: {}, annotations: {}}, tls: {serverSecretName: ''}}",
		"logLevel: debug",
		"jobs: {resources: {limits: {cpu: 2}}}",
		"client: {service: {type: LoadBalancer, loadBalancerClass: a, trafficDistribution: PreferClose}}",
	} {
		t.Run(fields, func(t *testing.T) {
			compare(t, "testdata/secured/statefulset.yaml", StatefulSet(withSpec(t, secured(), fields)))
		})
	}
}

func TestInheritedMetadataOnEveryObject(t *testing.T) {
	in := withSpec(t, restoring(), "inheritedMetadata: {labels: {team: pay}, annotations: {note: a}}")
	set := StatefulSet(in)
	cron := BackupCronJob(in)
	job := RestoreJob(in)
	for i, object := range []metav1.Object{
		set, &set.Spec.Template, &set.Spec.VolumeClaimTemplates[0],
		cron, &cron.Spec.JobTemplate, &cron.Spec.JobTemplate.Spec.Template, job, &job.Spec.Template,
		PeersService(in), ClientService(in), ServiceAccount(in), PodDisruptionBudget(in), NetworkPolicy(in),
		ConfigMap(in), CAConfigMap(in), CAConfigMapCopy(in, "other"),
		TokenSecret(in, "a", "b"), IdentitySecret(in, nil, nil),
		CASecret(in, pki.State{}), CertificatesSecret(in, pki.State{}),
	} {
		if object.GetLabels()["team"] != "pay" || object.GetAnnotations()["note"] != "a" {
			t.Errorf("object %d, %T: got %v and %v, want team=pay and note=a",
				i, object, object.GetLabels(), object.GetAnnotations())
		}
	}
}

func TestInheritedMetadataKeepsLiveClaimTemplate(t *testing.T) {
	in := withSpec(t, plain(), "inheritedMetadata: {labels: {team: pay}}")
	want := claimTemplate(in)
	in.ClaimTemplate = &want
	in = withSpec(t, in, "inheritedMetadata: {labels: {team: shop}}")
	if got := claimTemplate(in); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got.ObjectMeta, want.ObjectMeta)
	}
}

func TestInheritRemovesOnlyInheritedKeys(t *testing.T) {
	want := map[string]string{"foreign": "stays"}
	object := &metav1.ObjectMeta{Labels: maps.Clone(want), Annotations: maps.Clone(want)}
	Inherit(object, v1.InheritedMetadata{Labels: map[string]string{"a": "1"}, Annotations: map[string]string{"b": "2"}})
	Inherit(object, v1.InheritedMetadata{})
	if !maps.Equal(object.Labels, want) || !maps.Equal(object.Annotations, want) {
		t.Errorf("got %v and %v, want %v for both", object.Labels, object.Annotations, want)
	}
}

func TestJobResourcesCPU(t *testing.T) {
	for fields, want := range map[string]string{
		"{}":                                   "100m to 0",
		"pod: {resources: {limits: {cpu: 4}}}": "100m to 1",
		"pod: {resources: {limits: {cpu: 500m}}}": "100m to 500m",
		"pod: {resources: {limits: {cpu: 50m}}}":  "50m to 50m",
		"jobs: {resources: {limits: {cpu: 2}}}":   "0 to 2",
		"jobs: {resources: {}}":                   "0 to 0",
	} {
		amounts := RestoreJob(withSpec(t, restoring(), fields)).Spec.Template.Spec.Containers[0].Resources
		if got := fmt.Sprint(amounts.Requests.Cpu(), " to ", amounts.Limits.Cpu()); got != want {
			t.Errorf("%s: got %s, want %s", fields, got, want)
		}
	}
}

func TestClientServiceLoadBalancerFields(t *testing.T) {
	const fields = "{type: LoadBalancer, loadBalancerClass: a, loadBalancerSourceRanges: [10.0.0.0/8], " +
		"trafficDistribution: PreferClose}"
	got := ClientService(withSpec(t, plain(), "client: {service: "+fields+"}")).Spec
	want := corev1.ServiceSpec{Ports: got.Ports, Selector: got.Selector}
	if err := yaml.UnmarshalStrict([]byte(fields), &want); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestNodeGetsLogLevelAndServerCertificate(t *testing.T) {
	in := withSpec(t, secured(), "{logLevel: debug, tls: {serverSecretName: own}}")
	for _, want := range []string{"log-level: debug\n", "server-tls: /etc/conclave/server-tls\n"} {
		if got := nodeConfigFile(in); !strings.Contains(got, want) {
			t.Errorf("got\n%s\nwant the line %q", got, want)
		}
	}
	sources := configVolume(in).Projected.Sources
	if got := sources[len(sources)-1].Secret; got.Name != "own" || !*got.Optional {
		t.Errorf("got %v, want the optional Secret own", got)
	}
}
