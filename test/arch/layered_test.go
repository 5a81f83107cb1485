package arch

import (
	"go/ast"
	"io/fs"
	"os"
	"path"
	"regexp"
	"strings"
	"testing"
)

// A second rule for the base, or for pairs, would soon make two commands disagree about the same files.
func TestOnlyLayeredKnowsTheBase(t *testing.T) {
	baseLiteral := regexp.MustCompile("^[\"`]/?base/?[\"`]$")

	tree := load(t)
	for _, f := range tree.Files {
		isProduct := strings.HasPrefix(f.Path, "internal/") || strings.HasPrefix(f.Path, "pkg/")
		if !isProduct || f.Test() || f.Dir == "internal/document/layered" {
			continue
		}
		for node := range ast.Preorder(f.syntax) {
			if n, isLiteral := node.(*ast.BasicLit); isLiteral && baseLiteral.MatchString(n.Value) {
				t.Errorf("%s: %s names the base; ask package layered", tree.position(n), n.Value)
			}
		}
	}
}

// The console takes the names of a base from the generated base-names.js, and the pairs from the node.
func TestConsoleHasNoRuleForLayers(t *testing.T) {
	comment := regexp.MustCompile(`(?m)^\s*(//|/?\*).*$`)
	baseName := regexp.MustCompile(`['"]/?base/['"]|\bbase\||\|base\b|['"]common['"]`)
	// A row's key in a layer may have another name than the row; see keyIn and sourceKeys.
	keyByName := regexp.MustCompile(`\+ (line\.)?row\.name`)

	static := os.DirFS(path.Join(load(t).Root, "internal/node/console/static"))
	scripts, err := fs.Glob(static, "*/*.js")
	if err != nil || len(scripts) == 0 {
		t.Fatalf("Glob = %q, %v; want the console's scripts", scripts, err)
	}
	for _, name := range scripts {
		source, err := fs.ReadFile(static, name)
		if err != nil {
			t.Fatal(err)
		}
		code := comment.ReplaceAll(source, nil)
		if found := baseName.Find(code); found != nil && name != "lib/base-names.js" {
			t.Errorf("%s: %s names a base; use BASE_NAMES", name, found)
		}
		if found := keyByName.Find(code); found != nil && name != "lib/layers.js" {
			t.Errorf("%s: %q assumes that all layers have the same name for a file; use keyIn", name, found)
		}
	}
}
