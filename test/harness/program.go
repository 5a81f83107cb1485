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

// Build is Program for callers without a test.
func Build(name string) (string, error) {
	once, _ := builds.LoadOrStore(name, sync.OnceValues(func() (string, error) { return build(name) }))
	return once.(func() (string, error))()
}

// start is the package's folder. A test may change the working directory later.
var start, _ = os.Getwd()

func build(name string) (string, error) {
	list := exec.Command("go", "list", "-m", "-f", "{{.Dir}}")
	list.Dir = start
	out, err := list.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w", list, err)
	}
	root := strings.TrimSpace(string(out))
	if err := ReadSources(root); err != nil {
		return "", err
	}
	program := filepath.Join(root, "bin", "test", name)
	if err := os.MkdirAll(filepath.Dir(program), 0o755); err != nil {
		return "", err
	}
	// Another package's tests may be running or building the program, so it changes only by a rename.
	// go build leaves the linked file alone if it is up to date.
	staged := fmt.Sprint(program, ".", os.Getpid())
	_ = os.Link(program, staged) // The first build has nothing to link.
	defer func() { _ = os.Remove(staged) }()
	cmd := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s -w", "-o", staged, "./cmd/"+name)
	cmd.Dir, cmd.Env = root, append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return program, os.Rename(staged, program)
}

// ReadSources lists the programs' source folders. go test reuses a result until a file changes
// that the test itself has seen, and it can't see what a build inside the test reads.
func ReadSources(root string) error {
	for _, dir := range []string{"api", "cmd", "internal", "pkg"} {
		if err := filepath.WalkDir(filepath.Join(root, dir), func(_ string, _ fs.DirEntry, err error) error { return err }); err != nil {
			return err
		}
	}
	return nil
}
