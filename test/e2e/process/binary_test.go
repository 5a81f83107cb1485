//go:build linux

package process

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/conclave-dev/conclave/test/harness"
)

// nodeEnv names a node program to test instead of building one. overlayDirEnv names a directory of overlay
// builds that already exist.
const (
	nodeEnv       = "CONCLAVE_NODE"
	overlayDirEnv = "CONCLAVE_ALTERED_NODES"
)

// nodeBinary returns the path of the node program, built once per run.
func nodeBinary(t testing.TB) string {
	t.Helper()
	path, err := builtNode()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

var builtNode = sync.OnceValues(func() (string, error) {
	if path := os.Getenv(nodeEnv); path != "" {
		return filepath.Abs(path)
	}
	return harness.Build("node")
})

// projectRoot returns the directory of go.mod.
func projectRoot() (string, error) { return filepath.Abs("../../..") }

// buildNode builds a node program with the edits of an overlay build. It doesn't change the source files.
func buildNode(name string, a *overlayBuild) (string, error) {
	root, err := projectRoot()
	if err != nil {
		return "", err
	}
	if err := harness.ReadSources(root); err != nil {
		return "", err
	}
	program := filepath.Join(workDir, name)
	overlay, err := a.write(root, program+"-sources")
	if err != nil {
		return "", err
	}
	build := exec.Command("go", "build", "-ldflags=-s -w", "-o", program, "-overlay", overlay, "./cmd/node")
	build.Dir = root
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build ./cmd/node as %s: %w\n%s", name, err, out)
	}
	return program, nil
}

// overlayBinary returns the path of an overlay build's program, which is built once per run.
func overlayBinary(t testing.TB, a *overlayBuild) string {
	t.Helper()
	a.once.Do(func() {
		if dir := os.Getenv(overlayDirEnv); dir != "" {
			a.program = filepath.Join(dir, a.name)
			return
		}
		a.program, a.err = buildNode(a.name, a)
	})
	if a.err != nil {
		t.Fatal(a.err)
	}
	return a.program
}

// write writes the edited sources into a directory, and returns the path of the file for go build -overlay.
func (a *overlayBuild) write(root, dir string) (string, error) {
	files, err := a.sources(root)
	if err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	replace := map[string]string{}
	for path, text := range files {
		replace[path] = filepath.Join(dir, fmt.Sprintf("%d.go", len(replace)))
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	overlay := filepath.Join(dir, "overlay.json")
	return overlay, os.WriteFile(overlay, list, 0o600)
}
