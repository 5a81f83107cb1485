//go:build linux

package dist

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// imageContent is what a container gets from an image.
type imageContent struct {
	OS, Architecture string
	Config           struct {
		User, WorkingDir      string
		Entrypoint, Cmd, Env  []string
		Labels                map[string]string
		ExposedPorts, Volumes map[string]any
	}
	// Files has each file's mode, owner, size, name and checksum.
	Files []string
}

// The builder runs as an ordinary user, as in the release workflow.
func TestBuilderAndDockerfileGiveTheSameImage(t *testing.T) {
	tier.CI(t)
	tier.Program(t, "buildah", "Debian: buildah")
	dir, err := os.MkdirTemp("/tmp", "image") // Another user can't enter t.TempDir.
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	run(t, checkout, "cp", "Dockerfile", ".dockerignore", dir)
	run(t, checkout, "go", "-C", "tools", "build", "-o", dir+"/imagetool", "./image")
	run(t, dir, "mkdir", "-m", "700", "bin", "tmp", "run")
	for i, program := range []string{"node", "operator", "conclave"} {
		// Any static program will do, but the three must differ.
		run(t, dir, "cp", harness.Program(t, "node"), "bin/"+program)
		run(t, dir, "truncate", "--size=+"+strings.Repeat("1", i+1), "bin/"+program)
	}
	asUser := []string{"-i", "PATH=" + os.Getenv("PATH"), "HOME=" + dir, "TMPDIR=" + dir + "/tmp"}
	asUser = append(asUser, "XDG_RUNTIME_DIR="+dir+"/run")
	if os.Getuid() == 0 {
		run(t, dir, "chown", "-R", "65534:65534", ".")
		asUser = append(asUser, "USER=nobody", "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")
	}
	const buildBoth = `./imagetool save v1.2.3 conclave:v1.2.3 builder.tar bin
		trap 'chmod -R u+rwX store' EXIT # The vfs driver makes each layer's folder read-only.
		buildah="buildah --root store --runroot run --storage-driver vfs"
		$buildah build --isolation chroot --pull-never --target prebuilt --build-arg VERSION=v1.2.3 --tag conclave .
		$buildah push conclave docker-archive:dockerfile.tar`
	run(t, dir, "env", append(asUser, "sh", "-ec", buildBoth)...)

	got, want := readImage(t, dir+"/builder.tar"), readImage(t, dir+"/dockerfile.tar")
	delete(want.Config.Labels, "io.buildah.version")
	if len(want.Files) != 3 {
		t.Errorf("the Dockerfile's image has the files %q, want three programs", want.Files)
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the images differ (-Dockerfile +tools/image):\n%s", diff)
	}
}

func readImage(t *testing.T, archive string) imageContent {
	t.Helper()
	dir := t.TempDir()
	run(t, dir, "tar", "--no-same-owner", "-xf", archive)
	var manifests []struct {
		Config string
		Layers []string
	}
	readJSON(t, filepath.Join(dir, "manifest.json"), &manifests)
	var content imageContent
	readJSON(t, filepath.Join(dir, manifests[0].Config), &content)
	for _, layer := range manifests[0].Layers {
		const describe = `echo "$TAR_MODE $TAR_UID:$TAR_GID $TAR_SIZE $TAR_FILENAME $(sha256sum)"`
		files := run(t, dir, "tar", "-xf", layer, "--to-command", describe)
		for file := range strings.Lines(files) {
			content.Files = append(content.Files, strings.TrimSpace(file))
		}
	}
	return content
}

func readJSON(t *testing.T, path string, value any) {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, value); err != nil {
		t.Fatalf("%s: %v", path, err)
	}
}
