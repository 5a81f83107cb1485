package schemalint

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/jsonpointer"
)

// warningsMax limits the keywords that Warnings names. One more warning counts the others.
const warningsMax = 8

// Warnings describes the unknown keywords of a schema that compiles. It names only the first place of each keyword.
func Warnings(schemaJSON []byte) []string {
	l := lint(schemaJSON)
	if more := len(l.reported) - len(l.warnings); more > 0 {
		return append(l.warnings, fmt.Sprintf("the schema has more unknown keywords (%d)", more))
	}
	return l.warnings
}

// NearMisses describes the misspelled keywords of a schema, except those that the stored schema has too. storedJSON
// may be nil.
func NearMisses(schemaJSON, storedJSON []byte) (mistakes []string) {
	found := lint(schemaJSON).nearMisses
	if len(found) == 0 {
		return nil
	}
	stored := lint(storedJSON).nearMisses
	for _, name := range slices.Sorted(maps.Keys(found)) {
		if stored[name] == "" && len(mistakes) < warningsMax {
			mistakes = append(mistakes, found[name])
		}
	}
	return mistakes
}

// lint checks all keywords of a schema.
func lint(schemaJSON []byte) *linter {
	l := &linter{referenced: map[string]bool{}, reported: map[string]bool{}, nearMisses: map[string]string{}}
	decoder := json.NewDecoder(bytes.NewReader(schemaJSON))
	decoder.UseNumber()
	var root map[string]any
	if decoder.Decode(&root) == nil { // The schemas true and false have no keywords.
		l.collectReferences(root)
		l.checkSchema(root, nil, nil)
	}
	return l
}

// HasOnlyUnknownKeywords reports whether a JSON object has members, of which none is a keyword.
func HasOnlyUnknownKeywords(schemaJSON []byte) bool {
	var root map[string]json.RawMessage
	if json.Unmarshal(schemaJSON, &root) != nil {
		return false
	}
	isPresent := func(keyword string) bool { return root[keyword] != nil }
	return len(root) > 0 && !slices.ContainsFunc(keywords, isPresent)
}

// linter holds the state of one call of lint.
type linter struct {
	// referenced has each name in the path of a $ref. It is true if a path ends with the name.
	referenced map[string]bool
	reported   map[string]bool
	warnings   []string
	// nearMisses describes the first place of each misspelled keyword.
	nearMisses map[string]string
}

// collectReferences fills l.referenced. A $ref may point into an unknown keyword, as in #/components/schemas/port,
// which then has an effect.
func (l *linter) collectReferences(value any) {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			l.collectReferences(item)
		}
	case map[string]any:
		for _, member := range value {
			l.collectReferences(member)
		}
		reference, _ := value["$ref"].(string)
		target, err := url.Parse(reference)
		if err != nil {
			return
		}
		tokens := strings.Split(target.Fragment, "/")[1:]
		// checkSchema reaches the schemas under $defs anyway. Their names must not hide a misplaced field.
		if len(tokens) == 2 && slices.Contains(schemaMaps, tokens[0]) {
			return
		}
		for i, token := range tokens {
			name := jsonpointer.Unescape(token)
			l.referenced[name] = l.referenced[name] || i == len(tokens)-1
		}
	}
}

// checkSchema checks a schema, or a list of schemas, at a path. missing lists the keywords that its draft lacks.
func (l *linter) checkSchema(value any, path, missing []string) {
	list, _ := value.([]any)
	for i, item := range list {
		l.checkSchema(item, append(path, strconv.Itoa(i)), missing)
	}
	schema, _ := value.(map[string]any)
	if dialect, ok := schema["$schema"].(string); ok {
		missing = keywordsMissingIn(dialect)
	}
	for _, name := range slices.Sorted(maps.Keys(schema)) {
		members, isObject := schema[name].(map[string]any)
		_, isReferenced := l.referenced[name]
		switch {
		case slices.Contains(missing, name):
			l.report(name, path, func() string { return `name a newer draft in "$schema"` })
		case slices.Contains(applicators, name):
			l.checkSchema(schema[name], append(path, name), missing)
		case slices.Contains(schemaMaps, name):
			for _, member := range slices.Sorted(maps.Keys(members)) {
				l.checkSchema(members[member], append(path, name, member), missing)
			}
		case slices.Contains(keywords, name):
		case isReferenced && isObject:
			l.checkReferenced(members, append(path, name), missing)
		case !isExtension(name):
			l.report(name, path, func() string { return suggest(schema, name) })
			if meant := misspelledKeyword(schema, name); meant != "" && l.nearMisses[name] == "" {
				l.nearMisses[name] = fmt.Sprintf("the schema's keyword %+.60q at %s is misspelled, so it checks nothing; write %q, or start an annotation's name with x-",
					name, describePlace(path), meant)
			}
		}
	}
}

// checkReferenced checks the targets of references in an object that no keyword declares as a schema.
func (l *linter) checkReferenced(object map[string]any, path, missing []string) {
	isTarget := l.referenced[path[len(path)-1]]
	if isTarget {
		l.checkSchema(object, path, missing)
		return
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		member, _ := object[name].(map[string]any)
		if _, isReferenced := l.referenced[name]; isReferenced {
			l.checkReferenced(member, append(path, name), missing)
		}
	}
}

// report adds the warning for a keyword. It calls advice only if the warning is shown.
func (l *linter) report(name string, path []string, advice func() string) {
	isRepeat := l.reported[name]
	l.reported[name] = true
	if isRepeat || len(l.warnings) == warningsMax {
		return
	}
	l.warnings = append(l.warnings, fmt.Sprintf("the schema's keyword %+.60q at %s is unknown, so it checks nothing; %s",
		name, describePlace(path), advice()))
}

// describePlace names a path within a schema.
func describePlace(path []string) string {
	if len(path) == 0 {
		return "the top level"
	}
	var pointer strings.Builder
	for _, token := range path {
		pointer.WriteString("/" + jsonpointer.Escape(token))
	}
	return fmt.Sprintf("%+.160q", pointer.String())
}
