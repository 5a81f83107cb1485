package protect

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/conclave-dev/conclave/internal/textfile"
)

// MaxInputBytes limits the manifests, and each file of a folder.
const MaxInputBytes = 32 << 20

const inputAdvice = "pipe in the output of helm template or kubectl kustomize"

var workloadKinds = []string{"apps/Deployment", "apps/StatefulSet", "apps/DaemonSet", "argoproj.io/Rollout", "batch/Job", "batch/CronJob"}

type metadata struct {
	Name, Namespace string
	Annotations     map[string]string
}

// isHook reports whether Helm or Argo CD creates the object only for a step of a deployment.
func (m metadata) isHook() bool {
	return m.Annotations["helm.sh/hook"] != "" || m.Annotations["argocd.argoproj.io/hook"] != ""
}

type configMap struct {
	Metadata   metadata
	Data       map[string]string
	BinaryData map[string]string `yaml:"binaryData"`
}

func (c *configMap) keys() int { return len(c.Data) + len(c.BinaryData) }

// size counts the bytes as a ConfigSet does that has the keys under the ConfigMap's name.
func (c *configMap) size() int {
	size := c.keys() * len(c.Metadata.Name+"/")
	for key, value := range c.Data {
		size += len(key) + len(value)
	}
	for key, value := range c.BinaryData {
		size += len(key) + base64.StdEncoding.DecodedLen(len(value))
	}
	return size
}

// Manifests are the ConfigMaps and workloads of an application.
type Manifests struct {
	configMaps []*configMap
	claims     []*claim
	workloads  []*workload
}

// Read parses YAML documents, each an object or a List. name stands for them in errors.
func Read(name string, data []byte) (*Manifests, error) {
	text, err := textfile.DecodeYAML(name, data)
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, inputAdvice)
	}
	objects, err := split(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if len(objects) == 0 {
		return nil, fmt.Errorf("%s has no manifests; %s", name, inputAdvice)
	}
	m := new(Manifests)
	for i := range objects {
		if err := m.add(&objects[i]); err != nil {
			return nil, fmt.Errorf("%s, line %d: %w", name, objects[i].Line, err)
		}
	}
	return m, nil
}

// split returns the documents that aren't empty, with a List's items in its place.
func split(text []byte) (objects []yaml.Node, _ error) {
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return objects, nil
		}
		if err != nil {
			return nil, err
		}
		var list struct {
			Kind  string
			Items []yaml.Node
		}
		root := document.Content[0]
		err = root.Decode(&list)
		if err == nil && strings.HasSuffix(list.Kind, "List") {
			objects = append(objects, list.Items...)
		} else if root.Tag != "!!null" {
			objects = append(objects, *root)
		}
	}
}

func (m *Manifests) add(object *yaml.Node) error {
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
	group, _, _ := strings.Cut(head.APIVersion, "/")
	switch {
	case head.APIVersion == "v1" && head.Kind == "ConfigMap":
		c := new(configMap)
		m.configMaps = append(m.configMaps, c)
		return decode(object, c)
	case head.APIVersion == "v1" && head.Kind == "PersistentVolumeClaim":
		c := new(claim)
		m.claims = append(m.claims, c)
		return decode(object, c)
	case slices.Contains(workloadKinds, group+"/"+head.Kind):
		w := new(workload)
		m.workloads = append(m.workloads, w)
		return decode(object, w)
	}
	return nil
}

// decode reports only the first mistake, and names no Go type.
func decode(object *yaml.Node, into any) error {
	err := object.Decode(into)
	if mistakes, ok := errors.AsType[*yaml.TypeError](err); ok {
		first, _, _ := strings.Cut(mistakes.Errors[0], " into ")
		return fmt.Errorf("this manifest is malformed (%s); correct it, or %s", first, inputAdvice)
	}
	return err
}

// namespace returns the one Kubernetes namespace that the manifests name, or "" if they name none.
func (m *Manifests) namespace() (string, error) {
	var names []string
	for _, w := range m.workloads {
		if w.Metadata.Namespace != "" {
			names = append(names, w.Metadata.Namespace)
		}
	}
	if len(names) == 0 {
		for _, c := range m.configMaps {
			if c.Metadata.Namespace != "" && m.isUsed(c) {
				names = append(names, c.Metadata.Namespace)
			}
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > 1 {
		return "", fmt.Errorf("the manifests span the Kubernetes namespaces %s; protect each by itself, with -n", strings.Join(names, ", "))
	}
	return strings.Join(names, ""), nil
}

func (m *Manifests) isUsed(c *configMap) bool {
	return slices.ContainsFunc(m.workloads, func(w *workload) bool { return slices.Contains(w.configMapNames(), c.Metadata.Name) })
}
