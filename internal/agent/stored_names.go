package agent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/client"
)

// The format env is for shells, so it turns the name cluster.name of a dotenv file into cluster_name. A program that
// the agent starts can take any name, and gets both. So the agent also reads the names of its dotenv files. It appends
// those that differ to the document, each after a namesSeparator, so that its copies have them too.

// namesSeparator is a byte that the format env never contains.
const namesSeparator = "\x00"

// dotenvKeys returns the dotenv files among the --key flags, if they become a program's variables.
func (o *Options) dotenvKeys() []string {
	if o.destination() != "" {
		return nil
	}
	isOther := func(name string) bool { return formatByName(name) != client.FormatDotenv }
	return slices.DeleteFunc(o.Render.Keys.Names(), isOther)
}

// withStoredNames appends the stored names that a document in the format env spells differently.
func (q request) withStoredNames(
	ctx context.Context, c *client.Client, env *client.Document,
) (*client.Document, error) {
	o := q.render.Pin(env)
	o.Keys, o.Format = client.Keys(q.dotenvKeys...), client.FormatJSON
	o.Names, o.Separator, o.Reader, o.Standing = "", "", "", nil
	files, err := c.Render(ctx, q.namespace, o)
	if errors.Is(err, client.ErrNotFound) { // Only the other keys exist.
		return env, nil
	}
	if err != nil {
		return nil, err
	}
	var variables map[string]json.RawMessage
	if err := json.Unmarshal(files.Bytes, &variables); err != nil {
		return nil, fmt.Errorf("read the names in %s: %w", strings.Join(q.dotenvKeys, ", "), err)
	}
	for _, name := range slices.Sorted(maps.Keys(variables)) {
		if name != "" && document.EnvName(name) != name {
			env.Bytes = append(env.Bytes, namesSeparator+name...)
		}
	}
	return env, nil
}

// parseWithStoredNames returns the variables of a document, and repeats them under the names that withStoredNames has
// appended.
func parseWithStoredNames(text []byte) ([]document.Variable, error) {
	parts := strings.Split(string(text), namesSeparator)
	variables, err := document.ParseEnv([]byte(parts[0]))
	values := map[string]string{}
	for _, v := range variables {
		values[v.Name] = v.Value
	}
	for _, name := range parts[1:] {
		if name == "" {
			continue
		}
		if value, isSet := values[document.EnvName(name)]; isSet {
			variables = append(variables, document.Variable{Name: name, Value: value})
		}
	}
	return variables, err
}
