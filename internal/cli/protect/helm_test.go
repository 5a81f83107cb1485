//go:build unix

package protect

import (
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/conclave-dev/conclave/test/tier"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// written protects the test chart, and returns its manifests and the folder.
func written(t *testing.T) (manifests, dir string) {
	text, err := os.ReadFile("testdata/chart/templates/all.yaml")
	must(t, err)
	plan, err := planOf(string(text), settings)
	must(t, err)
	dir = filepath.Join(t.TempDir(), "a folder")
	must(t, plan.Write(dir, false))
	return string(text), dir
}

func TestFluxGetsTheComponentsPatches(t *testing.T) {
	_, dir := written(t)
	var both struct {
		Patches       []any
		PostRenderers []struct{ Kustomize struct{ Patches []any } } `yaml:"postRenderers"`
	}
	for _, name := range []string{componentFile, FluxFile} {
		text, err := readText(filepath.Join(dir, name))
		must(t, err)
		must(t, yaml.Unmarshal(text, &both))
	}
	if len(both.Patches) != 1 || !reflect.DeepEqual(both.Patches, both.PostRenderers[0].Kustomize.Patches) {
		t.Errorf("got %+v", both)
	}
}

func TestHelmAppliesThePatch(t *testing.T) {
	tier.Long(t)
	helm, assets := os.Getenv("HELM"), os.Getenv("KUBEBUILDER_ASSETS")
	if helm == "" || assets == "" {
		tier.Missing(t, "needs Helm 4 and kubectl: make ci builds them, and sets HELM and KUBEBUILDER_ASSETS")
	}
	manifests, dir := written(t)
	env := []string{"HOME=" + t.TempDir(), "PATH=" + assets + ":" + os.Getenv("PATH")}
	run := func(input, program string, args ...string) ([]byte, error) {
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Env, cmd.Stdin, cmd.Stderr = env, strings.NewReader(input), t.Output()
		return cmd.Output()
	}
	_, err := run("", helm, "plugin", "install", dir)
	must(t, err)
	out, err := run("", helm, "template", "testdata/chart", "--post-renderer", "conclave-shop")
	must(t, err)
	patched, err := Read("Helm's output", out)
	must(t, err)
	web := patched.workloads[0]
	if got := strings.Join(web.configMapNames(), " "); got != "kube-root-ca.crt web-live web.files-live" || strings.Count(string(out), "-live") != 4 {
		t.Errorf("the pods refer to %s:\n%s", got, out)
	}
	if got := web.Spec.Template.Metadata.Annotations; len(got) != 1 || got["checksum/secret"] == "" {
		t.Errorf("the pods have the annotations %v", got)
	}

	script := filepath.Join(dir, ScriptFile)
	_, err = run(manifests, script)
	must(t, err)
	moved := strings.Replace(manifests, "configMap: {name: web.files}", "configMap: {name: other}", 1)
	if out, err := run(moved, script); err == nil {
		t.Errorf("the patch replaces another ConfigMap's name:\n%s", out)
	}
}
