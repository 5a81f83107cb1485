package compat

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness"
)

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
	if recorded.release != nil {
		return recorded.release.Source(t)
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
	if recorded.release != nil {
		return recorded.release.Program(t, name)
	}
	return harness.Program(t, name)
}

// nodeWithoutRaise returns the path of a node that doesn't raise an older store to the lowest level that it serves.
func nodeWithoutRaise(t *testing.T) string {
	t.Helper()
	if recorded.release != nil { // It opens only the fixtures that it has just written.
		return program(t, "node")
	}
	return harness.NodeWithoutRaise(t)
}
