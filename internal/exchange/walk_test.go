package exchange

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// tree makes a temporary directory. Content "-> x" makes a link, in which ROOT is the directory.
func tree(t testing.TB, files pairs) string {
	t.Helper()
	root := t.TempDir()
	for name, content := range files {
		file := filepath.Join(root, name)
		err := os.MkdirAll(filepath.Dir(file), 0o700)
		if target, isLink := strings.CutPrefix(content, "-> "); err == nil && isLink {
			err = os.Symlink(strings.Replace(target, "ROOT", root, 1), file)
		} else if err == nil {
			err = os.WriteFile(file, []byte(content), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestDirectoryArtefacts(t *testing.T) {
	const version = "..2026_01_02_03_04_05.678"
	for notes, c := range map[string]struct{ files, want pairs }{
		`[skipped version control data: ".git" and 3 more]`: {
			pairs{
				".git/config":     "token",
				"sub/.git":        "gitdir",
				"sub/.SVN/x":      "",
				"sub/CVS/Entries": "",
				"cvs/a":           "1",
				".gitignore":      "2",
			},
			pairs{"cvs/a": "1", ".gitignore": "2"},
		},
		`[skipped the internal files of a Kubernetes volume: "` + version + `" and 1 more]`: {
			pairs{version + "/a": "1", version + "/d/b": "2", "..data": "-> " + version, "a": "-> ..data/a", "d": "-> ..data/d"},
			pairs{"a": "1", "d/b": "2"},
		},
		"[]": {
			pairs{"..1": "\ufeffa\r\n", "d/b": "-> ../..1", "c": "-> ROOT/..1", typesFile: "\ufeff{}\r\n"},
			pairs{"..1": "\ufeffa\r\n", "d/b": "\ufeffa\r\n", "c": "\ufeffa\r\n"},
		},
	} {
		s, err := ReadPath(tree(t, c.files), Auto, "")
		if err != nil {
			t.Fatal(err)
		}
		if !maps.Equal(s.pairs(), c.want) || fmt.Sprint(s.Notes) != notes {
			t.Errorf("got %q %v, want %q %s", s.pairs(), s.Notes, c.want, notes)
		}
	}
}

func TestDirectoryRefusesUnsafeLinks(t *testing.T) {
	doubling := pairs{"in/12/f": ""}
	for n := range 24 {
		doubling[fmt.Sprintf("in/%d/%d", n/2, n%2)] = fmt.Sprint("-> ../", n/2+1)
	}
	for want, files := range map[string]pairs{
		"a: the link leaves":   {"in/a": "-> ../outside", "outside": ""},
		"b: the link leaves":   {"in/b": "-> ROOT/in2", "in2/f": ""},
		"version control data": {"in/a": "-> .git/config", "in/.git/config": "token"},
		"the link is broken":   {"in/a": "-> none"},
		"that contains it":     {"in/d/a": "-> .."},
		"more than 1000 links": doubling,
	} {
		if _, err := ReadPath(filepath.Join(tree(t, files), "in"), Auto, ""); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestReadPathKeepsTypesOfAnExportAtAnyDepth(t *testing.T) {
	repo := t.TempDir()
	writer, err := NewDirectoryWriter(filepath.Join(repo, "shop"))
	if err != nil {
		t.Fatal(err)
	}
	port := Item{Key: "base/db/port", Value: []byte("80"), Type: jsonType}
	backup := Item{Key: "base/db/port~", Value: []byte("80"), Type: plainText} // It only looks like a leftover.
	if err := errors.Join(writer.Add(port), writer.Add(backup), writer.Close()); err != nil {
		t.Fatal(err)
	}
	for dir, key := range map[string]string{
		"": "shop/base/db/port", "shop": "base/db/port", "shop/base": "db/port", "shop/base/db": "port",
	} {
		s, err := ReadPath(filepath.Join(repo, dir), Auto, "")
		if err != nil || len(s.Items) != 2 || s.Items[0].Key != key || s.Items[0].Type != jsonType {
			t.Errorf("ReadPath(%q) = %+v, %v; want two keys, and %s as JSON", dir, s, err, key)
		}
	}
}

func TestReadPathSkipsLeftovers(t *testing.T) {
	want := pairs{".env": "", "_a": "", "a.swp": "", "a#": "", "a.bak": "", "b~/c": ""}
	files := maps.Clone(want)
	for name := range strings.FieldsSeq(".DS_Store sub/._a Thumbs.db desktop.ini a~ .a.swp #a# .#a a:Zone.Identifier") {
		files[name] = ""
	}
	s, err := ReadPath(tree(t, files), Auto, "")
	if err != nil || !maps.Equal(s.pairs(), want) || len(s.Notes) != 1 {
		t.Errorf("ReadPath = %+v, %v; want the keys %q and a note", s, err, want)
	}
}
