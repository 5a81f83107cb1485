package arch

import (
	"fmt"
	"go/ast"
	"path"
	"regexp"
	"strings"
)

// A NameBan forbids some exported names of an allowed import, such as time.Now.
type NameBan struct {
	// Import is the exact import path. Its last element must be the package's name.
	Import string
	// Names is a regular expression that matches whole names.
	Names  string
	Reason string
}

// checkNames reports every use of a banned name in dir, outside its tests.
func checkNames(t *Tree, dir string, bans []NameBan) []Violation {
	var found []Violation
	for _, f := range t.Files {
		if f.Dir != dir || f.Test() {
			continue
		}
		for _, spec := range f.syntax.Imports {
			for _, ban := range bans {
				if t.relative(strings.Trim(spec.Path.Value, "`\"")) == ban.Import {
					found = append(found, ban.uses(t, f, spec)...)
				}
			}
		}
	}
	return found
}

// uses finds the banned names that a file uses through one import.
func (b NameBan) uses(t *Tree, f *File, spec *ast.ImportSpec) []Violation {
	local := path.Base(b.Import)
	if spec.Name != nil {
		local = spec.Name.Name
	}
	if local == "." {
		return []Violation{
			{t.position(spec), fmt.Sprintf("%s must not dot-import %s: that would hide banned names", f.Dir, b.Import)},
		}
	}
	banned := regexp.MustCompile("^(" + b.Names + ")$")
	var found []Violation
	for node := range ast.Preorder(f.syntax) {
		use, ok := node.(*ast.SelectorExpr)
		if !ok || !banned.MatchString(use.Sel.Name) {
			continue
		}
		if pkg, ok := use.X.(*ast.Ident); ok && pkg.Name == local {
			found = append(found, Violation{
				Pos:  t.position(use),
				Text: fmt.Sprintf("%s must never use %s.%s: %s", f.Dir, b.Import, use.Sel.Name, b.Reason),
			})
		}
	}
	return found
}
