package document

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
)

// MaxViolations limits the violations in a SchemaError.
const MaxViolations = 20

// SchemaError says why a value violates a schema. It is an ErrSchema. It quotes only
// member names from the value.
type SchemaError struct {
	// Violations are 1 to MaxViolations, sorted by InstancePointer.
	Violations []Violation
}

// Violation is one way in which a value doesn't satisfy a schema. Its texts
// are clipped to about 256 bytes each.
type Violation struct {
	// InstancePointer is the location in the value, as a JSON pointer (RFC 6901). It is empty for
	// the whole value.
	InstancePointer string
	// SchemaPointer is the violated keyword. It is empty if the value failed before any
	// keyword was checked.
	SchemaPointer string
	// Keyword is that keyword's name, such as required. It is empty if SchemaPointer names none.
	Keyword string
	// Message says what is wrong. In the error's text, it follows InstancePointer.
	Message string
}

// LacksField reports whether an object lacks a field that the schema requires.
func (v Violation) LacksField() bool {
	return slices.Contains([]string{"required", "dependentRequired", "dependencies"}, v.Keyword)
}

// HasTooLittle reports whether a value lacks a field, or has too few members, items or characters.
func (v Violation) HasTooLittle() bool {
	return v.LacksField() || slices.Contains([]string{"minProperties", "minItems", "minContains", "minLength"}, v.Keyword)
}

func (e *SchemaError) Error() string {
	first := e.Violations[0]
	text := fmt.Sprintf("%v: at %q: %s", ErrSchema, first.InstancePointer, first.Message)
	if more := len(e.Violations) - 1; more > 0 {
		text += fmt.Sprintf(" (and %d more)", more)
	}
	return text
}

// Is makes errors.Is(err, ErrSchema) hold.
func (e *SchemaError) Is(target error) bool { return target == ErrSchema }

// violations returns the leaves of the library's tree of errors, at least one.
func violations(err error) []Violation {
	var root *jsonschema.ValidationError
	if !errors.As(err, &root) {
		return []Violation{{Message: "doesn't satisfy the schema"}}
	}
	var found []Violation
	collectViolations(root, &found)
	slices.SortFunc(found, func(a, b Violation) int {
		return cmp.Or(
			cmp.Compare(a.InstancePointer, b.InstancePointer),
			cmp.Compare(a.SchemaPointer, b.SchemaPointer),
			cmp.Compare(a.Message, b.Message),
		)
	})
	found = slices.Compact(found)
	return slices.Clone(found[:min(len(found), MaxViolations)]) // The copy lets the full list be freed.
}

// collectViolations appends the violations of e and of its causes to found. Keywords that only group other
// errors, such as allOf, add no violation themselves.
func collectViolations(e *jsonschema.ValidationError, found *[]Violation) {
	v := Violation{InstancePointer: jsonPointer(e.InstanceLocation)}
	if e.ErrorKind != nil {
		path := keywordPath(e.ErrorKind)
		v.SchemaPointer = docmodel.Clip(schemaPointer(e.SchemaURL) + jsonPointer(path))
		if len(path) > 0 {
			v.Keyword = path[0]
		}
	}
	switch k := e.ErrorKind.(type) {
	case *kind.Schema, *kind.Group, *kind.AllOf, *kind.Reference:
		// Only their causes are reported.
	case *kind.AdditionalProperties:
		for _, name := range k.Properties {
			v.InstancePointer = jsonPointer(append(slices.Clone(e.InstanceLocation), name))
			v.Message = "is not allowed: the schema has no such property"
			*found = append(*found, v)
		}
	case *kind.PropertyNames:
		// The library validated the name as a value of its own, so the causes have no location.
		var named []Violation
		for _, cause := range e.Causes {
			collectViolations(cause, &named)
		}
		v.InstancePointer = jsonPointer(append(slices.Clone(e.InstanceLocation), k.Property))
		for _, cause := range named {
			v.Keyword = cause.Keyword
			v.SchemaPointer, v.Message = cause.SchemaPointer, docmodel.Clip("has a name that "+cause.Message)
			*found = append(*found, v)
		}
		return
	default:
		v.Message = docmodel.Clip(violationMessage(k))
		*found = append(*found, v)
	}
	for _, cause := range e.Causes {
		collectViolations(cause, found)
	}
}

// schemaPointer returns the JSON pointer in a location of the library, which
// is a URL.
func schemaPointer(location string) string {
	_, fragment, has := strings.Cut(location, "#")
	if !has {
		fragment = location
	}
	if plain, err := url.PathUnescape(fragment); err == nil {
		fragment = plain
	}
	return docmodel.Clip(fragment)
}

