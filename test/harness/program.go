package harness

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// builds maps a program's name to the function that builds it once.
var builds sync.Map

// Program returns the path of "node", "conclave" or "operator", built from the work tree into bin/test.
// All packages share that folder, so an unchanged program is linked only once.
func Program(t testing.TB, name string) string {
	t.Helper()
	path, err := Build(name)
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// Build is like Program, but returns an error instead of failing a test.
func Build(name string) (string, error) {
	buildOnce := sync.OnceValues(func() (string, error) { return build(name, "./cmd/"+name) })
	if earlier, found := builds.LoadOrStore(name, buildOnce); found {
		buildOnce = earlier.(func() (string, error))
	}
	return buildOnce()
}

// initialDir is the folder of the package under test. A test may change the working directory later.
var initialDir, _ = os.Getwd()

// moduleRoot returns the folder of go.mod.
func moduleRoot() (string, error) {
	list := exec.Command("go", "list", "-m", "-f", "{{.Dir}}")
	list.Dir = initialDir
	out, err := list.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", list, err)
	}
	return strings.TrimSpace(string(out)), nil
}

// build builds a program into bin/test. args are further flags of go build, and the package.
func build(name string, args ...string) (string, error) {
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	if err := ReadSources(root); err != nil {
		return "", err
	}
	program := filepath.Join(root, "bin", "test", name)
	if err := os.MkdirAll(filepath.Dir(program), 0o755); err != nil {
		return "", err
	}
	// Another package's tests may be running or building the program, so replace it atomically. Building into a
	// hard link of the old program lets go build skip the work if the program is up to date.
	staged := fmt.Sprint(program, ".", os.Getpid())
	_ = os.Link(program, staged) // The first build has nothing to link.
	defer func() { _ = os.Remove(staged) }()
	cmd := exec.Command("go", "build", "-trimpath", "-gcflags=all=-dwarf=false", "-buildvcs=false", "-ldflags=-s -w",
		"-o", staged)
	cmd.Args = append(cmd.Args, args...)
	cmd.Dir = root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return program, os.Rename(staged, program)
}

// ReadSources walks the programs' source folders, so that a change there invalidates the cached test result. The
// test cache tracks only files that the test itself accesses, not the inputs of a go build that it starts.
func ReadSources(root string) error {
	visit := func(_ string, _ fs.DirEntry, err error) error { return err }
	for _, dir := range []string{"api", "cmd", "internal", "pkg"} {
		if err := filepath.WalkDir(filepath.Join(root, dir), visit); err != nil {
			return err
		}
	}
	return nil
}
