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

// A document is merged from layers: the keys under --prefix (the base), and then those under each --overlay.
// With --key, only the files of that name are merged, and the stored keys that supply them are the sources.

// These limits keep a restart from failing in execve, after the old program has stopped.
const (
	variableBytesMax    = 128<<10 - 1
	environmentBytesMax = 512 << 10
	// variableOverhead is a variable's pointer and terminator.
	variableOverhead = 9
)

// content is a document in the form in which the program gets it.
type content struct {
	data []byte
	// variables are NAME=value pairs. They are nil if data goes to a file.
	variables []string
	// files are the content of data for --to-dir.
	files []client.TreeFile
}

// prepare validates a document and converts it to content.
func (a *Agent) prepare(v version) (*content, error) {
	d, previous := v.Copy, a.lastLayers
	if a.options.Render.Channel != "" && !v.candidate {
		previous = layerSummary{} // Skip the comparison: a withdrawal or undo must be able to remove a source that was added.
	}
	err := previous.check(d)
	if err != nil {
		return nil, err
	}
	a.warnOfUnusedNames(d)
	c := &content{data: d.Document}
	switch format := d.Source.Format; {
	case a.template != nil:
		c.data, err = executeTemplate(a.template, d.Document)
	case format == client.FormatTree:
		c.files, err = client.DecodeTree(d.Document)
	case a.destination == nil:
		c.variables, err = parseVariables(d.Document)
	case format == client.FormatEnv:
		_, err = document.ParseEnv(d.Document)
	case format == client.FormatDotenv, format == client.FormatEnvFile:
		err = checkNames(format, d.Document)
	}
	if err == nil && previous.hasVariables && len(d.Source.Keys) > 0 && !hasVariables(d) {
		err = errors.New("the files of --key no longer have any field; restore them, or restart the agent without its copies to go on without variables")
	}
	if name := LoaderVariable(d.Source.Format, d.Document); err == nil && name != "" {
		err = fmt.Errorf("the variable %s controls the C library and can make it load code; rename its key", name)
	}
	return c, err
}

// layerSummary describes the inputs of an accepted document, so that the agent can detect their loss in the
// next.
type layerSummary struct {
	// keyCounts counts the keys in each layer.
	keyCounts []int
	// sources has the keys that --key found.
	sources []string
	// hasVariables is set if the document had any variables.
	hasVariables bool
}

func layersOf(d *client.Copy) layerSummary { return layerSummary{d.Keys, d.Sources, hasVariables(d)} }

func hasVariables(d *client.Copy) bool {
	return document.Format(d.Source.Format).HasVariables() && len(bytes.TrimSpace(d.Document)) > 0
}

// warnOfUnusedNames warns of a --prefix, --overlay or --key that adds nothing, and may be misspelled. Newer
// nodes send the same warning. It isn't an error, because an environment may have no differences yet.
func (a *Agent) warnOfUnusedNames(d *client.Copy) {
	coverage := document.Coverage{
		Prefix:   d.Source.Prefix,
		Overlays: d.Source.Overlays,
		Files:    d.Source.Keys,
		Counts:   d.Keys,
		Sources:  d.Sources,
	}
	for _, warning := range coverage.Warnings() {
		a.Warn(warning)
	}
}

// check rejects a document that has lost a source, its base or an overlay.
func (previous layerSummary) check(d *client.Copy) error {
	if len(d.Source.Keys) > 0 {
		for _, source := range previous.sources {
			if !slices.Contains(d.Sources, source) {
				return fmt.Errorf("the source %q was deleted; restore it, or restart the agent without its copies to go on without it", source)
			}
		}
		return nil
	}
	text := bytes.TrimSpace(d.Document) // Older nodes don't count keys.
	if len(text) == 0 || string(text) == "{}" || (len(d.Keys) > 0 && d.Keys[0] == 0) {
		return fmt.Errorf("prefix %q is empty; write a key, or correct --prefix", d.Source.Prefix)
	}
	for i, overlay := range d.Source.Overlays {
		if layer := i + 1; layer < min(len(previous.keyCounts), len(d.Keys)) &&
			previous.keyCounts[layer] > 0 && d.Keys[layer] == 0 {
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

// checkNames rejects reserved variables in dotenv and env-file, where nodes allow them.
func checkNames(format client.Format, text []byte) error {
	for name := range variableNames(format, text) {
		if document.IsReserved(name) {
			return fmt.Errorf("the variable %s is reserved; rename its key", name)
		}
	}
	return nil
}

// LoaderVariable returns GLIBC_TUNABLES or GCONV_PATH if a rendered document sets it,
// and otherwise "". Nodes render both names in every format, but the agent refuses them.
func LoaderVariable(format client.Format, text []byte) string {
	for name := range variableNames(format, text) {
		if name == "GLIBC_TUNABLES" || name == "GCONV_PATH" {
			return name
		}
	}
	return ""
}

// variableNames yields the names in a rendered document, if its format has variables.
// A quoted value may span lines. Only env escapes its own quote.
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
			// Skip a quoted value, which may have several parts: env writes it's as 'it'\''s'.
			for format != client.FormatEnvFile && rest != "" && (rest[0] == '\'' || rest[0] == '"') {
				_, rest, _ = strings.Cut(rest[1:], rest[:1])
				rest = strings.TrimPrefix(rest, `\'`)
			}
			_, text, _ = strings.Cut(rest, "\n")
		}
	}
}
