package release

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

// A Release is a commit that users run.
type Release struct {
	// Version is the version that the released programs report.
	Version string
	Commit  string
	// Level is the highest feature level that its node knows.
	Level uint64
}

// The releases.
var (
	V010 = Release{"0.1.0", "47f964031892024c4b683234e8b36ef60846601f", 1}
	V020 = Release{"0.2.0", "cb7a05bbc0bc41c40de417f6b8c7036bd7e7cf02", 4}
	V030 = Release{"0.3.0", "fd9ea61124434ec2904e151ffae693b01514b107", 5}
	// All lists them, oldest first.
	All = []Release{V010, V020, V030}
)

// Source extracts the released source into a temporary directory and returns it.
func (r Release) Source(t testing.TB) string {
	t.Helper()
	archive, dir := filepath.Join(t.TempDir(), "source.tar"), t.TempDir()
	run(t, r.repository(t), "git", "archive", "--output", archive, r.Commit)
	run(t, dir, "tar", "-xf", archive)
	return dir
}

// Program returns the path of a released program: "node", "conclave" or "operator".
// The first call builds it into bin/release, where later runs find it.
func (r Release) Program(t testing.TB, name string) string {
	t.Helper()
	cache := filepath.Join(r.repository(t), "bin", "release", r.Version+"-"+runtime.GOOS+"-"+runtime.GOARCH)
	program := filepath.Join(cache, name)
	if _, err := os.Stat(program); err == nil {
		return program
	}
	if err := os.MkdirAll(cache, 0o755); err != nil {
		t.Fatal(err)
	}
	// The rename keeps a concurrent test from running a half-written file.
	staging, err := os.MkdirTemp(cache, "build-")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = os.RemoveAll(staging) }() // make clean removes a leftover.
	built := filepath.Join(staging, name)
	run(t, r.Source(t), "go", "build", "-trimpath", "-buildvcs=false", "-ldflags", "-s -w -X main.version="+r.Version, "-o", built, "./cmd/"+name)
	if err := os.Rename(built, program); err != nil {
		t.Fatal(err)
	}
	return program
}

// repository returns the root of the work tree, or skips the test if its history
// lacks the release.
func (r Release) repository(t testing.TB) string {
	t.Helper()
	if out, err := exec.Command("git", "cat-file", "-e", r.Commit+"^{commit}").CombinedOutput(); err != nil {
		t.Skipf("SKIPPED: %s: needs commit %s; in a shallow clone, run git fetch --unshallow (git: %v: %s)",
			t.Name(), r.Commit, err, strings.TrimSpace(string(out)))
	}
	return run(t, ".", "git", "rev-parse", "--show-toplevel")
}

// run runs a command that must succeed and returns its output.
func run(t testing.TB, dir, name string, args ...string) string {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0")
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, &stderr)
	}
	return strings.TrimSpace(string(out))
}
