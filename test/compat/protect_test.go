package compat

import (
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// chartManifests has each kind of reference to a ConfigMap.
const chartManifests = "internal/cli/protect/testdata/chart/templates/all.yaml"

// Users commit the folder and run --check in CI, so a new version must accept an old folder. It must regenerate
// one of any format, and keep its plugin.
func TestProtectChecksReleasedFolder(t *testing.T) {
	eachFixture(t, "protect", tier.CI, func(t *testing.T, dir string) {
		manifests := filepath.Join(dir, "manifests.yaml")
		writeFile(t, manifests, readFile(t, sourceRoot(t), chartManifests))
		mustRun(t, "conclave", "protect", manifests, "--out", filepath.Join(dir, "conclave"),
			"--raftcluster", "platform/cfg", "--name", "web", "-n", "shop")
	}, func(t *testing.T, dir string) {
		manifests := filepath.Join(dir, "manifests.yaml")
		checkFolder := []string{"conclave", "protect", manifests, "--check", filepath.Join(dir, "conclave")}
		if strings.HasSuffix(t.Name(), "/0.5.0.zip") {
			// The changelog tells users to regenerate this folder, whose resources lack newer fields.
			if out, code := run(t, checkFolder...); code != 1 || !strings.Contains(out, "pipe them into: conclave protect") {
				t.Errorf("--check: got exit code %d, want 1 and the command that regenerates the folder:\n%s", code, out)
			}
		} else {
			mustRun(t, checkFolder...)
		}

		writeFile(t, manifests, strings.ReplaceAll(readFile(t, manifests), "web.files", "renamed"))
		out, code := run(t, checkFolder...)
		if code != 1 || !strings.Contains(out, "renamed-live") {
			t.Errorf("--check with a renamed ConfigMap: got exit code %d, want 1 and a diff:\n%s", code, out)
		}

		plugin := readFile(t, dir, "conclave/plugin.yaml")
		mustRun(t, "conclave", "protect", manifests, "--out", filepath.Join(dir, "conclave"),
			"--raftcluster", "platform/cfg", "--name", "web", "-n", "shop")
		mustRun(t, checkFolder...)
		if got := readFile(t, dir, "conclave/plugin.yaml"); got != plugin {
			t.Errorf("plugin.yaml after regenerating: got:\n%s\nwant:\n%s", got, plugin)
		}
	})
}

// Helm runs the post-renderer in every upgrade. A changed workload would restart its pods, and Helm would delete
// a resource that is missing or renamed. So only Conclave's resources may change, and only by gaining fields.
func TestPostRenderKeepsReleasedResources(t *testing.T) {
	checkPostRender(t, "postrender", tier.CI, "--copy-per-template=false")
}

// A changed hash of the pod template would also give each workload a new copy, which skips its trial.
func TestPostRenderKeepsReleasedCopiesPerTemplate(t *testing.T) {
	checkPostRender(t, "templates", tier.CI, "--copy-per-template")
}

// checkPostRender compares the post-renderer's output with each fixture in a folder.
func checkPostRender(t *testing.T, folder string, olderTier func(testing.TB), flags ...string) {
	postRender := func(t *testing.T, dir string) string {
		args := []string{"protect", "manifests.yaml", "--post-render",
			"--raftcluster", "platform/cfg", "--name", "web", "-n", "shop", "--bake", "10m"}
		return asUser(t, dir, append(args, flags...)...)
	}
	eachFixture(t, folder, olderTier, func(t *testing.T, dir string) {
		writeFile(t, filepath.Join(dir, "manifests.yaml"), readFile(t, sourceRoot(t), chartManifests))
		writeFile(t, filepath.Join(dir, "protected.yaml"), postRender(t, dir))
	}, func(t *testing.T, dir string) {
		got := parseManifests(t, postRender(t, dir))
		want := parseManifests(t, readFile(t, dir, "protected.yaml"))
		if want["Deployment/web"] == nil || want["ConfigChannel/web"] == nil {
			t.Fatalf("the fixture has %q, want a Deployment and its channel", slices.Sorted(maps.Keys(want)))
		}
		for name, released := range want {
			if released["apiVersion"] == v1.GroupVersion.String() {
				expectFieldsKept(t, compact(got[name]), compact(released))
			} else if !reflect.DeepEqual(got[name], released) {
				t.Errorf("%s has changed:\n got %s\nwant %s", name, compact(got[name]), compact(released))
			}
		}
	})
}

// parseManifests returns the objects of a YAML stream by their KIND/NAME.
func parseManifests(t *testing.T, text string) map[string]document {
	t.Helper()
	objects := map[string]document{}
	for part := range strings.SplitSeq(text, "\n---\n") {
		var manifest document
		check(t, yaml.Unmarshal([]byte(part), &manifest))
		kind, _ := manifest["kind"].(string)
		name, _ := object(manifest, "metadata")["name"].(string)
		objects[kind+"/"+name] = manifest
	}
	return objects
}
