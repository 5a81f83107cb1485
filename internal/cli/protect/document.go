package protect

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// These limit what the YAML aliases of all manifests together expand to.
const (
	maxAliasNodes = 200_000
	maxAliasBytes = 8 << 20
)

// aliasUsage counts the size that aliases have expanded to.
type aliasUsage struct{ nodes, bytes int }

func (u *aliasUsage) exceedsLimit() bool { return u.nodes > maxAliasNodes || u.bytes > maxAliasBytes }

// document is one document of a YAML stream.
type document struct {
	// text is the document's source, with its leading separator if it had one.
	text []byte
	// root has no aliases, merge keys, repeated keys or comments. It is nil for an empty document.
	root *yaml.Node
	// repeatedKeys are the keys that replaced an earlier key of their mapping.
	repeatedKeys []*yaml.Node
}

var separatorLine = regexp.MustCompile(`^---(\s|$)`)

// splitDocuments cuts a stream before each separator. YAML allows no such line inside a value.
func splitDocuments(text []byte) (parts [][]byte) {
	start, end := 0, 0
	for line := range bytes.Lines(text) {
		if end > start && separatorLine.Match(line) {
			parts = append(parts, text[start:end])
			start = end
		}
		end += len(line)
	}
	return append(parts, text[start:])
}

// parseDocuments parses a stream of YAML or JSON documents. name identifies the stream in errors.
func parseDocuments(name string, data []byte) ([]*document, error) {
	return new(aliasUsage).parseDocuments(name, data)
}

// parseDocuments parses one of several streams that share the limits for aliases.
func (u *aliasUsage) parseDocuments(name string, data []byte) (documents []*document, _ error) {
	text, err := textfile.Decode(name, data)
	if err != nil {
		return nil, err
	}
	parts := splitDocuments(text)
	for i, part := range parts {
		parts[i] = convertJSONEscapes(part)
	}
	// This package edits and writes the nodes of v3 of the YAML library, whose errors often name the wrong line.
	if _, err := textfile.DecodeYAML(name, bytes.Join(parts, nil)); err != nil {
		return nil, err
	}
	n := normalizer{aliases: u}
	for _, part := range parts {
		d, err := n.parse(part)
		if err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", name, n.lineOffset+1, err)
		}
		documents = append(documents, d)
		n.lineOffset += bytes.Count(part, []byte("\n"))
	}
	return documents, nil
}

