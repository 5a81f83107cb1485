//go:build unix

package agent

import (
	"archive/tar"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

type files = map[string]string

func archive(t *testing.T, tree files) string {
	var out strings.Builder
	w := tar.NewWriter(&out)
	for _, path := range slices.Sorted(maps.Keys(tree)) {
		must(t, w.WriteHeader(&tar.Header{Name: path, Size: int64(len(tree[path]))}))
		_, err := w.Write([]byte(tree[path]))
		must(t, err)
	}
	must(t, w.Close())
	return out.String()
}

func writeFiles(t *testing.T, dir string, tree files) {
	for path, text := range tree {
		must(t, os.MkdirAll(filepath.Dir(dir+"/"+path), 0o755))
		must(t, os.WriteFile(dir+"/"+path, []byte(text), 0o600))
	}
}

// readFiles returns what a program can read in a directory, and the number of dead links and hidden entries.
func readFiles(t *testing.T, dir string) (tree files, others int) {
	tree = files{}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		text, unread := os.ReadFile(dir + "/" + path)
		switch {
		case err != nil:
			return err
		case strings.HasPrefix(path, ".."):
			if others++; entry.IsDir() {
				return fs.SkipDir
			}
		case unread == nil:
			tree[path] = string(text)
		case !entry.IsDir():
			others++
		}
		return nil
	}))
	return tree, others
}

func expectFiles(t *testing.T, dir string, parts ...files) {
	t.Helper()
	if got, others := readFiles(t, dir); !maps.Equal(got, merged(parts...)) || others != 2 {
		t.Fatalf("got %v and %d other entries; want %v, ..data and one version", got, others, merged(parts...))
	}
}

func merged(parts ...files) files {
	all := files{}
	for _, part := range parts {
		maps.Copy(all, part)
	}
	return all
}

func treeAgent(t *testing.T, o Options) *Agent {
	a, err := build(o)
	must(t, err)
	a.destination.removeStaged()
	return a
}

// Each step copies the directory as a kill would leave it. Another agent then starts from each copy.
func TestTreeStaysCompleteAfterKillAtEveryStep(t *testing.T) {
	foreign := files{"mime.types": "f", "conf.d/local.conf": "f"}
	old := files{"main.conf": "1", "conf.d/a.conf": "1", "conf.d/gone.conf": "1", "gone/deep/x": "1"}
	next := files{"main.conf": "2", "conf.d/a.conf": "2", "conf.d/new.conf": "2", "new/deep/y": "2"}
	for _, adopted := range []bool{false, true} {
		dir, before := t.TempDir(), old
		writeFiles(t, dir, foreign)
		a := treeAgent(t, Options{ToDir: dir, Check: "test -d {}"})
		if adopted {
			before = files{"main.conf": "image", "conf.d/a.conf": "image"}
			writeFiles(t, dir, before)
		} else {
			must(t, offer(t, a, archive(t, old)))
		}
		var kills []string
		a.destination.(*tree).testHook = func() {
			kills = append(kills, t.TempDir())
			must(t, os.CopyFS(kills[len(kills)-1], os.DirFS(dir)))
		}
		must(t, offer(t, a, archive(t, next)))
		expectFiles(t, dir, foreign, next)
		seen := map[bool]int{}
		for step, left := range kills {
			got, _ := readFiles(t, left)
			isNew := maps.Equal(got, merged(foreign, next))
			if seen[isNew]++; !isNew && !maps.Equal(got, merged(foreign, before)) {
				t.Fatalf("adopted %v, killed at step %d: %v", adopted, step, got)
			}
			must(t, offer(t, treeAgent(t, Options{ToDir: left}), archive(t, next)))
			expectFiles(t, left, foreign, next)
		}
		if t.Logf("adopted %v: %d steps", adopted, len(kills)); seen[true] == 0 || seen[false] < len(next) {
			t.Errorf("the steps don't surround the change: %v", seen)
		}
	}
}

