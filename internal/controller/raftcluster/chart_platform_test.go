package raftcluster

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// parentChart returns a chart that depends on Conclave's under a name.
func parentChart(t *testing.T, name string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "charts", "conclave"), os.DirFS(chartDir)); err != nil {
		t.Fatal(err)
	}
	chart := `{apiVersion: v2, name: parent, version: 1.0.0,
  dependencies: [{name: conclave, version: "*", alias: ` + name + `, condition: ` + name + `.enabled}]}`
	if err := os.WriteFile(filepath.Join(dir, "Chart.yaml"), []byte(chart), 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestChartInstallsAsADependency(t *testing.T) {
	tier.Long(t)
	i := bareAPIServer(t)
	for name, deployment := range map[string]string{"conclave": "rel-conclave", "configStore_1": "rel-configstore-1"} {
		parent := parentChart(t, name)
		mustHelm(t, "upgrade", "--install", "rel", parent, "--set", name+".enabled=true,"+name+".image.tag=7,global.team=pay")
		if got := i.image(deployment); got != "conclave:7" {
			t.Errorf("as %s, the operator runs %s", name, got)
		}
		mustHelm(t, "upgrade", "rel", parent, "--set", name+".enabled=false")
		i.expectNothingOf("disabled", "rel", &appsv1.DeploymentList{})
	}
}

func TestChartCanLeaveIDsToThePlatform(t *testing.T) {
	tier.CI(t)
	for value, id := range map[string]*int64{"null": new(int64(65532)), "false": new(int64(65532)), "true": nil} {
		rendered := mustHelm(t, "template", "rel", chartDir, "--set", "platformAssignsIDs="+value)
		want := &corev1.PodSecurityContext{
			RunAsNonRoot: new(true), RunAsUser: id, RunAsGroup: id,
			SeccompProfile: &corev1.SeccompProfile{Type: corev1.SeccompProfileTypeRuntimeDefault},
		}
		for name, pod := range map[string]corev1.PodSpec{
			"operator": documents[appsv1.Deployment](t, rendered, "Deployment")[0].Spec.Template.Spec,
			"test":     documents[corev1.Pod](t, rendered, "Pod")[0].Spec,
		} {
			if !reflect.DeepEqual(pod.SecurityContext, want) {
				t.Errorf("platformAssignsIDs=%s: the %s pod has %v, want %v", value, name, pod.SecurityContext, want)
			}
		}
		members := documents[v1.RaftCluster](t, rendered, v1.KindRaftCluster)[0].Spec.Pod.SecurityContext
		if leftToPlatform := members != nil && reflect.ValueOf(*members).IsZero(); leftToPlatform != (id == nil) {
			t.Errorf("platformAssignsIDs=%s: the test's RaftCluster has the security context %+v", value, members)
		}
	}
}

// A resourceFieldRef is atomic, so GitOps tools report drift if the API server adds a field to it.
func TestChartEnvironmentIsStoredAsRendered(t *testing.T) {
	tier.Long(t)
	i := bareAPIServer(t)
	rendered := mustHelm(t, "template", "rel", chartDir, "--namespace", "default")
	deployment := documents[unstructured.Unstructured](t, rendered, "Deployment")[0]
	environment := func() any {
		containers, _, _ := unstructured.NestedSlice(deployment.Object, "spec", "template", "spec", "containers")
		return containers[0].(map[string]any)["env"]
	}
	want := environment()
	if err := i.admin.Create(t.Context(), &deployment); err != nil {
		t.Fatal(err)
	}
	if got := environment(); want == nil || !reflect.DeepEqual(got, want) {
		t.Errorf("the API server stored %v, the chart has %v", got, want)
	}
}

func TestChartInstallsByTheManualAfterTheDemo(t *testing.T) {
	tier.CI(t)
	i := bareAPIServer(t)
	command := regexp.MustCompile(`(?m)^(?:show )?helm ((?:install|upgrade) (?:.*\\\n)*.*)`)
	// No pod runs on this API server, so --wait would never end.
	adapt := strings.NewReplacer("\\\n", " ", "charts/conclave", chartDir, `"${image#*:}"`, "demo", "--wait", "")
	for _, step := range []struct{ file, tag string }{
		{"test/e2e/demo.sh", ":demo"}, {"docs/operate/install.md", ":dev"},
	} {
		text, err := os.ReadFile(filepath.Join("..", "..", "..", step.file))
		if err != nil {
			t.Fatal(err)
		}
		match := command.FindSubmatch(text)
		if match == nil {
			t.Fatalf("%s has no command that installs the chart", step.file)
		}
		mustHelm(t, strings.Fields(adapt.Replace(string(match[1])))...)
		var operator appsv1.Deployment
		i.get(&operator, "conclave-system", "conclave")
		if got := operator.Spec.Template.Spec.Containers[0].Image; !strings.HasSuffix(got, step.tag) {
			t.Errorf("after %s, the operator runs %s", step.file, got)
		}
	}
}

func TestChartTestPodsFitWhereOperatorDoes(t *testing.T) {
	tier.CI(t)
	rendered := mustHelm(t, "template", "rel", chartDir,
		"--set", "resources.limits.cpu=500m,nodeSelector.pool=system,tolerations[0].key=system,priorityClassName=high",
		"--set-json", `affinity={"podAntiAffinity": {}, "nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution":
			[{"weight": 1, "preference": {}}]}}`)
	operator := documents[appsv1.Deployment](t, rendered, "Deployment")[0].Spec.Template.Spec
	want := v1.PodSpec{
		NodeSelector: operator.NodeSelector, Tolerations: operator.Tolerations, PriorityClassName: "high",
		Affinity: &corev1.Affinity{NodeAffinity: operator.Affinity.NodeAffinity},
	}
	needs := operator.Containers[0].Resources
	want.Resources = v1.PodResources{Requests: needs.Requests, Limits: needs.Limits}
	if got := documents[v1.RaftCluster](t, rendered, v1.KindRaftCluster)[0].Spec.Pod; !reflect.DeepEqual(got, want) {
		t.Errorf("the test's member has %+v, want %+v", got, want)
	}
	pod := documents[corev1.Pod](t, rendered, "Pod")[0].Spec
	for _, container := range append(pod.InitContainers, pod.Containers...) {
		got := v1.PodSpec{
			NodeSelector: pod.NodeSelector, Tolerations: pod.Tolerations, PriorityClassName: pod.PriorityClassName,
			Affinity:  pod.Affinity,
			Resources: v1.PodResources{Requests: container.Resources.Requests, Limits: container.Resources.Limits},
		}
		if !reflect.DeepEqual(got, want) {
			t.Errorf("the test's container %s has %+v, want %+v", container.Name, got, want)
		}
	}
}
