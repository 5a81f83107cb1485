package compat

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

// A document is an object of YAML or JSON.
type document = map[string]any

func readDocument(t *testing.T, root, file string) (d document) {
	t.Helper()
	check(t, yaml.Unmarshal([]byte(readFile(t, root, file)), &d))
	return d
}

// object returns the object at a path below value, or nil.
func object(value any, path ...string) document {
	d, _ := value.(document)
	for _, name := range path {
		d, _ = d[name].(document)
	}
	return d
}

func list(value any) []any {
	items, _ := value.([]any)
	return items
}

// resolve follows a reference within a document.
func resolve(root document, value any) document {
	if ref, ok := object(value)["$ref"].(string); ok {
		return resolve(root, object(root, strings.Split(ref, "/")[1:]...))
	}
	return object(value)
}

// constraints are the keywords that limit the values of a field.
var constraints = []string{
	"type", "pattern", "minimum", "maximum", "minLength", "maxLength", "minItems", "maxItems", "maxProperties", "not",
}

// addSchema adds the fields of a JSON Schema. In an input, which users write, a
// newly required field is a break.
func (f facts) addSchema(name string, schema document, input bool) {
	if schema == nil {
		return
	}
	// {"type": "boolean", "enum": [true]} allows exactly what {"const": true} allows, so both get the same fact.
	if schema["type"] == "boolean" && compact(schema["enum"]) == "[true]" {
		schema = maps.Clone(schema)
		delete(schema, "type")
		delete(schema, "enum")
	}
	var limits []string
	if ref, ok := schema["$ref"].(string); ok {
		limits = append(limits, path.Base(ref))
	}
	for _, keyword := range constraints {
		if value, ok := schema[keyword]; ok {
			limits = append(limits, keyword+"="+fmt.Sprint(value))
		}
	}
	if schema["enum"] != nil {
		limits = append(limits, "enum")
	}
	for _, field := range list(schema["required"]) {
		if input && object(schema, "properties", field.(string))["default"] == nil {
			limits = append(limits, fmt.Sprint("requires=", field))
		}
	}
	slices.Sort(limits)
	f[name] = strings.Join(limits, " ")
	if value, ok := schema["default"]; ok {
		f.addDefaults(name, value)
	}
	for _, value := range list(schema["enum"]) {
		f[name+" may be "+compact(value)] = ""
	}
	for field, child := range object(schema, "properties") {
		f.addSchema(name+"."+field, object(child), input)
	}
	f.addSchema(name+"[]", object(schema, "items"), input)
	f.addSchema(name+".*", object(schema, "additionalProperties"), input)
	// Every value satisfies an empty "if", so its "then" constrains the field itself.
	var unconditional document
	if compact(schema["if"]) == "{}" {
		unconditional = object(schema, "then")
	}
	for _, keyword := range []string{"allOf", "anyOf", "oneOf"} {
		for i, child := range slices.Concat(list(schema[keyword]), list(unconditional[keyword])) {
			f.addSchema(fmt.Sprintf("%s(%s %d)", name, keyword, i), object(child), input)
		}
	}
}

// addDefaults adds a default value, an object field by field.
func (f facts) addDefaults(name string, value any) {
	f[name+" default"] = compact(value)
	if fields := object(value); fields != nil {
		f[name+" default"] = "object"
		for field, child := range fields {
			f.addDefaults(name+"."+field, child)
		}
	}
}

// crdFacts returns a function that describes one kind of resource, without its CEL rules.
func crdFacts(plural string) func(*testing.T, string) facts {
	return func(t *testing.T, root string) facts {
		return resourceFacts(object(readDocument(t, root, "config/crd/conclave.dev_"+plural+".yaml"), "spec"))
	}
}

func resourceFacts(spec document) facts {
	f := facts{"group": fmt.Sprint(spec["group"]), "scope": fmt.Sprint(spec["scope"])}
	for kind, names := range object(spec, "names") {
		f.addMatches(kind, `(\w+)`, fmt.Sprint(names))
	}
	for _, version := range list(spec["versions"]) {
		name := fmt.Sprint(object(version)["name"])
		f[name+" served"] = compact(object(version)["served"])
		for subresource, paths := range object(version, "subresources") {
			f[name+" subresource "+subresource] = compact(paths)
		}
		f.addSchema(name, object(version, "schema", "openAPIV3Schema"), true)
	}
	return f
}

// chartFacts describes the chart's values and their defaults.
func chartFacts(t *testing.T, root string) facts {
	f, schema := facts{}, readDocument(t, root, "charts/conclave/values.schema.json")
	f.addSchema("values", schema, true)
	for name, definition := range object(schema, "definitions") {
		f.addSchema(name, object(definition), true)
	}
	f.addDefaults("values", readDocument(t, root, "charts/conclave/values.yaml"))
	return f
}

// clientPortFacts describes the client port. Tests of internal/node/serving/httpapi keep the
// OpenAPI document equal to the handler's routes and error codes.
func clientPortFacts(t *testing.T, root string) facts {
	f, api := facts{}, readDocument(t, root, "internal/node/serving/httpapi/openapi.json")
	for name, schema := range object(api, "components", "schemas") {
		f.addSchema("schema "+name, object(schema), false)
	}
	for route, item := range object(api, "paths") {
		for method, operation := range object(item) {
			if object(operation, "responses") != nil {
				f.addOperation(api, route+" "+strings.ToUpper(method), object(operation), list(object(item)["parameters"]))
			}
		}
	}
	return f
}

func (f facts) addOperation(api document, name string, operation document, sharedParameters []any) {
	var required []string
	for _, ref := range slices.Concat(sharedParameters, list(operation["parameters"])) {
		parameter := resolve(api, ref)
		at := fmt.Sprint(name, " ", parameter["in"], " ", parameter["name"])
		f[at] = ""
		for _, value := range list(object(parameter, "schema")["enum"]) {
			f[at+" may be "+compact(value)] = ""
		}
		if parameter["required"] == true {
			required = append(required, fmt.Sprint("requires=", parameter["name"]))
		}
	}
	slices.Sort(required)
	f[name] = strings.Join(required, " ")
	for mediaType, body := range object(resolve(api, operation["requestBody"]), "content") {
		f.addSchema(name+" body "+mediaType, resolve(api, object(body, "schema")), true)
	}
	for status, ref := range object(operation, "responses") {
		response := resolve(api, ref)
		for _, code := range list(object(response, "content", "application/problem+json",
			"schema", "properties", "code")["enum"]) {
			f[fmt.Sprint("error ", code, " ", status)] = ""
		}
		for header := range object(response, "headers") {
			f["response header "+header] = ""
		}
		if status < "400" {
			f[name+" "+status] = ""
			for mediaType := range object(response, "content") {
				f[name+" "+status+" "+mediaType] = ""
			}
		}
	}
}
