package agent

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// This file validates a document (the configuration that the store has rendered), and converts it for the
// program.
//
// The store merges a document from layers: the keys under --prefix, such as base/, and then those under each
// --overlay, such as prod/. With --key app.yaml, it merges only base/app.yaml and prod/app.yaml. Those of them
// that exist are the document's sources. If a layer or source is deleted by accident, the rest still renders,
// but with wrong values. So the agent compares each document with the last accepted one, and rejects such a
// loss.
//
// A document arrives as a client.Copy, which has several fields with similar names:
//
//   - Source holds the request's options, and Source.Keys the values of --key.
//   - Keys holds the number of keys in each layer, starting with --prefix. Older nodes leave it empty.
//   - Sources lists the document's sources.

// The kernel refuses to start a program whose environment is too large. In a restart, that would show only after
// the old program has stopped. So the agent rejects a document above these limits beforehand.
const (
	// variableBytesMax is Linux's limit for one NAME=value, without the terminating zero byte.
	variableBytesMax    = 128<<10 - 1
	environmentBytesMax = 512 << 10
	// variableOverhead is what each variable takes besides its text: an 8-byte pointer and a zero byte.
	variableOverhead = 9
)

// content is a document in the form in which the program gets it.
type content struct {
	// data is the document, or the output of --template.
	data []byte
	// variables holds data as NAME=value pairs, if the program gets it as its environment. Otherwise it is nil.
	variables []string
	// files holds data split into files, for --to-dir.
	files []client.TreeFile
}

// prepare validates a document and converts it to content.
func (a *Agent) prepare(v version) (*content, error) {
	doc, previous := v.Copy, a.lastLayers
	// A channel serves a stable release, and tries out a new one as a candidate. If a release adds a source and
	// is then rolled back, the stable release lacks that source again. The agent must follow the rollback, so on
	// a channel it compares only candidates.
	if a.options.Render.Channel != "" && !v.candidate {
		previous = layerSummary{} // An empty summary has nothing that could be lost.
	}
	err := previous.checkNothingLost(doc)
	if err != nil {
		return nil, err
	}
	a.warnOfUnusedNames(doc)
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
	// With --key, the sources may all still exist but have been emptied, which checkNothingLost doesn't detect.
	if err == nil && previous.hasVariables && len(doc.Source.Keys) > 0 && !hasVariables(doc) {
		err = errors.New("the files of --key no longer have any field; restore them, or restart the agent without its copies to go on without variables")
	}
	if name := LoaderVariable(doc.Source.Format, doc.Document); err == nil && name != "" {
		err = fmt.Errorf("the variable %s controls the C library and can make it load code; rename its key", name)
	}
	return c, err
}

// layerSummary describes the inputs of an accepted document, so that the agent can detect their loss in the
// next.
type layerSummary struct {
	// keyCounts counts the keys in each layer.
	keyCounts []int
	// sources lists the document's sources. It is empty without --key.
	sources []string
	// hasVariables is set if the document had any variables.
	hasVariables bool
}

func layersOf(doc *client.Copy) layerSummary {
	return layerSummary{doc.Keys, doc.Sources, hasVariables(doc)}
}

// hasVariables reports whether a document has a format of NAME=value lines, and isn't empty.
func hasVariables(doc *client.Copy) bool {
	return document.Format(doc.Source.Format).HasVariables() && len(bytes.TrimSpace(doc.Document)) > 0
}

// warnOfUnusedNames warns of a --prefix, --overlay or --key that matches no stored key, and so may be
// misspelled. That isn't an error, because an overlay such as prod/ may have nothing to override yet. Newer
// nodes send the same warning, which Warn logs only once.
func (a *Agent) warnOfUnusedNames(doc *client.Copy) {
	coverage := document.Coverage{
		Prefix:   doc.Source.Prefix,
		Overlays: doc.Source.Overlays,
		Files:    doc.Source.Keys,
		Counts:   doc.Keys,
		Sources:  doc.Sources,
	}
	for _, warning := range coverage.Warnings() {
		a.Warn(warning)
	}
}

