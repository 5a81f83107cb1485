package textfile

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// fileSearchBytes is the searchBytes for the files that a program reads on its user's own machine.
const fileSearchBytes = 64 << 20

// EachYAMLDocument parses a stream and calls visit for each document. It returns the first error of visit, or a
// *SyntaxError. To locate that, it parses about searchBytes more at most.
func EachYAMLDocument(text []byte, searchBytes int, visit func(root *yaml.Node) error) error {
	unread := bytes.NewReader(text)
	parser := yaml.NewDecoder(unread)
	for {
		var root yaml.Node
		err := parser.Decode(&root)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			search := &yamlSearch{text: text, budget: searchBytes}
			return search.diagnose(err.Error(), len(text)-unread.Len())
		}
		if err := visit(&root); err != nil {
			return err
		}
	}
}

// yamlSearch locates a syntax error. The library often names the start of the enclosing block, or no line, and never
// a column. So a binary search finds the shortest start of the text that gives the same error.
type yamlSearch struct {
	text []byte
	// budget is the number of bytes that the search may still parse.
	budget int
}

// diagnose explains the library's error, which it returned after it had read text[:read].
func (s *yamlSearch) diagnose(message string, read int) *SyntaxError {
	text, newline := s.text, lineEnd(s.text)
	startsLine := func(offset int) bool { return text[offset-1] == newline }
	start, end, found := s.narrow(0, read, message, startsLine)
	if !found {
		return &SyntaxError{Line: Line(text, end-1), Message: unexplainedYAML}
	}
	// A no-break space often makes a later line fail. It is the cause if a plain space changes the error.
	if match := misplacedNoBreakSpace.FindIndex(text[:end]); match != nil {
		corrected := bytes.ReplaceAll(text[:end], []byte(noBreakSpace), []byte(" "))
		if s.errorOf(corrected) != message {
			offset := match[1] - len(noBreakSpace)
			return syntaxErrorAt(text, offset, invalidYAML+PastedCause(text[offset:]))
		}
	}
	line, _, _ := bytes.Cut(text[start:], []byte{newline})
	line = bytes.TrimRight(line, "\r")
	column := s.column(start, start+len(line))
	return &SyntaxError{Line: Line(text, start), Column: column, Message: explainYAML(message, line)}
}

// column returns the column of the error in the line text[start:end], or 0.
func (s *yamlSearch) column(start, end int) int {
	if start == end || end > s.budget {
		return 0
	}
	message := s.errorOf(s.text[:end])
	if message == "" {
		return 0 // The text is valid up to the line's end, so no character is to blame.
	}
	startsCharacter := func(offset int) bool { return utf8.RuneStart(s.text[offset]) }
	offset, _, found := s.narrow(start, end, message, startsCharacter)
	if !found {
		return 0
	}
	return Column(s.text, offset)
}

// narrow shrinks a range in which text[:high] gives an error and text[:low] doesn't, until canCut allows no offset
// inside it. If the budget ends first, it returns the range so far and false.
func (s *yamlSearch) narrow(low, high int, message string, canCut func(offset int) bool) (_, _ int, found bool) {
	for {
		// Cut at the last possible offset up to the middle, or else at the first one after it.
		middle := (low + high) / 2
		cut := middle
		for cut > low && !canCut(cut) {
			cut--
		}
		if cut == low {
			cut = middle + 1
			for cut < high && !canCut(cut) {
				cut++
			}
		}
		switch {
		case cut >= high:
			return low, high, true
		case cut > s.budget:
			return low, high, false
		case s.errorOf(s.text[:cut]) == message:
			high = cut
		default:
			low = cut
		}
	}
}

// errorOf charges a text to the budget, and returns the library's first error in it, or "".
func (s *yamlSearch) errorOf(text []byte) string {
	s.budget -= len(text)
	parser := yaml.NewDecoder(bytes.NewReader(text))
	for {
		err := parser.Decode(new(yaml.Node))
		if errors.Is(err, io.EOF) {
			return ""
		}
		if err != nil {
			return err.Error()
		}
	}
}

const (
	invalidYAML     = "invalid YAML: "
	unexplainedYAML = "invalid YAML at or near this line"
)

// misplacedNoBreakSpace finds U+00A0 where YAML needs a space, as in text copied from a web page.
var misplacedNoBreakSpace = regexp.MustCompile(`(?m)(^|\r)[ -]*([\w./-]+:)?\x{a0}`)

// yamlMistakes lists the usual causes of a syntax error, each with a pattern for the failing line.
var yamlMistakes = []struct {
	line  *regexp.Regexp
	cause string
}{
	{regexp.MustCompile(`^ *\t`), "a tab in the indentation; use spaces"},
	{regexp.MustCompile(`^(<{7}|={7}|>{7})`), "a marker of a merge conflict; resolve the conflict"},
	{regexp.MustCompile("^[ -]*[\\w./-]+: +[@%`]"), "a value that starts with @, % or a backtick; quote it"},
}

// yamlProblems lists the library's common messages. Only these are passed on, because another may quote the text.
var yamlProblems = []string{
	"block sequence entries are not allowed in this context",
	"control characters are not allowed",
	"could not find expected ':'",
	"did not find expected ',' or ']'",
	"did not find expected ',' or '}'",
	"did not find expected '-' indicator",
	"did not find expected <document start>",
	"did not find expected alphabetic or numeric character",
	"did not find expected comment or line break",
	"did not find expected key",
	"did not find expected node content",
	"did not find expected tag URI",
	"did not find expected whitespace or line break",
	"exceeded max depth of 10000",
	"found a tab character that violates indentation",
	"found a tab character where an indentation space is expected",
	"found character that cannot start any token",
	"found invalid Unicode character escape code",
	"found undefined tag handle",
	"found unexpected document indicator",
	"found unexpected end of stream",
	"found unknown directive name",
	"found unknown escape character",
	"mapping keys are not allowed in this context",
	"mapping values are not allowed in this context",
}

// explainYAML returns the message of a SyntaxError, given the library's message and the failing line.
func explainYAML(message string, line []byte) string {
	if strings.Contains(message, "unknown anchor") {
		return invalidYAML + "an alias without an anchor; quote a string that starts with *"
	}
	if strings.HasSuffix(message, "did not find expected hexdecimal number") {
		return invalidYAML + `\x, \u or \U without its digits; put a path with backslashes in single quotes`
	}
	for _, mistake := range yamlMistakes {
		if mistake.line.Match(line) {
			return invalidYAML + mistake.cause
		}
	}
	for _, problem := range yamlProblems {
		if strings.HasSuffix(message, problem) {
			return invalidYAML + problem
		}
	}
	return unexplainedYAML
}
