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

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// writeTestFolder protects the test chart, and returns its manifests and the folder.
func writeTestFolder(t *testing.T) (manifests, dir string) {
	text, err := os.ReadFile("testdata/chart/templates/all.yaml")
	must(t, err)
	plan, err := planOf(string(text), settings)
	must(t, err)
	dir = filepath.Join(t.TempDir(), "a folder")
	must(t, plan.Write(dir, false))
	return string(text), dir
}

func TestFluxGetsTheComponentsPatches(t *testing.T) {
	_, dir := writeTestFolder(t)
	var both struct {
		Patches       []any
		Strategy      string                                        `yaml:"postRenderStrategy"`
		PostRenderers []struct{ Kustomize struct{ Patches []any } } `yaml:"postRenderers"`
	}
	for _, name := range []string{componentFile, FluxFile} {
		text, err := readText(filepath.Join(dir, name))
		must(t, err)
		must(t, yaml.Unmarshal(text, &both))
	}
	if len(both.Patches) != 1 || !reflect.DeepEqual(both.Patches, both.PostRenderers[0].Kustomize.Patches) {
		t.Errorf("got %+v, want the same single patch for kustomize and Flux", both)
	}
	if both.Strategy != "nohooks" {
		t.Errorf("got the postRenderStrategy %q, want nohooks", both.Strategy)
	}
}

func TestHelmAppliesThePatch(t *testing.T) {
	tier.Long(t)
	helm, assets := os.Getenv("HELM"), os.Getenv("KUBEBUILDER_ASSETS")
	if helm == "" || assets == "" {
		tier.Missing(t, "needs Helm 4 and kubectl: make ci installs them, and sets HELM and KUBEBUILDER_ASSETS")
	}
	manifests, dir := writeTestFolder(t)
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
	var patched Manifests
	must(t, patched.Add("Helm's output", out))
	web := patched.workloads[0]
	if got := strings.Join(web.configMapNames(), " "); got != "kube-root-ca.crt web-live web.files-live" ||
		strings.Count(string(out), "-live") != 4 {
		t.Errorf("the pods refer to %s:\n%s", got, out)
	}
	if got := web.Spec.Template.Metadata.Annotations; len(got) != 1 || got["checksum/secret"] == "" {
		t.Errorf("the pods have the annotations %v", got)
	}

	script := filepath.Join(dir, ScriptFile)
	const hook = "---\napiVersion: batch/v1\nkind: Job\nmetadata:\n" +
		"  generateName: a-\n  annotations:\n    'helm.sh/hook': test\n"
	out, err = run(hook+"---\n"+manifests, script)
	must(t, err)
	if !strings.Contains(string(out), hook) {
		t.Errorf("got:\n%s\nwant the unchanged hook in it", out)
	}
	if out, err := run(strings.ReplaceAll(manifests, "Deployment", "DaemonSet"), script); err == nil {
		t.Errorf("without the workload, got:\n%s\nwant an error", out)
	}
	moved := strings.Replace(manifests, "configMap: {name: web.files}", "configMap: {name: other}", 1)
	if out, err := run(moved, script); err == nil {
		t.Errorf("the patch replaces another ConfigMap's name:\n%s", out)
	}
}

func TestComponentInOverlay(t *testing.T) {
	tier.Long(t)
	assets := os.Getenv("KUBEBUILDER_ASSETS")
	if assets == "" {
		tier.Missing(t, "needs kubectl: make ci installs it, and sets KUBEBUILDER_ASSETS")
	}
	overlays := map[string]string{"namespace: shop": "files-live", "namePrefix: a-": "nothing selected"}
	for overlay, want := range overlays {
		dir := t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, "all.yaml"), []byte("---\n"+small), 0o600))
		build := func(components string) ([]byte, error) {
			text := overlay + "\nresources: [all.yaml]\ncomponents: [" + components + "]\n"
			must(t, os.WriteFile(filepath.Join(dir, componentFile), []byte(text), 0o600))
			return exec.CommandContext(t.Context(), filepath.Join(assets, "kubectl"), "kustomize", dir).CombinedOutput()
		}
		manifests, err := build("")
		must(t, err)
		plan, err := planOf(string(manifests), settings)
		must(t, err)
		must(t, plan.Write(filepath.Join(dir, "conclave"), false))
		if got, err := build("conclave"); !strings.Contains(string(got), want) {
			t.Errorf("%s: got %v and:\n%s\nwant %q", overlay, err, got, want)
		}
	}
}
