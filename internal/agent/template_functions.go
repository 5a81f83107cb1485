package agent

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"go.yaml.in/yaml/v3"

	"github.com/conclave-dev/conclave/internal/document/yamlscalar"
)

// indentMax limits the width of indent.
const indentMax = 1024

// safeError is an error of a template function. It contains no configuration values, so it can be logged.
type safeError string

func (e safeError) Error() string { return string(e) }

const (
	errMissing safeError = "no such key; write it, test for it with has, or use default"
	errObject  safeError = `the value is an object or binary; print it with json or toYaml, or print the stored file with .Files.Get "NAME"`
	errList    safeError = "the value is a list; print it with join, range, json or toYaml"
	errVerb    safeError = "the format of printf doesn't fit its arguments; use one verb for each: %d for an integer, %v for anything else"
)

// functions has the template functions that the agent implements itself. They include the Helm functions that
// Helm's library Sprig would run differently, and replace each built-in function that could print Go's debug
// text, such as map[a:1].
var functions = template.FuncMap{
	"index": index, "has": has, "json": toJSON, "toJson": toJSON, "toYaml": toYAML,
	"default": defaultTo, "required": required, "join": join, "split": split, "splitList": splitList,
	"indent": indent, "nindent": nindent, "b64dec": decodeBase64,
	"b64enc": encodeBase64,

	"printf": printf, "print": withScalarArguments(fmt.Sprint), "println": withScalarArguments(fmt.Sprintln),
	"html": withScalarArguments(template.HTMLEscaper), "js": withScalarArguments(template.JSEscaper),
	"urlquery": withScalarArguments(template.URLQueryEscaper),

	printFunction: scalarText, optionalFunction: optional,
}

// scalarText returns a scalar as a template prints it. A null is empty, as in Helm and in the format env.
func scalarText(value any) (string, error) {
	switch value.(type) {
	case nil:
		return "", errMissing
	case null:
		return "", nil
	case map[string]any:
		return "", errObject
	case []any:
		return "", errList
	}
	return fmt.Sprint(value), nil
}

// withScalarArguments wraps a formatting function so that it rejects objects, lists and missing values.
func withScalarArguments(format func(...any) string) func(...any) (string, error) {
	return func(values ...any) (string, error) {
		for i, value := range values {
			text, err := scalarText(value)
			if err != nil {
				return "", err
			}
			if isNull(value) {
				values[i] = text
			}
		}
		return format(values...), nil
	}
}

// printf is fmt.Sprintf for scalars, with an error for a wrong verb. To detect that, it first formats with empty
// strings, because a value may itself contain "%!".
func printf(format string, values ...any) (string, error) {
	blanks := make([]any, len(values))
	for i, value := range values {
		s, err := scalarText(value)
		if err != nil {
			return "", err
		}
		blanks[i] = value
		switch value.(type) {
		case string, decimal, null:
			values[i], blanks[i] = s, ""
		}
	}
	if strings.Contains(fmt.Sprintf(strings.ReplaceAll(format, "%%", ""), blanks...), "%!") {
		return "", errVerb
	}
	return fmt.Sprintf(format, values...), nil
}

// index returns the value at a path, or errMissing. It replaces the built-in function, which ignores
// missingkey=error.
func index(value any, path ...any) (any, error) {
	for _, step := range path {
		found := false
		switch v := value.(type) {
		case map[string]any:
			value, found = v[fmt.Sprint(step)]
		case []any:
			if i := reflect.ValueOf(step); i.CanInt() && i.Int() >= 0 && i.Int() < int64(len(v)) {
				value, found = v[i.Int()], true
			}
		}
		if !found {
			return nil, errMissing
		}
	}
	return value, nil
}

// optional is index with null for a missing key.
func optional(value any, path ...any) any {
	if found, err := index(value, path...); err == nil {
		return found
	}
	return null(nil)
}

// has tests for a key, as in "has OBJECT KEY". Helm's form, "has ITEM LIST", tests for an item.
func has(value any, path ...any) bool {
	if len(path) == 1 {
		if list, ok := path[0].([]any); ok {
			return slices.ContainsFunc(list, func(item any) bool {
				return isNull(item) == isNull(value) && fmt.Sprint(item) == fmt.Sprint(value)
			})
		}
	}
	_, err := index(value, path...)
	return err == nil
}

// defaultTo returns value, or fallback for null, false, 0 and an empty text, list or object, as Helm does.
func defaultTo(fallback, value any) any {
	if isSet, _ := template.IsTrue(value); isSet {
		return value
	}
	return fallback
}

func required(message string, value any) (any, error) {
	if isNull(value) || value == nil || value == "" {
		return nil, safeError(message)
	}
	return value, nil
}

