package kube

import (
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"
)

// readmeCommands returns the README's commands for Kubernetes.
func readmeCommands(t *testing.T) string {
	t.Helper()
	return shellBlock(t, "README.md", "make deploy") + shellBlock(t, "README.md", "kubectl apply")
}

// followReadme runs the README's commands with only the registry, the client's image and the namespace replaced.
// It leaves a Kubernetes without the operator, as it found it.
func (s *suite) followReadme(t *testing.T) {
	p := s.newUser(t, "readme")
	commands := p.edit(readmeCommands(t), "registry.example", openRegistry, "default", p.namespace)
	// Before the pod is deleted, it also tries to write.
	write := "kubectl exec client -- curl -sS -w ' HTTP %{http_code}' -X PUT -d stranger http://cfg:8400/v1/kv/"
	commands = p.edit(commands, "kubectl delete pod", write+p.namespace+"/demo/greeting\nkubectl delete pod")
	commands = p.edit(commands, "curlimages/curl:8.17.0", "conclave-curl:e2e")
	p.enforceNetworkPolicies()

	began := time.Now()
	output := p.mustRun(checkout, commands)
	s.recordMeasurement("README: make deploy -> read from a pod", time.Since(began))

	p.expectPulledByDigest(openRegistry)
	if !strings.Contains(output, "\nHello\n") {
		t.Error("curl didn't print Hello")
	}
	if !strings.Contains(output, "\nWelcome\n") {
		t.Error("curl didn't print the changed value Welcome")
	}
	if !strings.Contains(output, " HTTP 401") {
		t.Error("the pod's write wasn't refused with 401")
	}
	if got := p.ctl("get", "statefulset/cfg",
		"--output=jsonpath={.status.readyReplicas} {.spec.serviceName}"); got != "3 cfg-peers" {
		t.Errorf("the StatefulSet's ready pods and Service are %q, want 3 and cfg-peers", got)
	}
	if got := p.ctl("get", "service/cfg-peers", "--output=jsonpath={.spec.clusterIP}"); got != "None" {
		t.Errorf("the Service cfg-peers has the address %q, but should be headless", got)
	}
	p.expectOtherNamespaceBlocked()
	p.removeInstallation()
}

// TestTheReadmeShowsTheSampleCluster lets the README share what the rows prove about their cluster, such as its memory.
func TestTheReadmeShowsTheSampleCluster(t *testing.T) {
	manifest := regexp.MustCompile(`(?s)<<'END'\n(.*?)\nEND\n`).FindStringSubmatch(readmeCommands(t))
	if manifest == nil {
		t.Fatal("the README's commands have no manifest")
	}
	quickstart, err := os.ReadFile("../../../config/samples/quickstart.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if !strings.HasSuffix(string(quickstart), "\n"+manifest[1]+"\n") {
		t.Error("config/samples/quickstart.yaml differs from the README's manifest")
	}
	var got, want map[string]any
	if err := yaml.Unmarshal([]byte(manifest[1]), &got); err != nil {
		t.Fatal(err)
	}
	if err := yaml.Unmarshal([]byte(sizedSample(3, "")), &want); err != nil {
		t.Fatal(err)
	}
	delete(got["spec"].(map[string]any), "store") // It holds the README's rule.
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the README shows\n%v\nbut the rows use\n%v", got, want)
	}
}
