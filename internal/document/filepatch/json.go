package filepatch

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
)

// jsonParser builds the tree of a JSON text.
type jsonParser struct {
	// source has spaces in place of comments and trailing commas.
	source
	tokens *json.Decoder
}

// parseJSON returns a text's value, or none if the text is blank. It allows comments and trailing commas.
func parseJSON(text string) ([]*node, error) {
	strict := string(document.StrictJSON([]byte(text)))
	if strings.TrimSpace(strict) == "" {
		return nil, nil
	}
	if !json.Valid([]byte(strict)) {
		return nil, errUnreadable
	}
	p := jsonParser{source: source{text: strict}, tokens: json.NewDecoder(strings.NewReader(strict))}
	p.tokens.UseNumber()
	return []*node{p.value()}, nil
}

// parseStrictJSON returns the value of a text that has no comments, and is within the limits of documents.
func parseStrictJSON(text []byte) (*node, error) {
	// Decode enforces the limits of size and depth. Its result lacks the order of the members.
	if _, err := document.Decode(text, document.JSON.MediaType()); err != nil {
		return nil, err
	}
	roots, err := parseJSON(string(text))
	if err != nil || len(roots) != 1 {
		return nil, errors.New("it must be one JSON value in UTF-8")
	}
	return roots[0], nil
}

// token returns the next token and its offset.
func (p jsonParser) token() (json.Token, int) {
	start := p.skip(int(p.tokens.InputOffset()), " \t\r\n,:")
	token, _ := p.tokens.Token() // The text is valid.
	return token, start
}

func (p jsonParser) value() *node {
	token, start := p.token()
	n := &node{start: start}
	switch token := token.(type) {
	case string:
		n.kind, n.text = kindString, token
	case json.Number, bool:
		n.kind, n.text = kindLiteral, fmt.Sprint(token)
	case json.Delim:
		n.kind, n.layout = kindList, layoutBrackets
		if token == '{' {
			n.kind = kindObject
		}
		p.addEntries(n)
	}
	n.end = int(p.tokens.InputOffset())
	return n
}

// addEntries reads the entries of a collection, and its closing bracket.
func (p jsonParser) addEntries(n *node) {
	for p.tokens.More() {
		if n.kind == kindList {
			item := p.value()
			n.add(&entry{value: item, start: item.start})
			continue
		}
		token, start := p.token()
		name, _ := token.(string)
		n.add(&entry{name: name, value: p.value(), start: start})
	}
	p.token()
}

// formatJSON writes a value. With isMultiline, each entry gets a line, one level deeper than indent.
func (e *editor) formatJSON(n *node, indent string, isMultiline bool) string {
	switch n.kind {
	case kindNull:
		return "null"
	case kindString:
		return quoteJSON(n.text)
	case kindLiteral, kindAmbiguous:
		return n.text
	}
	inner := indent + e.style.indent
	entries := make([]string, len(n.entries))
	for i, at := range n.entries {
		entries[i] = e.formatInlineEntry(n, at, inner, isMultiline)
	}
	if !isMultiline || n.isEmpty() {
		return n.enclose(strings.Join(entries, ","+e.style.space))
	}
	return n.enclose("\n" + inner + strings.Join(entries, ",\n"+inner) + "\n" + indent)
}

// enclose puts text between the brackets of a list, or the braces of an object.
func (n *node) enclose(text string) string {
	if n.kind == kindList {
		return "[" + text + "]"
	}
	return "{" + text + "}"
}

// quoteJSON returns a string literal that is valid in both JSON and TOML.
func quoteJSON(text string) string {
	var out strings.Builder
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(text) // A string always encodes.
	return strings.ReplaceAll(strings.TrimSuffix(out.String(), "\n"), "\x7f", `\u007f`)
}
