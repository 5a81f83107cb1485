package arch

import (
	"fmt"
	"go/ast"
	"go/token"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"
)

const (
	// lineColumnsMax is the longest allowed line. A tab counts as one column.
	lineColumnsMax = 120
	// A string literal of more than messageColumns exempts its line, so that a message stays whole for grep.
	messageColumns = 60
)

// unbreakableComment matches directives, generator markers, code blocks and URLs.
var unbreakableComment = regexp.MustCompile(`^//(go:|nolint:| \+|\t)|https?://`)

// CheckStyle reports long lines, and each && that is an operand of || without parentheses.
func CheckStyle(t *Tree) []Violation {
	var found []Violation
	for _, f := range t.Files {
		if f.Generated() {
			continue
		}
		found = append(found, t.mixedConditions(f)...)
		found = append(found, t.longLines(f)...)
	}
	return found
}

func (t *Tree) mixedConditions(f *File) []Violation {
	var found []Violation
	for node := range ast.Preorder(f.syntax) {
		binary, ok := node.(*ast.BinaryExpr)
		if !ok || binary.Op != token.LOR {
			continue
		}
		if isLogicalAnd(binary.X) || isLogicalAnd(binary.Y) {
			found = append(found, Violation{
				Pos:  t.position(binary),
				Text: "&& inside ||: add parentheses, or name the condition",
			})
		}
	}
	return found
}

func isLogicalAnd(expr ast.Expr) bool {
	binary, ok := expr.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}

func (t *Tree) longLines(f *File) []Violation {
	var found []Violation
	unbreakable := t.unbreakableLines(f)
	for i, line := range strings.Split(f.source, "\n") {
		number := i + 1
		columns := utf8.RuneCountInString(line)
		if columns > lineColumnsMax && !unbreakable[number] {
			text := fmt.Sprintf("the line has %d columns and may have %d: wrap it", columns, lineColumnsMax)
			found = append(found, Violation{Pos: f.Path + ":" + strconv.Itoa(number), Text: text})
		}
	}
	return found
}

// unbreakableLines returns the numbers of the lines that hold a long string literal or an unbreakable comment.
func (t *Tree) unbreakableLines(f *File) map[int]bool {
	lines := map[int]bool{}
	for node := range ast.Preorder(f.syntax) {
		literal, ok := node.(*ast.BasicLit)
		if !ok || utf8.RuneCountInString(literal.Value) <= messageColumns {
			continue
		}
		first := t.fset.Position(literal.Pos()).Line
		last := t.fset.Position(literal.End()).Line
		for number := first; number <= last; number++ {
			lines[number] = true
		}
	}
	for _, group := range f.syntax.Comments {
		for _, comment := range group.List {
			if unbreakableComment.MatchString(comment.Text) {
				lines[t.fset.Position(comment.Pos()).Line] = true
			}
		}
	}
	return lines
}
