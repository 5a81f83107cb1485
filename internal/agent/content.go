package agent

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file validates the configuration that the store has rendered, and converts it for the program.
//
// With --prefix base/ --overlay prod/, the store merges two layers of keys. If prod/ is deleted by accident,
// base/ still renders, but with wrong values. So the agent compares each document with the last accepted one,
// and rejects such a loss.

// content is a document in the form in which the program gets it.
type content struct {
	// data is the document, or the output of --template.
	data []byte
	// variables holds data as NAME=value pairs, if the program gets it as its environment. Otherwise it is nil.
	variables []string
	// files holds data split into files, for --to-dir.
	files []client.TreeFile
	// checked has the results of syntaxWarnings, by the name of each file.
	checked map[string]checkedFile
}

// toContent validates a document and converts it to content.
func (a *Agent) toContent(received receivedDocument) (*content, error) {
	doc := received.Copy
	previous := a.lastLayers
	// Suppose that a channel's new release adds prod/app.yaml, and is later rolled back. The stable release then
	// lacks that file again, and the agent must follow it. So on a channel, only a release that is still being
	// rolled out (a candidate) is checked for losses.
	if a.options.Render.Channel != "" && !received.candidate {
		previous = layerSummary{} // An empty summary has nothing that could be lost.
	}
	if err := previous.checkNothingLost(doc); err != nil {
		return nil, err
	}
	c, err := a.convert(doc)
	if err != nil {
		return nil, err
	}
	// The files of --key may all still exist but have been emptied, which checkNothingLost doesn't detect.
	if usesKeyFlag(doc) && previous.hasVariables && !hasVariables(doc) {
		return nil, errors.New("the files of --key no longer have any field; restore them, or restart the agent without its copies to go on without variables")
	}
	if name := LoaderVariable(doc.Source.Format, doc.Document); name != "" {
		return nil, fmt.Errorf("the variable %s controls the C library and can make it load code; rename its key", name)
	}
	return c, nil
}

// convert runs the template on a document, or splits it into files or variables, as the flags require.
func (a *Agent) convert(doc *client.Copy) (*content, error) {
	var err error
	c := &content{data: doc.Document}
	switch format := doc.Source.Format; {
	case a.template != nil:
		c.data, err = executeTemplate(a.template, doc.Document)
	case format == client.FormatTree:
		c.files, err = client.DecodeTree(doc.Document)
	// Without --to or --to-dir, the document becomes the program's environment.
	case a.destination == nil:
		c.variables, err = parseVariables(doc.Document)
	// In the remaining cases, the variables go to a file unchanged, and are only validated. Both checks reject
	// reserved names, such as PATH and LD_PRELOAD.
	case format == client.FormatEnv:
		_, err = document.ParseEnv(doc.Document)
	case format == client.FormatDotenv, format == client.FormatEnvFile:
		err = checkReservedNames(format, doc.Document)
	}
	return c, err
}

// layerSummary describes the inputs of an accepted document, so that the agent can detect their loss in the
// next.
type layerSummary struct {
	// prefixes are the layers, the base first.
	prefixes []string
	// keyCounts counts the keys in each layer.
	keyCounts []int
	// mergedFiles lists the stored files that --key matched, such as base/app.yaml and prod/app.yaml for --key
	// app.yaml.
	mergedFiles []string
	// hasVariables is set if the document had any variables.
	hasVariables bool
}

func layersOf(doc *client.Copy) layerSummary {
	return layerSummary{
		prefixes:     prefixesOf(doc),
		keyCounts:    doc.Keys,
		mergedFiles:  doc.Sources,
		hasVariables: hasVariables(doc),
	}
}

// prefixesOf returns a document's layers: those that its channel chose, or else --prefix and each --overlay.
func prefixesOf(doc *client.Copy) []string {
	if len(doc.Layers) > 0 {
		return doc.Layers
	}
	return append([]string{doc.Source.Prefix}, doc.Source.Overlays...)
}

// hasVariables reports whether a document has a format of NAME=value lines, and isn't empty.
func hasVariables(doc *client.Copy) bool {
	return document.Format(doc.Source.Format).HasVariables() && len(bytes.TrimSpace(doc.Document)) > 0
}

// checkNothingLost returns an error if a document lacks a file or a layer that the previous one had.
func (previous layerSummary) checkNothingLost(doc *client.Copy) error {
	if usesKeyFlag(doc) {
		return previous.checkNoFileDeleted(doc)
	}
	return previous.checkNoLayerEmptied(doc)
}

// usesKeyFlag reports whether a document merges the files that --key names, instead of all keys under --prefix.
func usesKeyFlag(doc *client.Copy) bool { return len(doc.Source.Keys) > 0 }

// checkNoFileDeleted returns an error if a layer has lost a file. A layer that the channel has dropped isn't a loss.
func (previous layerSummary) checkNoFileDeleted(doc *client.Copy) error {
	prefixes := prefixesOf(doc)
	for _, name := range previous.mergedFiles {
		isMerged := slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		if isMerged && !slices.Contains(doc.Sources, name) {
			return fmt.Errorf("the source %q was deleted; restore it, or restart the agent without its copies to go on without it", name)
		}
	}
	return nil
}

// checkNoLayerEmptied returns an error if the base has no keys, or if an overlay has lost all its keys.
func (previous layerSummary) checkNoLayerEmptied(doc *client.Copy) error {
	keyCounts := doc.Keys
	prefixIsEmpty := len(keyCounts) > 0 && keyCounts[0] == 0
	// A saved copy may lack the counts, so test the text too.
	text := bytes.TrimSpace(doc.Document)
	textIsEmpty := len(text) == 0 || string(text) == "{}"
	prefixes := prefixesOf(doc)
	prefixRemedy := "correct --prefix"
	overlayRemedy := "remove its --overlay"
	if len(doc.Layers) > 0 {
		prefixRemedy = "remove the layer from the channel"
		overlayRemedy = prefixRemedy
	}
	if prefixIsEmpty || textIsEmpty {
		return fmt.Errorf("prefix %q is empty; write a key, or %s", prefixes[0], prefixRemedy)
	}
	for layer, prefix := range prefixes {
		before := layer
		if len(doc.Layers) > 0 {
			before = slices.Index(previous.prefixes, prefix) // A rollout may drop or reorder a channel's layers.
		}
		bothCounted := before >= 0 && before < len(previous.keyCounts) && layer < len(keyCounts)
		if bothCounted && previous.keyCounts[before] > 0 && keyCounts[layer] == 0 {
			return fmt.Errorf("overlay %q was emptied; restore a key, or %s", prefix, overlayRemedy)
		}
	}
	return nil
}
