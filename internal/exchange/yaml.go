package exchange

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// eachYAMLDocument calls visit for each document of a file, with its number from 1. A syntax error names the file.
func eachYAMLDocument(text []byte, name string, visit func(number int, root *yaml.Node) error) error {
	number := 0
	err := textfile.EachYAMLDocument(text, func(root *yaml.Node) error {
		number++
		return visit(number, root)
	})
	if syntax, isInvalid := errors.AsType[*textfile.SyntaxError](err); isInvalid {
		return &textfile.Error{Name: name, Line: syntax.Line, Cause: syntax.Message}
	}
	return err
}

// redactYAMLError describes a decoding error without quoting the input.
func redactYAMLError(err error) error {
	mistake, hasPosition := errors.AsType[*yaml.LoadError](err)
	switch {
	case !hasPosition:
		return err // The error doesn't come from the YAML library.
	case errors.Is(mistake, errNotString), errors.Is(mistake, errNotBase64):
		return fmt.Errorf("line %d: %s", mistake.Mark.Line, mistake.Message)
	case strings.HasSuffix(mistake.Message, "excessive aliasing"), strings.HasSuffix(mistake.Message, "contains itself"):
		return errors.New("its aliases expand too far; use fewer")
	case mistake.Mark.Line == 0:
		return errors.New("a value has the wrong type; check its tag")
	}
	return fmt.Errorf("line %d: the value has the wrong type; check the indentation", mistake.Mark.Line)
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
