//go:build linux

package dist

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestVersionOfAWorkTree(t *testing.T) {
	tier.Program(t, "git", "Debian: git")
	dir := t.TempDir()
	t.Setenv("GIT_CEILING_DIRECTORIES", filepath.Dir(dir))
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	run(t, checkout, "cp", "--parents", "tools/version.sh", "charts/conclave/Chart.yaml", dir)
	run(t, dir, "sed", "-i", "s/^version: .*/version: 1.2.3/", "charts/conclave/Chart.yaml")
	script := filepath.Join(dir, "tools", "version.sh")
	checkOutput(t, "1.2.3-dev", dir, script)

	run(t, dir, "git", "init", "--quiet")
	run(t, dir, "git", "add", ".")
	run(t, dir, "git", "-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--message", "first")
	commit := run(t, dir, "git", "rev-parse", "--short=8", "HEAD")
	checkOutput(t, "1.2.3-g"+commit, dir, script)

	run(t, dir, "sed", "-i", "$a # edited", "charts/conclave/Chart.yaml")
	checkOutput(t, "1.2.3-g"+commit+"-dirty", dir, script)

	run(t, dir, "git", "checkout", ".")
	run(t, dir, "git", "tag", "v2.0.0")
	checkOutput(t, "v2.0.0", dir, script)
}
