package textfile

import (
	"bytes"
	"fmt"
	"strings"
)

// MaxWarnings is the number of warnings after which Check stops.
const MaxWarnings = 20

// Warning is a mistake in a value, with its remedy.
type Warning struct {
	Line    int // from 1
	Message string
}

func (w Warning) String() string { return fmt.Sprintf("line %d: %s", w.Line, w.Message) }

// Syntax is the grammar that a media type declares.
type Syntax int

// The grammars that Check knows.
const (
	Other Syntax = iota
	JSON
	YAML
)

// SyntaxOf returns the grammar of a media type.
func SyntaxOf(mediaType string) Syntax {
	name, _, _ := strings.Cut(strings.ToLower(mediaType), ";")
	name = strings.TrimSpace(name)
	switch {
	case name == "application/json", strings.HasSuffix(name, "+json"):
		return JSON
	case name == "application/yaml", name == "application/x-yaml", name == "text/yaml", name == "text/x-yaml",
		strings.HasSuffix(name, "+yaml"):
		return YAML
	}
	return Other
}

// Check returns the mistakes in a JSON or YAML value: an encoding other than UTF-8, a
// syntax error or a duplicate name.
// Values of other media types aren't checked. The caller limits the size: parsing YAML takes
// about 100 bytes of memory a byte.
func Check(value []byte, mediaType string) []Warning {
	syntax := SyntaxOf(mediaType)
	if syntax == Other {
		return nil
	}
	text, cause := transcode(value)
	if cause != "" {
		return []Warning{{Line(text, len(text)), cause}}
	}
	if width, _ := detectEncoding(value); width > 1 {
		return []Warning{{1, fmt.Sprintf("the value is UTF-%d, and most readers expect UTF-8; save it as UTF-8", 8*width)}}
	}
	text, hasBOM := bytes.CutPrefix(text, []byte(byteOrderMark))
	if syntax == YAML {
		return checkYAML(text)
	}
	warnings := checkJSON(text)
	if hasBOM && len(warnings) == 0 {
		return []Warning{{1, "many JSON readers refuse the byte order mark; save the value as UTF-8 without BOM"}}
	}
	return warnings
}
