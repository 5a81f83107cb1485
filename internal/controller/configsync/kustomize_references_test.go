package configsync_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// notRenamed lists the text fields of each kind's spec that config/kustomize leaves alone. An entry also covers the
// fields below it. A new field must be listed here or in name-references.yaml.
var notRenamed = map[string][]string{
	"RaftCluster": {
		"access/audience", "access/rules", "access/oidc/clientID", "access/oidc/groupsClaim", "access/oidc/issuer",
		"access/oidc/nameClaim", "access/oidc/scopes", "backup/recipients", "backup/schedule",
		"backup/to/s3/bucket", "backup/to/s3/endpoint", "backup/to/s3/prefix", "backup/to/s3/region",
		"bootstrap/restore/from/s3/bucket", "bootstrap/restore/from/s3/endpoint", "bootstrap/restore/from/s3/prefix",
		"bootstrap/restore/from/s3/region", "bootstrap/restore/name", "client/hosts", "client/service",
		"configFrom/namespaces", "image/reference", "inheritedMetadata", "jobs/annotations", "jobs/labels",
		"networkPolicy", "pod/affinity", "pod/annotations", "pod/labels", "pod/nodeSelector", "pod/tolerations",
		"pod/topologySpreadConstraints", "recovery/quorumLoss", "store",
	},
	"ConfigSet": {
		"data", "dataFrom/prefix", "mediaTypes", "message", "namespace", "prefix", "schemas", "skipSyntax",
		// These name a folder, or resources that the operator creates, and that kustomize never sees.
		"environments/name", "environments/channel", "environments/export",
		// An import usually names the channel of another team's kustomization.
		"imports",
		// kustomize can't follow a path through the keys of a map.
		"secretData",
		// It names an earlier ConfigSet. With a new nameSuffix, kustomize would make the ConfigSet replace itself.
		"replaces",
	},
	"ConfigChannel": {"bake", "checks", "layers", "namespace", "prefix", "reporters", "silence", "steps", "timeout"},
	"ConfigExport": {
		"fileName", "source/keys", "source/namespace", "source/optional", "source/overlays", "source/prefix",
		"source/profile",
		"source/release", "source/separator", "templateHash",
	},
}

// textSchema is the part of a CRD's schema that shows which fields hold free text.
type textSchema struct {
	Type, Format         string
	Enum                 []any
	Properties           map[string]textSchema
	Items                *textSchema
	AdditionalProperties *textSchema
}

// textFields returns the paths of all fields that could hold a name. Like kustomize's paths, they skip list indexes.
func textFields(path string, schema *textSchema) []string {
	if schema == nil {
		return nil
	}
	if schema.Type == "string" && schema.Enum == nil && schema.Format == "" {
		return []string{path}
	}
	fields := slices.Concat(textFields(path, schema.Items), textFields(path+"/*", schema.AdditionalProperties))
	for name, child := range schema.Properties {
		fields = append(fields, textFields(path+"/"+name, &child)...)
	}
	return fields
}

func readYAML(t *testing.T, path string, into any) {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	must(t, yaml.Unmarshal(text, into))
}

func TestKustomizeComponentCoversEveryReference(t *testing.T) {
	var component struct {
		NameReference []struct {
			FieldSpecs []struct{ Group, Kind, Path string }
		}
	}
	readYAML(t, root+"config/kustomize/name-references.yaml", &component)
	listed := map[string][]string{}
	for _, reference := range component.NameReference {
		for _, field := range reference.FieldSpecs {
			listed[field.Kind] = append(listed[field.Kind], field.Path)
		}
	}
	files, err := filepath.Glob(root + "config/crd/*.yaml")
	if err != nil || len(files) != len(notRenamed) {
		t.Fatalf("found the CRDs %v, want %d: %v", files, len(notRenamed), err)
	}
	for _, file := range files {
		var crd struct {
			Spec struct {
				Names    struct{ Kind string }
				Versions []struct {
					Schema struct{ OpenAPIV3Schema textSchema }
				}
			}
		}
		readYAML(t, file, &crd)
		kind := crd.Spec.Names.Kind
		fields := textFields("spec", new(crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"]))
		paths := listed[kind]
		for _, path := range notRenamed[kind] {
			paths = append(paths, "spec/"+path)
		}
		covers := func(path, field string) bool { return strings.HasPrefix(field+"/", path+"/") }
		for _, field := range fields {
			if !slices.ContainsFunc(paths, func(path string) bool { return covers(path, field) }) {
				t.Errorf("%s %s: add it to name-references.yaml if it names an object, or else to notRenamed", kind, field)
			}
		}
		for _, path := range paths {
			if !slices.ContainsFunc(fields, func(field string) bool { return covers(path, field) }) {
				t.Errorf("%s has no text field %s", kind, path)
			}
		}
	}
}
