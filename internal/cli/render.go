package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/agent"
	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// documentJSON is the JSON form of a document.
type documentJSON struct {
	Type   string  `json:"type"`
	ETag   string  `json:"etag"`
	Text   *string `json:"text,omitempty"`
	Base64 []byte  `json:"base64,omitempty"`
}

const renderHelp = `Print the keys under a prefix as one document, with the prefix removed from their names.
Choose --format by the program that reads the document:

  json, yaml   keys nested at their slashes
  env          POSIX shells
  dotenv       Node.js and Docker Compose
  env-file     docker run --env-file and kubectl --from-env-file; no quotes
  properties   Java; slashes become dots

With only --channel, the document merges the layers of that channel's stable release.
Otherwise each --overlay is merged over --prefix. Layers merge by JSON merge patch: later
ones win, objects merge, and a JSON or YAML null deletes.

With --key, the document is that file: as stored if one layer has it, and otherwise merged
field by field. JSON, YAML, TOML, properties and dotenv files merge, and convert to each
other and to variables. --format tree prints a tar archive with one file per key.

The command fails if --prefix or an --overlay has no keys, or if no layer has a --key.
Mark an overlay or file that may be absent with --optional. If the format can't represent
a value, the command fails and names the key. --output json or yaml wraps the document in
an object with its media type and ETag.`

type renderOptions struct {
	client.RenderOptions
	namespace string
	schema    string
	explain   bool
	// collect copies the repeatable flags into RenderOptions. Call it after the flags are parsed.
	collect func()
}

func renderCommand(env *command.Env) *cobra.Command {
	var opts renderOptions
	cmd := &cobra.Command{
		Use:   "render NAMESPACE",
		Short: "Print the keys under a prefix as one document",
		Long:  renderHelp,
		Example: `  conclave render pay --prefix api/ --format yaml > api.new && mv api.new api.yaml
  conclave render pay --prefix api/ --format dotenv > .env && node --env-file=.env app.js
  conclave render shop --channel prod --key application.yaml
  conclave render shop --prefix base/ --overlay prod/ --key application.yaml --format env
  conclave render pay --prefix base/ --overlay prod/ --overlay prod-eu/ --explain
  vars=$(conclave render pay --prefix api/ --format env) || exit; set -a; eval "$vars"; set +a`,
		RunE: command.RunE(env, runRender, &opts, &opts.namespace),
	}
	flags := cmd.Flags()
	flags.StringVar((*string)(&opts.Format), "format", string(client.FormatJSON),
		"json, yaml, env, dotenv, env-file, properties, toml or tree; with --key, the first file's format unless given")
	flags.StringVar(&opts.schema, "schema", "", "print nothing and fail unless the document satisfies the JSON Schema in this `file`")
	flags.BoolVar(&opts.explain, "explain", false,
		"print the key that sets each field instead, with that key's revision and last writer")
	opts.collect = documentFlags(env, cmd, &opts.RenderOptions, "tree")
	command.RevisionFlag(env, cmd, &opts.ReadOptions)
	flags.StringVar(&opts.Channel, "channel", "", "merge the layers of this channel's stable release, instead of the live keys")
	cmd.MarkFlagsMutuallyExclusive("channel", "release")
	cmd.MarkFlagsMutuallyExclusive("channel", "revision")
	cmd.MarkFlagsMutuallyExclusive("channel", "at")
	command.ReadFlags(cmd, &opts.ReadOptions)
	staleIfErrorFlag(cmd, &opts.ReadOptions)
	return command.WithHints(cmd, command.Hints{
		client.CodeMemoryFull: "Render fewer keys with --prefix, or raise the members' memory limit.",
	})
}

func runRender(ctx context.Context, env *command.Env, opts *renderOptions) error {
	opts.collect()
	if err := opts.resolveFlags(env); err != nil {
		return err
	}
	if err := prepareStaleRead(env, &opts.ReadOptions); err != nil {
		return err
	}
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	if opts.schema != "" {
		if err := checkRender(ctx, env, c, opts); err != nil {
			return err
		}
	}
	if opts.explain {
		return explainDocument(ctx, env, c, opts.namespace, opts.RenderOptions)
	}
	return printDocument(ctx, env, c, opts.namespace, opts.RenderOptions)
}

