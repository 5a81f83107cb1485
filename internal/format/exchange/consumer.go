package exchange

import (
	"cmp"
	"fmt"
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
		Namespace string
		Layers    []string
		Source    struct {
			Namespace, Prefix string
			Overlays          []string
		}
	}
	consumer := Consumer{Kind: o.Kind, Name: cmp.Or(o.Metadata.Name, o.Metadata.GenerateName), Err: o.checkResource()}
	if err := o.Spec.Decode(&spec); err != nil && consumer.Err == nil {
		consumer.Err = fmt.Errorf("spec: %w", redactYAMLError(err))
	}
	consumer.Namespace = cmp.Or(spec.Namespace, spec.Source.Namespace, o.Metadata.Namespace)
	layers := spec.Layers
	if len(spec.Source.Overlays) > 0 {
		layers = append([]string{spec.Source.Prefix}, spec.Source.Overlays...)
	}
	for _, layer := range layers { // A render reads "base" and "base/" alike.
		consumer.Layers = append(consumer.Layers, strings.TrimSuffix(layer, "/")+"/")
	}
	return consumer
}
