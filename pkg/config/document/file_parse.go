package document

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/format/flatfile"
	"github.com/conclave-dev/conclave/internal/format/textfile"
)

// parseForRender is like parse, but returns a syntax error as a *RenderError, which names the key.
func (f *fileMerge) parseForRender(source *Part) error {
	return asRenderError(source, f.parse(source))
}

// asRenderError turns a source's *DecodeError into a *RenderError.
func asRenderError(source *Part, err error) error {
	if decodeErr, ok := errors.AsType[*DecodeError](err); ok {
		reason := decodeErr.Error()
		// By convention, a remedy follows "; ". Add a general one if the reason has none.
		if !strings.Contains(reason, "; ") {
			reason += "; correct the file"
		}
		return &RenderError{[]string{source.Key}, fmt.Sprintf("can't be read as %s: %s", formatOf(*source), reason)}
	}
	return err
}

// parse appends the documents of a source to f.documents. It returns a *DecodeError for a syntax error.
func (f *fileMerge) parse(source *Part) error {
	format := formatOf(*source)
	text, err := f.workspace.toUTF8(source.Value, source.MediaType)
	if err != nil {
		return err
	}
	// Run reserves the estimated memory while it calls the function.
	err = f.workspace.Run(memoryToParse(text, format), func() error {
		// Spring Boot reads properties as Latin-1. Note any multi-byte characters for a later warning, before
		// the conversion from Latin-1 adds more.
		rawUTF8 := format == Properties && utf8.Valid(text) && utf8.RuneCount(text) < len(text)
		if format == Properties {
			text, _ = flatfile.FromLatin1(text)
		}
		if text, err = textfile.Decode(source.Key, text); err != nil {
			return err
		}
		p := &parser{file: f, source: source, format: format, rawUTF8: rawUTF8}
		return p.parse(text)
	})
	if encoding, ok := errors.AsType[*textfile.Error](err); ok {
		err = badLine(encoding.Line, "%s", encoding.Cause)
	} else if syntax, ok := errors.AsType[*flatfile.Error](err); ok {
		err = badLine(syntax.Line, "%v", syntax.Cause)
	} else if decodeErr, ok := errors.AsType[*DecodeError](err); ok {
		err = explainYAML(decodeErr, text)
	}
	return err
}

// parser parses one source file, and appends its documents to file.documents.
type parser struct {
	file   *fileMerge
	source *Part
	format Format
	// document is the document that is being parsed.
	document *sourceDocument
	// rawUTF8 is set for properties with unescaped characters beyond ASCII.
	rawUTF8 bool
	// line is the number of the line at offset in text.
	text         []byte
	offset, line int
}

func (p *parser) parse(text []byte) error {
	p.text, p.line = text, 1
	p.beginDocument()
	switch p.format {
	case JSON:
		return p.parseJSON()
	case YAML:
		return p.parseYAML()
	case TOML:
		return p.parseTOML()
	}
	return p.parseFlat()
}

// beginDocument starts a document.
func (p *parser) beginDocument() {
	p.document = &sourceDocument{source: p.source, format: p.format, precedence: len(p.file.documents), rawUTF8: p.rawUTF8}
}

// endDocument appends the current document to the file, unless root is nil or null, and starts the next document.
func (p *parser) endDocument(root *node) {
	if root != nil && root.kind != kindNull {
		p.document.root = root
		p.file.documents = append(p.file.documents, p.document)
	}
	p.beginDocument()
}

// newNode returns a new node, or an error if it exceeds MaxNodes or MaxDepth. depth counts the enclosing objects
// and lists.
func (p *parser) newNode(kind nodeKind, line, depth int) (*node, error) {
	if kind == kindObject || kind == kindList {
		depth++
	}
	if err := p.file.budget.addNode(depth); err != nil {
		return nil, badLine(line, "%v, with the earlier sources; split the file", err)
	}
	return &node{kind: kind, line: int32(line), order: int32(p.file.budget.nodes), from: p.document}, nil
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
func memoryToParse(text []byte, format Format) int64 {
	count := func(marks string) (n int64) {
		for i := range len(marks) {
			n += int64(bytes.Count(text, []byte{marks[i]}))
		}
		return n
	}
	// Allow for eight copies of the text, and for one node for each mark that can start a value.
	copies := 8 * int64(len(text))
	switch format {
	case JSON:
		return copies + min(1+count(",[{"), MaxNodes)*nodeBytes
	case YAML:
		marks := count(",:[{-?#")
		nodes := 1 + marks
		if count("&") > 0 {
			nodes <<= min(count("*"), 20) // Each alias can double the tree.
		}
		return copies + min(marks, MaxYAMLBytes)*2*yamlTokenBytes + min(nodes, MaxNodes)*nodeBytes
	case TOML:
		marks := 1 + count("=,[{.")
		return copies + marks*tomlNodeBytes + min(marks, MaxNodes)*nodeBytes
	}
	return copies + min(1+count("\n\r"), MaxNodes)*nodeBytes
}
