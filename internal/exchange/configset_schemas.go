package exchange

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/schemalint"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// This file reads and applies a ConfigSet's spec.schemas, for both the operator and conclave check.

const (
	declaredSchemasMax = 32
	// validationBytesMax limits the estimated memory of one validation, so that no ConfigSet exhausts the operator's.
	validationBytesMax = 64 << 20
)

// DeclaredSchema is an entry of a ConfigSet's spec.schemas.
type DeclaredSchema struct {
	// Name is the entry's key, and Prefix is the ConfigSet's prefix followed by SchemaPrefix(Name).
	Name, Prefix string
	// Document is the schema as JSON.
	Document []byte
}

// allKeys names the entry of spec.schemas that covers all keys. So does "", but kustomize can't patch a map with an
// empty key.
const allKeys = "."

// SchemaPrefix returns the prefix that an entry of spec.schemas covers, relative to the ConfigSet's prefix.
func SchemaPrefix(name string) string {
	if name == allKeys {
		return ""
	}
	return name
}

// DeclareSchemas converts the spec.schemas of a ConfigSet with a prefix. The result is sorted by prefix.
func DeclareSchemas(prefix string, texts map[string]string) ([]DeclaredSchema, error) {
	if len(texts) > declaredSchemasMax {
		return nil, fmt.Errorf("spec.schemas has %d entries, and the limit is %d; split the prefix",
			len(texts), declaredSchemasMax)
	}
	_, hasEmptyName := texts[""]
	_, hasAllKeys := texts[allKeys]
	if hasEmptyName && hasAllKeys {
		return nil, fmt.Errorf(`spec.schemas has both "" and %q, which each cover all keys; keep only %[1]q`, allKeys)
	}
	var schemas []DeclaredSchema
	size := 0
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		covered := prefix + SchemaPrefix(name)
		err := checkKey(strings.TrimSuffix(covered, "/"))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", schemaField(name), err)
		}
		text, err := SchemaAsJSON(schemaField(name), []byte(texts[name]))
		if err != nil {
			return nil, err
		}
		size += len(text)
		if size > configMapBytesMax {
			return nil, fmt.Errorf("spec.schemas exceeds %d bytes as JSON; split the prefix", configMapBytesMax)
		}
		schemas = append(schemas, DeclaredSchema{Name: name, Prefix: covered, Document: text})
	}
	slices.SortFunc(schemas, func(a, b DeclaredSchema) int { return strings.Compare(a.Prefix, b.Prefix) })
	return schemas, nil
}

func schemaField(name string) string { return fmt.Sprintf("spec.schemas[%q]", shorten(name)) }

// SchemaAsJSON returns a schema in JSON unchanged, and converts YAML. Errors start with name.
func SchemaAsJSON(name string, text []byte) ([]byte, error) {
	if json.Valid(text) {
		return text, nil
	}
	if len(bytes.TrimSpace(text)) == 0 {
		return nil, fmt.Errorf("%s is empty; write a schema, or {} to accept any document", name)
	}
	return ObjectAsJSON(name, text, document.MaxSchemaBytes)
}

// Compile compiles the schema. Its error names the entry.
func (s DeclaredSchema) Compile() (*document.Schema, error) {
	compiled, err := document.CompileSchema(s.Document)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", schemaField(s.Name), err)
	}
	return compiled, nil
}

// Warnings describes the unknown keywords of a schema that compiles. Each warning names the entry.
func (s DeclaredSchema) Warnings() []string {
	warnings := schemalint.Warnings(s.Document)
	for i, warning := range warnings {
		warnings[i] = schemaField(s.Name) + ": " + warning
	}
	return warnings
}

// CheckKeywords returns an error if the schema has a misspelled keyword that the stored schema, if any, lacks.
func (s DeclaredSchema) CheckKeywords(stored []byte) error {
	if mistakes := schemalint.NearMisses(s.Document, stored); len(mistakes) > 0 {
		return fmt.Errorf("%s: %s", schemaField(s.Name), strings.Join(mistakes, "; "))
	}
	return nil
}

// largeValidationMu lets only one validation at a time use much memory.
var largeValidationMu sync.Mutex

// ValidateDeclared is like schema.Validate, but a value also fails if it needs more than validationBytesMax.
func ValidateDeclared(schema *document.Schema, part document.Part) error {
	workspace := document.Workspace{Reserve: func(size int64) (func(), error) {
		if size > validationBytesMax {
			tooLarge := document.Violation{Message: "has too many fields for the operator to validate; split the value"}
			return nil, &document.SchemaError{Violations: []document.Violation{tooLarge}}
		}
		largeValidationMu.Lock()
		return largeValidationMu.Unlock, nil
	}}
	return workspace.Validate(schema, part.Value, document.TypeOf(part.Key, part.MediaType))
}

// schemas returns the schemas of a manifest, and checks that they compile.
func (spec *declaredSpec) schemas() ([]DeclaredSchema, error) {
	texts := map[string]string{}
	for _, name := range slices.Sorted(maps.Keys(spec.Schemas)) {
		var text strictString
		node := spec.Schemas[name]
		err := node.Decode(&text)
		if err != nil {
			return nil, fmt.Errorf("%s must be text; begin it with |, or quote it", schemaField(name))
		}
		texts[name] = string(text)
	}
	schemas, err := DeclareSchemas(spec.Prefix, texts)
	if err != nil {
		return nil, err
	}
	for _, schema := range schemas {
		_, err := schema.Compile()
		err = cmp.Or(err, spec.checkSecretTypes(schema))
		if err != nil {
			return nil, err
		}
	}
	return schemas, nil
}

// checkSecretTypes returns an error if a schema covers a key of spec.secretData that it would reject with any value.
func (spec *declaredSpec) checkSecretTypes(schema DeclaredSchema) error {
	for _, key := range slices.Sorted(maps.Keys(spec.SecretData)) {
		mediaType := document.TypeOf(key, cmp.Or(spec.MediaTypes[key], GuessType(key, []byte("{}"))))
		if strings.HasPrefix(key, SchemaPrefix(schema.Name)) && textfile.SyntaxOf(mediaType) == textfile.Other {
			return fmt.Errorf("%s covers spec.secretData[%q], which is neither JSON nor YAML; use a longer prefix, or set spec.mediaTypes",
				schemaField(schema.Name), shorten(key))
		}
	}
	return nil
}
