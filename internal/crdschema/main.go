package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

type schema = map[string]any

// definition is the part of a CRD that its JSON Schemas need.
type definition struct {
	Spec struct {
		Group    string
		Names    struct{ Kind string }
		Versions []struct {
			Name   string
			Schema struct{ OpenAPIV3Schema schema }
		}
	}
}

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "crdschema:", err)
		os.Exit(1) //nolint:forbidigo // This is a program's main function.
	}
}

func run(args []string) error {
	if len(args) < 2 {
		return errors.New("expected a directory and at least one CRD file")
	}
	for _, path := range args[1:] {
		if err := writeSchemas(args[0], path); err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
	}
	return nil
}

func writeSchemas(dir, crdPath string) error {
	text, err := os.ReadFile(crdPath)
	if err != nil {
		return err
	}
	var crd definition
	if err := yaml.Unmarshal(text, &crd); err != nil {
		return err
	}
	kind := crd.Spec.Names.Kind
	for _, version := range crd.Spec.Versions {
		root := version.Schema.OpenAPIV3Schema
		properties, ok := root["properties"].(schema)
		if !ok {
			return fmt.Errorf("version %s has no schema; run make generate", version.Name)
		}
		convert(root)
		root["$schema"] = "http://json-schema.org/draft-07/schema#"
		root["title"] = kind
		properties["apiVersion"] = schema{"const": crd.Spec.Group + "/" + version.Name}
		properties["kind"] = schema{"const": kind}
		encoded, err := json.MarshalIndent(root, "", "  ")
		if err != nil {
			return err
		}
		name := strings.ToLower(kind) + "_" + version.Name + ".json"
		if err := os.WriteFile(filepath.Join(dir, name), append(encoded, '\n'), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// convert turns a structural OpenAPI schema into a JSON Schema, in place.
func convert(node schema) {
	for _, keyword := range []string{"items", "additionalProperties"} {
		if child, ok := node[keyword].(schema); ok {
			convert(child)
		}
	}
	properties, _ := node["properties"].(schema)
	required, _ := node["required"].([]any)
	for name, property := range properties {
		child := property.(schema)
		convert(child)
		if !slices.Contains(required, any(name)) {
			allowNull(child)
		}
	}
	if len(properties) > 0 && node["x-kubernetes-preserve-unknown-fields"] != true {
		node["additionalProperties"] = false
	}
}

// allowNull accepts an optional field without a value, because the API server drops such a field.
func allowNull(node schema) {
	if name, ok := node["type"].(string); ok {
		node["type"] = []string{name, "null"}
	}
	if values, ok := node["enum"].([]any); ok {
		node["enum"] = append(values, nil)
	}
	if alternatives, ok := node["anyOf"].([]any); ok {
		node["anyOf"] = append(alternatives, schema{"type": "null"})
	}
}
