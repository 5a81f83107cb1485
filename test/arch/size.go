package arch

import (
	"fmt"
	"go/ast"
	"strconv"
)

// The size limits. Split a longer function into steps, and a longer file by topic. Consider splitting a file at
// about 400 lines.
const (
	functionLinesMax = 90
	fileLinesMax     = 500
)

// CheckSizes counts the lines of every function and file, nested modules and
// tests included. A function counts from its first line to its closing brace,
// without its doc comment.
func CheckSizes(t *Tree) []Violation {
	var found []Violation
	for _, f := range t.Files {
		if f.Generated() {
			continue
		}
		if f.Lines > fileLinesMax {
			found = append(found, Violation{
				Pos: f.Path + ":" + strconv.Itoa(fileLinesMax+1),
				Text: fmt.Sprintf("the file has %d lines and may have %d: split it by topic",
					f.Lines, fileLinesMax),
			})
		}
		found = append(found, t.longFunctions(f)...)
	}
	return found
}

// longFunctions reports the functions and function literals of a file that exceed the limit.
func (t *Tree) longFunctions(f *File) []Violation {
	var found []Violation
	ast.Inspect(f.syntax, func(node ast.Node) bool {
		var name string
		switch node := node.(type) {
		case *ast.FuncDecl:
			name = node.Name.Name
		case *ast.FuncLit:
			name = "a function literal"
		default:
			return true
		}
		first := t.fset.Position(node.Pos()).Line
		last := t.fset.Position(node.End()).Line
		if lines := last - first + 1; lines > functionLinesMax {
			found = append(found, Violation{
				Pos: f.Path + ":" + strconv.Itoa(first),
				Text: fmt.Sprintf("%s has %d lines and may have %d: split it into steps",
					name, lines, functionLinesMax),
			})
			return false // Don't also report the function literals inside it.
		}
		return true
	})
	return found
}
