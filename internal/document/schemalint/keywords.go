package schemalint

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
)

var (
	// applicators have a schema or a list of schemas as their value.
	applicators = strings.Fields(`items prefixItems additionalItems unevaluatedItems contains additionalProperties
		unevaluatedProperties propertyNames allOf anyOf oneOf not if then else contentSchema`)
	// schemaMaps have an object as their value, which maps any names to schemas.
	schemaMaps = strings.Fields(`properties patternProperties dependentSchemas dependencies $defs definitions`)
	// assertions are the other keywords that check a value.
	assertions = strings.Fields(`type enum const required dependentRequired
		minimum maximum exclusiveMinimum exclusiveMaximum multipleOf minLength maxLength pattern
		minItems maxItems uniqueItems minContains maxContains minProperties maxProperties $ref`)
	// keywords lists the keywords of all supported drafts.
	keywords = slices.Concat(applicators, schemaMaps, assertions, strings.Fields(`format
		title description default examples deprecated readOnly writeOnly contentEncoding contentMediaType
		$schema $id id $anchor $dynamicRef $dynamicAnchor $recursiveRef $recursiveAnchor $vocabulary $comment`))
	// annotations are the extensions of editors, OpenAPI and chart catalogs that lack the prefix x-. They aren't meant to
	// check a value.
	annotations = strings.Fields(`markdownDescription enumDescriptions markdownEnumDescriptions deprecationMessage
		errorMessage patternErrorMessage defaultSnippets doNotSuggest suggestSortText allowComments allowTrailingCommas
		fileMatch enumNames propertyOrder example externalDocs discriminator xml comment
		form render hidden sliderMin sliderMax sliderStep sliderUnit`)
)

// newerKeywords lists, from the newest draft to the oldest, the checks that a draft lacks and its successor has.
var newerKeywords = []struct{ draft, lacks string }{
	{"2019-09", "prefixItems $dynamicRef"},
	{"draft-07", "dependentRequired dependentSchemas unevaluatedItems unevaluatedProperties minContains maxContains"},
	{"draft-06", "if then else"},
	{"draft-04", "const contains propertyNames"},
}

// keywordsMissingIn returns the checks that validators ignore under a value of $schema.
func keywordsMissingIn(dialect string) (missing []string) {
	for _, row := range newerKeywords {
		missing = append(missing, strings.Fields(row.lacks)...)
		if strings.Contains(dialect, row.draft) {
			return missing
		}
	}
	return nil
}

// synonyms maps the words of other validators to keywords.
var synonyms = map[string]string{
	"min": "minimum", "gte": "minimum", "gt": "exclusiveMinimum", "minValue": "minimum", "minLen": "minLength",
	"max": "maximum", "lte": "maximum", "lt": "exclusiveMaximum", "maxValue": "maximum", "maxLen": "maxLength",
	"regex": "pattern", "regexp": "pattern", "match": "pattern", "unique": "uniqueItems", "mandatory": "required",
	"values": "enum", "choices": "enum", "options": "enum", "allowed": "enum",
	"fields": "properties", "props": "properties", "property": "properties",
}

// sizeSuffixes completes min and max for the types that aren't numbers.
var sizeSuffixes = map[string]string{"string": "Length", "array": "Items", "object": "Properties"}

// isExtension reports whether a name is marked as an extension or a comment, or is a well-known annotation.
func isExtension(name string) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	return slices.ContainsFunc([]string{"x-", "X-", "_", "//", "ui:"}, hasPrefix) || slices.Contains(annotations, name)
}

// suggest returns the remedy for an unknown keyword of a schema.
func suggest(schema map[string]any, name string) string {
	typeName, _ := schema["type"].(string)
	beforeColon, _, hasColon := strings.Cut(name, ":")
	meant := cmp.Or(synonyms[name], remedy.Closest(name, keywords))
	_, isObject := schema[name].(map[string]any)
	takesObject := slices.Contains(applicators, meant) || slices.Contains(schemaMaps, meant)
	switch {
	case hasColon && slices.Contains(keywords, beforeColon):
		return "put a space after the colon"
	case isObject && !takesObject:
		return `if it is a field of the value, put it under "properties"`
	case name == "nullable":
		return `to allow null, list it in "type", as in ["string", "null"]`
	case (name == "min" || name == "max") && sizeSuffixes[typeName] != "":
		return fmt.Sprintf("did you mean %q?", name+sizeSuffixes[typeName])
	case meant != "":
		return fmt.Sprintf("did you mean %q?", meant)
	}
	return `put a field under "properties", or start an annotation's name with x-`
}

// checkingKeywords are the keywords whose misspelling is refused. Everyday words are one letter away from the
// shortest ones, as note is from not, and when from then.
var checkingKeywords = slices.DeleteFunc(slices.Concat(applicators, schemaMaps, assertions), func(keyword string) bool {
	return slices.Contains([]string{"not", "if", "then", "else"}, keyword)
})

// misspelledKeyword returns the keyword that an unknown name of a schema evidently means, or "". A name next to the
// keyword itself means something else, and so does an object where the keyword takes none.
func misspelledKeyword(schema map[string]any, name string) string {
	_, isObject := schema[name].(map[string]any)
	for _, keyword := range checkingKeywords {
		// Comparing the lengths first keeps a schema with thousands of unknown names cheap.
		if len(name) > len(keyword)+2 || len(keyword) > len(name)+2 || !remedy.IsTypo(name, keyword) {
			continue
		}
		takesObject := slices.Contains(applicators, keyword) || slices.Contains(schemaMaps, keyword)
		if _, isPresent := schema[keyword]; !isPresent && (takesObject || !isObject) {
			return keyword
		}
	}
	return ""
}
