package textfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// DecodeJSON is like Decode, and also requires one JSON document without duplicate names.
func DecodeJSON(name string, data []byte) ([]byte, error) {
	text, err := Decode(name, data)
	if err != nil {
		return nil, err
	}
	if mistakes := checkJSON(text); len(mistakes) > 0 {
		return nil, &Error{name, mistakes[0].Line, mistakes[0].Message}
	}
	return text, nil
}

// checkJSON returns the first mistake in text. encoding/json limits the depth to 10,000.
func checkJSON(text []byte) []Warning {
	var syntax *json.SyntaxError
	if err := json.Unmarshal(text, new(json.RawMessage)); errors.As(err, &syntax) {
		at := max(0, int(syntax.Offset)-1)
		return []Warning{{Line(text, at), "invalid JSON: " + jsonCause(text, at, syntax)}}
	}
	tokens := json.NewDecoder(bytes.NewReader(text))
	tokens.UseNumber()
	if hasDuplicate(tokens) {
		return []Warning{{Line(text, int(tokens.InputOffset())), "a name appears twice in one JSON object; remove one"}}
	}
	return nil
}

// jsonCause explains a syntax error at text[at]. The library's message quotes one character at most.
func jsonCause(text []byte, at int, err error) string {
	r, _ := utf8.DecodeRune(text[at:])
	switch {
	case len(bytes.TrimSpace(text)) == 0:
		return "the text is empty"
	case strings.Contains(err.Error(), "unexpected end"):
		return "the text ends early; look for a missing bracket or quote"
	case (r == '}' || r == ']') && bytes.HasSuffix(bytes.TrimSpace(text[:at]), []byte(",")):
		return fmt.Sprintf("a trailing comma before %c; remove it", r)
	case strings.Contains(err.Error(), "escape"):
		return `an unknown escape sequence; write a backslash as \\`
	case r == '/' || r == '#':
		return "a comment or an unquoted string; remove or quote it"
	case r != '"' && unicode.Is(unicode.Quotation_Mark, r):
		return fmt.Sprintf("the quote %c; use straight double quotes", r)
	case r >= utf8.RuneSelf && (unicode.IsSpace(r) || !unicode.IsPrint(r)):
		return fmt.Sprintf("the invisible character %U; remove it", r)
	case r >= utf8.RuneSelf:
		return fmt.Sprintf("the character %#U outside a string", r)
	}
	return err.Error()
}

// hasDuplicate reads one value of valid JSON. It stops after the first repeated name.
func hasDuplicate(tokens *json.Decoder) bool {
	open, _ := tokens.Token()
	if _, nested := open.(json.Delim); !nested {
		return false
	}
	seen := map[json.Token]bool{}
	for tokens.More() {
		if open == json.Delim('{') {
			name, _ := tokens.Token()
			if seen[name] {
				return true
			}
			seen[name] = true
		}
		if hasDuplicate(tokens) {
			return true
		}
	}
	_, _ = tokens.Token() // the closing bracket
	return false
}
