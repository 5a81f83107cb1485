package document

import (
	"regexp"
	"strings"
	"unicode"

	"github.com/conclave-dev/conclave/internal/document/flatfile"
	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
)

// This file handles what is special about .env files in a merge: variables can refer to each other, and parsers
// disagree on quoting. The line A="x y" is a node with the name A, the text x y, and the spelling "x y" with its
// quotes.

const (
	warnEarlyUse = "this uses a variable that a later line overrides, and gets the new value; repeat this line in the later source"
	warnExport   = "the result has no export; run set -a before a shell reads it"
	warnDialects = "bash, Node.js and python-dotenv read this value differently; put it in single quotes, without ${ or backslashes, or use the format dotenv"
	warnSpace    = "readers disagree on white space in this value; quote the value"
	warnNewText  = "this text replaces a boolean or number; write true, false or digits"
)

var (
	// ambiguousValue matches quoted values on which Node.js and python-dotenv disagree: any value in backticks,
	// '${A}' or 'a\\b' in single quotes, and a backslash in double quotes.
	ambiguousValue = regexp.MustCompile("^[ \t]*(?:`|'[^']*(?:\\$\\{|\\\\[\\\\']|'\\\\)|\"[^\"]*\\\\)")
	// shellValue matches double-quoted and unquoted values that a shell would expand or unescape, such as ~/a,
	// "$A", a\b and a"b".
	shellValue = regexp.MustCompile("^[ \t]*(?:~|\"[^\"]*(?:`|\\$[^ \"])|(?:[^ \t'\"#][^#]*)?(?:[\\\\`]|\\$[^ ]|:~)|[^ \t'\"#][^#]*['\"])")
)

// checkVariables warns of values from .env files that different parsers read differently, and of list items
// whose index becomes a name.
func (f *fileMerge) checkVariables(n *tree.Node) {
	if n.From.Format == Dotenv && len(n.Children) == 0 {
		f.checkQuoting(n)
	}
	for child := range n.LiveChildren() {
		// HOSTS__1 without HOSTS__0 forms no list, so HOSTS stays an object with a member named [1]. Only a
		// nested format shows the difference.
		isStrayItem := child.IsSubscript && n.Kind == tree.KindObject
		if isStrayItem && child.From.Format == Dotenv && !docmodel.IsFlat(f.options.Format) {
			f.warn(child, "this item belongs to no whole list, so its index becomes a name; write every item from 0")
		}
		f.checkVariables(child)
	}
}

// checkQuoting warns if parsers of .env files disagree on a variable's value.
func (f *fileMerge) checkQuoting(variable *tree.Node) {
	spelling := variable.Spelling
	// Only a value with one of these characters can be read in different ways.
	if !strings.ContainsAny(spelling, "\"#$'\\`~") {
		return
	}

	// Parse the value again under a dummy name, to get the parser's own warnings. They are more specific.
	warned := false
	reader := flatfile.Reader{
		Assign: func(flatfile.Assignment) error { return nil },
		Warn: func(_ int, cause string) {
			f.warn(variable, cause)
			warned = true
		},
	}
	err := reader.Dotenv([]byte("A=" + spelling))
	if err != nil || warned {
		return
	}
	if ambiguousValue.MatchString(spelling) || (!f.NotForShell && shellValue.MatchString(spelling)) {
		f.warn(variable, warnDialects)
	}
}

// references reports whether the value of an assignment expands a variable whose name satisfies matches.
func references(n *tree.Node, matches func(name string) bool) bool {
	_, text, found := strings.Cut(n.Text, "$")
	if !found {
		return false
	}
	// Single quotes prevent expansion, except that python-dotenv expands ${NAME} within them too.
	isSingleQuoted := strings.HasPrefix(strings.TrimSpace(n.Spelling), "'")
	if isSingleQuoted && !strings.Contains(n.Text, "${") {
		return false
	}
	for rest := range strings.SplitSeq(text, "$") {
		rest = strings.TrimPrefix(rest, "{")
		after := strings.TrimLeftFunc(rest, func(r rune) bool {
			return r == '_' || unicode.IsLetter(r) || unicode.IsDigit(r)
		})
		if matches(rest[:len(rest)-len(after)]) {
			return true
		}
	}
	return false
}

