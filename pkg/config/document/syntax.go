package document

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"sort"
	"strconv"
	"strings"
	"unicode/utf8"
)

// columnSearchBytes limits the YAML text that is parsed again to find an error's column.
const columnSearchBytes = 32 << 10

// CheckSyntax returns a *DecodeError if a value doesn't parse. It reads a JSON or YAML media
// type as Render does, and any other value by its name, as RenderFile does.
func (w *Workspace) CheckSyntax(p Part) error {
	of := syntaxOf(p.MediaType)
	if of == syntaxOther {
		if formatOf(p) == "" {
			return nil
		}
		return w.newFile().parse(&p)
	}
	text, err := w.toUTF8(p.Value, p.MediaType)
	if err != nil {
		return err
	}
	return w.Run(decodeBytes(text, of), func() error {
		_, err := decodeText(text, p.MediaType)
		refusal, ok := errors.AsType[*DecodeError](err)
		switch {
		case !ok:
			return err
		case of == syntaxJSON:
			return locateJSON(refusal, text)
		}
		return explainYAML(refusal, text)
	})
}

// CheckFile returns a RenderError if RenderFile can't parse a source. Unlike CheckSyntax, it
// accepts what only a render with a key can read, such as comments in JSON.
func (w *Workspace) CheckFile(source Part) error {
	if formatOf(source) == "" {
		return nil
	}
	return unreadable(&source, w.checkAsFile(source))
}

func (w *Workspace) newFile() *fileMerge { return &fileMerge{workspace: w, notes: new(warnings)} }

// locateJSON moves a syntax error to the first character that the grammar refuses.
func locateJSON(refusal *DecodeError, text []byte) error {
	syntax, ok := errors.AsType[*json.SyntaxError](json.Unmarshal(text, new(json.RawMessage)))
	if !ok || !strings.HasPrefix(refusal.Reason, "invalid JSON") {
		return refusal
	}
	before := text[:min(max(int(syntax.Offset)-1, 0), len(text))]
	return &DecodeError{
		Line: 1 + bytes.Count(before, []byte("\n")), Column: columnAfter(before),
		Reason: cmp.Or(pastedCause(text[len(before):]), "invalid JSON; check its commas, quotes and brackets"),
	}
}

// columnAfter returns the column of the character that follows text.
func columnAfter(text []byte) int {
	return 1 + utf8.RuneCount(text[bytes.LastIndexByte(text, '\n')+1:])
}

// yamlColumn returns the column of a syntax error in the line text[start:end], or 0. The
// library reports none, so a binary search finds the shortest text with the same error.
func yamlColumn(text []byte, start, end int) int {
	if end > columnSearchBytes {
		return 0
	}
	whole := firstYAMLError(text[:end])
	if errors.Is(whole, io.EOF) {
		return 0
	}
	var ends []int
	for at := start + 1; at <= end; at++ {
		if at == end || utf8.RuneStart(text[at]) {
			ends = append(ends, at)
		}
	}
	return min(len(ends), 1+sort.Search(len(ends), func(i int) bool { return firstYAMLError(text[:ends[i]]).Error() == whole.Error() }))
}

var pointerUnescapes = strings.NewReplacer("~1", "/", "~0", "~")

// Lines returns the line of each violation in a value, or zeros if the value doesn't parse.
func (w *Workspace) Lines(p Part, violations []Violation) []int {
	lines, file := make([]int, len(violations)), w.newFile()
	if syntaxOf(p.MediaType) == syntaxOther || file.parse(&p) != nil || len(file.sections) != 1 {
		return lines
	}
	for i, v := range violations {
		at := file.sections[0].root
		for _, token := range strings.Split(v.InstancePointer, "/")[1:] {
			child := at.child(pointerUnescapes.Replace(token))
			if child == nil { // A long pointer is clipped.
				break
			}
			at = child
		}
		lines[i] = int(at.line)
	}
	return lines
}

// child returns the member or item that a token of a JSON pointer names, or nil.
func (n *node) child(token string) *node {
	if n.kind != kindList {
		return n.member(token)
	}
	if i, err := strconv.Atoi(token); err == nil && i >= 0 && i < len(n.children) {
		return n.children[i]
	}
	return nil
}
