package main

import (
	"context"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
)

// function is a top-level function of a test file.
type function struct {
	pkg    string
	syntax *ast.FuncDecl
}

func (f function) name() string { return f.syntax.Name.Name }

// mentions reports whether the function's body has the selector pkg.name, such as tier.CI.
func (f function) mentions(pkg, name string) bool {
	for node := range ast.Preorder(f.syntax) {
		selector, ok := node.(*ast.SelectorExpr)
		if !ok || selector.Sel.Name != name {
			continue
		}
		if owner, ok := selector.X.(*ast.Ident); ok && owner.Name == pkg {
			return true
		}
	}
	return false
}

// testFilesFormat makes go list print a line for each package: its path, its folder and its test files.
const testFilesFormat = `{{.ImportPath}}	{{.Dir}}{{range .TestGoFiles}}	{{.}}{{end}}{{range .XTestGoFiles}}	{{.}}{{end}}`

// findFunctions returns those functions in the packages' test files whose names start with prefix.
func findFunctions(ctx context.Context, prefix string, packages []string) ([]function, error) {
	list := command(ctx, "go", append([]string{"list", "-f", testFilesFormat}, packages...)...)
	list.Stderr = os.Stderr
	listed, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("list the packages %v: %w", packages, err)
	}
	var found []function
	for line := range strings.Lines(string(listed)) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		pkg := fields[0]
		dir := fields[1]
		names := fields[2:]
		for _, name := range names {
			file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			for _, declaration := range file.Decls {
				syntax, ok := declaration.(*ast.FuncDecl)
				if ok && syntax.Recv == nil && strings.HasPrefix(syntax.Name.Name, prefix) {
					found = append(found, function{pkg: pkg, syntax: syntax})
				}
			}
		}
	}
	return found, nil
}
