package arch

import (
	"path/filepath"
	"strings"
	"testing"
)

func TestStyleRules(t *testing.T) { report(t, CheckStyle(load(t))) }

func TestCheckStyle(t *testing.T) {
	for source, want := range map[string]int{
		"var x = a && b || c":                                1,
		"var x = a || b && c":                                1,
		"var x = (a && b) || c":                              0,
		"var x = a && (b || c)":                              0,
		"var x = " + strings.Repeat("a", 112):                0,
		"var x = " + strings.Repeat("a", 113):                1,
		`var x = "` + strings.Repeat("a", 200) + `"`:         0,
		"var x = f(" + strings.Repeat(`"a", `, 30) + ")":     1,
		"//" + strings.Repeat(" word", 30):                   1,
		"// https://example.org/" + strings.Repeat("a", 120): 0,
	} {
		root := t.TempDir()
		write(t, filepath.Join(root, "go.mod"), "module example.org/m\n")
		write(t, filepath.Join(root, "m.go"), "package m\n"+source)
		tree, err := Load(root)
		if err != nil {
			t.Fatal(err)
		}
		if got := CheckStyle(tree); len(got) != want {
			t.Errorf("CheckStyle(%q) = %v, want %d violations", source, got, want)
		}
	}
}
