package arch

import (
	"go/ast"
	"go/build/constraint"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// make release-check runs every test of each package that test/tiers.mk reaches. So a test is in no tier only if
// it skips by itself, a build tag hides it, or its module is never tested. The three tests here rule those out.

func TestOnlyPackageTierSkipsATest(t *testing.T) {
	tree := load(t)
	for _, f := range tree.Files {
		isTestCode := f.Test() || strings.HasPrefix(f.Dir, "test/")
		if !isTestCode || f.Dir == "test/harness/tier" {
			continue
		}
		for node := range ast.Preorder(f.syntax) {
			call, ok := node.(*ast.CallExpr)
			if !ok {
				continue
			}
			method, ok := call.Fun.(*ast.SelectorExpr)
			if ok && slices.Contains([]string{"Skip", "Skipf", "SkipNow"}, method.Sel.Name) {
				t.Errorf("%s: name the test's tier, or call tier.Missing: a strict run must be able to fail a skip",
					tree.position(call))
			}
		}
	}
}

func TestNoBuildTagHidesATestFromLinux(t *testing.T) {
	onLinux := func(tag string) bool { return tag == "linux" || tag == "unix" }
	for _, f := range load(t).Files {
		if !f.Test() || !declaresTest(f) {
			continue
		}
		for _, group := range f.syntax.Comments {
			for _, comment := range group.List {
				condition, err := constraint.Parse(comment.Text)
				if err == nil && !condition.Eval(onLinux) {
					t.Errorf("%s: no tier builds a file with %q: remove the tag, and name the tests' tier", f.Path, comment.Text)
				}
			}
		}
	}
}

func TestTheTiersReachEveryModuleWithTests(t *testing.T) {
	tree := load(t)
	tiers, err := os.ReadFile("../tiers.mk")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range tree.Files {
		if !f.Test() || !f.Nested {
			continue
		}
		module := f.Dir
		for !exists(filepath.Join(tree.Root, module, "go.mod")) {
			module = path.Dir(module)
		}
		if !strings.Contains(string(tiers), ":= "+module+"\n") {
			t.Errorf("%s is in no tier: add a phase for the module %s to test/tiers.mk", f.Path, module)
		}
	}
}

// The runner picks the tests of make ci by this call, so it would miss one that a helper makes.
func TestOnlyATestItselfNamesTheTierCI(t *testing.T) {
	tree := load(t)
	for _, f := range tree.Files {
		if f.Dir == "test/e2e/kube" { // Its one test always runs, and each row has a tier.
			continue
		}
		for _, declaration := range f.syntax.Decls {
			if isTest(declaration) {
				continue
			}
			for node := range ast.Preorder(declaration) {
				if namesTierCI(node) {
					t.Errorf("%s: move tier.CI into each test that gets here", tree.position(node))
				}
			}
		}
	}
}

func namesTierCI(node ast.Node) bool {
	selector, ok := node.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	owner, ok := selector.X.(*ast.Ident)
	return ok && owner.Name == "tier" && selector.Sel.Name == "CI"
}

func isTest(declaration ast.Decl) bool {
	function, ok := declaration.(*ast.FuncDecl)
	return ok && strings.HasPrefix(function.Name.Name, "Test")
}

func declaresTest(f *File) bool {
	return slices.ContainsFunc(f.syntax.Decls, isTest)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
