package tree

import (
	"bytes"
	"errors"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/document/flatfile"
	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/plain"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// Forest holds the trees of one or more source files, and what parsing them found.
type Forest struct {
	// Documents holds the parsed documents of all sources, in order. Their nodes count against one budget.
	Documents []*Document
	Budget    docmodel.NodeBudget
	// yamlBytes is the length of all YAML scalars. An alias counts each time it is used.
	yamlBytes int
	// KeepsAliases parses a YAML alias as a string, and a merge key as an ordinary field. Only a revert sets it.
	KeepsAliases bool
	// NotForShell is set if a source has CRLF or a space before "=". A shell couldn't read such a file, so the
	// render omits most of its warnings about shells.
	NotForShell bool
	// AmbiguousSpace has, by name, each variable whose last assignment has white space that dotenv parsers read
	// differently, such as export A=b c.
	AmbiguousSpace map[string]*Node
}

// A SplitRule reports whether a "#---" line of a properties file starts a document.
type SplitRule func(s flatfile.Separator) bool

// UncorrectedSplit also splits at a separator that Spring Boot ignores, such as an indented one. Reverts and
// summaries use it, so that they keep the fields on both sides of such a line apart.
func UncorrectedSplit(s flatfile.Separator) bool { return !s.Spring || s.Exact }

// Parse appends the documents of a source to f.Documents. It returns a *DecodeError for a syntax error.
func (f *Forest) Parse(w docmodel.Runner, source *docmodel.Part, splitsAt SplitRule) error {
	format, label := docmodel.FormatOf(*source), docmodel.LabelOf(*source)
	encoding := label.Encoding(source.Value)
	var memory int64
	if !encoding.IsPlainUTF8() {
		memory = plain.MemoryToConvert(source.Value)
	}
	var text []byte
	// Run reserves the estimated memory while it calls the function.
	err := w.Run(memory, func() (err error) {
		text, err = label.Decode(source.Key, source.Value)
		return err
	})
	if err == nil {
		// Spring Boot reads properties as Latin-1. Note any other encoding of their characters, for a warning.
		rawUTF8 := label.IsProperties && encoding != textfile.Latin1 && utf8.RuneCount(text) < len(text)
		p := &parser{file: f, source: source, format: format, rawUTF8: rawUTF8, splitsAt: splitsAt}
		err = w.Run(memoryToParse(text, format), func() error { return p.parse(text) })
	}
	if invalid, ok := errors.AsType[*textfile.Error](err); ok {
		err = docmodel.BadLine(invalid.Line, "%s", invalid.Cause)
	} else if syntax, ok := errors.AsType[*flatfile.Error](err); ok {
		err = &docmodel.DecodeError{
			Line: syntax.Line, Reason: syntax.Cause.Error(), IsUnclosed: errors.Is(syntax.Cause, flatfile.ErrUnclosed),
		}
	}
	return err
}

// parser parses one source file, and appends its documents to file.Documents.
type parser struct {
	file     *Forest
	source   *docmodel.Part
	format   docmodel.Format
	splitsAt SplitRule
	// document is the document that is being parsed.
	document *Document
	// rawUTF8 is set for properties with unescaped characters beyond ASCII.
	rawUTF8 bool
	// line is the number of the line at offset in text.
	text         []byte
	offset, line int
	// repeat is the error for the first name that JSON or YAML repeats.
	repeat  *docmodel.DecodeError
	scalars plain.LongScalars[yamlScalar]
}

func (p *parser) parse(text []byte) (err error) {
	p.text, p.line = text, 1
	p.beginDocument()
	switch p.format {
	case docmodel.JSON:
		err = p.parseJSON()
	case docmodel.YAML:
		err = p.parseYAML()
	case docmodel.TOML:
		err = p.parseTOML()
	default:
		err = p.parseFlat()
	}
	if err == nil && p.repeat != nil {
		return p.repeat
	}
	return err
}

// noteRepeat records a name that appears twice. The parser continues, so that the name can't hide a worse mistake.
func (p *parser) noteRepeat(line int, name string) {
	if p.repeat == nil {
		p.repeat = docmodel.RepeatedName(line, name)
		p.repeat.IsOnlyRepeat = true
	}
}

// beginDocument starts a document.
func (p *parser) beginDocument() {
	p.document = &Document{Source: p.source, Format: p.format, Precedence: len(p.file.Documents), RawUTF8: p.rawUTF8}
}

// endDocument appends the current document to the file, unless root is nil or null, and starts the next document.
func (p *parser) endDocument(root *Node) {
	if root != nil && root.Kind != KindNull {
		p.document.Root = root
		p.file.Documents = append(p.file.Documents, p.document)
	}
	p.beginDocument()
}

// newNode returns a new node, or an error if it exceeds MaxNodes or MaxDepth. depth counts the enclosing objects
// and lists.
func (p *parser) newNode(kind Kind, line, depth int) (*Node, error) {
	if kind == KindObject || kind == KindList {
		depth++
	}
	if err := p.file.Budget.AddNode(depth); err != nil {
		return nil, docmodel.OverLimit(line, "%v, with the earlier sources; split the file", err)
	}
	return &Node{Kind: kind, Line: int32(line), Order: int32(p.file.Budget.Nodes), From: p.document}, nil
}

// lineAt advances to an offset and returns its line. It never moves back: for an earlier offset, it returns the
// current line.
func (p *parser) lineAt(offset int) int {
	offset = min(offset, len(p.text))
	if offset > p.offset {
		p.line += bytes.Count(p.text[p.offset:offset], []byte("\n"))
		p.offset = offset
	}
	return p.line
}

// memoryToParse estimates the peak memory of parsing from punctuation alone.
func memoryToParse(text []byte, format docmodel.Format) int64 {
	count := func(marks string) (n int64) {
		for i := range len(marks) {
			n += int64(bytes.Count(text, []byte{marks[i]}))
		}
		return n
	}
	// Allow for eight copies of the text, and for one node for each mark that can start a value.
	copies := 8 * int64(len(text))
	switch format {
	case docmodel.JSON:
		return copies + min(1+count(",[{"), docmodel.MaxNodes)*NodeBytes
	case docmodel.YAML:
		marks := count(",:[{-?#")
		nodes := 1 + marks
		if count("&") > 0 {
			nodes <<= min(count("*"), 20) // Each alias can double the tree.
		}
		library := min(marks, docmodel.MaxYAMLBytes) * 2 * docmodel.YAMLTokenBytes
		if len(text) <= docmodel.MaxYAMLBytes {
			library += docmodel.MemoryToScanYAML(text)
		}
		return copies + library + min(nodes, docmodel.MaxNodes)*NodeBytes
	case docmodel.TOML:
		marks := 1 + count("=,[{.")
		return copies + marks*tomlNodeBytes + min(marks, docmodel.MaxNodes)*NodeBytes
	}
	return copies + min(1+count("\n\r"), docmodel.MaxNodes)*NodeBytes
}
