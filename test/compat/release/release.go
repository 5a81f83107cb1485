package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// A Release is a commit that users run.
type Release struct {
	// Version is the version that the released programs report.
	Version string
	Commit  string
	// Level is the highest feature level that its node knows.
	Level uint64
}

// All lists the releases, oldest first.
var All = []Release{
	{"0.1.0", "47f964031892024c4b683234e8b36ef60846601f", 1},
	{"0.2.0", "cb7a05bbc0bc41c40de417f6b8c7036bd7e7cf02", 4},
	{"0.3.0", "fd9ea61124434ec2904e151ffae693b01514b107", 5},
	{"0.4.0", "fb3cae3eecf8629933ddcabde47317816a344e02", 6},
	{"0.5.0", "fa75a137ce82b1d163586251a3cbae37e3a6fbf4", 7},
	{"0.6.0", "e7cf30fdd0cbe554541b5bedbd728a91ad66b032", 8},
	{"0.7.0", "a00e0cf9d9816e44eb02d94619b7e36f06883bfc", 8},
	{"0.8.0", "9282f4e1e532a1b1b46bdb5ed741ee64b24a00a2", 8},
	{"0.9.0", "6b7dcd9b7a483cb874cc70a475b8476fe52c5e75", 8},
	{"0.10.0", "39d7f3fe39f4df9da9c45395b1d70a65e8cd7b33", 9},
	{"0.11.0", "41ff4234dfc8971c240e8265de212ba6849db9d8", 9},
	{"0.12.0", "801d97fe8aeda840fa199e8fae03259f277c34d7", 9},
	{"0.13.0", "ceae3f7cc22167cb57cfb1db9abe560a3591484b", 9},
}

// Last returns the newest release.
func Last() Release {
	return All[len(All)-1]
}

// upgradeBase is the version before the work tree's version. test/e2e/kube.sh names it too.
const upgradeBase = "0.13.0"

// UpgradeBase returns the release that the tests of upgrades and mixed versions start from. Until the work on the
// next version begins, it is the one before Last, because an upgrade from Last would change no program.
func UpgradeBase() Release {
	return byVersion(upgradeBase)
}

// LastWithoutRaise returns the last release that leaves an older store at its feature level. Later ones raise such a
// store when they start, so only this one can fill it for the tests of that raise.
func LastWithoutRaise() Release {
	return byVersion("0.12.0")
}

func byVersion(version string) Release {
	return All[slices.IndexFunc(All, func(r Release) bool { return r.Version == version })]
}

// Source extracts the released source into a temporary directory and returns it.
func (r Release) Source(t testing.TB) string {
	t.Helper()
	archive, dir := filepath.Join(t.TempDir(), "source.tar"), t.TempDir()
	run(t, r.repository(t), "git", "archive", "--output", archive, r.Commit)
	run(t, dir, "tar", "-xf", archive)
	return dir
}

// Program returns the path of a released program: "node", "conclave" or "operator".
// The first call builds it into the user's cache, where later runs and other work trees find it.
func (r Release) Program(t testing.TB, name string) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		tier.Missing(t, "needs a cache directory for the programs of %s: %v", r.Version, err)
	}
	program := r.cachedAt(cache, name)
	err = buildOnce(program, func(output string) {
		run(t, r.Source(t), "go", "build", "-trimpath", "-gcflags=all=-dwarf=false", "-buildvcs=false",
			"-ldflags", "-s -w -X main.version="+r.Version, "-o", output, "./cmd/"+name)
	})
	if err != nil {
		t.Fatal(err)
	}
	return program
}

// cachedAt returns the path of a program in a cache directory.
func (r Release) cachedAt(cache, name string) string {
	key := strings.Join([]string{r.Version, r.Commit, runtime.GOOS, runtime.GOARCH}, "-")
	return filepath.Join(cache, "conclave", "releases", key, name)
}

// buildOnce calls build unless the program exists. Several processes may call it at once:
// each builds under a name of its own, so none can run a half-written file.
func buildOnce(program string, build func(output string)) error {
	if _, err := os.Stat(program); err == nil {
		return nil
	}
	dir, name := filepath.Split(program)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	staging, err := os.MkdirTemp(dir, "build-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(staging) }() // Nothing reads a leftover.
	output := filepath.Join(staging, name)
	build(output)
	return os.Rename(output, program)
}

// repository returns the root of the work tree. It ends the test if the history lacks the release.
func (r Release) repository(t testing.TB) string {
	t.Helper()
	tier.Program(t, "git", "Debian: git")
	out, err := exec.Command("git", "cat-file", "-e", r.Commit+"^{commit}").CombinedOutput()
	if err != nil {
		tier.Missing(t, "needs commit %s in the git history; in a shallow clone, run git fetch --unshallow (git: %v: %s)",
			r.Commit, err, strings.TrimSpace(string(out)))
	}
	return run(t, ".", "git", "rev-parse", "--show-toplevel")
}

// run runs a command that must succeed and returns its output.
func run(t testing.TB, dir, name string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0", "GOOS="+runtime.GOOS, "GOARCH="+runtime.GOARCH)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}
