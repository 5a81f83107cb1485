package exchange

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Consumer is a resource that reads keys: a ConfigChannel or a ConfigExport.
type Consumer struct {
	Kind, Name string
	// Namespace is the store namespace. It is empty if the manifest names no namespace.
	Namespace string
	// Layers are the folders that it merges, the base first, such as base/ and prod/. A resource that reads only
	// one prefix has none.
	Layers []string
	// Prefix is a ConfigChannel's spec.prefix, or an export's source.prefix.
	Prefix string
	// Channel is a ConfigChannel's spec.after, or an export's source.channel.
	Channel string
	// Files are an export's source.keys.
	Files []string
	// MayLackKeys is set if an export's source needn't match the current keys: it is a copy or a release.
	MayLackKeys bool
	// Optional has the layers and files of an export that may be absent.
	Optional []string
	// IsEnvironment is set if the operator creates the resource for a ConfigSet. Its layers may then be empty.
	IsEnvironment bool
	// Err is the first mistake in the manifest.
	Err error
}

// isConsumer reports whether the object is a ConfigChannel or ConfigExport of Conclave's API group.
func (o *kubeObject) isConsumer() bool {
	hasKind := o.Kind == "ConfigChannel" || o.Kind == "ConfigExport"
	return hasKind && strings.HasPrefix(o.APIVersion, "conclave.dev")
}

// readConsumer reads a ConfigChannel, which has spec.layers, or a ConfigExport, which has spec.source.
func readConsumer(o *kubeObject) Consumer {
	var spec struct {
		Namespace, Prefix, After string
		Layers                   []string
		CopyOf                   string `yaml:"copyOf"`
		Source                   struct {
			Namespace, Prefix, Channel, Release string
			Overlays, Keys, Optional            []string
		}
	}
	consumer := Consumer{Kind: o.Kind, Name: cmp.Or(o.Metadata.Name, o.Metadata.GenerateName), Err: o.checkResource()}
	if err := o.Spec.Decode(&spec); err != nil && consumer.Err == nil {
		consumer.Err = fmt.Errorf("spec: %w", redactYAMLError(err))
	}
	consumer.Namespace = cmp.Or(spec.Namespace, spec.Source.Namespace, o.Metadata.Namespace)
	consumer.Prefix = cmp.Or(spec.Prefix, spec.Source.Prefix)
	consumer.Channel = cmp.Or(spec.After, spec.Source.Channel)
	consumer.Files = spec.Source.Keys
	consumer.MayLackKeys = spec.CopyOf != "" || spec.Source.Release != "" || slices.Contains(spec.Source.Optional, "*")
	consumer.Optional = spec.Source.Optional
	layers := spec.Layers
	if len(spec.Source.Overlays) > 0 {
		layers = append([]string{spec.Source.Prefix}, spec.Source.Overlays...)
	}
	for _, layer := range layers { // A render reads "base" and "base/" alike.
		consumer.Layers = append(consumer.Layers, strings.TrimSuffix(layer, "/")+"/")
	}
	return consumer
}
