package compat

import (
	"path/filepath"
	"strings"
	"testing"
)

// Users commit the folder and run --check in CI, so a new version must accept an old folder.
func TestProtectChecksReleasedFolder(t *testing.T) {
	eachFixture(t, "protect", func(t *testing.T, dir string) {
		manifests := filepath.Join(dir, "manifests.yaml")
		writeFile(t, manifests, readFile(t, sourceRoot(t), "internal/cli/protect/testdata/chart/templates/all.yaml"))
		mustRun(t, "conclave", "protect", manifests, "--out", filepath.Join(dir, "conclave"),
			"--raftcluster", "platform/cfg", "--name", "web", "-n", "shop")
	}, func(t *testing.T, dir string) {
		manifests := filepath.Join(dir, "manifests.yaml")
		checkFolder := []string{"conclave", "protect", manifests, "--check", filepath.Join(dir, "conclave")}
		mustRun(t, checkFolder...)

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
