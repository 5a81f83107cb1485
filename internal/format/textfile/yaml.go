package textfile

import (
	"errors"
	"fmt"
	"regexp"

	"go.yaml.in/yaml/v3"
)

// ambiguous lists the plain scalars that YAML 1.1 (https://yaml.org/type/) and the core
// schema of YAML 1.2 read differently. The first match counts.
var ambiguous = []struct {
	pattern *regexp.Regexp
	// what describes the scalar. The others say how YAML 1.1, YAML 1.2 and Conclave read it.
	what, v11, v12, ours string
}{
	{regexp.MustCompile(`^(y|Y|yes|Yes|YES|on|On|ON)$`), "yes, y or on", "true", "a string", "a string"},
	{regexp.MustCompile(`^(n|N|no|No|NO|off|Off|OFF)$`), "no, n or off", "false", "a string", "a string"},
	{octal, "number with a leading zero", "octal", "decimal", "octal (0755 becomes 493)"},
	{regexp.MustCompile(`^[-+]?0[0-7]*[89][0-9]*$`), "number with a leading zero", "a string", "decimal", "decimal"},
	{regexp.MustCompile(`^0o[0-7]+$`), "number with 0o", "a string", "octal", "octal"},
	{regexp.MustCompile(`^([-+]?0b[01_]+|[-+]0x[0-9a-fA-F_]+)$`),
		"binary or signed hexadecimal number", "a number", "a string", "a number"},
	{regexp.MustCompile(`^[-+]?([1-9][0-9]*_[0-9_]*|0[0-7]*_[0-7_]*|0x[0-9a-fA-F]*_[0-9a-fA-F_]*|[0-9]+(_[0-9_]*\.|\.[0-9]*_)[0-9_]*)$`),
		"number with underscores", "a number", "a string", "a number"},
	{regexp.MustCompile(`^[-+]?([1-9][0-9_]*(:[0-5]?[0-9])+|[0-9][0-9_]*(:[0-5]?[0-9])+\.[0-9_]*)$`),
		"number with colons", "a base-60 number", "a string", "a string"},
	{regexp.MustCompile(`^[-+]?([0-9]+[eE][-+]?|([0-9]+\.[0-9]*|\.[0-9]+)[eE])[0-9]+$`),
		"number like 1e3", "a string", "a number", "a number"},
	{regexp.MustCompile(`^\d{4}-(\d\d-\d\d|\d\d?-\d\d?([Tt]| +)\d\d?:\d\d:\d\d(\.\d*)?( *(Z|[-+]\d\d?(:\d\d)?))?)$`),
		"date", "a timestamp", "a string", "a string"},
}

// octal matches scalars such as 0755, which YAML 1.1 reads as octal and YAML 1.2 as decimal.
var octal = regexp.MustCompile(`^[-+]?0+[1-7][0-7]+$`)

// IsAmbiguous reports whether YAML 1.1 and 1.2 read a plain scalar differently.
func IsAmbiguous(scalar string) bool { return ambiguity(scalar) != "" }

// ambiguity returns the warning for a plain scalar, or "".
func ambiguity(scalar string) string {
	for _, a := range ambiguous {
		if a.pattern.MatchString(scalar) {
			return fmt.Sprintf("an unquoted %s is %s in YAML 1.1 but %s in YAML 1.2, and Conclave reads it as %s; "+
				"quote it if it is a string, or write it another way", a.what, a.v11, a.v12, a.ours)
		}
	}
	return ""
}

// AmbiguousScalars warns of each scalar that YAML 1.1 and 1.2 read differently. They matter when a file is converted.
func AmbiguousScalars(text []byte) []Warning { return findScalars(text, IsAmbiguous) }

// AmbiguousNumbers warns only of scalars such as 0755, which different parsers silently read as different
// numbers.
func AmbiguousNumbers(text []byte) []Warning { return findScalars(text, octal.MatchString) }

// findScalars returns an ambiguity warning for each unquoted scalar that matches, up to MaxWarnings.
func findScalars(text []byte, matches func(scalar string) bool) (warnings []Warning) {
	var visit func(n *yaml.Node)
	visit = func(n *yaml.Node) {
		isPlain := n.Kind == yaml.ScalarNode && n.Style == 0
		if isPlain && len(warnings) < MaxWarnings && matches(n.Value) {
			warnings = append(warnings, Warning{n.Line, ambiguity(n.Value)})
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
