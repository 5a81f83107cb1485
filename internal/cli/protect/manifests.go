package protect

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// MaxInputBytes limits the manifests, and each file of a folder.
const MaxInputBytes = 32 << 20

const inputAdvice = "pipe in the output of helm template or kubectl kustomize"

var workloadKinds = []string{
	"apps/Deployment", "apps/StatefulSet", "apps/DaemonSet", "argoproj.io/Rollout", "batch/Job", "batch/CronJob",
}

type metadata struct {
	Name, Namespace string
	GenerateName    string `yaml:"generateName"`
	Annotations     map[string]string
	Labels          map[string]string
	Owners          []Object `yaml:"ownerReferences"`
}

// isHook reports whether Helm or Argo CD creates the object only for a step of a deployment.
func (m metadata) isHook() bool {
	return m.Annotations["helm.sh/hook"] != "" || m.Annotations["argocd.argoproj.io/hook"] != ""
}

func (m metadata) displayName() string { return cmp.Or(m.Name, m.GenerateName) }

type configMap struct {
	// document contains node, from which the other fields were decoded.
	document *document
	node     *yaml.Node

	Metadata   metadata
	Immutable  bool
	Data       map[string]string
	BinaryData map[string]string `yaml:"binaryData"`
}

func (c *configMap) keyCount() int { return len(c.Data) + len(c.BinaryData) }

func (c *configMap) hasSameData(other *configMap) bool {
	return maps.Equal(c.Data, other.Data) && maps.Equal(c.BinaryData, other.BinaryData)
}

// size returns the bytes that the ConfigMap takes in a ConfigSet, where each key is prefixed with the
// ConfigMap's name.
func (c *configMap) size() int {
	size := c.keyCount() * len(c.Metadata.Name+"/")
	for key, value := range c.Data {
		size += len(key) + len(value)
	}
	for key, value := range c.BinaryData {
		size += len(key) + base64.StdEncoding.DecodedLen(len(value))
	}
	return size
}

// Manifests holds the Kubernetes objects of an application. The zero value is empty and ready to use.
type Manifests struct {
	documents []*document
	aliases   aliasUsage
	// objects has the objects of all kinds, including those in the lists below.
	objects    []*manifest
	configMaps []*configMap
	pvcs       []*pvc
	workloads  []*workload
	warnings   []string
	// kustomizeErr describes an object that Helm accepts and kustomize refuses.
	kustomizeErr error
}

// Add parses YAML or JSON documents, each an object or a List. name identifies them in errors.
func (m *Manifests) Add(name string, data []byte) error {
	documents, err := m.aliases.parseDocuments(name, data)
	if err != nil {
		return fmt.Errorf("%w; %s", err, inputAdvice)
	}
	m.documents = append(m.documents, documents...)
	for _, d := range documents {
		for _, object := range listObjects(d.root) {
			if err := m.addObject(d, object); err != nil {
				return fmt.Errorf("%s, line %d: %w", name, object.Line, err)
			}
			if m.kustomizeErr == nil {
				m.kustomizeErr = checkForKustomize(name, d, object)
			}
		}
		for _, key := range d.repeatedKeys {
			if key.Value == "kind" {
				m.warnings = append(m.warnings, fmt.Sprintf(
					"%s, line %d: a second kind replaces the first; if these are two objects, put --- between them",
					name, key.Line))
			}
		}
	}
	return nil
}

func (m *Manifests) isEmpty() bool {
	return !slices.ContainsFunc(m.documents, func(d *document) bool { return len(listObjects(d.root)) > 0 })
}

// listObjects returns the items of a List, or else the node itself.
func listObjects(root *yaml.Node) []*yaml.Node {
	switch {
	case root == nil:
		return nil
	case strings.HasSuffix(field(root, "kind").Value, "List"):
		return field(root, "items").Content
	}
	return []*yaml.Node{root}
}

