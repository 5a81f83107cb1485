package configsync_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/tier"
)

func (s *fixture) applyFile(path string) (objects []*unstructured.Unstructured) {
	text, err := os.ReadFile(path)
	must(s.t, err)
	for manifest := range strings.SplitSeq(string(text), "\n---\n") {
		objects = append(objects, s.apply(s.pay, manifest+"\n"))
	}
	return objects
}

// TestProtectedChartGetsExactCopies checks that the output of conclave protect becomes Ready before the patch, with
// exact copies.
func TestProtectedChartGetsExactCopies(t *testing.T) {
	tier.CI(t)
	const chart = root + "internal/cli/protect/testdata/chart/templates/all.yaml"
	s, dir := sharedKube(t).newFixture(t, 1), t.TempDir()
	s.grant("restart-rules.yaml")
	s.operate(quick, true)
	objects := s.applyFile(chart)
	output(t, filepath.Join(s.bin, "conclave"), "protect", chart,
		"--raftcluster", s.home+"/cfg", "--name", "shop", "--out", dir)
	for _, resource := range s.applyFile(dir + "/resources.yaml") {
		s.await(resource, "Synced")
	}
	s.wait("shop", 1, "no workload refers to")
	for _, original := range objects[:2] {
		live := configMapOf(original)
		live.SetName(original.GetName() + "-live")
		for _, field := range []string{"data", "binaryData"} {
			s.equal(live.GetName(), s.field(live, field), s.field(original, field))
		}
	}
	s.equal("the Deployment's generation", s.field(objects[2], "metadata.generation"), 1)
}

// pairManifests takes a mode and an image.
const pairManifests = `{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {MODE: %s}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 2, selector: {matchLabels: {app: web}},
  template: {metadata: {labels: {app: web}},
    spec: {containers: [{name: app, image: %s, envFrom: [{configMapRef: {name: web}}]}]}}}}
`

// With a bake of an hour, only a change that needs no trial reaches the pods. Deploy tools then finish.
func TestCopyPerTemplateBakesOnlyConfiguration(t *testing.T) {
	tier.CI(t)
	s := fixtureWithPods(t)
	conclave := harness.Program(t, "conclave")
	s.operate(quick, true)
	deploy := func(mode, image string) (set, export *unstructured.Unstructured) {
		path := filepath.Join(t.TempDir(), "web.yaml")
		must(t, os.WriteFile(path, fmt.Appendf(nil, pairManifests, mode, image), 0o600))
		protected, err := exec.CommandContext(t.Context(), conclave, "protect", path,
			"--post-render", "--raftcluster", s.home+"/cfg", "--name", "web", "--bake", "1h").Output()
		must(t, err)
		must(t, os.WriteFile(path, protected, 0o600))
		objects := s.applyFile(path)
		return objects[len(objects)-3], objects[len(objects)-1]
	}
	deploy("first", "v1")
	s.wait("web", 0, "has the keys")
	deploy("first", "v2")
	s.wait("web", 0, "has the keys")
	set, _ := deploy("second", "v3")
	s.equal("a value with an image", s.kstatus(s.await(set, "Baking", "went out untried")), "Current")
	_, export := deploy("third", "v3")
	eventually(t, "Trial", func() string { return s.field(export, "status.rollout.phase") })
	set, _ = deploy("fourth", "v4")
	s.equal("a value with an image during a trial", s.kstatus(s.await(set, "Baking", "went out untried")), "Current")
	deploy("first", "v2")
	s.wait("web", 0, "has the keys")
}
