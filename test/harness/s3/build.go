package s3

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

const module = "github.com/versity/versitygw"

// Binary returns the path of the static server program, and builds it if needed.
// The build takes minutes, so no test of the short tier may call it.
func Binary(tb testing.TB) string {
	tb.Helper()
	root, err := exec.CommandContext(tb.Context(), "go", "env", "GOMOD").Output()
	check(tb, err)
	source := filepath.Join(filepath.Dir(strings.TrimSpace(string(root))), "test", "harness", "s3", "server")
	pins, err := os.ReadFile(filepath.Join(source, "go.mod"))
	check(tb, err)
	version := regexp.MustCompile(regexp.QuoteMeta(module) + ` (v\S+)`).FindSubmatch(pins)
	if version == nil {
		tb.Fatalf("%s/go.mod doesn't require %s", source, module)
	}
	cache, err := os.UserCacheDir()
	check(tb, err)
	dir := filepath.Join(cache, "conclave", "versitygw-"+string(version[1]))
	check(tb, os.MkdirAll(dir, 0o750))

	// Test packages run in parallel. One builds, and the others wait.
	lock, err := os.Create(filepath.Join(dir, "lock"))
	check(tb, err)
	defer lock.Close()
	check(tb, syscall.Flock(int(lock.Fd()), syscall.LOCK_EX))
	binary := filepath.Join(dir, "versitygw")
	if _, err := os.Stat(binary); err == nil {
		return binary
	}
	build := exec.CommandContext(tb.Context(), "go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w",
		"-gcflags=all=-dwarf=false", "-o", binary+".tmp", module+"/cmd/versitygw")
	build.Dir = source
	build.Env = append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=")
	if out, err := build.CombinedOutput(); err != nil {
		tb.Fatalf("build the S3 server: %v\n%s", err, out)
	}
	check(tb, os.Rename(binary+".tmp", binary))
	return binary
}

func check(tb testing.TB, err error) {
	tb.Helper()
	if err != nil {
		tb.Fatalf("S3 server: %v", err)
	}
}