func TestATreeUpdateWritesOnlyWhatChanged(t *testing.T) {
	dir := t.TempDir()
	stat := func(path string) fs.FileInfo {
		info, err := os.Stat(dir + "/" + path)
		must(t, err)
		return info
	}
	// The check modifies its preview, which must not reach the files that the program reads.
	a := treeAgent(t, Options{ToDir: dir})
	a.check = []string{"sh", "-c", `echo litter >> "$0/d/same"`, "{}"}
	must(t, offer(t, a, archive(t, files{"changed": "1", "d/same": "1", "damaged": "1"})))
	same, changed := stat("d/same"), stat("changed")
	writeFiles(t, dir, files{"damaged": "9"})
	next := files{"changed": "2", "d/same": "1", "damaged": "1"}
	must(t, offer(t, a, archive(t, next)))
	expectFiles(t, dir, next)
	if !os.SameFile(same, stat("d/same")) || os.SameFile(changed, stat("changed")) {
		t.Error("want a new file only for the changed key")
	}

	next["changed"] = "3"
	must(t, offer(t, treeAgent(t, Options{ToDir: dir, Mode: "0604"}), archive(t, next)))
	if got := stat("d/same").Mode(); got != 0o604 {
		t.Errorf("an unchanged file has the mode %v, want the new --mode", got)
	}
}

func TestTheCheckSeesTheNewTreeWithForeignFiles(t *testing.T) {
	dir, foreign := t.TempDir(), files{"mime.types": "f", "d/local": "f", "other/x": "f"}
	writeFiles(t, dir, foreign)
	a := treeAgent(t, Options{ToDir: dir})
	first := files{"a": "good", "d/gone": "bad"}
	must(t, offer(t, a, archive(t, first)))
	a.check = []string{"sh", "-c", `cd "$0" && test "$(cat a d/* mime.types other/x)" = goodfff && touch litter`, "{}"}
	expectError(t, offer(t, a, archive(t, files{"a": "bad"})), "--check")
	expectFiles(t, dir, foreign, first)
	must(t, offer(t, a, archive(t, files{"a": "good"})))
	expectFiles(t, dir, foreign, files{"a": "good"})
}

func TestTreeSwapsFilesAndDirectories(t *testing.T) {
	dir := t.TempDir() + "/new"
	a := treeAgent(t, Options{ToDir: dir, Mode: "0604"})
	for _, tree := range []files{{"a": "1"}, {"a/b/c": "2"}, {"a": "3"}, {"a/b": "4"}} {
		must(t, offer(t, a, archive(t, tree)))
		expectFiles(t, dir, tree)
	}
	if info, err := os.Stat(dir + "/a/b"); err != nil || info.Mode() != 0o604 {
		t.Errorf("got %v, %v; want mode 0604", info, err)
	}
	writeFiles(t, dir, files{"a/foreign": "f"})
	must(t, os.Symlink(t.TempDir(), dir+"/elsewhere"))
	expectError(t, offer(t, a, archive(t, files{"a": "5"})), "is a directory")
	expectError(t, offer(t, a, archive(t, files{"elsewhere/x": "5"})), "needs a directory")
	must(t, os.Remove(dir+"/elsewhere"))
	expectFiles(t, dir, files{"a/b": "4", "a/foreign": "f"})
}

func TestADamagedTreeIsRestored(t *testing.T) {
	dir, want := t.TempDir()+"/tree", files{"a": "1", "d/b": "2"}
	a := treeAgent(t, Options{ToDir: dir})
	must(t, offer(t, a, archive(t, want)))
	for _, damage := range []string{
		"rm a", "echo 9 > a", "rm a; echo 9 > a", "rm -r d", "rm ..data", "rm -r ..conclave-*", "rm -r $PWD",
	} {
		must(t, a.runCommand(t.Context(), []string{"sh", "-c", fmt.Sprintf("cd %s && %s", dir, damage)}, nil))
		a.maintain(t.Context())
		expectFiles(t, dir, want)
	}
}
