package docmodel

import "encoding/json"

// Peak memory of the libraries, in bytes for each item.
const (
	ObjectBytes = 400 // a decoded map with up to eight members
	ItemBytes   = 128 // a decoded member or array item
	// YAMLTokenBytes is the YAML parser's memory for each punctuation mark.
	YAMLTokenBytes = 300
	// yamlEventBytes is the YAML encoder's memory for each name, scalar and bracket. It keeps all of them until
	// the document ends.
	yamlEventBytes = 850
)

// Size is the size of a decoded document. A YAML alias counts each time it is used.
type Size struct {
	// Events counts names, scalars and brackets.
	Events int64
	// TextBytes is the length of all names and scalars. No encoding is shorter.
	// EscapedBytes is the most that JSON's escapes add.
	TextBytes, EscapedBytes int64
}

// Add adds the size of a document. It stops once the text exceeds MaxRenderBytes.
func (size *Size) Add(document any) {
	size.Events++
	if size.TextBytes > MaxRenderBytes {
		return
	}
	switch v := document.(type) {
	case map[string]any:
		size.Events += 1 + int64(len(v))
		for name, member := range v {
			size.AddText(name)
			size.Add(member)
		}
	case []any:
		size.Events++
		for _, item := range v {
			size.Add(item)
		}
	case string:
		size.AddText(v)
	case json.Number:
		size.TextBytes += int64(len(v))
	}
}

// AddText adds the size of a name or a string.
func (size *Size) AddText(s string) {
	size.TextBytes += int64(len(s))
	for i := range len(s) {
		switch c := s[i]; {
		case c == '"', c == '\\', c == '\n':
			size.EscapedBytes++
		case c < ' ', c == 0xe2: // U+2028 and U+2029 begin with 0xe2.
			size.EscapedBytes += 5 // An escape such as \u0001 takes six bytes for one.
		}
	}
}

// MemoryToEncode estimates the peak memory of encoding the document.
func (size *Size) MemoryToEncode(format Format) int64 {
	buffers := 4 * (size.TextBytes + size.EscapedBytes)
	if format == YAML {
		return buffers + size.Events*yamlEventBytes
	}
	return buffers + size.Events*ItemBytes/2
}

// Runner runs a step that allocates up to size bytes, once that memory is reserved. document.Workspace
// implements it.
type Runner interface {
	Run(size int64, step func() error) error
}
