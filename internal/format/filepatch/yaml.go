package filepatch

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/conclave-dev/conclave/internal/format/textfile"
)

var (
	// yamlLineBreak matches every line break that the YAML library counts.
	yamlLineBreak    = regexp.MustCompile(`\r\n|[\r\n\x{85}\x{2028}\x{2029}]`)
	yamlQuotedScalar = regexp.MustCompile(`(?s)^(?:"(?:[^"\\]|\\.)*"|'(?:[^']|'')*')`)
	// yamlPlainString matches words, paths and quantities such as 30s. Unless they match yamlKeyword, all
	// parsers read them as strings, in blocks and between braces.
	yamlPlainString = regexp.MustCompile(`^(?:[\pL/](?: ?[\pL\pN_./@+=-])*|[1-9][0-9]*[A-Za-z]+)$`)
	yamlKeyword     = regexp.MustCompile(`(?i)^(?:y|n|yes|no|on|off|true|false|null|inf|nan|e[-+]?[0-9]+)$`)
)

// yamlFile is a parsed YAML stream.
type yamlFile struct {
	text      []byte
	lines     lineOffsets
	documents []*yaml.Node
	// aliased has each node that an alias refers to.
	aliased map[*yaml.Node]bool
}

// patchYAML replaces the text of each changed scalar. It parses the result again, and returns it only if exactly
// the requested values have changed.
func patchYAML(text []byte, changes []change) ([]byte, error) {
	file, err := parseYAML(text)
	if err != nil {
		return nil, err
	}
	var edits []edit
	for _, c := range changes {
		scalar, err := file.findScalar(c.path)
		if err != nil {
			return nil, c.wrap(err)
		}
		replacement, err := file.editScalar(scalar, c)
		if err != nil {
			return nil, c.wrap(err)
		}
		edits = append(edits, replacement)

		// Update the parsed tree too, so that it can be compared with the patched text below. A number or
		// boolean gets no tag, because the library infers one from the value.
		*scalar = yaml.Node{Kind: yaml.ScalarNode, Value: c.value}
		if c.isString {
			scalar.Tag = "!!str"
		}
	}
	patched, err := applyEdits(text, edits)
	if err != nil {
		return nil, err
	}
	result, err := parseYAML(patched)
	if err != nil || !slices.EqualFunc(file.documents, result.documents, equalNodes) {
		return nil, errUnverified
	}
	return patched, nil
}

func parseYAML(text []byte) (*yamlFile, error) {
	file := &yamlFile{text: text, lines: indexLines(text, yamlLineBreak), aliased: map[*yaml.Node]bool{}}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var root yaml.Node
		err := decoder.Decode(&root)
		if errors.Is(err, io.EOF) {
			return file, nil
		}
		if err != nil { // The library's message may quote a value.
			return nil, errors.New("the file is not UTF-8, or has a character that YAML forbids")
		}
		file.documents = append(file.documents, root.Content...)
		file.recordAliases(&root)
	}
}

func (f *yamlFile) recordAliases(node *yaml.Node) {
	if node.Kind == yaml.AliasNode {
		f.aliased[node.Alias] = true
	}
	for _, child := range node.Content {
		f.recordAliases(child)
	}
}

// equalNodes compares two trees without their styles, positions and comments.
func equalNodes(a, b *yaml.Node) bool {
	isSame := a.Kind == b.Kind && a.ShortTag() == b.ShortTag() && a.Value == b.Value && a.Anchor == b.Anchor
	return isSame && slices.EqualFunc(a.Content, b.Content, equalNodes)
}

