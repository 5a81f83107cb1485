package tree

import (
	"bytes"

	"github.com/conclave-dev/conclave/internal/document/flatfile"
	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
)

// MaxFlatNameBytes limits the name of a property or variable in a source.
const MaxFlatNameBytes = 1024

// parseFlat parses a flat source: properties or dotenv. Each document becomes an object with one child per
// assignment. The names may repeat, and a merge later splits them into paths.
func (p *parser) parseFlat() error {
	var root *Node
	reader := flatfile.Reader{
		NextDocument: func(s flatfile.Separator) {
			if root != nil && p.splitsAt(s) {
				p.endDocument(root)
				root = nil
			}
		},
		Assign: func(a flatfile.Assignment) error {
			if len(a.Name) > MaxFlatNameBytes {
				return docmodel.BadLine(a.Line, "the name has more than %d bytes; shorten it", MaxFlatNameBytes)
			}
			n, err := p.newNode(KindString, a.Line, 1)
			if err != nil {
				return err
			}
			if root == nil {
				root = &Node{Kind: KindObject, Line: n.Line, From: p.document}
				p.document.Exported = true // until a line lacks export
			}
			p.recordShellSyntax(a, n)
			n.Name = a.Name
			n.Text = a.Value
			n.Spelling = a.Raw
			root.Children = append(root.Children, n)
			return nil
		},
	}
	if p.file.AmbiguousSpace == nil {
		p.file.AmbiguousSpace = map[string]*Node{}
	}
	if p.format == docmodel.Dotenv && bytes.Contains(p.document.Source.Value, []byte("\r\n")) {
		p.file.NotForShell = true
	}
	read := reader.Dotenv
	if p.format == docmodel.Properties {
		read = reader.Properties
	}
	err := read(p.text)
	p.endDocument(root)
	return err
}

// recordShellSyntax records what later warnings about shells need to know of an assignment and its node.
func (p *parser) recordShellSyntax(a flatfile.Assignment, n *Node) {
	if !a.Exported {
		p.document.Exported = false
	}
	if a.SpaceBeforeEquals {
		p.file.NotForShell = true
	}
	// Only the last assignment of a name counts.
	if a.AmbiguousSpace {
		p.file.AmbiguousSpace[a.Name] = n
	} else {
		delete(p.file.AmbiguousSpace, a.Name)
	}
}
