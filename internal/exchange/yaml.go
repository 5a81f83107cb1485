package exchange

import (
	"bytes"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/conclave-dev/conclave/internal/document/yamlscalar"
)

// JSONToYAML converts JSON to YAML and keeps the order of fields.
func JSONToYAML(text []byte) ([]byte, error) {
	var document yaml.Node
	if err := yaml.Unmarshal(escapeForYAML(text), &document); err != nil {
		return nil, fmt.Errorf("write YAML: %w", err)
	}
	useBlockStyle(&document)
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	encoder.CompactSeqIndent()
	if err := errors.Join(encoder.Encode(&document), encoder.Close()); err != nil {
		return nil, fmt.Errorf("write YAML: %w", err)
	}
	return out.Bytes(), nil
}

// escapeForYAML escapes the characters that JSON allows literally and YAML does not.
func escapeForYAML(text []byte) []byte {
	var out bytes.Buffer
	for _, r := range string(text) {
		isControl := r >= 0x7f && r < 0xa0
		isLineSeparator := r == 0x2028 || r == 0x2029
		isByteOrderMark := r == 0xfeff
		isNoncharacter := r == 0xfffe || r == 0xffff
		if isControl || isLineSeparator || isByteOrderMark || isNoncharacter {
			fmt.Fprintf(&out, "\\u%04x", r)
			continue
		}
		out.WriteRune(r)
	}
	return out.Bytes()
}

// plainLines matches multi-line text that every YAML reader keeps intact in a literal block: two or more
// complete lines of printable ASCII, none empty or with a trailing space, and the first not indented.
var plainLines = regexp.MustCompile(`^[!-~]([ -~]*[!-~])?\n([ -~]*[!-~]\n)+$`)

// useBlockStyle changes a tree that was parsed from JSON so that it encodes as ordinary, indented YAML. Style 0
// lets the encoder choose, which drops the brackets and needless quotes. Empty collections stay {} and [].
// Strings keep their quotes if a parser would read another type, or if they aren't printable ASCII.
func useBlockStyle(node *yaml.Node) {
	switch {
	case node.Kind != yaml.ScalarNode:
		if len(node.Content) > 0 {
			node.Style = 0
		}
	case plainLines.MatchString(node.Value):
		node.Style = yaml.LiteralStyle
	case node.Style == 0: // Only a string of JSON has quotes.
		node.Value = yamlscalar.Number(node.Value)
	case !yamlscalar.NeedsQuotes(node.Value) &&
		!strings.ContainsFunc(node.Value, func(r rune) bool { return r < ' ' || r > '~' }):
		node.Style = 0 // The encoder adds the quotes that the syntax needs.
	}
	for _, child := range node.Content {
		useBlockStyle(child)
	}
}

// redactYAMLError describes a decoding error without quoting the input.
func redactYAMLError(err error) error {
	if kind := (*yaml.TypeError)(nil); errors.As(err, &kind) {
		line, _, _ := strings.Cut(kind.Errors[0], ":")
		return fmt.Errorf("%s: the value has the wrong type; check the indentation", line)
	}
	reason, _, _ := strings.Cut(err.Error(), "\n")
	return errors.New(strings.TrimPrefix(reason, "yaml: "))
}

// mappingChunk is the largest number of pairs that the YAML decoder gets in one mapping.
const mappingChunk = 32

// prepareMappings refuses duplicate keys, and makes large mappings fast to decode. The library's own check for
// duplicates takes quadratic time in the size of a mapping. So prepareMappings rewrites a large mapping as a
// merge of small ones, which decodes to the same value: {<<: [{a: 1, ...}, {z: 2, ...}]}.
func prepareMappings(node *yaml.Node) error {
	for _, child := range node.Content {
		if err := prepareMappings(child); err != nil {
			return err
		}
	}
	if node.Kind != yaml.MappingNode {
		return nil
	}
	// pairs holds the mapping's keys and values, alternating. inherited holds the mappings of its merge key
	// (<<).
	var pairs, inherited []*yaml.Node
	seen := map[string]bool{}
	for pair := range slices.Chunk(node.Content, 2) {
		key, value := pair[0], pair[1]
		if seen[key.Value] {
			return fmt.Errorf("line %d: key %q appears twice; remove one", key.Line, shorten(key.Value))
		}
		seen[key.Value] = true
		switch tag := key.ShortTag(); {
		case tag == "!!merge" && value.Kind == yaml.SequenceNode:
			inherited = value.Content
		case tag == "!!merge":
			inherited = pair[1:]
		case tag == "!!null": // The library would drop a key named null, so make it a string.
			key.Tag = "!!str"
			fallthrough
		default:
			pairs = append(pairs, pair...)
		}
	}
	if len(pairs) <= 2*mappingChunk {
		return nil
	}
	// A quoted "<<" is an ordinary key, and would collide with the merge key that is added below.
	if seen["<<"] && inherited == nil {
		return fmt.Errorf(`line %d: "<<" is not a valid ConfigMap key; rename it`, node.Line)
	}
	var chunks []*yaml.Node
	for chunk := range slices.Chunk(pairs, 2*mappingChunk) {
		chunks = append(chunks, &yaml.Node{Kind: yaml.MappingNode, Content: chunk})
	}
	node.Content = []*yaml.Node{
		{Kind: yaml.ScalarNode, Tag: "!!merge", Value: "<<"},
		{Kind: yaml.SequenceNode, Content: append(chunks, inherited...)},
	}
	return nil
}
