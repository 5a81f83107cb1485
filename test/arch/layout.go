package arch

import (
	"fmt"
	"path"
	"slices"
	"strings"
)

// genericNames lists package names that don't say what the package contains.
var genericNames = []string{
	"base", "common", "constants", "helper", "helpers", "interfaces", "lib", "misc", "mock", "mocks",
	"shared", "types", "util", "utils",
}

// CheckLayout checks that every package has a specific name, and a package comment in doc.go.
func CheckLayout(t *Tree) []Violation {
	var found []Violation
	for _, dir := range t.Packages() {
		if base := path.Base(dir); slices.Contains(genericNames, base) {
			found = append(found, Violation{
				Pos: dir,
				Text: fmt.Sprintf("%q says nothing about what is inside: name the package after what it provides",
					base),
			})
		}
		found = append(found, checkDoc(t, dir)...)
	}
	return found
}

// checkDoc checks that the package comment of dir is in doc.go, and in no other file.
func checkDoc(t *Tree, dir string) []Violation {
	var found []Violation
	documented := false
	for _, f := range t.Files {
		if f.Dir != dir || !f.hasPackageComment() {
			continue
		}
		switch {
		case path.Base(f.Path) == "doc.go":
			documented = true
		case !f.Generated():
			found = append(found, Violation{
				Pos:  t.position(f.syntax),
				Text: "a package comment belongs in doc.go alone",
			})
		}
	}
	if !documented {
		found = append(found, Violation{
			Pos: dir,
			Text: "no doc.go with a package comment: " +
				"say there what the package is, what it promises, what it never does and who calls it",
		})
	}
	return found
}

func (f *File) hasPackageComment() bool {
	return f.syntax.Doc != nil && strings.TrimSpace(f.syntax.Doc.Text()) != ""
}
