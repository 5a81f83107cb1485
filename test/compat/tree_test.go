package compat

import (
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/compat/release"
	"github.com/conclave-dev/conclave/test/harness"
)

// fromRelease, unless nil, is tested in place of the work tree.
var fromRelease *release.Release

func init() {
	flag.Func("from-release", "use the source and programs of this version in place of the work tree", func(version string) error {
		i := slices.IndexFunc(release.All, func(r release.Release) bool { return r.Version == version })
		if i < 0 {
			return fmt.Errorf("the releases are %v", release.All)
		}
		fromRelease = &release.All[i]
		return nil
	})
}

// knowsLevel reports whether the node under test knows a feature level.
func knowsLevel(level uint64) bool { return fromRelease == nil || fromRelease.Level >= level }

// skipNewer skips the fixture of a feature level that the node under test doesn't know.
func skipNewer(t *testing.T, fixture string) {
	t.Helper()
	var level uint64
	if _, err := fmt.Sscanf(filepath.Base(fixture), "level%d", &level); err == nil && !knowsLevel(level) {
		t.Skipf("%s lacks feature level %d", fromRelease.Version, level)
	}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func readFile(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	check(t, err)
	return string(text)
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	check(t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(t, os.WriteFile(path, []byte(text), 0o644))
}

// sourceRoot returns the root of the source under test.
func sourceRoot(t *testing.T) string {
	t.Helper()
	if fromRelease != nil {
		return fromRelease.Source(t)
	}
	// go test caches a result until a file changes that the test itself has read.
	const root = "../.."
	readFile(t, root, "go.mod")
	goSource(t, root, "api", "cmd", "internal", "pkg")
	return root
}

// goSource returns the text of all Go files below dirs, without tests.
func goSource(t *testing.T, root string, dirs ...string) string {
	t.Helper()
	var all strings.Builder
	for _, dir := range dirs {
		check(t, filepath.WalkDir(filepath.Join(root, dir), func(path string, _ fs.DirEntry, err error) error {
			if err == nil && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
				all.WriteString(readFile(t, path))
			}
			return err
		}))
	}
	return all.String()
}

// program returns the path of a program under test, built once per run.
func program(t *testing.T, name string) string {
	t.Helper()
	if fromRelease != nil {
		return fromRelease.Program(t, name)
	}
	return harness.Program(t, name)
}
