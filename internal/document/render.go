package document

import (
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/plain"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// Format is an output format of Render. It is a string, and has two methods:
//
//	HasVariables() bool // whether the format turns keys into environment variables
//	MediaType() string  // the format's media type, or "" if the format is unknown
type Format = docmodel.Format

// The formats of Render.
const (
	JSON Format = docmodel.JSON
	YAML Format = docmodel.YAML
	// Env is text that a POSIX shell evaluates to variables.
	Env Format = docmodel.Env
	// Dotenv is a .env file for Node.js and Docker Compose.
	Dotenv Format = docmodel.Dotenv
	// EnvFile is unquoted NAME=value lines for Docker and kubectl.
	EnvFile Format = docmodel.EnvFile
	// Properties is a Java properties file. Slashes in keys become dots.
	Properties Format = docmodel.Properties
	// TOML is a format of RenderFile only.
	TOML Format = docmodel.TOML
	// Tree is the archive that RenderTree returns. It is a tar archive, so that a reader needs no special client: "curl
	// | tar -x" unpacks it.
	Tree Format = docmodel.Tree
)

// Part is one key of a rendered document. It has these fields:
//
//	Key, MediaType string
//	Value          []byte
//	Revision       uint64 // appears only in an explanation
//	Author         string // appears only in an explanation
type Part = docmodel.Part

// MaxRenderBytes limits the output of Render, and the total size of its input values: 16 MiB.
const MaxRenderBytes = docmodel.MaxRenderBytes

// RenderOptions configures Render.
type RenderOptions struct {
	// Prefix is removed from every key.
	Prefix string
	Format Format
	// KeepCase keeps the letter case of variable names, which are otherwise upper case.
	KeepCase bool
	// Overlays are applied in order. JSON and YAML apply each one's document as a merge
	// patch (RFC 7396). The other formats render the result of Merge.
	Overlays []Layer
	// Explain replaces the document with JSON that lists the key of each field, with that key's revision and last
	// writer.
	Explain bool
}

// maxRenderNodes limits the total number of nodes in the documents that one render embeds.
const maxRenderNodes = 2 * MaxNodes

// Render combines entries, whose keys all start with the prefix, into one document. The
// same entries give the same bytes, in any order.
//
// Render removes the prefix and a following slash from each key, so "api" and "api/"
// render alike. A key that equals the prefix can't be rendered.
//
// In JSON and YAML, the segments of a key become nested objects. A value with a JSON or
// YAML media type is embedded as a document. Any other value becomes a string if it is
// UTF-8, and otherwise {"base64": "..."}. Members are sorted by name. JSON is on one line.
// A key can't be both a value and the parent of other keys.
//
// The other formats have one assignment per key. All formats but Env convert text to UTF-8
// according to its byte order mark or declared charset.
//
// Errors: a *RenderError for entries that the format can't hold, ErrTooLarge beyond
// MaxRenderBytes, and an InvalidError for an unknown format.
func (w *Workspace) Render(entries []Part, o RenderOptions) (document []byte, err error) {
	return w.render(entries, o, new(warnings))
}

// Result is a rendered document.
type Result struct {
	// Bytes may share memory with a Part.
	Bytes []byte
	// MediaType is the output format's media type. A file that is returned as stored keeps its own.
	MediaType string
	// Warnings say where the document loses or changes meaning. Each is one line of
	// ASCII that names a key and a remedy. There is at most one for each cause.
	Warnings []string
	// BreaksSchema is set if a merged or converted value violates a schema. The first warning says where.
	BreaksSchema bool
}

func newResult(body []byte, format Format, explained bool, warns *warnings) Result {
	if explained {
		format = JSON
	}
	return Result{Bytes: body, MediaType: format.MediaType(), Warnings: warns.lines(), BreaksSchema: warns.breaksSchema()}
}

// RenderKeys is like Render, but also returns the media type and warnings.
func (w *Workspace) RenderKeys(entries []Part, o RenderOptions) (Result, error) {
	warns := new(warnings)
	body, err := w.render(entries, o, warns)
	return newResult(body, o.Format, o.Explain, warns), err
}

// render implements Render. JSON and YAML merge the layers as trees. The formats with one line for each key
// (flatFormats) merge them key by key.
func (w *Workspace) render(entries []Part, o RenderOptions, warns *warnings) (document []byte, err error) {
	format := o.Format
	if format != JSON && format != YAML && !docmodel.IsFlat(format) {
		return nil, invalid("format", "%q is unknown; use json, yaml, env, dotenv, env-file or properties",
			docmodel.Clip(string(format)))
	}
	layers, err := w.cutLayerPrefixes(append([]Layer{{Prefix: o.Prefix, Parts: entries}}, o.Overlays...))
	if err != nil {
		return nil, err
	}
	warns.checkLayers(layers, format)
	if err := w.checkOverlayNames(layers, o, warns); err != nil {
		return nil, err
	}
	validator := &mergeValidator{workspace: w, warnings: warns}
	if !docmodel.IsFlat(format) {
		return w.renderNested(layers, o, validator)
	}
	if len(layers) == 1 && !o.Explain {
		return w.renderLines(layers[0], o, warns)
	}
	merged, err := w.mergeKeys(layers)
	if err != nil {
		return nil, err
	}
	merged.overrideNames(o)
	merged.checkEncrypted(warns)
	if err := validator.checkKeys(layers, merged); err != nil {
		return nil, err
	}
	if document, err = w.renderLines(merged.parts(), o, warns); err != nil || !o.Explain {
		return document, err
	}
	return w.explain(merged.fields(o))
}

// convertParts converts text values to UTF-8.
func (w *Workspace) convertParts(parts []namedPart) (err error) {
	for i, part := range parts {
		if parts[i].Value, err = plain.ToUTF8(w, part.Value, part.MediaType); err != nil {
			return err
		}
	}
	return nil
}

// encode reserves memory in the workspace and calls encodeRendered.
func (w *Workspace) encode(root any, format Format) (document []byte, err error) {
	var size docmodel.Size
	size.Add(root)
	if size.TextBytes > MaxRenderBytes {
		return nil, docmodel.ErrRenderTooLarge
	}
	err = w.Run(size.MemoryToEncode(format), func() error {
		document, err = encodeRendered(root, format)
		return err
	})
	return document, err
}

// encodeRendered encodes a document as JSON or YAML, up to MaxRenderBytes.
func encodeRendered(root any, format Format) (_ []byte, err error) {
	out := &docmodel.LimitedBuffer{}
	if format == YAML {
		err = plain.EncodeYAML(out, root)
	} else {
		var text []byte
		if text, err = plain.EncodeJSON(root); err == nil {
			_, err = out.Write(text)
		}
	}
	if out.Overflowed {
		return nil, docmodel.ErrRenderTooLarge
	}
	if err != nil {
		return nil, fmt.Errorf("render: %w", err)
	}
	return out.Bytes(), nil
}

// namedPart is an entry and its key without the prefix.
type namedPart struct {
	Part
	name string
}

// cutPrefix names each entry by its key without the prefix, and sorts them by key. It adds their size to total,
// which must not exceed MaxRenderBytes.
func cutPrefix(entries []Part, prefix string, total *int) ([]namedPart, error) {
	named := make([]namedPart, 0, len(entries))
	for _, e := range entries {
		name, ok := strings.CutPrefix(e.Key, prefix)
		if !ok {
			return nil, fmt.Errorf("render: the key %q doesn't begin with the prefix %q", e.Key, prefix)
		}
		name = strings.TrimPrefix(name, "/")
		if name == "" {
			return nil, &RenderError{Keys: []string{e.Key}, Reason: "equals the prefix, which leaves no name"}
		}
		*total += len(e.Value)
		if *total > MaxRenderBytes {
			return nil, docmodel.ErrRenderTooLarge
		}
		named = append(named, namedPart{e, name})
	}
	slices.SortFunc(named, func(a, b namedPart) int { return strings.Compare(a.Key, b.Key) })
	return named, nil
}

// nest builds nested objects from the entries, with one level for each segment of a name. It adds the number of
// decoded nodes to *nodes. converted has the entries in which a number may have become text.
func (w *Workspace) nest(
	entries []namedPart, format Format, nodes *int, warns *warnings,
) (root map[string]any, converted []namedPart, err error) {
	tree := keyTree{root: map[string]any{}, keyOf: map[string]string{}, isFolder: map[string]bool{}}
	for _, e := range entries {
		var value any
		decoder := plain.YAMLDecoder{KeepsZeros: format == JSON}
		valueSyntax := textfile.SyntaxOf(e.MediaType)
		segments := int64(1 + strings.Count(e.name, "/"))
		size := memoryToDecode(e.Value, valueSyntax) + segments*(docmodel.ObjectBytes+docmodel.ItemBytes)
		if err := w.Run(size, func() (err error) {
			value, err = decodePart(e.Part, valueSyntax, &decoder, warns)
			return err
		}); err != nil {
			return nil, nil, err
		}
		if decoder.KeepsZeros && decoder.AmbiguousLine != 0 {
			converted = append(converted, e)
		}
		*nodes += countNodes(value)
		if *nodes > maxRenderNodes {
			return nil, nil, docmodel.ErrRenderTooLarge
		}
		if err := tree.insert(e, value); err != nil {
			return nil, nil, err
		}
	}
	return tree.root, converted, nil
}

// keyTree is the result of nest while it is being built.
type keyTree struct {
	root map[string]any
	// keyOf maps each name and folder so far to a key that uses it, for error messages.
	keyOf    map[string]string
	isFolder map[string]bool
}

// insert puts an entry's decoded value at its name, and creates an object for each folder on the way.
func (t *keyTree) insert(entry namedPart, value any) error {
	parent := t.root
	for folder := range folders(entry.name) {
		if otherKey, used := t.keyOf[folder]; used && !t.isFolder[folder] {
			return bothLeafAndParent(otherKey, entry.Key)
		}
		t.keyOf[folder] = entry.Key
		t.isFolder[folder] = true
		segment := lastSegment(folder)
		child, ok := parent[segment].(map[string]any)
		if !ok {
			child = map[string]any{}
			parent[segment] = child
		}
		parent = child
	}

	if otherKey, used := t.keyOf[entry.name]; used {
		if t.isFolder[entry.name] {
			return bothLeafAndParent(entry.Key, otherKey)
		}
		return sameNameError(otherKey, entry.Key)
	}
	t.keyOf[entry.name] = entry.Key
	parent[lastSegment(entry.name)] = value
	return nil
}

// lastSegment returns what follows the last slash of name, or all of a name without a slash.
func lastSegment(name string) string { return name[strings.LastIndexByte(name, '/')+1:] }

func sameNameError(a, b string) error {
	return &RenderError{Keys: []string{a, b}, Reason: "have the same name without the prefix"}
}

func bothLeafAndParent(leaf, below string) error {
	return &RenderError{Keys: []string{leaf, below}, Reason: "conflict: the first is both a value and the parent of the second"}
}

// decodePart returns an entry's value for embedding in a document: decoded JSON or YAML, a string, or an object
// with base64 for binary data. d records what decoding YAML loses, such as the order of fields.
func decodePart(e Part, valueSyntax textfile.Syntax, d *plain.YAMLDecoder, warns *warnings) (any, error) {
	switch valueSyntax {
	case textfile.JSON, textfile.YAML:
		decode := plain.DecodeJSON
		if valueSyntax == textfile.YAML {
			decode = d.Stream
		}
		document, err := decode(e.Value)
		warns.checkYAML(e.Key, d)
		// The decoder has failed, because aliases expand too far. That is a matter of size, not of syntax.
		if d.TextBytes > plain.MaxAliasedBytes {
			return nil, fmt.Errorf("%w: %q: %s", ErrTooLarge, e.Key, err.Error())
		}
		if err != nil {
			return nil, &RenderError{Keys: []string{e.Key}, Reason: fmt.Sprintf("doesn't match its media type: %v", err)}
		}
		return document, nil
	}
	if utf8.Valid(e.Value) {
		return string(e.Value), nil
	}
	warns.add(e.Key, warnBinary)
	return map[string]any{"base64": base64.StdEncoding.EncodeToString(e.Value)}, nil
}
