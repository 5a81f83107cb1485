package plain

import (
	"cmp"
	"encoding/json"
	"errors"
	"math/big"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/internal/document/yamlscalar"
)

// decodeYAML reads one YAML document that JSON can represent.
//
// Scalars get the library's types: the core schema of YAML 1.2, with 0b, leading zeros and underscores as in
// 1.1. A timestamp is a string. Aliases and merge keys (<<) are resolved. A mapping key may be a string, number
// or boolean, and its text becomes the name. Custom and binary tags, infinity, a second document and duplicate
// names are refused.
func decodeYAML(value []byte) (any, error) {
	documents, count, err := new(YAMLDecoder).documents(value)
	if count > 1 {
		return nil, docmodel.BadDocument("it holds more than one YAML document; store each under its own key")
	}
	if len(documents) == 0 {
		return nil, err
	}
	return documents[0], nil
}

// Stream is decodeYAML, but returns several documents as a list.
// Empty documents, such as one after a final "---", don't count.
func (d *YAMLDecoder) Stream(value []byte) (any, error) {
	switch documents, _, err := d.documents(value); len(documents) {
	case 0:
		return nil, err
	case 1:
		return documents[0], nil
	default:
		d.MultiDocument = true
		return documents, nil
	}
}

// documents returns the non-empty documents, and a count that includes the empty ones. MaxNodes limits all
// documents together.
func (d *YAMLDecoder) documents(value []byte) (documents []any, count int, err error) {
	err = EachYAMLDocument(value, func(root *yaml.Node) error {
		document, err := d.value(root.Content[0], 0)
		count++
		// An explicit null has a text, such as "null" or "~". An empty document has no text.
		if document != nil || root.Content[0].Value != "" {
			documents = append(documents, document)
		}
		return err
	})
	d.scalars = nil
	if err != nil {
		return nil, 0, err
	}
	return documents, count, nil
}

// EachYAMLDocument parses a stream and calls visit for each document. It stops at the first error.
func EachYAMLDocument(value []byte, visit func(root *yaml.Node) error) error {
	if len(value) > docmodel.MaxYAMLBytes {
		return docmodel.OverLimit(0, "the limit for YAML is %d bytes, and it has %d", docmodel.MaxYAMLBytes, len(value))
	}
	if err := checkUTF8(value); err != nil {
		return err
	}
	err := textfile.EachYAMLDocument(value, visit)
	if syntax, isInvalid := errors.AsType[*textfile.SyntaxError](err); isInvalid {
		return docmodel.BadSyntax(syntax)
	}
	return err
}

// MaxAliasedBytes bounds the time that aliases of long scalars take.
const MaxAliasedBytes = 2 * docmodel.MaxRenderBytes

// YAMLDecoder builds a document from the library's nodes.
type YAMLDecoder struct {
	// KeepsZeros reads a number such as 01234 as a string; see yamlscalar.IsZeroPadded.
	KeepsZeros bool

	budget  docmodel.NodeBudget
	scalars LongScalars[decodedScalar]
	// TextBytes is the length of all names and scalars. An alias counts each time it is used.
	TextBytes int
	// These flags record what decoding loses. MultiDocument means that several documents became a list, unsorted
	// that a mapping's keys weren't sorted, and respelled that a number such as 0755 changed its spelling.
	MultiDocument, Unsorted, Respelled bool
	// AmbiguousLine is the line of the first string that YAML 1.1 would read as a boolean or number, or 0.
	AmbiguousLine int
}

// value decodes n. depth counts the enclosing collections. An alias within its own anchor recurses until it
// exceeds MaxDepth.
func (d *YAMLDecoder) value(n *yaml.Node, depth int) (_ any, err error) {
	defer func(line int) { setLine(err, line) }(n.Line)
	n = ResolveAlias(n)
	if n.Kind != yaml.ScalarNode {
		depth++
	}
	if err := d.budget.AddNode(depth); err != nil {
		return nil, err
	}
	d.TextBytes += len(n.Value)
	if d.TextBytes > MaxAliasedBytes {
		return nil, docmodel.OverLimit(0, "with its aliases expanded, it has more than %d bytes", MaxAliasedBytes)
	}
	tag := n.ShortTag()
	switch {
	case n.Kind == yaml.ScalarNode:
		return d.scalar(n)
	case n.Kind == yaml.SequenceNode && tag == "!!seq":
		array := make([]any, 0, len(n.Content))
		for _, item := range n.Content {
			v, err := d.value(item, depth)
			if err != nil {
				return nil, err
			}
			array = append(array, v)
		}
		return array, nil
	case n.Kind == yaml.MappingNode && tag == "!!map":
		return d.mapping(n, depth)
	}
	return nil, notRepresentable(n)
}

