package document

import (
	"bytes"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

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

// pastedSpaces look like a space or like nothing, but parsers take them for letters.
const pastedSpaces = "\u00a0\u2002\u2003\u2007\u2009\u200b\u202f\u2060\u3000\ufeff"

const warnPastedName = "a no-break space or an invisible character is part of the name, so the line sets another field; use plain spaces"

// pastedName returns the first field under n whose name starts or ends with a pasted space, or nil.
func (n *node) pastedName() *node {
	for _, child := range n.children {
		visible := strings.Trim(child.name, pastedSpaces)
		isQuoted := child.extra != nil && child.extra.key != nil && child.extra.key.Style != 0
		if visible != "" && visible != child.name && !isQuoted {
			return child
		}
		if found := child.pastedName(); found != nil {
			return found
		}
	}
	return nil
}

// pastedName returns the first such field of all sources, or nil.
func (f *fileMerge) pastedName() *node {
	for _, s := range f.sections {
		if found := s.root.pastedName(); found != nil {
			return found
		}
	}
	return nil
}

// checkPastedNames is the check of names for a render that doesn't parse its values as files.
func (w *Workspace) checkPastedNames(p Part, notes *warnings) {
	if syntaxOf(p.MediaType) == syntaxOther || !bytes.ContainsAny(p.Value, pastedSpaces) {
		return
	}
	file := w.newFile()
	if file.parse(&p) != nil {
		return // The render reports it.
	}
	if field := file.pastedName(); field != nil {
		notes.addAt(p.Key, int(field.line), warnPastedName)
	}
}

// lookalike returns what the keys share that a person takes for the same one.
func lookalike(name string) string {
	name = relaxed(strings.Trim(name, " "+pastedSpaces))
	if stem, isShort := strings.CutSuffix(name, ".yml"); isShort {
		return stem + ".yaml"
	}
	return name
}