// checkForKustomize returns an error if kustomize would refuse an object. Helm's hooks bypass kustomize.
func checkForKustomize(input string, d *document, object *yaml.Node) error {
	kind := field(object, "kind").Value
	switch {
	case keyIndex(nodeAt(object, "/metadata/annotations"), "helm.sh/hook") >= 0:
		return nil
	case len(d.repeatedKeys) > 0:
		key := d.repeatedKeys[0]
		return fmt.Errorf("%s, line %d: this %s repeats the key %q", input, key.Line, field(d.root, "kind").Value, key.Value)
	case nodeAt(object, "/metadata/name").Value == "":
		return fmt.Errorf("%s, line %d: this %s has no name", input, object.Line, kind)
	}
	return nil
}

// addObject records an object. It checks the fields only of ConfigMaps, PVCs and workloads.
func (m *Manifests) addObject(d *document, object *yaml.Node) error {
	var head struct {
		APIVersion string `yaml:"apiVersion"`
		Kind       string
	}
	err := decode(object, &head)
	if err != nil && object.Kind == yaml.MappingNode {
		return err
	}
	if head.APIVersion == "" || head.Kind == "" {
		return errors.New("this is no Kubernetes manifest, as it lacks apiVersion or kind; " + inputAdvice)
	}
	generic := &manifest{Kind: head.Kind, node: object}
	m.objects = append(m.objects, generic)
	// The decoder skips a malformed field, and the API server will report it.
	_ = decode(field(object, "metadata"), &generic.Metadata)
	// The keys of a ConfigMap's or Secret's data, and the fields of a schema, only look like references.
	if generic.inputKind() == "" && head.Kind != "CustomResourceDefinition" {
		generic.refersTo = findReferences(object)
	}
	group, _, _ := strings.Cut(head.APIVersion, "/")
	switch {
	case head.APIVersion == "v1" && head.Kind == "ConfigMap":
		c := &configMap{document: d, node: object}
		m.configMaps = append(m.configMaps, c)
		return decode(object, c)
	case head.APIVersion == "v1" && head.Kind == "PersistentVolumeClaim":
		c := new(pvc)
		m.pvcs = append(m.pvcs, c)
		return decode(object, c)
	case slices.Contains(workloadKinds, group+"/"+head.Kind):
		w := &workload{document: d, node: object, manifest: generic}
		m.workloads = append(m.workloads, w)
		return decode(object, w)
	}
	return nil
}

// decode decodes a YAML node into a struct. Its error reports only the first mistake, without the names of Go
// types.
func decode(object *yaml.Node, into any) error {
	err := splitMappings(object).Decode(into)
	if mistakes, ok := errors.AsType[*yaml.TypeError](err); ok {
		first, _, _ := strings.Cut(mistakes.Errors[0], " into ")
		return fmt.Errorf("this manifest is malformed (%s); correct it, or %s", first, inputAdvice)
	}
	return err
}

// maxDecodedKeys is the most keys that the YAML decoder gets in one mapping.
const maxDecodedKeys = 64

// splitMappings returns a tree of the same value, in which each large mapping is a merge of small ones. The
// decoder compares each key of a mapping with every other key, but merges mappings in linear time.
func splitMappings(node *yaml.Node) *yaml.Node {
	if len(node.Content) == 0 {
		return node
	}
	clone := *node
	clone.Content = make([]*yaml.Node, len(node.Content))
	for i, child := range node.Content {
		clone.Content[i] = splitMappings(child)
	}
	if node.Kind != yaml.MappingNode || len(node.Content) <= 2*maxDecodedKeys {
		return &clone
	}
	parts := &yaml.Node{Kind: yaml.SequenceNode}
	for pairs := range slices.Chunk(clone.Content, 2*maxDecodedKeys) {
		parts.Content = append(parts.Content, &yaml.Node{Kind: yaml.MappingNode, Content: pairs, Line: node.Line})
	}
	clone.Content = []*yaml.Node{{Kind: yaml.ScalarNode, Tag: "!!merge", Value: "<<"}, parts}
	return &clone
}
