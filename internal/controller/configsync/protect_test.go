package configsync_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func (s *fixture) applyFile(path string) (objects []*unstructured.Unstructured) {
	text, err := os.ReadFile(path)
	must(s.t, err)
	for manifest := range strings.SplitSeq(string(text), "\n---\n") {
		objects = append(objects, s.apply(s.pay, manifest+"\n"))
	}
	return objects
}

// protectedChart checks that the output of conclave protect becomes Ready before the patch, with exact copies.
func (k *kube) protectedChart(t *testing.T) {
	const chart = root + "internal/cli/protect/testdata/chart/templates/all.yaml"
	s, dir := k.newFixture(t, 1), t.TempDir()
	s.patchStatus(s.cluster, `{"store": {"featureLevel": 6}}`)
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