// scalar decodes a scalar, and records what that loses.
func (d *YAMLDecoder) scalar(n *yaml.Node) (any, error) {
	decoded := d.scalars.Get(n, func() decodedScalar {
		// Style 0 means that the scalar has no quotes and no tag.
		if d.KeepsZeros && n.Style == 0 && yamlscalar.IsZeroPadded(n.Value) {
			d.AmbiguousLine = cmp.Or(d.AmbiguousLine, n.Line)
			return decodedScalar{value: n.Value}
		}
		v, err := DecodeScalar(n)
		if number, ok := v.(json.Number); ok && string(number) != n.Value {
			d.Respelled = true
		}
		if d.AmbiguousLine == 0 && n.Style == 0 && yamlscalar.IsOnlyYAML11(n.Value) {
			d.AmbiguousLine = n.Line
		}
		return decodedScalar{v, err}
	})
	return decoded.value, decoded.err
}

type decodedScalar struct {
	value any
	err   error
}

// LongScalars keeps a result for each long scalar. Aliases may repeat a scalar until the text has 32 MiB, and matching
// that many digits against patterns would take seconds.
type LongScalars[T any] map[*yaml.Node]T

// longScalarBytes is the length from which a scalar is worth an entry of a map.
const longScalarBytes = 24

// Get returns the result of compute, which it calls only once for a long scalar.
func (s *LongScalars[T]) Get(n *yaml.Node, compute func() T) T {
	if len(n.Value) < longScalarBytes {
		return compute()
	}
	result, isKnown := (*s)[n]
	if !isKnown {
		if *s == nil {
			*s = LongScalars[T]{}
		}
		result = compute()
		(*s)[n] = result
	}
	return result
}

// setLine gives a line to a DecodeError that has no line.
func setLine(err error, line int) {
	if err == nil {
		return
	}
	if decodeErr := (*docmodel.DecodeError)(nil); errors.As(err, &decodeErr) && decodeErr.Line == 0 {
		decodeErr.Line = line
	}
}

// ResolveAlias returns the target of an alias, and any other node as it is.
func ResolveAlias(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// notRepresentable returns the error for a node that JSON can't represent.
func notRepresentable(n *yaml.Node) error {
	if n.Style&yaml.TaggedStyle != 0 && !StandardTags[n.ShortTag()] {
		return docmodel.BadLine(n.Line, "JSON can't represent this tag; to keep it, read the file by key or in a tree")
	}
	return docmodel.BadLine(n.Line, "JSON can't represent this tag, number or name; quote it")
}

// mapping decodes a mapping. Its own members override the members from merge keys, and an earlier merged mapping
// overrides a later one (https://yaml.org/type/merge.html).
func (d *YAMLDecoder) mapping(n *yaml.Node, depth int) (map[string]any, error) {
	object := make(map[string]any, len(n.Content)/2)
	var merged []*yaml.Node
	previous := ""
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, value := ResolveAlias(n.Content[i]), n.Content[i+1]
		if key.ShortTag() == "!!merge" {
			merged = append(merged, value)
			continue
		}
		name, err := memberName(key)
		if err != nil {
			return nil, err
		}
		d.TextBytes += len(name)
		if _, duplicate := object[name]; duplicate {
			return nil, docmodel.RepeatedName(n.Content[i].Line, name)
		}
		if name < previous {
			d.Unsorted = true
		}
		previous = name
		if object[name], err = d.value(value, depth); err != nil {
			return nil, err
		}
	}
	for _, source := range merged {
		if err := d.merge(object, source, depth); err != nil {
			return nil, err
		}
	}
	return object, nil
}

