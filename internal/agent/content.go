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

// This file validates the configuration that the store has rendered, and converts it for the program.
//
// With --prefix base/ --overlay prod/, the store merges two layers of keys. If prod/ is deleted by accident,
// base/ still renders, but with wrong values. So the agent compares each document with the last accepted one,
// and rejects such a loss.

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

// toContent validates a document and converts it to content.
func (a *Agent) toContent(v receivedDocument) (*content, error) {
	doc, previous := v.Copy, a.lastLayers
	// Suppose that a channel's new release adds prod/app.yaml, and is later rolled back. The stable release then
	// lacks that file again, and the agent must follow it. So on a channel, only a release that is still being
	// rolled out (a candidate) is checked for losses.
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
	// The files of --key may all still exist but have been emptied, which checkNothingLost doesn't detect.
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
	// keyCounts counts the keys under --prefix, and then under each --overlay. Older nodes send no counts.
	keyCounts []int
	// mergedFiles lists the stored files that --key matched, such as base/app.yaml and prod/app.yaml for --key
	// app.yaml.
	mergedFiles []string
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

// checkNothingLost compares a document with the previous one. With --key, it returns an error if one of the
// merged files is gone. Without --key, it returns an error if --prefix has no keys, or if an overlay has lost
// all its keys.
func (previous layerSummary) checkNothingLost(doc *client.Copy) error {
	// doc.Source.Keys holds the values of --key, and doc.Sources the stored files that they matched.
	if len(doc.Source.Keys) > 0 {
		for _, source := range previous.mergedFiles {
			if !slices.Contains(doc.Sources, source) {
				return fmt.Errorf("the source %q was deleted; restore it, or restart the agent without its copies to go on without it", source)
			}
		}
		return nil
	}
	// doc.Keys counts each layer's keys. Older nodes omit it, so test the text too.
	text := bytes.TrimSpace(doc.Document)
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
