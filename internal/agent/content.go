package agent

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// These limits keep a restart from failing in execve, after the old program has stopped.
const (
	variableBytesMax    = 128<<10 - 1
	environmentBytesMax = 512 << 10
	// variableOverhead is a variable's pointer and terminator.
	variableOverhead = 9
)

// content is what the program gets from a document.
type content struct {
	data []byte
	// variables are NAME=value pairs. They are nil if data goes to a file.
	variables []string
}

func (a *Agent) prepare(d *client.Copy) (*content, error) {
	err := checkLayers(d, a.keys)
	if err != nil {
		return nil, err
	}
	c := &content{data: d.Document}
	switch format := d.Source.Format; {
	case a.template != nil:
		c.data, err = execute(a.template, d.Document)
	case a.target == nil:
		c.variables, err = parseVariables(d.Document)
	case format == client.FormatEnv:
		_, err = document.ParseEnv(d.Document)
	case format == client.FormatDotenv, format == client.FormatEnvFile:
		err = checkNames(string(d.Document), format == client.FormatDotenv)
	}
	return c, err
}

// checkLayers rejects an empty base, and an overlay that had keys before and has none now.
func checkLayers(d *client.Copy, before []int) error {
	text := bytes.TrimSpace(d.Document) // Older nodes don't count keys.
	if len(text) == 0 || string(text) == "{}" || len(d.Keys) > 0 && d.Keys[0] == 0 {
		return fmt.Errorf("prefix %q is empty; write a key, or correct --prefix", d.Source.Prefix)
	}
	for i, overlay := range d.Source.Overlays {
		if layer := i + 1; layer < min(len(before), len(d.Keys)) && before[layer] > 0 && d.Keys[layer] == 0 {
			return fmt.Errorf("overlay %q was emptied; restore a key, or remove its --overlay", overlay)
		}
	}
	return nil
}

func parseVariables(env []byte) ([]string, error) {
	variables, err := document.ParseEnv(env)
	if err != nil {
		return nil, err
	}
	pairs, total := make([]string, len(variables)), 0
	for i, v := range variables {
		if pairs[i] = v.Name + "=" + v.Value; len(pairs[i]) > variableBytesMax {
			return nil, fmt.Errorf("variable %s has %d bytes, over the limit of %d; use --to FILE", v.Name, len(pairs[i]), variableBytesMax)
		}
		total += len(pairs[i]) + variableOverhead
	}
	if total > environmentBytesMax {
		return nil, fmt.Errorf("the variables need %d bytes, over the limit of %d; use --to FILE", total, environmentBytesMax)
	}
	return pairs, nil
}

// checkNames rejects reserved variables in dotenv and env-file, where nodes allow them.
// A quoted dotenv value may span lines, and never contains its own quote.
func checkNames(text string, quoted bool) error {
	for text != "" {
		name, rest, _ := strings.Cut(text, "=")
		if document.IsReserved(name) {
			return fmt.Errorf("the variable %s is reserved; rename its key", name)
		}
		if quoted && rest != "" && (rest[0] == '\'' || rest[0] == '"') {
			_, rest, _ = strings.Cut(rest[1:], rest[:1])
		}
		_, text, _ = strings.Cut(rest, "\n")
	}
	return nil
}
