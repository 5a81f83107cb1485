package document

import (
	"bytes"

	"github.com/conclave-dev/conclave/internal/format/flatfile"
)

// maxFlatNameBytes limits the name of a property or variable in a source.
const maxFlatNameBytes = 1024

// parseFlat parses a flat source: properties or dotenv. Each document becomes an object with one child per
// assignment. The names may repeat, and fileMerge.nest later splits them into paths.
func (p *parser) parseFlat() error {
	var root *node
	reader := flatfile.Reader{
		NextDocument: func(s flatfile.Separator) {
			if root != nil && p.splitsAt(s) {
				p.endDocument(root)
				root = nil
			}
		},
		Assign: func(a flatfile.Assignment) error {
			if len(a.Name) > maxFlatNameBytes {
				return badLine(a.Line, "the name has more than %d bytes; shorten it", maxFlatNameBytes)
			}
			n, err := p.newNode(kindString, a.Line, 1)
			if err != nil {
				return err
			}
			if root == nil {
				root = &node{kind: kindObject, line: n.line, from: p.document}
				p.document.exported = true // until a line lacks export
			}
			p.recordShellSyntax(a, n)
			n.name = a.Name
			n.text = a.Value
			n.spelling = a.Raw
			root.children = append(root.children, n)
			return nil
		},
	}
	if p.file.ambiguousSpace == nil {
		p.file.ambiguousSpace = map[string]*node{}
	}
	if p.format == Dotenv && bytes.Contains(p.document.source.Value, []byte("\r\n")) {
		p.file.notForShell = true
	}
	read := reader.Dotenv
	if p.format == Properties {
		read = reader.Properties
	}
	err := read(p.text)
	p.endDocument(root)
	return err
}

// recordShellSyntax records what later warnings about shells need to know of an assignment and its node.
func (p *parser) recordShellSyntax(a flatfile.Assignment, n *node) {
	if !a.Exported {
		p.document.exported = false
	}
	if a.SpaceBeforeEquals {
		p.file.notForShell = true
	}
	// Only the last assignment of a name counts.
	if a.AmbiguousSpace {
		p.file.ambiguousSpace[a.Name] = n
	} else {
		delete(p.file.ambiguousSpace, a.Name)
	}
}

// splitsAt reports whether a "#---" line starts a document. Older releases differed from Spring Boot in two
// ways. Each fix changes the output, so it waits for a feature level, and the old behavior applies until then.
func (p *parser) splitsAt(s flatfile.Separator) bool {
	at := &node{from: p.document, line: int32(s.Line)} // The line fits, because a value has at most 2 MiB.
	switch {
	// Spring Boot ignores this separator, because it is indented or next to a comment. Older releases split
	// here.
	case !s.Spring:
		return !p.file.fixEnabledElseWarn(at, fixBanner)
	// The separator has trailing white space. Spring Boot splits here, but older releases didn't. A render
	// without a profile refuses a file with several documents, so the fix needs a profile.
	case !s.Exact:
		return p.file.options.Profile != "" && p.file.fixEnabledElseWarn(at, fixSeparator)
	}
	return true
}
