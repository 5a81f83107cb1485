package textfile

import (
	"errors"

	"go.yaml.in/yaml/v3"

	"github.com/conclave-dev/conclave/internal/document/yamlscalar"
)

// AmbiguousScalars warns of each scalar that YAML 1.1 and 1.2 read differently. They matter when a file is converted.
func AmbiguousScalars(text []byte) []Warning { return findScalars(text, yamlscalar.IsAmbiguous) }

// AmbiguousNumbers warns only of scalars such as 0755, which different parsers silently read as different
// numbers.
func AmbiguousNumbers(text []byte) []Warning { return findScalars(text, yamlscalar.IsOctal) }

// findScalars returns an ambiguity warning for each unquoted scalar that matches, up to MaxWarnings.
func findScalars(text []byte, matches func(scalar string) bool) (warnings []Warning) {
	var visit func(n *yaml.Node)
	visit = func(n *yaml.Node) {
		isPlain := n.Kind == yaml.ScalarNode && n.Style == 0
		if isPlain && len(warnings) < MaxWarnings && matches(n.Value) {
			warnings = append(warnings, Warning{n.Line, yamlscalar.Ambiguity(n.Value)})
		}
		for _, child := range n.Content {
			visit(child)
		}
	}
	// Check reports a syntax error, so none is located here.
	_ = EachYAMLDocument(text, 0, func(root *yaml.Node) error {
		visit(root)
		return nil
	})
	return warnings
}

// checkYAML returns the text's syntax error, or else its duplicate names.
func checkYAML(text []byte) []Warning {
	var warnings []Warning
	err := EachYAMLDocument(text, fileSearchBytes, func(root *yaml.Node) error {
		warnings = appendDuplicates(warnings, root)
		return nil
	})
	if syntax, isInvalid := errors.AsType[*SyntaxError](err); isInvalid {
		return []Warning{{syntax.Line, syntax.Message}}
	}
	return warnings
}

// DecodeYAML is like Decode, and also requires valid YAML syntax.
func DecodeYAML(name string, data []byte) ([]byte, error) {
	text, err := Decode(name, data)
	if err != nil {
		return nil, err
	}
	err = EachYAMLDocument(text, fileSearchBytes, func(*yaml.Node) error { return nil })
	if syntax, isInvalid := errors.AsType[*SyntaxError](err); isInvalid {
		return nil, &Error{name, syntax.Line, syntax.Message}
	}
	return text, nil
}

// appendDuplicates appends a warning for each duplicate name under n, up to MaxWarnings. It doesn't follow aliases, and
// the library limits the depth to 10,000.
func appendDuplicates(warnings []Warning, n *yaml.Node) []Warning {
	seen := map[string]bool{}
	for i, child := range n.Content {
		if len(warnings) == MaxWarnings {
			break
		}
		isKey := n.Kind == yaml.MappingNode && i%2 == 0 // Keys and values alternate.
		isName := isKey && child.Kind == yaml.ScalarNode && child.ShortTag() != "!!merge"
		if !isName {
			warnings = appendDuplicates(warnings, child)
			continue
		}
		if seen[child.Value] {
			warnings = append(warnings, Warning{child.Line, "a name appears twice in one YAML mapping; remove one"})
		}
		seen[child.Value] = true
	}
	return warnings
}