// orderVariables merges .env files whose variables refer to each other, and returns the lines of the result.
//
// An override normally takes the position of the assignment that it replaces. But A=$A:x needs the old A to stay
// above it, and A=$B needs B above it. So an override that refers to a variable at or below that position is
// appended instead. If no override was appended, orderVariables returns nil, and the caller uses the ordinary
// merge.
func (f *fileMerge) orderVariables() (lines []*tree.Node) {
	// positions has the latest line of each name, counted from 1. An unassigned name therefore has 0.
	positions := map[string]int{}
	moved := false
	for _, doc := range f.Documents {
		// Every line of this source starts with export, which the merge drops.
		if doc.Exported && !f.NotForShell && len(f.Documents) > 1 {
			f.warn(doc.Root, warnExport)
		}
		for _, variable := range doc.Root.Children {
			position, overrides := positions[variable.Name]
			if overrides {
				isRepeated := lines[position-1].Spelling == variable.Spelling
				if isRepeated && !strings.Contains(variable.Spelling, "$") {
					continue // The same value again changes nothing for the lines that use it.
				}
				mustMove := references(variable, func(name string) bool { return positions[name] >= position })
				if !mustMove {
					lines[position-1] = variable
					continue
				}
				moved = true
			}
			lines = append(lines, variable)
			positions[variable.Name] = len(lines)
		}
	}
	f.checkEarlyUses(lines)
	if !moved {
		return nil
	}
	return lines
}

// checkEarlyUses warns of a line whose value changes because an override moved above it. For example, the base
// has A=1 and B=$A, and a later source has A=2. Read one after the other, the files give B the value 1. In the
// result, A=2 takes the place of A=1, so B is 2. A node's order is its position in the sources.
//
// The merge gives B the new value on purpose. The base usually holds the values for development, so keeping B at 1
// could build a production URL from the development host.
func (f *fileMerge) checkEarlyUses(lines []*tree.Node) {
	above := map[string]*tree.Node{}
	for _, line := range lines {
		if references(line, func(name string) bool { return above[name] != nil && above[name].Order > line.Order }) {
			f.warn(line, warnEarlyUse)
		}
		above[line.Name] = line
	}
}

// writeVariables writes the result of orderVariables.
func (f *fileMerge) writeVariables(lines []*tree.Node) ([]byte, error) {
	out := &docmodel.LimitedBuffer{}
	for _, line := range lines {
		out.Add(line.Name, "=", line.Spelling, "\n")
		f.warnings.checkVariable(line.From.Source.Key, line.Name, Dotenv)
	}
	if out.Overflowed {
		return nil, docmodel.ErrRenderTooLarge
	}
	return out.Bytes(), nil
}

// Variable is an environment variable.
type Variable struct{ Name, Value string }

// ParseEnv returns the variables of a document that Render made in the format Env.
// Like Render, it refuses names that shells and loaders reserve, such as PATH and
// LD_PRELOAD. Its error is a *DecodeError.
func ParseEnv(document []byte) ([]Variable, error) {
	var variables []Variable
	for text, line := string(document), 1; text != ""; line++ {
		name, quoted, _ := strings.Cut(text, "=")
		value, rest, ok := cutQuoted(quoted)
		// A name is valid if variableName, which replaces invalid characters, leaves it unchanged.
		isValidName := name != "" && variableName(name, true) == name
		if !ok || !isValidName || strings.Contains(value, "\x00") {
			return nil, docmodel.BadLine(line, "expected NAME='value', as the format env writes it")
		}
		if IsReserved(name) {
			return nil, docmodel.BadLine(line, "shells reserve the variable %s; rename its key", docmodel.Clip(name))
		}
		variables = append(variables, Variable{name, value})
		text = rest
		line += strings.Count(value, "\n")
	}
	return variables, nil
}

// EnvName returns the name that a variable of a dotenv file has in the format Env, such as a_b for a.b.
func EnvName(name string) string {
	const keepCase = true
	return variableName(name, keepCase)
}

// IsReserved reports whether the format Env refuses a variable's name.
func IsReserved(name string) bool { return isShellReserved(name) }

// cutQuoted reads a single-quoted value and the newline after it, and returns the value and the following lines.
// As in a shell, a quote within the value is written by closing the quotes, adding \' and reopening them.
func cutQuoted(text string) (value, rest string, ok bool) {
	var pieces []string
	for rest, ok = strings.CutPrefix(text, "'"); ok; rest, ok = strings.CutPrefix(rest, `\''`) {
		value, rest, _ = strings.Cut(rest, "'")
		pieces = append(pieces, value)
		if after, ends := strings.CutPrefix(rest, "\n"); ends {
			return strings.Join(pieces, "'"), after, true
		}
	}
	return "", "", false
}
