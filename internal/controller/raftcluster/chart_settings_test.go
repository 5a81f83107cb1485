package raftcluster

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestChartCommonLabels(t *testing.T) {
	tier.CI(t)
	rendered := mustHelm(t, "template", "rel", chartDir,
		"--set", "commonLabels.team=pay,commonLabels.tier=a,podLabels.tier=b,watchNamespaces={a}",
		"--set", "monitoring.alerts.enabled=true,monitoring.dashboard.enabled=true,metrics.service.enabled=true")
	for document := range strings.SplitSeq(rendered, "\n---") {
		var object metav1.PartialObjectMetadata
		if err := yaml.Unmarshal([]byte(document), &object); err != nil {
			t.Fatal(err)
		}
		if object.Kind != "" && object.Labels["team"] != "pay" {
			t.Errorf("%s %s: got %v, want team=pay", object.Kind, object.Name, object.Labels)
		}
	}
	pod := documents[appsv1.Deployment](t, rendered, "Deployment")[0].Spec.Template
	if pod.Labels["team"] != "pay" || pod.Labels["tier"] != "b" {
		t.Errorf("pod: got %v, want team=pay and tier=b", pod.Labels)
	}
	inherited := documents[v1.RaftCluster](t, rendered, v1.KindRaftCluster)[0].Spec.InheritedMetadata
	if inherited.Labels["team"] != "pay" {
		t.Errorf("helm test's cluster: got %v, want team=pay", inherited.Labels)
	}
}

func TestChartMaxConcurrentUpgrades(t *testing.T) {
	tier.CI(t)
	for value, want := range map[string][]string{
		"upgrade=null":            nil,
		"upgrade.maxConcurrent=1": nil,
		"upgrade.maxConcurrent=0": {"--max-concurrent-upgrades=0"},
		"upgrade.maxConcurrent=3": {"--max-concurrent-upgrades=3"},
	} {
		rendered := mustHelm(t, "template", "rel", chartDir, "--set", value)
		args := documents[appsv1.Deployment](t, rendered, "Deployment")[0].Spec.Template.Spec.Containers[0].Args
		got := slices.DeleteFunc(args, func(arg string) bool { return !strings.Contains(arg, "upgrades") })
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", value, got, want)
		}
	}
}

func TestChartProductionValuesSpreadTwoReplicas(t *testing.T) {
	tier.CI(t)
	rendered := mustHelm(t, "template", "rel", chartDir, "--values", filepath.Join(chartDir, "values-production.yaml"))
	deployment := documents[appsv1.Deployment](t, rendered, "Deployment")[0]
	pod := deployment.Spec.Template
	if *deployment.Spec.Replicas != 2 || len(pod.Spec.TopologySpreadConstraints) != 1 {
		t.Fatalf("got %d replicas and %+v, want 2 and one constraint", *deployment.Spec.Replicas, pod.Spec)
	}
	spread := pod.Spec.TopologySpreadConstraints[0]
	selects := labels.SelectorFromSet(spread.LabelSelector.MatchLabels).Matches(labels.Set(pod.Labels))
	if !selects || spread.TopologyKey != corev1.LabelHostname || spread.WhenUnsatisfiable != corev1.DoNotSchedule {
		t.Errorf("got %+v, want it to keep pods with the labels %v on different nodes", spread, pod.Labels)
	}
	e := apiServer(t)
	deployment.Namespace = e.namespace(t)
	noError(t, e.admin.Create(t.Context(), &deployment, client.DryRunAll))
}

func TestChartProxy(t *testing.T) {
	tier.CI(t)
	for value, want := range map[string][]string{
		"proxy=null":                  nil,
		"proxy.noProxy={a.test}":      nil,
		"proxy.url=http://proxy.test": {"--proxy-url=http://proxy.test"},
		"proxy.url=http://proxy.test,proxy.noProxy={.a.test,10.0.0.0/8}": {
			"--proxy-url=http://proxy.test", "--no-proxy=.a.test,10.0.0.0/8",
		},
	} {
		rendered := mustHelm(t, "template", "rel", chartDir, "--set", value)
		args := documents[appsv1.Deployment](t, rendered, "Deployment")[0].Spec.Template.Spec.Containers[0].Args
		got := slices.DeleteFunc(args, func(arg string) bool { return !strings.Contains(arg, "proxy") })
		if !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", value, got, want)
		}
	}
}

func TestChartRefusesProxyWithoutPrintingIt(t *testing.T) {
	tier.CI(t)
	for _, url := range []string{"http://me:hunter2@proxy.test", "http://proxy.test/hunter2", "hunter2.test:3128"} {
		output, err := helm(t, "template", "rel", chartDir, "--set", "proxy.url="+url)
		if err == nil || !strings.Contains(output, "without a path or credentials") || strings.Contains(output, "hunter2") {
			t.Errorf("proxy.url=%s: got %v and %.200q, want a refusal that gives its reason, but not the URL", url, err, output)
		}
	}
}

func TestChartTestAcceptsNumericResources(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	rendered := mustHelm(t, "template", "rel", chartDir, "--namespace", e.namespace(t),
		"--set-json", `resources={"requests":{"cpu":0.1},"limits":{"cpu":1,"memory":1073741824}}`)
	// A typed RaftCluster would turn each number into a string before the API server sees it.
	cluster := documents[unstructured.Unstructured](t, rendered, "RaftCluster")[0]
	noError(t, e.admin.Create(t.Context(), &cluster, client.DryRunAll))
}
