package lint

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/document/valuekind"
	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
)

// This file warns of a whole key that changes its kind, such as the string "false" over the boolean true. Package
// layered compares the fields within files.

// maxDecodedYAMLBytes is the size up to which kindOf parses YAML. A write's warnings hold no parser slot, so they must
// be cheap.
const maxDecodedYAMLBytes = 256

var (
	// yamlObjectStart and yamlListStart match the first line with content.
	yamlObjectStart = regexp.MustCompile(`^((\s*#.*|---|\s*)\r?\n)*[\w.-]+:(\s|$)`)
	yamlListStart   = regexp.MustCompile(`^((\s*#.*|---|\s*)\r?\n)*-\s`)
)

// kindOf returns the kind of a whole value. It returns valuekind.Unknown if only a costly parse would reveal the kind,
// and for a file without content. It doesn't check the syntax of an object, a list or a quoted string.
func kindOf(value document.Part) valuekind.Kind {
	switch document.FileFormat(value) {
	case "":
		return valuekind.String
	case document.JSON:
		return jsonKind(bytes.TrimSpace(value.Value))
	case document.YAML:
		return yamlKind(value)
	}
	return valuekind.Unknown
}

func jsonKind(text []byte) valuekind.Kind {
	switch {
	case bytes.HasPrefix(text, []byte("{")):
		return valuekind.Object
	case bytes.HasPrefix(text, []byte("[")):
		return valuekind.List
	case bytes.HasPrefix(text, []byte(`"`)):
		return valuekind.String
	}
	var scalar any
	if json.Unmarshal(text, &scalar) != nil {
		return valuekind.Unknown
	}
	return valuekind.Of(scalar)
}

func yamlKind(value document.Part) valuekind.Kind {
	start := value.Value[:min(len(value.Value), maxWrapperBytes)]
	hasAlias := bytes.IndexByte(start, '*') >= 0 // A few aliases can expand to a huge tree.
	switch {
	case yamlObjectStart.Match(start):
		return valuekind.Object
	case yamlListStart.Match(start):
		return valuekind.List
	case len(value.Value) > maxDecodedYAMLBytes, hasAlias:
		return valuekind.Unknown
	}
	decoded, err := document.Decode(value.Value, document.YAML.MediaType())
	// A file with only comments decodes to null, but overrides nothing.
	isEmpty := decoded == nil && !document.HasFields(value)
	if err != nil || isEmpty {
		return valuekind.Unknown
	}
	return valuekind.Of(decoded)
}

// kindMistake describes how a value's kind differs from the kind of its base, or else from the kind of its old value.
// It returns "" if they agree, or if the caller may not read the other value.
func (c Check) kindMistake(w writtenValue) string {
	kind := kindOf(w.Part)
	if kind == valuekind.Unknown {
		return ""
	}
	base, hasBase := w.base()
	if hasBase && c.mayRead(base.Key) {
		baseKind := kindOf(base)
		if baseKind == kind {
			return "" // Any change of the kind repairs the overlay.
		}
		if baseKind.IsValue() {
			return overlayKindMistake(w.Part, kind, base, baseKind)
		}
	}
	if w.old == nil || !c.mayRead(w.Key) {
		return ""
	}
	// A lost media type has its own warning, and no value gains a media type by accident.
	if isStructured(w.old.MediaType) != isStructured(w.MediaType) {
		return ""
	}
	oldKind := kindOf(partOf(w.old))
	if !oldKind.IsValue() || oldKind == kind {
		return ""
	}
	mistake := fmt.Sprintf("was %s, and is %s now; check that its readers expect that", oldKind, kind)
	if oldKind == valuekind.String {
		mistake += ", or put the value in double quotes"
	}
	return mistake
}

func overlayKindMistake(value document.Part, kind valuekind.Kind, base document.Part, baseKind valuekind.Kind) string {
	baseFormat := document.FileFormat(base)
	switch {
	case kind == valuekind.Null:
		return fmt.Sprintf("is null, so a merge deletes %+.100q; to inherit that value, delete the key", base.Key)
	case document.FileFormat(value) == "":
		return fmt.Sprintf("is a string, but overrides %s in %+.100q; to keep the kind, send Content-Type: %s, or pass that as --type",
			baseKind, base.Key, baseFormat.MediaType())
	}
	return fmt.Sprintf("is %s, but overrides %s in %+.100q; check that its readers expect that", kind, baseKind, base.Key)
}

// base returns the value that the key overrides.
func (w writtenValue) base() (base document.Part, found bool) {
	w.bases.Declared = w.bases.Declared[:0]
	for _, channel := range w.view.Channels(w.namespace) {
		if stack := (layered.Stack{Layers: channel.Policy.Layers}); stack.LayerIndex(w.Key) > 0 {
			w.bases.Declared = append(w.bases.Declared, stack)
		}
	}
	bases, _ := w.bases.Find(w.Key)
	if len(bases) == 0 {
		return document.Part{}, false
	}
	return w.lookUp(bases[0])
}

// newSurroundings returns the surroundings of a write's values. The base of a pair counts only if the request wants
// field warnings, because finding it takes a listing, which is too costly for every write.
func (c Check) newSurroundings(revision uint64) *surroundings {
	view, namespace := c.View, c.Namespace
	s := &surroundings{view: view, namespace: namespace, revision: revision}
	s.bases.Exists = func(key string) bool {
		_, exists := s.lookUp(key)
		return exists
	}
	if c.WantsFieldWarnings {
		s.bases.List = func(folder string) []string {
			keys, _ := rendercache.KeysOf(view, namespace, []string{folder}, view.Revision, layered.MaxBaseKeys)
			return keys
		}
	}
	return s
}
