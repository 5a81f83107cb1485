package raftcluster

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// fieldSchema is the part of a CRD's schema that decides whether a field can be emptied.
type fieldSchema struct {
	Type       string
	Nullable   bool
	Default    any
	Required   []string
	Properties map[string]fieldSchema
	MapType    string `json:"x-kubernetes-map-type"`
	ListType   string `json:"x-kubernetes-list-type"`
}

// neverNull lists the objects for which {} and null differ, or both are invalid. The API server must refuse null for
// them, or an edit would silently remove the setting.
var neverNull = []string{
	"RaftCluster.access", "RaftCluster.jobs.resources", "RaftCluster.pod.affinity", "RaftCluster.pod.securityContext",
	"RaftCluster.backup.to", "RaftCluster.bootstrap.restore.from", "ConfigExport.rollout", "ConfigExport.source",
}

// Server-side apply turns a map, an object or a keyed list into null when it removes the last entry.
func TestSchemaAcceptsEmptiedFields(t *testing.T) {
	var check func(path string, field fieldSchema)
	check = func(path string, field fieldSchema) {
		isMerged := (field.Type == "object" && field.MapType != "atomic") ||
			field.ListType == "map" || field.ListType == "set"
		canBeEmptied := isMerged && field.Default == nil && len(field.Required) == 0
		want := !slices.Contains(neverNull, path)
		if canBeEmptied && field.Nullable != want {
			t.Errorf("%s: nullable is %t, want %t; see the marker +nullable in api/v1", path, field.Nullable, want)
		}
		if path == "RaftCluster.pod.affinity" {
			return // Kubernetes defines its fields.
		}
		for name, child := range field.Properties {
			check(path+"."+name, child)
		}
	}
	files, err := filepath.Glob("../../../config/crd/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("found the CRDs %v: %v", files, err)
	}
	for _, file := range files {
		var crd struct {
			Spec struct {
				Names    struct{ Kind string }
				Versions []struct {
					Schema struct{ OpenAPIV3Schema fieldSchema }
				}
			}
		}
		text, err := os.ReadFile(file)
		noError(t, err)
		noError(t, yaml.Unmarshal(text, &crd))
		check(crd.Spec.Names.Kind, crd.Spec.Versions[0].Schema.OpenAPIV3Schema.Properties["spec"])
	}
}

func TestServerSideApplyEmptiesFields(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	namespace := e.namespace(t)
	const configSet = "cluster: {name: cfg}, prefix: app/, "
	const export = "cluster: {name: cfg}, source: {prefix: app/}, "
	const paused = "reconcilePolicy: Paused, "
	for _, test := range []struct{ kind, name, full, emptied string }{
		{"ConfigSet", "schemas", configSet + "data: {a: b}, schemas: {a: '{}'}", configSet + "data: {a: b}, schemas: {}"},
		{"ConfigSet", "data", configSet + "data: {a: b}", configSet + "data: {}, binaryData: {a: Yg==}"},
		{"ConfigExport", "restart", export + "restart: [{kind: Deployment, name: a}]", export + "restart: []"},
		{"RaftCluster", "labels", paused + "pod: {labels: {a: b}}", paused + "pod: {labels: {}}"},
		{"RaftCluster", "hosts", paused + "client: {hosts: [a]}", paused + "client: {hosts: []}"},
		{"RaftCluster", "store", paused + "store: {quota: 16Mi}", paused + "store: {}"},
		{"RaftCluster", "limits", paused + "pod: {resources: {limits: {cpu: 1}}}", paused + "pod: {resources: {}}"},
	} {
		for _, spec := range []string{test.full, test.emptied, test.full} {
			object := fromYAML(t, namespace, test.name, "{"+spec+"}")
			object.SetKind(test.kind)
			err := e.admin.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(object), client.FieldOwner("git"))
			if err != nil {
				t.Errorf("apply %s {%s}: %v", test.kind, spec, err)
			}
		}
		applied := &unstructured.Unstructured{}
		applied.SetAPIVersion("conclave.dev/v1")
		applied.SetKind(test.kind)
		applied.SetNamespace(namespace)
		applied.SetName(test.name)
		noError(t, e.admin.Delete(t.Context(), applied))
	}
}