// checkNothingLost compares a document with the previous one. With --key, it returns an error if a previous
// source is gone. Without --key, it returns an error if --prefix has no keys, or if an overlay has lost all its
// keys.
func (previous layerSummary) checkNothingLost(doc *client.Copy) error {
	if len(doc.Source.Keys) > 0 {
		for _, source := range previous.sources {
			if !slices.Contains(doc.Sources, source) {
				return fmt.Errorf("the source %q was deleted; restore it, or restart the agent without its copies to go on without it", source)
			}
		}
		return nil
	}
	text := bytes.TrimSpace(doc.Document) // Older nodes send no key counts, so test the text too.
	if len(text) == 0 || string(text) == "{}" || (len(doc.Keys) > 0 && doc.Keys[0] == 0) {
		return fmt.Errorf("prefix %q is empty; write a key, or correct --prefix", doc.Source.Prefix)
	}
	for i, overlay := range doc.Source.Overlays {
		// Layer 0 is --prefix, so overlay i is layer i+1. Either document may lack the counts.
		if layer := i + 1; layer < min(len(previous.keyCounts), len(doc.Keys)) &&
			previous.keyCounts[layer] > 0 && doc.Keys[layer] == 0 {
			return fmt.Errorf("overlay %q was emptied; restore a key, or remove its --overlay", overlay)
		}
	}
	return nil
}

// parseVariables converts a document in the format env to NAME=value pairs, and checks their size limits.
func parseVariables(env []byte) ([]string, error) {
	variables, err := document.ParseEnv(env)
	if err != nil {
		return nil, err
	}
	pairs, total := make([]string, len(variables)), 0
	for i, v := range variables {
		pairs[i] = v.Name + "=" + v.Value
		if len(pairs[i]) > variableBytesMax {
			return nil, fmt.Errorf("variable %s has %d bytes, over the limit of %d; use --to FILE",
				v.Name, len(pairs[i]), variableBytesMax)
		}
		total += len(pairs[i]) + variableOverhead
	}
	if total > environmentBytesMax {
		return nil, fmt.Errorf("the variables need %d bytes, over the limit of %d; use --to FILE", total, environmentBytesMax)
	}
	return pairs, nil
}

// checkReservedNames returns an error if a document sets a reserved variable, such as PATH. Nodes refuse those
// names only in the format env, so the agent has to check dotenv and env-file itself.
func checkReservedNames(format client.Format, text []byte) error {
	for name := range variableNames(format, text) {
		if document.IsReserved(name) {
			return fmt.Errorf("the variable %s is reserved; rename its key", name)
		}
	}
	return nil
}

// LoaderVariable returns GLIBC_TUNABLES or GCONV_PATH if a rendered document sets that variable, and otherwise
// "". Both can make the C library load code. Nodes don't treat them as reserved, so they need this separate
// check.
func LoaderVariable(format client.Format, text []byte) string {
	for name := range variableNames(format, text) {
		if name == "GLIBC_TUNABLES" || name == "GCONV_PATH" {
			return name
		}
	}
	return ""
}

// variableNames yields the NAME of each NAME=value in a document. It yields nothing for other formats, such as
// JSON.
func variableNames(format client.Format, rendered []byte) iter.Seq[string] {
	return func(yield func(string) bool) {
		if !document.Format(format).HasVariables() {
			return
		}
		for text := string(rendered); text != ""; {
			name, rest, _ := strings.Cut(text, "=")
			if !yield(name) {
				return
			}
			// A quoted value may span lines, which must not be mistaken for variables. So skip to its closing
			// quote. It may have several quoted parts: env writes it's as 'it'\''s'. env-file has no quoting.
			for format != client.FormatEnvFile && rest != "" && (rest[0] == '\'' || rest[0] == '"') {
				_, rest, _ = strings.Cut(rest[1:], rest[:1])
				rest = strings.TrimPrefix(rest, `\'`)
			}
			_, text, _ = strings.Cut(rest, "\n")
		}
	}
}
