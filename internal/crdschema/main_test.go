package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"sigs.k8s.io/yaml"
)

// compileSchemas returns the schemas of the project's CRDs, by kind.
func compileSchemas(t *testing.T) map[any]*jsonschema.Schema {
	t.Helper()
	dir := t.TempDir()
	crds, _ := filepath.Glob("../../config/crd/*.yaml")
	if err := run(append([]string{dir}, crds...)); err != nil {
		t.Fatal(err)
	}
	schemas := map[any]*jsonschema.Schema{}
	for _, kind := range []string{"RaftCluster", "ConfigSet", "ConfigExport", "ConfigChannel"} {
		schemas[kind] = jsonschema.NewCompiler().MustCompile(filepath.Join(dir, strings.ToLower(kind)+"_v1.json"))
	}
	return schemas
}

func parseManifest(t *testing.T, text string) (manifest map[string]any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), &manifest); err != nil {
		t.Fatal(err)
	}
	return manifest
}

func TestSchemasAcceptSamples(t *testing.T) {
	schemas := compileSchemas(t)
	checked := map[any]bool{}
	samples, _ := filepath.Glob("../../config/samples/*.yaml")
	for _, path := range samples {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		// Users put in their own public key. The CRD refuses the placeholder, with which every backup would fail.
		filled := strings.ReplaceAll(string(text), "[age1...]", "[age1key]")
		for document := range strings.SplitSeq(filled, "\n---") {
			manifest := parseManifest(t, document)
			kind := manifest["kind"]
			if schemas[kind] == nil {
				continue
			}
			checked[kind] = true
			if err := schemas[kind].Validate(manifest); err != nil {
				t.Errorf("%s: got %v, want no error", path, err)
			}
		}
	}
	if len(checked) != len(schemas) {
		t.Errorf("got samples of %v, want all four kinds", checked)
	}
}

func TestSchemaFindsMistakes(t *testing.T) {
	cluster := compileSchemas(t)["RaftCluster"]
	for text, wantValid := range map[string]bool{
		"spec: {replica: 3}":                                       false,
		"spec: {replicas: 4}":                                      false,
		"spec: {pod: {tolerations: [{kye: a}]}}":                   false,
		"spec: {storage: {size: 1GB}}":                             false,
		"spec: {encryption: {secretName: null}}":                   false,
		"apiVersion: conclave.dev/v2":                              false,
		"spec: {pod: null, logLevel: null, storage: {size: null}}": true,
		"spec: {jobs: {resources: {limits: {cpu: 1}}}}":            true,
		"metadata: {name: a, labels: {team: pay}}":                 true,
	} {
		if err := cluster.Validate(parseManifest(t, text)); (err == nil) != wantValid {
			t.Errorf("%s: got %v, want valid: %v", text, err, wantValid)
		}
	}
}