// jsonEscape matches a surrogate pair, or the start of any other escape sequence.
var jsonEscape = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|\\.`)

// convertJSONEscapes unescapes slashes and surrogate pairs in a JSON document, because YAML parsers refuse them.
func convertJSONEscapes(text []byte) []byte {
	if !json.Valid(bytes.TrimPrefix(text, []byte("---"))) {
		return text
	}
	return jsonEscape.ReplaceAllFunc(text, func(escape []byte) []byte {
		if len(escape) == 2 && escape[1] != '/' {
			return escape
		}
		var character string
		if err := json.Unmarshal([]byte(`"`+string(escape)+`"`), &character); err != nil {
			return escape
		}
		return []byte(character)
	})
}

// normalizer copies YAML nodes into a plain tree, resolving aliases and merge keys as Kubernetes' parser does.
// The tree shares no nodes, so editing one field never changes another.
type normalizer struct {
	// lineOffset is the number of lines before the current document.
	lineOffset int
	aliases    *aliasUsage
	// repeatedKeys collects the repeated keys of the current document.
	repeatedKeys []*yaml.Node
}

func (n *normalizer) parse(text []byte) (*document, error) {
	if bytes.HasPrefix(text, []byte("%YAML")) {
		return new(document), nil // A version directive precedes the first separator, and holds no object.
	}
	var parsed yaml.Node
	if err := yaml.Unmarshal(text, &parsed); err != nil {
		return nil, err
	}
	if len(parsed.Content) == 0 || parsed.Content[0].Tag == "!!null" {
		return &document{text: text}, nil
	}
	n.repeatedKeys = nil
	root := n.copyNode(parsed.Content[0], 0, false)
	if n.aliases.exceedsLimit() {
		return nil, fmt.Errorf("YAML aliases expand to more than %d values or %d MiB, so use fewer",
			maxAliasNodes, maxAliasBytes>>20)
	}
	return &document{text: text, root: root, repeatedKeys: n.repeatedKeys}, nil
}

// copyNode returns a deep copy of node. inAlias is set below an alias. Beyond the limits for aliases, the copy
// is incomplete, and parse fails.
func (n *normalizer) copyNode(node *yaml.Node, depth int, inAlias bool) *yaml.Node {
	if node.Kind == yaml.AliasNode {
		return n.copyNode(node.Alias, depth, true)
	}
	if inAlias {
		// The output indents each line of the value by two spaces for each level.
		indentation := 2 * depth * (1 + strings.Count(node.Value, "\n"))
		n.aliases.nodes++
		n.aliases.bytes += len(node.Tag) + len(node.Value) + indentation
	}
	clone := &yaml.Node{Kind: node.Kind, Tag: node.Tag, Value: node.Value, Line: node.Line + n.lineOffset}
	clone.Style = losslessStyle(node)
	if node.Tag == "!!null" {
		clone.Value = "null" // In a flow mapping, the encoder would write an empty value as ''.
	}
	for _, child := range node.Content {
		if n.aliases.exceedsLimit() {
			return new(yaml.Node)
		}
		clone.Content = append(clone.Content, n.copyNode(child, depth+1, inAlias))
	}
	if clone.Kind == yaml.MappingNode {
		clone.Content = n.resolveKeys(clone.Content)
	}
	return clone
}

// losslessStyle returns a style in which the encoder keeps a node's value. The encoder adds line breaks
// to some folded text, and misplaces the leading white space of literal text.
func losslessStyle(node *yaml.Node) yaml.Style {
	isSafeLiteral := node.Style == yaml.LiteralStyle && node.Value == strings.TrimLeft(node.Value, " \t\n")
	isBlock := node.Style&(yaml.FoldedStyle|yaml.LiteralStyle) != 0
	if (isBlock || strings.Contains(node.Value, "\n")) && !isSafeLiteral {
		return yaml.DoubleQuotedStyle
	}
	return node.Style
}

// resolveKeys expands the merge keys among a mapping's keys and values. The last value of a key wins.
func (n *normalizer) resolveKeys(pairs []*yaml.Node) (resolved []*yaml.Node) {
	valueIndex := map[string]int{}
	set := func(key, value *yaml.Node) {
		if i, found := valueIndex[key.Value]; found {
			resolved[i] = value
			return
		}
		resolved = append(resolved, key, value)
		valueIndex[key.Value] = len(resolved) - 1
	}
	seen := map[string]bool{}
	for pair := range slices.Chunk(pairs, 2) {
		key, value := pair[0], pair[1]
		if key.Tag == "!!merge" {
			for merged := range slices.Chunk(mergedPairs(value), 2) {
				set(merged[0], merged[1])
			}
			continue
		}
		if seen[key.Value] {
			n.repeatedKeys = append(n.repeatedKeys, key)
		}
		seen[key.Value] = true
		set(key, value)
	}
	return resolved
}

// mergedPairs returns the keys and values that a merge key adds, in ascending order of precedence.
func mergedPairs(value *yaml.Node) (pairs []*yaml.Node) {
	if value.Kind == yaml.MappingNode {
		return value.Content
	}
	for _, item := range slices.Backward(value.Content) {
		pairs = append(pairs, mergedPairs(item)...)
	}
	return pairs
}

// keyIndex returns the index of a key in a mapping's Content, or -1.
func keyIndex(mapping *yaml.Node, key string) int {
	if mapping.Kind != yaml.MappingNode {
		return -1
	}
	for i := 0; i < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// field returns the value of a key, or an empty node if there is none.
func field(mapping *yaml.Node, key string) *yaml.Node {
	if i := keyIndex(mapping, key); i >= 0 {
		return mapping.Content[i+1]
	}
	return new(yaml.Node)
}

func deleteField(mapping *yaml.Node, key string) {
	if i := keyIndex(mapping, key); i >= 0 {
		mapping.Content = slices.Delete(mapping.Content, i, i+2)
	}
}

// setField gives a key a value, at the end of a mapping.
func setField(mapping *yaml.Node, key string, value *yaml.Node) {
	keyNode := new(yaml.Node)
	keyNode.SetString(key)
	deleteField(mapping, key)
	mapping.Content = append(mapping.Content, keyNode, value)
}

func setString(mapping *yaml.Node, key, value string) {
	valueNode := new(yaml.Node)
	valueNode.SetString(value)
	setField(mapping, key, valueNode)
}

// ensureMapping returns the mapping under a key. It adds an empty mapping if the key is missing or null.
func ensureMapping(parent *yaml.Node, key string) *yaml.Node {
	if field(parent, key).Kind != yaml.MappingNode {
		setField(parent, key, &yaml.Node{Kind: yaml.MappingNode})
	}
	return field(parent, key)
}

func encodeYAML(node *yaml.Node) ([]byte, error) {
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	err := errors.Join(encoder.Encode(node), encoder.Close())
	return text.Bytes(), err
}