// merge copies into object the members of source that object lacks. source is a mapping or a sequence of
// mappings.
func (d *YAMLDecoder) merge(object map[string]any, source *yaml.Node, depth int) error {
	source = ResolveAlias(source)
	sources := []*yaml.Node{source}
	if source.Kind == yaml.SequenceNode {
		sources = source.Content
	}
	for _, source := range sources {
		source = ResolveAlias(source)
		if source.Kind != yaml.MappingNode {
			return docmodel.BadLine(source.Line, "a merge key (<<) needs a mapping")
		}
		// A mapping that merges itself recurses until it exceeds MaxDepth.
		members, err := d.value(source, depth)
		if err != nil {
			return err
		}
		for name, value := range members.(map[string]any) {
			if _, has := object[name]; !has {
				object[name] = value
			}
		}
	}
	return nil
}

// memberName returns a mapping key as the name of a JSON member.
func memberName(key *yaml.Node) (string, error) {
	if key.Kind == yaml.ScalarNode {
		switch key.ShortTag() {
		case "!!str", "!!int", "!!float", "!!bool", "!!timestamp":
			return key.Value, nil
		}
	}
	return "", notRepresentable(key)
}

// DecodeScalar returns a scalar as nil, a bool, a string or a json.Number.
func DecodeScalar(n *yaml.Node) (any, error) {
	switch n.ShortTag() {
	case "!!str", "!!timestamp":
		// The library tags a number beyond the range of a float64, such as 1e400, as a string. Without quotes,
		// it is still a number.
		if n.Style == 0 && yamlDecimal.MatchString(n.Value) {
			return decodeDecimal(n)
		}
		return n.Value, nil
	case "!!null":
		switch n.Value {
		case "", "~", "null", "Null", "NULL":
			return nil, nil
		}
	case "!!bool":
		switch n.Value {
		case "true", "True", "TRUE":
			return true, nil
		case "false", "False", "FALSE":
			return false, nil
		}
	case "!!int":
		return DecodeInteger(n)
	case "!!float":
		if n.Value == "-0" && n.Style == 0 { // The library takes this integer for a float, to keep its sign.
			return DecodeInteger(n)
		}
		return decodeDecimal(n)
	}
	return nil, notRepresentable(n)
}

// DecodeInteger returns an integer, which may have a base prefix such as 0x, as a decimal json.Number.
func DecodeInteger(n *yaml.Node) (any, error) {
	if len(n.Value) > maxNumberBytes {
		return nil, docmodel.BadDocument("it has a number of %d characters; the limit is %d", len(n.Value), maxNumberBytes)
	}
	i, ok := new(big.Int).SetString(strings.ReplaceAll(n.Value, "_", ""), 0)
	if !ok {
		return decodeDecimal(n) // For example 09, or a fraction with an explicit !!int tag.
	}
	text := i.String()
	return json.Number(text), checkNumber(text)
}

// yamlDecimal matches a decimal number. Its groups are the sign, the integer part, its fraction, a fraction
// without an integer part, and the exponent.
var yamlDecimal = regexp.MustCompile(`^([-+]?)(?:([0-9]+)(?:\.([0-9]*))?|\.([0-9]+))([eE][-+]?[0-9]+)?$`)

// decodeDecimal returns a decimal scalar as a json.Number with all its digits.
func decodeDecimal(n *yaml.Node) (any, error) {
	parts := yamlDecimal.FindStringSubmatch(strings.ReplaceAll(n.Value, "_", ""))
	if parts == nil {
		return nil, notRepresentable(n)
	}
	text := strings.TrimLeft(parts[2], "0")
	if text == "" {
		text = "0"
	}
	if parts[1] == "-" {
		text = "-" + text
	}
	if fraction := parts[3] + parts[4]; fraction != "" {
		text += "." + fraction
	}
	text += parts[5]
	return json.Number(text), checkNumber(text)
}

// StandardTags are the YAML tags whose values other formats can carry.
var StandardTags = map[string]bool{
	"!!str": true, "!!int": true, "!!float": true, "!!bool": true, "!!null": true,
	"!!timestamp": true, "!!seq": true, "!!map": true,
}
