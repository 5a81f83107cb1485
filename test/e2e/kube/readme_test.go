package kube

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"
)

// readmeTimeout covers the three waits in the README's commands.
const readmeTimeout = 8 * time.Minute

// readmeCommands returns the README's sh block that starts with Helm.
func readmeCommands(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)```sh\n(helm .*?)```").FindSubmatch(page)
	if block == nil {
		t.Fatal("README.md has no sh block that starts with helm")
	}
	return string(block[1])
}

// followReadme runs the README's commands with only the names of images and the namespace replaced.
// It leaves a Kubernetes without the operator, as it found it.
func (s *suite) followReadme(t *testing.T) {
	p := s.newFixture(t, "readme")
	name, tag, _ := splitImage(s.image) // newSuite has checked it.
	commands := p.edit(readmeCommands(t), "=registry.example/conclave", "="+name, "image.tag=dev", "image.tag="+tag)
	commands = p.edit(commands, "default", p.namespace)
	// Before the pod is deleted, it also tries to write.
	write := "kubectl exec client -- curl -sS -w ' HTTP %{http_code}' -X PUT -d stranger http://cfg:8400/v1/kv/"
	commands = p.edit(commands, "kubectl delete pod", write+p.namespace+"/demo/greeting\nkubectl delete pod")
	if s.ownKube {
		commands = p.edit(commands, "curlimages/curl:8.17.0", "conclave-curl:e2e")
		p.enforceNetworkPolicies()
	}

	// The commands name no namespace, so they get a kubeconfig whose default is a new one.
	s.run(t, "kubectl", "create", "namespace", p.namespace)
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	p.must(os.WriteFile(kubeconfig, []byte(s.run(t, "kubectl", "config", "view", "--minify", "--flatten")), 0o600))
	s.run(t, "kubectl", "--kubeconfig", kubeconfig, "config", "set-context", "--current", "--namespace", p.namespace)

	ctx, cancel := context.WithTimeout(t.Context(), readmeTimeout)
	defer cancel()
	shell := exec.CommandContext(ctx, "sh", "-ec", commands)
	shell.Dir = "../../.."
	shell.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig)
	shell.WaitDelay = time.Second
	began := time.Now()
	output, err := shell.CombinedOutput()
	t.Logf("the README's commands print:\n%s", output)
	p.must(err)
	s.recordMeasurement("README: helm -> read from a pod", time.Since(began))

	if !strings.Contains(string(output), "\nHello\n") {
		t.Error("curl didn't print Hello")
	}
	if !strings.Contains(string(output), "\nWelcome\n") {
		t.Error("curl didn't print the changed value Welcome")
	}
	if !strings.Contains(string(output), " HTTP 401") {
		t.Error("the pod's write wasn't refused with 401")
	}
	if got := p.ctl("get", "statefulset/cfg",
		"--output=jsonpath={.status.readyReplicas} {.spec.serviceName}"); got != "3 cfg-peers" {
		t.Errorf("the StatefulSet's ready pods and Service are %q, want 3 and cfg-peers", got)
	}
	if got := p.ctl("get", "service/cfg-peers", "--output=jsonpath={.spec.clusterIP}"); got != "None" {
		t.Errorf("the Service cfg-peers has the address %q, but should be headless", got)
	}
	if s.ownKube {
		p.expectOtherNamespaceBlocked()
	}
	p.ctl("delete", "configset", "demo")
	p.ctl("delete", "raftcluster", sampleCluster)
	s.uninstallChart(t)
}

// TestTheReadmeShowsTheSampleCluster lets the README share what the tests prove about the sample, such as its memory.
func TestTheReadmeShowsTheSampleCluster(t *testing.T) {
	manifest := regexp.MustCompile(`(?s)<<'END'\n(.*?)\nEND\n`).FindStringSubmatch(readmeCommands(t))
	if manifest == nil {
		t.Fatal("the README's commands have no manifest")
	}
	sample, err := os.ReadFile("../../../config/samples/raftcluster.yaml")
	if err != nil {
		t.Fatal(err)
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
	if err := yaml.Unmarshal(sample, &want); err != nil {
		t.Fatal(err)
	}
	// The README's cluster is closed, and the sample is open.
	spec := got["spec"].(map[string]any)
	spec["access"] = map[string]any{}
	delete(spec, "store")
	if !reflect.DeepEqual(got, want) {
		t.Errorf("the README shows\n%v\nbut config/samples/raftcluster.yaml is\n%v", got, want)
	}
}
