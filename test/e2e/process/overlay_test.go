//go:build linux

package process

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// An overlayBuild is a node program that is built from edited sources with go build -overlay. For example, it
// crashes at a named point, doesn't sync, or sees another clock. The product itself has no switch for these
// faults.
//
// An edit names a function and the text of a line, not a line number, so it still applies when the code around
// it moves. If that line changes, TestOverlayEditsApply fails. That test builds nothing and is in the short
// tier.
type overlayBuild struct {
	// name is the program's file name.
	name  string
	edits []edit
	// common is Go source, without its package clause, that is added to each
	// package with an edit.
	common string

	once    sync.Once
	program string
	err     error
}

// An edit changes one line of a function. The line is given without its indentation.
type edit struct {
	// dir is a directory of the project, or of Go's own sources when it begins
	// with "std:".
	dir, function, line string
	// before and after are put around the line; instead, unless empty, replaces it.
	before, after, instead string
}

// String returns the location of the edit.
func (e edit) String() string { return fmt.Sprintf("%s: func %s: %s", e.dir, e.function, e.line) }

// sources returns the contents of the edited and added files, by path.
func (a *overlayBuild) sources(root string) (map[string]string, error) {
	files := map[string]string{}
	for _, e := range a.edits {
		dir := filepath.Join(root, e.dir)
		if name, std := strings.CutPrefix(e.dir, "std:"); std {
			dir = filepath.Join(goRoot(), "src", name)
		}
		if err := e.apply(dir, files); err != nil {
			return nil, err
		}
		if a.common != "" {
			path := filepath.Join(dir, "zz_alteration.go")
			files[path] = "package " + filepath.Base(dir) + "\n" + a.common
		}
	}
	return files, nil
}

// apply makes the edit, which must match exactly one line in dir. files holds the results of earlier edits, and
// apply stores its own result there.
func (e edit) apply(dir string, files map[string]string) error {
	paths, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return err
	}
	found := 0
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		text, edited := files[path]
		if !edited {
			content, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			text = string(content)
		}
		if text, n := e.edit(text); n > 0 {
			found += n
			files[path] = text
		}
	}
	if found != 1 {
		return fmt.Errorf("%v: found %d times, want 1: update the edit's function and line to match the source", e, found)
	}
	return nil
}

// edit returns the edited text and the number of matching lines.
func (e edit) edit(text string) (string, int) {
	lines := strings.Split(text, "\n")
	inside, found := false, 0
	for i, line := range lines {
		if strings.HasPrefix(line, "func ") {
			inside = strings.Contains(line, " "+e.function+"(") || strings.Contains(line, ") "+e.function+"(")
		}
		if !inside || !strings.HasSuffix(line, "\t"+e.line) { // Another edit may stand before it.
			continue
		}
		found++
		if e.instead != "" {
			line = e.instead
		}
		// The edit adds no line, so that stack traces have the right line numbers.
		lines[i] = e.before + line + e.after
	}
	return strings.Join(lines, "\n"), found
}

func TestOverlayEditsApply(t *testing.T) {
	root, err := projectRoot()
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range []*overlayBuild{killPointNode, noSyncNode, slowNode, steppedClockNode, noSizeSnapshotNode} {
		if _, err := a.sources(root); err != nil {
			t.Errorf("%s: %v", a.name, err)
		}
	}
}

func TestEditMatchesOneLineOfOneFunction(t *testing.T) {
	const source = "func (l *Log) a() {\n\tdo()\n}\n\nfunc b() {\n\tdo()\n\tonce()\n\tdo()\n}\n"
	for name, c := range map[string]struct {
		e    edit
		n    int
		want string
	}{
		"before":     {edit{function: "a", line: "do()", before: "x();"}, 1, "{\nx();\tdo()\n}"},
		"instead":    {edit{function: "b", line: "once()", instead: "never()", after: ";y()"}, 1, "\nnever();y()\n"},
		"twice":      {edit{function: "b", line: "do()"}, 2, ""},
		"no such":    {edit{function: "a", line: "once()"}, 0, ""},
		"part of it": {edit{function: "a", line: "do("}, 0, ""},
	} {
		text, n := c.e.edit(source)
		if n != c.n || !strings.Contains(text, c.want) {
			t.Errorf("%s: got %d matches and the text %q", name, n, text)
		}
	}
}

// goRoot returns where Go's own sources are.
var goRoot = sync.OnceValue(func() string {
	out, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		panic(err) // These tests build programs, so there is a go command.
	}
	return strings.TrimSpace(string(out))
})
