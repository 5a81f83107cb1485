//go:build linux

package dist

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/conclave-dev/conclave/test/tier"
)

// The release workflow builds the image as an ordinary user.
func TestImageScriptNeedsNoRoot(t *testing.T) {
	tier.CI(t)
	tier.Program(t, "buildah", "Debian: buildah")
	dir, err := os.MkdirTemp("/tmp", "image") // Another user can't enter t.TempDir.
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	run(t, checkout, "cp", "--parents", "Dockerfile", ".dockerignore", "test/e2e/image.sh", dir)
	run(t, dir, "mkdir", "-m", "700", "bin", "tmp", "run")
	run(t, dir, "touch", "bin/node", "bin/operator", "bin/conclave")
	args := []string{"-i", "PATH=" + os.Getenv("PATH"), "HOME=" + dir, "TMPDIR=" + dir + "/tmp"}
	args = append(args, "XDG_RUNTIME_DIR="+dir+"/run")
	if os.Getuid() == 0 {
		run(t, dir, "chown", "-R", "65534:65534", ".")
		args = append(args, "USER=nobody", "setpriv", "--reuid=65534", "--regid=65534", "--clear-groups")
	}
	run(t, dir, "env", append(args, "test/e2e/image.sh", "conclave:v1.2.3", "image.tar")...)
	run(t, dir, "tar", "-tf", "image.tar", "manifest.json")
	if left, _ := filepath.Glob(dir + "/tmp/tmp.*"); len(left) > 0 {
		t.Errorf("image.sh leaves %q behind, want nothing", left)
	}
}
