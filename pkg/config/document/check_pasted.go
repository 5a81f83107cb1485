package document

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// This file finds characters that come with text pasted from a web page or word processor, such as a no-break space.
// They either cause a syntax error that is hard to see, or silently become part of a field's name.

// pastedCause returns the cause of a syntax error whose text starts with a character that
// word processors and web pages insert, or "".
func pastedCause(rest []byte) string {
	r, _ := utf8.DecodeRune(rest)
	switch {
	case r < utf8.RuneSelf:
		return ""
	case r == '\u00a0':
		return "a no-break space (U+00A0); use a plain space"
	case unicode.IsSpace(r), unicode.Is(unicode.Cf, r):
		return fmt.Sprintf("the invisible character %U; remove it", r)
	case unicode.Is(unicode.Quotation_Mark, r):
		return "a typographic quote; use a straight one"
	}
	return ""
}

// pastedSpaces are characters that come with copy and paste. They look like a space or are invisible, but
// parsers treat them as letters.
const pastedSpaces = "\u00a0\u2002\u2003\u2007\u2009\u200b\u202f\u2060\u3000\ufeff"

const warnPastedName = "a no-break space or an invisible character is part of the name, so the line sets another field; use plain spaces"

// checkPastedNames warns of a pasted space around a field's name. It is for renders that don't otherwise parse
// their values as files.
func (w *Workspace) checkPastedNames(p Part, warns *warnings) {
	if syntaxOf(p.MediaType) == syntaxOther || !bytes.ContainsAny(p.Value, pastedSpaces) {
		return
	}
	file := w.newFileParser()
	if file.parse(&p) != nil {
		return // The render reports it.
	}
	if field := file.findPastedName(); field != nil {
		warns.addAt(p.Key, int(field.line), warnPastedName)
	}
}

// findPastedName returns the first field under n whose name starts or ends with a pasted space, or nil.
func (n *node) findPastedName() *node {
	for _, child := range n.children {
		visible := strings.Trim(child.name, pastedSpaces)
		// Quotes around a YAML name show that the space is intended.
		isQuoted := child.formatting != nil && child.formatting.key != nil && child.formatting.key.Style != 0
		if visible != "" && visible != child.name && !isQuoted {
			return child
		}
		if found := child.findPastedName(); found != nil {
			return found
		}
	}
	return nil
}

// findPastedName returns the first field of any source whose name starts or ends with a pasted space, or nil.
func (f *fileMerge) findPastedName() *node {
	for _, doc := range f.documents {
		if found := doc.root.findPastedName(); found != nil {
			return found
		}
	}
	return nil
}

// lookalikeKey normalizes a key's name, so that names that are easily confused become equal, such as App.yml and
// app.yaml.
func lookalikeKey(name string) string {
	name = relaxedName(strings.Trim(name, " "+pastedSpaces))
	if stem, isShort := strings.CutSuffix(name, ".yml"); isShort {
		return stem + ".yaml"
	}
	return name
}