func join(separator string, value any) (string, error) {
	list, ok := value.([]any)
	if !ok {
		return scalarText(value)
	}
	if len(list)*len(separator) > outputBytesMax {
		return "", errOutputLimit
	}
	texts, err := itemTexts(list)
	return strings.Join(texts, separator), err
}

// itemTexts returns the text of each item of a list. Like Helm, it leaves out the nulls.
func itemTexts(list []any) (texts []string, _ error) {
	for _, item := range list {
		text, err := scalarText(item)
		if err != nil {
			return nil, err
		}
		if !isNull(item) {
			texts = append(texts, text)
		}
	}
	return texts, nil
}

func splitList(separator string, value any) (list []any, err error) {
	s, err := scalarText(value)
	for part := range strings.SplitSeq(s, separator) {
		list = append(list, part)
	}
	return list, err
}

// split returns an object with the members _0, _1 and so on, as Helm does.
func split(separator string, value any) (map[string]any, error) {
	list, err := splitList(separator, value)
	parts := make(map[string]any, len(list))
	for i, part := range list {
		parts["_"+strconv.Itoa(i)] = part
	}
	return parts, err
}

func indent(width int, value any) (string, error) {
	s, err := scalarText(value)
	if width < 0 || width > indentMax {
		return "", safeError(fmt.Sprintf("the width must be between 0 and %d", indentMax))
	}
	if len(s)+width*strings.Count(s, "\n") > outputBytesMax {
		return "", errOutputLimit
	}
	spaces := strings.Repeat(" ", width)
	return spaces + strings.ReplaceAll(s, "\n", "\n"+spaces), err
}

func nindent(width int, value any) (string, error) {
	s, err := indent(width, value)
	return "\n" + s, err
}

func encodeBase64(value any) (string, error) {
	s, err := scalarText(value)
	return base64.StdEncoding.EncodeToString([]byte(s)), err
}

func decodeBase64(value any) (string, error) {
	s, err := scalarText(value)
	if err != nil {
		return "", err
	}
	data, err := base64.StdEncoding.DecodeString(s)
	if err != nil {
		return "", safeError("the value is not standard base64 with padding")
	}
	return string(data), nil
}

func toJSON(value any) (string, error) {
	var out strings.Builder
	encoder := json.NewEncoder(&out)
	encoder.SetEscapeHTML(false)
	err := encoder.Encode(value)
	return strings.TrimSuffix(out.String(), "\n"), err
}

func toYAML(value any) (string, error) {
	var out strings.Builder
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	if err := encoder.Encode(withQuotes(value)); err != nil {
		return "", err
	}
	err := encoder.Close()
	return strings.TrimSuffix(out.String(), "\n"), err
}

// withQuotes returns a copy of a value that quotes each string which some parser of YAML would misread.
func withQuotes(value any) any {
	switch v := value.(type) {
	case string:
		if yamlscalar.NeedsQuotes(v) {
			return quotedString(v)
		}
	case map[string]any:
		object := make(map[any]any, len(v))
		for name, member := range v {
			object[withQuotes(name)] = withQuotes(member)
		}
		return object
	case []any:
		list := make([]any, len(v))
		for i, item := range v {
			list[i] = withQuotes(item)
		}
		return list
	}
	return value
}

// quotedString is a string that YAML writes in double quotes.
type quotedString string

// MarshalYAML implements yaml.Marshaler.
func (s quotedString) MarshalYAML() (any, error) {
	return &yaml.Node{Kind: yaml.ScalarNode, Style: yaml.DoubleQuotedStyle, Value: string(s)}, nil
}

// null is JSON's null. It is false in a condition. A nil stands for a missing value.
type null []struct{}

func isNull(value any) bool {
	_, ok := value.(null)
	return ok
}

// MarshalYAML implements yaml.Marshaler.
func (null) MarshalYAML() (any, error) { return nil, nil }

// decimal is a number other than an int64. It prints its digits and fails in a comparison. A json.Number would
// compare as text, with 10.5 below 9.5.
//
// A condition, default and empty take a slice of length 0 for false. So a zero such as 0.0 has that length, and keeps
// its digits in the slice's capacity.
type decimal []byte

func newDecimal(number json.Number) decimal {
	digits := slices.Clip([]byte(number))
	if value, err := number.Float64(); err == nil && value == 0 {
		return digits[:0]
	}
	return digits
}

// String implements fmt.Stringer.
func (d decimal) String() string { return string(d[:cap(d)]) }

// MarshalJSON implements json.Marshaler.
func (d decimal) MarshalJSON() ([]byte, error) { return []byte(d.String()), nil }

// MarshalYAML implements yaml.Marshaler.
func (d decimal) MarshalYAML() (any, error) {
	return &yaml.Node{Kind: yaml.ScalarNode, Value: yamlscalar.Number(d.String())}, nil
}
