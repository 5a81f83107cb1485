package exchange

import (
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v4"
)

// resourceFields lists the fields of each object in a resource's spec, by kind and path. The items
// of a list have the list's path. TestResourceFieldsMatchCRDs keeps the table equal to config/crd,
// because the command line links no Kubernetes package.
var resourceFields = map[string]map[string][]string{
	"ConfigSet": {
		"spec": {
			"binaryData", "cluster", "data", "dataFrom", "environments", "imports", "mediaTypes", "message", "namespace",
			"prefix", "reconcilePolicy", "replaces", "retention", "schemas", "secretData", "skipSyntax", "stallChannel",
			"waitFor",
		},
		"spec.environments": {"channel", "export", "name", "restart"},
		"spec.environments.channel": {
			"bake", "checks", "name", "reconcilePolicy", "reporters", "retries", "silence", "steps", "timeout",
			"tolerancePercent", "whileRunning",
		},
		"spec.environments.channel.checks": {"name", "query"},
		"spec.environments.export": {
			"fallback", "fileName", "format", "keys", "name", "names", "profile", "reconcilePolicy", "retention",
			"rollout", "separator", "target",
		},
		"spec.environments.export.retention": {"ownedByWorkloads", "whenDeleted"},
		"spec.environments.export.rollout":   {"requireTrial", "trialPods"},
		"spec.environments.restart":          {"kind", "name"},

		"spec.cluster":   {"name", "namespace"},
		"spec.dataFrom":  {"configMapName", "optional", "prefix"},
		"spec.imports":   {"channel", "keys", "namespace", "prefix"},
		"spec.retention": {"whenDeleted"},
	},
	"ConfigChannel": {
		"spec": {
			"after", "bake", "checks", "cluster", "layers", "namespace", "prefix", "reconcilePolicy", "reporters",
			"retention", "retries", "silence", "steps", "timeout", "tolerancePercent", "whileRunning",
		},
		"spec.checks":    {"name", "query"},
		"spec.cluster":   {"name", "namespace"},
		"spec.retention": {"whenDeleted"},
	},
	"ConfigExport": {
		"spec": {
			"cluster", "copyOf", "fallback", "fileName", "format", "names", "reconcilePolicy", "restart",
			"retention", "rollout", "source", "target", "templateHash",
		},
		"spec.cluster":   {"name", "namespace"},
		"spec.restart":   {"kind", "name"},
		"spec.retention": {"ownedByWorkloads", "whenDeleted"},
		"spec.rollout":   {"requireTrial", "trialPods"},
		"spec.source": {
			"channel", "keys", "namespace", "optional", "overlays", "prefix", "profile", "release", "separator",
		},
	},
}

// checkResource returns the first mistake in the version, name or field names of a Conclave resource.
func (o *kubeObject) checkResource() error {
	if o.APIVersion != "conclave.dev/v1" {
		return fmt.Errorf("apiVersion %q is unknown; use conclave.dev/v1", shorten(o.APIVersion))
	}
	if err := o.checkName(); err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(o.Other)) {
		if name != "status" {
			return unknownField("the manifest", name)
		}
	}
	return checkFieldNames(&o.Spec, "spec", resourceFields[o.Kind])
}

// checkFieldNames returns an error for the first unknown field in an object or a list of objects.
func checkFieldNames(node *yaml.Node, path string, known map[string][]string) error {
	if known[path] == nil {
		return nil
	}
	if node.Kind == yaml.AliasNode {
		node = node.Alias
	}
	objects := []*yaml.Node{node}
	if node.Kind == yaml.SequenceNode {
		objects = node.Content
	}
	for _, object := range objects {
		var fields map[string]yaml.Node
		if err := object.Decode(&fields); err != nil {
			return fmt.Errorf("%s: %w", path, redactYAMLError(err))
		}
		for _, name := range slices.Sorted(maps.Keys(fields)) {
			if !slices.Contains(known[path], name) {
				return unknownField(path, name)
			}
			value := fields[name]
			if err := checkFieldNames(&value, path+"."+name, known); err != nil {
				return err
			}
		}
	}
	return nil
}

func unknownField(parent, name string) error {
	return fmt.Errorf("%s has the unknown field %q; check its spelling and indentation", parent, shorten(name))
}
