package document

import (
	"bytes"
	"encoding/json"
)

// Reserve reserves memory for one step of work on a document, such as parsing it. The caller calls release after
// the step. If Reserve returns an error, the step doesn't run.
type Reserve func(bytes int64) (release func(), err error)

// unreservedBytes is how much work may allocate between two reservations. Work on
// small documents therefore reserves nothing.
const unreservedBytes = 1 << 20

// Workspace runs the steps of one validation, patch or render within the memory
// that Reserve grants. The zero value grants everything.
type Workspace struct {
	Reserve Reserve
	// Schemas, if not nil, returns the schemas against which a render validates each merged value. It is called
	// with the value's key in the earliest layer.
	Schemas SchemasOf
	// unreserved is the total size of the steps since the last reservation.
	unreserved int64
}

// Run runs a step that allocates up to size bytes. Small steps run without a reservation, until their sizes add
// up to unreservedBytes.
func (w *Workspace) Run(size int64, step func() error) error {
	w.unreserved += size
	if w.Reserve == nil || w.unreserved < unreservedBytes {
		return step()
	}
	w.unreserved = 0
	release, err := w.Reserve(size)
	if err != nil {
		return err
	}
	defer release()
	return step()
}

// Peak memory of the libraries, in bytes for each item.
const (
	objectBytes = 400 // a decoded map with up to eight members
	itemBytes   = 128 // a decoded member or array item
	// yamlTokenBytes is the YAML parser's memory for each punctuation mark.
	yamlTokenBytes = 300
	// yamlEventBytes is the YAML encoder's memory for each name, scalar and bracket. It keeps all of them until
	// the document ends.
	yamlEventBytes = 850
)

// memoryToDecode estimates the peak memory of Decode from punctuation alone.
func memoryToDecode(value []byte, valueSyntax syntax) int64 {
	count := func(marks string) (n int64) {
		for i := range len(marks) {
			n += int64(bytes.Count(value, []byte{marks[i]}))
		}
		return n
	}
	const largestTree = MaxNodes * objectBytes
	text := 4 * int64(len(value))
	switch {
	case valueSyntax == syntaxJSON:
		return text + min(count("{")*objectBytes+count(",[")*itemBytes, largestTree)
	case valueSyntax == syntaxYAML && len(value) <= MaxYAMLBytes:
		marks := count(",:[{-?#")
		tree := count(":{?")*objectBytes + count(",[-")*itemBytes
		if count("&") > 0 {
			tree <<= min(count("*"), 20) // Each alias can double the tree.
		}
		return text + marks*yamlTokenBytes + min(tree, largestTree)
	default:
		return text
	}
}

// documentSize is the size of a decoded document. A YAML alias counts each time it is used.
type documentSize struct {
	// events counts names, scalars and brackets.
	events int64
	// textBytes is the length of all names and scalars. No encoding is shorter.
	// escapedBytes is the most that JSON's escapes add.
	textBytes, escapedBytes int64
}

// add adds the size of a document. It stops once the text exceeds MaxRenderBytes.
func (size *documentSize) add(document any) {
	size.events++
	if size.textBytes > MaxRenderBytes {
		return
	}
	switch v := document.(type) {
	case map[string]any:
		size.events += 1 + int64(len(v))
		for name, member := range v {
			size.addText(name)
			size.add(member)
		}
	case []any:
		size.events++
		for _, item := range v {
			size.add(item)
		}
	case string:
		size.addText(v)
	case json.Number:
		size.textBytes += int64(len(v))
	}
}

func (size *documentSize) addText(s string) {
	size.textBytes += int64(len(s))
	for i := range len(s) {
		switch c := s[i]; {
		case c == '"', c == '\\', c == '\n':
			size.escapedBytes++
		case c < ' ', c == 0xe2: // U+2028 and U+2029 begin with 0xe2.
			size.escapedBytes += 5 // An escape such as \u0001 takes six bytes for one.
		}
	}
}

// memoryToEncode estimates the peak memory of encoding the document.
func (size *documentSize) memoryToEncode(format Format) int64 {
	buffers := 4 * (size.textBytes + size.escapedBytes)
	if format == YAML {
		return buffers + size.events*yamlEventBytes
	}
	return buffers + size.events*itemBytes/2
}