// findScalar returns the scalar at a path, which exactly one document must have.
func (f *yamlFile) findScalar(path []string) (*yaml.Node, error) {
	var found []*yaml.Node
	isShared := false
	for _, root := range f.documents {
		if node, shared := f.lookUp(root, path); node != nil {
			found = append(found, node)
			isShared = shared
		}
	}
	switch {
	case len(found) == 0 && strings.Contains(path[0], "."):
		return nil, fmt.Errorf(`%w; name a nested field as in {"db":{"pool":16}}`, errMissing)
	case len(found) == 0:
		return nil, errMissing
	case len(found) > 1:
		return nil, fmt.Errorf("is in several documents, at lines %d and %d", found[0].Line, found[1].Line)
	// Changing the text would also change the other field, which the patch doesn't name.
	case isShared:
		return nil, fmt.Errorf("shares its value at line %d with another field, through an alias", found[0].Line)
	case found[0].Kind != yaml.ScalarNode:
		return nil, fmt.Errorf("is a list or an object at line %d, and a patch changes only scalars", found[0].Line)
	}
	return found[0], nil
}

// lookUp returns the node at a path, or nil. It follows aliases and merge keys. shared reports
// whether an alias refers to the node or to one of its ancestors.
func (f *yamlFile) lookUp(node *yaml.Node, path []string) (found *yaml.Node, shared bool) {
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	if len(path) == 0 {
		return node, f.aliased[node]
	}
	if node.Kind != yaml.MappingNode {
		return nil, false
	}
	var merged []*yaml.Node
	for pair := range slices.Chunk(node.Content, 2) {
		name, value := pair[0], pair[1]
		isMergeKey := name.ShortTag() == "!!merge"
		switch {
		case isMergeKey && value.Kind == yaml.SequenceNode:
			merged = append(merged, value.Content...)
		case isMergeKey:
			merged = append(merged, value)
		case name.Kind == yaml.ScalarNode && name.Value == path[0]:
			found, shared = f.lookUp(value, path[1:])
			return found, shared || f.aliased[node]
		}
	}
	for _, source := range merged {
		if inherited, _ := f.lookUp(source, path); inherited != nil {
			return inherited, true
		}
	}
	return nil, false
}

// editScalar returns the edit that gives a scalar its new value.
func (f *yamlFile) editScalar(scalar *yaml.Node, c change) (edit, error) {
	start := f.lines.start(scalar.Line)
	for range scalar.Column - 1 { // Columns count characters.
		_, size := utf8.DecodeRune(f.text[start:])
		start += size
	}
	rest := f.text[start:]
	text := formatYAMLScalar(c, scalar.Style)
	switch {
	// Of JSON's numbers, only those like 1e3 mean something else in YAML 1.1.
	case !c.isString && textfile.IsAmbiguous(c.value):
		return edit{}, errors.New("would be a string in YAML 1.1; write the number without an exponent")
	case scalar.Anchor != "" || scalar.Style&yaml.TaggedStyle != 0:
		return edit{}, fmt.Errorf("has an anchor or a tag at line %d", scalar.Line)
	case scalar.Style == yaml.SingleQuotedStyle || scalar.Style == yaml.DoubleQuotedStyle:
		return edit{start: start, end: start + len(yamlQuotedScalar.Find(rest)), text: text}, nil
	// Style 0 is an unquoted scalar, and the other remaining styles are the blocks | and >. An unquoted scalar
	// differs from its text in the file if it continues on another line.
	case scalar.Style != 0 || !bytes.HasPrefix(rest, []byte(scalar.Value)):
		return edit{}, fmt.Errorf("spans several lines from line %d", scalar.Line)
	case scalar.Value == "": // An absent value starts directly after its colon.
		return edit{start: start, end: start, text: " " + text}, nil
	}
	return edit{start: start, end: start + len(scalar.Value), text: text}, nil
}

// formatYAMLScalar writes a value on one line, in the old value's style if that can hold it.
func formatYAMLScalar(c change, style yaml.Style) string {
	needsEscapes := strings.ContainsFunc(c.value, func(r rune) bool { return !strconv.IsPrint(r) })
	switch {
	case !c.isString:
		return c.value
	case style == 0 && yamlPlainString.MatchString(c.value) && !yamlKeyword.MatchString(c.value):
		return c.value
	case style == yaml.SingleQuotedStyle && !needsEscapes:
		return "'" + strings.ReplaceAll(c.value, "'", "''") + "'"
	}
	return strconv.Quote(c.value) // YAML has all of Go's escapes.
}