// resolveFlags settles the format, and refuses or warns of the flags that don't fit it.
func (opts *renderOptions) resolveFlags(env *command.Env) error {
	hasKeyFlag := len(opts.Keys.Names()) > 0
	if hasKeyFlag && !env.Changed("format") {
		// An empty format selects the format of the first file.
		opts.Format = ""
	}
	for name, value := range map[string]string{
		"profile":   opts.Profile,
		"separator": opts.Separator,
		"schema":    opts.schema,
		"channel":   opts.Channel,
	} {
		if value == "" && env.Changed(name) {
			return fmt.Errorf("--%s is empty; give it a value or omit it", name)
		}
	}
	rendersFiles := hasKeyFlag || opts.Format == client.FormatTree
	needsFiles := opts.Profile != "" || opts.Separator != "" || opts.Format == client.FormatTOML
	if needsFiles && !rendersFiles {
		return errors.New("--profile, --separator and --format toml apply only to files; name the file with --key")
	}
	formatsWithoutVariables := []client.Format{
		client.FormatJSON, client.FormatYAML, client.FormatProperties, client.FormatTOML, client.FormatTree,
	}
	if slices.Contains(formatsWithoutVariables, opts.Format) {
		env.WarnIgnored("it applies only to --format env, dotenv and env-file", "names")
		opts.Names = ""
	}
	isJSONByDefault := !env.Changed("format") && !hasKeyFlag
	if env.Output == command.OutputYAML && isJSONByDefault && !opts.explain {
		env.Warnf("--output yaml wraps a JSON document in YAML; for a YAML document, use --format yaml instead")
	}
	return nil
}

func printDocument(
	ctx context.Context, env *command.Env, c *client.Client, namespace string, o client.RenderOptions,
) error {
	document, err := c.Render(ctx, namespace, o)
	if err := checkPrefixes(ctx, env, c, namespace, o, document, err); err != nil {
		return err
	}
	warnIfStale(env, o.ReadOptions)
	// Warn about a variable such as LD_PRELOAD, unless the node has done so. It doesn't inspect a file
	// that it returns as stored.
	name := agent.LoaderVariable(o.Format, document.Bytes)
	if name != "" && !strings.Contains(strings.Join(document.Warnings, ""), name) {
		env.Warnf("the variable %s controls the C library and can make it load code; conclave agent refuses it, so rename its key", name)
	}
	output := documentJSON{Type: document.Type, ETag: document.ETag}
	if utf8.Valid(document.Bytes) {
		text := string(document.Bytes)
		output.Text = &text
	} else {
		output.Base64 = document.Bytes
	}
	return env.Show(output, func() error {
		_, err := env.Stdout.Write(document.Bytes)
		return err
	})
}

// explainDocument prints the key that each field of the document comes from. The revision and the writer are those
// of the key's last write, which may have changed another field.
func explainDocument(
	ctx context.Context, env *command.Env, c *client.Client, namespace string, o client.RenderOptions,
) error {
	fields, err := c.Explain(ctx, namespace, o)
	if err := checkPrefixes(ctx, env, c, namespace, o, nil, err); err != nil {
		return err
	}
	warnIfStale(env, o.ReadOptions)
	return env.Show(map[string]any{"fields": fields}, func() error {
		table := command.NewTable(env.Stdout)
		_, _ = fmt.Fprintln(table, "FIELD\tKEY\tREVISION\tKEY LAST WRITTEN BY") // Flush reports the error.
		for _, f := range fields {
			if strings.ContainsFunc(f.Field, func(r rune) bool { return !strconv.IsPrint(r) }) {
				f.Field = strconv.Quote(f.Field)
			}
			if f.Deleted {
				f.Field += " (deleted)"
			}
			_, _ = fmt.Fprintf(table, "%s\t%s\t%d\t%s\n", f.Field, f.Key, f.Revision, cmp.Or(f.By, "-"))
		}
		return table.Flush()
	})
}

// checkPrefixes returns the error for a --prefix or --overlay that matches a neighbour, or else renderErr. Such a
// mistake may be the cause of a conflict. d is the render's document, or nil.
func checkPrefixes(
	ctx context.Context, env *command.Env, c *client.Client, namespace string, o client.RenderOptions,
	d *client.Document, renderErr error,
) error {
	channelChoosesLayers := o.Channel != "" && o.Prefix == ""
	if channelChoosesLayers || (renderErr != nil && !errors.Is(renderErr, client.CodeRenderConflict)) {
		return renderErr
	}
	if d != nil {
		o = o.Pin(d)
	}
	return cmp.Or(env.CheckRenderPrefixes(ctx, c, namespace, o), renderErr)
}
