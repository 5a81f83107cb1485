package arch

import (
	"go/ast"
	"go/token"
	"go/types"
	"regexp"
	"strings"
	"testing"
)

// A number such as the 5 in channelLevel = 5 doesn't say which feature it stands for, and grep doesn't find it.
func TestOnlyPackageFeatureNumbersTheLevels(t *testing.T) {
	levelName := regexp.MustCompile(`(\b[Ll]evel|[a-z]Level)(\(\))?$`)
	tree := load(t)
	check := func(name, value ast.Expr) {
		literal, isLiteral := value.(*ast.BasicLit)
		// 0 means that the level is unknown or unchanged.
		isLevelNumber := isLiteral && literal.Kind == token.INT && literal.Value != "0"
		text := types.ExprString(name)
		if isLevelNumber && levelName.MatchString(text) && text != "gzipLevel" {
			t.Errorf("%s: %s meets the number %s; use a name of internal/contract/feature", tree.position(name), text, literal.Value)
		}
	}
	for _, f := range tree.Files {
		isProduct := strings.HasPrefix(f.Path, "internal/") || strings.HasPrefix(f.Path, "pkg/")
		if !isProduct || f.Test() || f.Dir == "internal/contract/feature" {
			continue
		}
		for node := range ast.Preorder(f.syntax) {
			switch n := node.(type) {
			case *ast.BinaryExpr:
				check(n.X, n.Y)
			case *ast.ValueSpec:
				// A typed constant, such as OutcomeFeatureLevel, belongs to another enumeration.
				if n.Type == nil && len(n.Values) > 0 {
					check(n.Names[0], n.Values[0])
				}
			}
		}
	}
}