// keywordPath returns the violated keyword, followed by any name within it.
func keywordPath(k jsonschema.ErrorKind) []string {
	if dependency, ok := k.(*kind.Dependency); ok { // The library calls the keyword "dependency".
		return []string{"dependencies", dependency.Prop}
	}
	return k.KeywordPath()
}

// violationMessage describes a violated keyword, without quoting the value.
func violationMessage(k jsonschema.ErrorKind) string {
	switch k := k.(type) {
	case *kind.FalseSchema:
		return "is not allowed"
	case *kind.RefCycle:
		return "can't be checked: the schema has a reference cycle"
	case *kind.Type:
		return "is of type " + k.Got + " and must be " + strings.Join(k.Want, " or ")
	case *kind.Enum:
		return fmt.Sprintf("is not one of the %d allowed values", len(k.Want))
	case *kind.Const:
		return "differs from the required constant"
	case *kind.Not:
		return "satisfies a schema that it must not satisfy"
	case *kind.AnyOf:
		return "satisfies none of the alternatives"
	case *kind.OneOf:
		if k.Subschemas == nil {
			return "satisfies none of the alternatives"
		}
		return "satisfies more than one of the alternatives"
	case *kind.Required:
		return "lacks " + quoteNames(k.Missing)
	case *kind.DependentRequired:
		return "lacks " + quoteNames(k.Missing) + fmt.Sprintf(", which %q requires", k.Prop)
	case *kind.Dependency:
		return "lacks " + quoteNames(k.Missing) + fmt.Sprintf(", which %q requires", k.Prop)
	case *kind.AdditionalItems:
		return fmt.Sprintf("has %d more items than the schema lists", k.Count)
	case *kind.Pattern:
		return "doesn't match the pattern"
	case *kind.Format: // This occurs only when a schema itself is validated. For values, format is an annotation.
		if k.Want == "regex" {
			return fmt.Sprintf("is not an RE2 regular expression: %v", k.Err)
		}
		return "is not a valid " + k.Want
	}
	return cmp.Or(countMessage(k), numberMessage(k), "doesn't satisfy the keyword")
}

// countMessage describes a violated keyword that counts members, items or characters. It returns "" for other
// keywords.
func countMessage(k jsonschema.ErrorKind) string {
	switch k := k.(type) {
	case *kind.MinProperties:
		return fmt.Sprintf("has fewer than %d members", k.Want)
	case *kind.MaxProperties:
		return fmt.Sprintf("has more than %d members", k.Want)
	case *kind.MinItems:
		return fmt.Sprintf("has fewer than %d items", k.Want)
	case *kind.MaxItems:
		return fmt.Sprintf("has more than %d items", k.Want)
	case *kind.UniqueItems:
		return fmt.Sprintf("has equal items at %d and %d", k.Duplicates[0], k.Duplicates[1])
	case *kind.Contains:
		return "has no matching item"
	case *kind.MinContains:
		return fmt.Sprintf("has fewer than %d matching items", k.Want)
	case *kind.MaxContains:
		return fmt.Sprintf("has more than %d matching items", k.Want)
	case *kind.MinLength:
		return fmt.Sprintf("has fewer than %d characters", k.Want)
	case *kind.MaxLength:
		return fmt.Sprintf("has more than %d characters", k.Want)
	}
	return ""
}

// numberMessage describes a violated keyword that compares numbers. It returns "" for other keywords.
func numberMessage(k jsonschema.ErrorKind) string {
	describe := func(relation string, limit *big.Rat) string {
		text := limit.RatString()
		if places, exact := limit.FloatPrec(); exact {
			text = limit.FloatString(places)
		}
		return relation + " " + text
	}
	switch k := k.(type) {
	case *kind.Minimum:
		return describe("is less than", k.Want)
	case *kind.Maximum:
		return describe("is more than", k.Want)
	case *kind.ExclusiveMinimum:
		return describe("is not more than", k.Want)
	case *kind.ExclusiveMaximum:
		return describe("is not less than", k.Want)
	case *kind.MultipleOf:
		return describe("is not a multiple of", k.Want)
	}
	return ""
}

// quoteNames quotes the first five names, and counts the rest.
func quoteNames(names []string) string {
	const maxNames = 5
	var texts []string
	for _, name := range names[:min(len(names), maxNames)] {
		texts = append(texts, fmt.Sprintf("%q", name))
	}
	text := strings.Join(texts, ", ")
	if more := len(names) - maxNames; more > 0 {
		text += fmt.Sprintf(" and %d more", more)
	}
	return text
}
