package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v4"
)

// diagnoseYAML turns the library's error, which may quote the text, into an error that doesn't.
func diagnoseYAML(text []byte, mistake *yaml.LoadError) *SyntaxError {
	if mistake == nil { // The library gives all errors of its parser that type.
		return &SyntaxError{Line: 1, Message: unexplainedYAML}
	}
	offset := offsetOfMistake(text, mistake)
	newline := lineEnd(text)
	start := bytes.LastIndexByte(text[:offset], newline) + 1
	line, _, _ := bytes.Cut(text[start:], []byte{newline})

	// The marker of a conflict may be read as the start of a name, so that only the next line fails.
	if match := conflictStart.FindIndex(text[:start+len(line)]); match != nil {
		return syntaxErrorAt(text, match[0], invalidYAML+mergeConflict)
	}
	// A no-break space often makes a later line fail. It is the cause if a plain space changes the error.
	if match := misplacedNoBreakSpace.FindIndex(text[:start+len(line)]); match != nil {
		other := firstYAMLMistake(bytes.ReplaceAll(text, []byte(noBreakSpace), []byte(" ")))
		if other == nil || other.Message != mistake.Message || other.Mark.Line != mistake.Mark.Line {
			offset := match[1] - len(noBreakSpace)
			return syntaxErrorAt(text, offset, invalidYAML+PastedCause(text[offset:]))
		}
	}
	syntax := syntaxErrorAt(text, offset, explainYAML(mistake.Message, line))
	// Either a comma is missing at the error, or the closing bracket at some earlier place.
	if opened := mistake.ContextMark.Line; strings.Contains(mistake.Message, "','") && opened < syntax.Line {
		syntax.Message += fmt.Sprintf(" for the bracket in line %d", opened)
	}
	return syntax
}

// firstYAMLMistake returns the library's error for a text, or nil.
func firstYAMLMistake(text []byte) *yaml.LoadError {
	for next := newV4Parser(text); ; {
		if _, err := next(); err != nil {
			mistake, _ := errors.AsType[*yaml.LoadError](err)
			return mistake
		}
	}
}

// offsetOfMistake returns the offset of the character to blame.
func offsetOfMistake(text []byte, mistake *yaml.LoadError) (offset int) {
	_, lastBytes := utf8.DecodeLastRune(text)
	last := len(text) - lastBytes // A final newline starts no line.
	// The library's reader counts bytes, and its later stages count characters.
	if mistake.Stage == yaml.ReaderStage {
		return min(mistake.Mark.Index, last)
	}
	mark := mistake.Mark
	// The library notices a missing colon, quote or bracket only later. The position where that part starts says more.
	isUnfinished := mistake.Message == noColon || mistake.Message == documentInQuotes ||
		mark.Index >= utf8.RuneCount(text)
	if isUnfinished && mistake.ContextMsg != "" {
		mark = mistake.ContextMark
	}
	// The marks of the composer have no index, so count lines and columns.
	for line, column := 1, 1; offset < last && (line < mark.Line || column < mark.Column); {
		r, size := utf8.DecodeRune(text[offset:])
		offset += size
		column++
		if strings.ContainsRune("\r\n\u0085\u2028\u2029", r) && !bytes.HasPrefix(text[offset-size:], []byte("\r\n")) {
			line, column = line+1, 1
		}
	}
	return offset
}

const (
	invalidYAML     = "invalid YAML: "
	unexplainedYAML = "invalid YAML at or near this line"
	mergeConflict   = "a marker of a merge conflict; resolve the conflict"

	// These are messages of the library.
	noColon          = "could not find expected ':'"
	documentInQuotes = "found unexpected document indicator"
)

var conflictStart = regexp.MustCompile(`(?m)^<{7} `)

// misplacedNoBreakSpace finds U+00A0 where YAML needs a space, as in text copied from a web page.
var misplacedNoBreakSpace = regexp.MustCompile(`(?m)(^|\r)[ -]*([\w./-]+:)?\x{a0}`)

// yamlMistakes lists the usual causes of a syntax error, each with a pattern for the failing line.
var yamlMistakes = []struct {
	line  *regexp.Regexp
	cause string
}{
	{regexp.MustCompile(`^ *\t`), "a tab in the indentation; use spaces"},
	{regexp.MustCompile(`^(<{7}|={7}|>{7})`), mergeConflict},
	{regexp.MustCompile("^[ -]*[\\w./-]+: +[@%`]"), "a value that starts with @, % or a backtick; quote it"},
}

// yamlProblems lists how the library's common messages start. Only these words are passed on, because the rest, or
// another message, may quote the text.
var yamlProblems = []string{
	"block sequence entries are not allowed in this context",
	"control characters are not allowed",
	noColon,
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
	"exceeded max depth",
	"found a comment without preceding whitespace",
	"found a tab character that violates indentation",
	"found a tab character where an indentation space is expected",
	"found character that cannot start any token",
	"found incompatible YAML document",
	"found invalid Unicode character escape code",
	"found undefined tag handle",
	documentInQuotes,
	"found unexpected content after document-end marker",
	"found unexpected end of stream",
	"found unknown directive name",
	"found unknown escape character",
	"mapping keys are not allowed in this context",
	"mapping values are not allowed in this context",
}

// explainYAML returns the message of a SyntaxError, given the library's message and the failing line.
func explainYAML(message string, line []byte) string {
	if strings.HasPrefix(message, "unknown anchor") {
		return invalidYAML + "an alias without an anchor; quote a string that starts with *"
	}
	if message == "did not find expected hexadecimal number" {
		return invalidYAML + `\x, \u or \U without its digits; put a path with backslashes in single quotes`
	}
	for _, mistake := range yamlMistakes {
		if mistake.line.Match(line) {
			return invalidYAML + mistake.cause
		}
	}
	for _, problem := range yamlProblems {
		if strings.HasPrefix(message, problem) {
			return invalidYAML + problem
		}
	}
	return unexplainedYAML
}
