package exchange

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

// A ConfigSet is a Kubernetes resource that declares the keys under a prefix, which the operator writes to the
// store. This file exports keys as such a manifest.

// ConfigSet is the manifest of a conclave.dev/v1 ConfigSet. Import doesn't read it.
const ConfigSet Format = "configset"

const configSetKeysMax = 500

type configSetSpec struct {
	Cluster    map[string]string `json:"cluster"`
	Namespace  string            `json:"namespace"`
	Prefix     string            `json:"prefix"`
	Data       map[string]string `json:"data,omitempty"`
	BinaryData map[string][]byte `json:"binaryData,omitempty"`
	MediaTypes mediaTypes        `json:"mediaTypes,omitempty"`
}

// ConfigSetOptions describe a ConfigSet apart from its keys.
type ConfigSetOptions struct {
	Name string
	// Cluster is the RaftCluster, as NAME or NAMESPACE/NAME.
	Cluster string
	// Namespace and Prefix are in the store.
	Namespace, Prefix string
	JSON              bool
}

// NewConfigSetWriter returns a Writer of one ConfigSet manifest.
func NewConfigSetWriter(out io.Writer, o ConfigSetOptions) (Writer, error) {
	if o.Name == "" || o.Cluster == "" || !strings.HasSuffix(o.Prefix, "/") {
		return nil, errors.New("--format configset needs --name, --raftcluster and a --prefix that ends in /")
	}
	cluster := map[string]string{"name": o.Cluster}
	if namespace, name, ok := strings.Cut(o.Cluster, "/"); ok {
		cluster = map[string]string{"namespace": namespace, "name": name}
	}
	spec := configSetSpec{
		Cluster:    cluster,
		Namespace:  o.Namespace,
		Prefix:     o.Prefix,
		Data:       map[string]string{},
		BinaryData: map[string][]byte{},
	}
	return &configSetWriter{manifestOutput: manifestOutput{out: out, asJSON: o.JSON}, options: o, spec: spec}, nil
}

type configSetWriter struct {
	manifestOutput
	options     ConfigSetOptions
	spec        configSetSpec
	keys, bytes int
}

func (c *configSetWriter) Add(i Item) error {
	c.keys++
	c.bytes += len(i.Key) + len(i.Value)
	if c.bytes > configMapBytesMax || c.keys > configSetKeysMax {
		return fmt.Errorf("a ConfigSet holds at most %d keys and %d bytes; select fewer with --prefix",
			configSetKeysMax, configMapBytesMax)
	}
	c.spec.MediaTypes.record(i)
	if utf8.Valid(i.Value) {
		c.spec.Data[i.Key] = string(i.Value)
	} else {
		c.spec.BinaryData[i.Key] = i.Value
	}
	return nil
}

func (c *configSetWriter) Close() error {
	if c.keys == 0 {
		return fmt.Errorf("prefix %q has no keys, and a ConfigSet needs one; check the namespace and --prefix", c.spec.Prefix)
	}
	manifest := map[string]any{
		"apiVersion": "conclave.dev/v1",
		"kind":       "ConfigSet",
		"metadata":   metadata{Name: c.options.Name},
		"spec":       c.spec,
	}
	return c.write(manifest)
}
