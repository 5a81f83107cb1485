package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/document/schemalint"
	"github.com/conclave-dev/conclave/internal/document/textfile"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/pkg/client"
)

func schemaCommand(env *command.Env) *cobra.Command {
	cmd := command.Group(&cobra.Command{
		Use:   "schema",
		Short: "Manage the JSON Schemas that validate values",
		Long: `Manage JSON Schemas. A schema is attached to a prefix and validates every write under it.
The prefix '' covers the whole namespace. The default draft is 2020-12.`,
		Example: `  conclave schema set pay app/ app.schema.json
  conclave schema list pay`,
	}, schemaPutCommand(env), schemaGetCommand(env), schemaListCommand(env), schemaDeleteCommand(env))
	return command.WithHints(cmd, command.Hints{command.ReadCommand: "schema list NAMESPACE"})
}

type schemaPutOptions struct {
	client.SchemaOptions
	namespace, prefix, file string
	ifMatch                 command.IfMatch
}

func schemaPutCommand(env *command.Env) *cobra.Command {
	var opts schemaPutOptions
	cmd := &cobra.Command{
		Use:     "set NAMESPACE PREFIX FILE|-",
		Aliases: []string{"put"},
		Short:   "Attach a schema to a prefix",
		Long: `Attach a schema from a file or standard input (-) to a prefix and print the new revision.
It replaces the prefix's current schema. All existing values under the prefix must
satisfy it. The file is JSON or YAML, and is stored as JSON. An unknown keyword checks
nothing, and gets a warning unless its name starts with x-.`,
		Example: `  conclave schema set pay app/ app.schema.json
  echo '{"type":"object"}' | conclave schema set pay app/ - --if-absent`,
		ValidArgsFunction: func(cmd *cobra.Command, args []string, toComplete string) (
			[]cobra.Completion, cobra.ShellCompDirective,
		) {
			if len(args) == 1 {
				return env.CompletePrefix(cmd, args, toComplete)
			}
			return env.CompleteKeyAndFile(cmd, args, toComplete)
		},
		RunE: command.RunE(env, runSchemaPut, &opts, &opts.namespace, &opts.prefix, &opts.file),
	}
	command.IfMatchFlag(cmd, &opts.ifMatch)
	cmd.Flags().BoolVar(&opts.IfAbsent, "if-absent", false, "attach it only if the prefix has no schema")
	command.IdempotencyFlag(cmd, &opts.IdempotencyKey)
	cmd.MarkFlagsMutuallyExclusive("if-match", "if-absent")
	return cmd
}

func runSchemaPut(ctx context.Context, env *command.Env, opts *schemaPutOptions) error {
	in, err := env.ReadInput(opts.file, "an input file", exchange.MaxValueBytes)
	if err != nil {
		return err
	}
	opts.IfRevision, opts.IfExists = opts.ifMatch.Revision, opts.ifMatch.Exists
	return env.Write(ctx, env.WithKey(&opts.IdempotencyKey, func(w command.Conn) (uint64, error) {
		document, err := schemaToStore(in)
		if err != nil {
			return 0, err
		}
		err = env.CheckPrefix(w.Ctx, w.Client, opts.namespace, opts.prefix, client.ReadOptions{})
		// A key's name is the only way to give it a schema of its own, so a neighbour can't forbid that.
		if overlap, ok := errors.AsType[*command.NeighbourError](err); ok && !overlap.NamesFolder {
			env.Warnf("the schema also applies to %q, and every other key that starts with %q", overlap.Neighbour, opts.prefix)
		} else if err != nil {
			return 0, err
		}
		return w.AttachSchema(w.Ctx, opts.namespace, opts.prefix, document, opts.SchemaOptions)
	}))
}

// schemaToStore returns a schema file as JSON. JSON keeps its layout, also if it needs another encoding.
func schemaToStore(in command.Input) ([]byte, error) {
	if json.Valid(in.Data) {
		return in.Data, nil
	}
	decoded, err := textfile.DecodeJSON(in.Name, in.Data)
	if err == nil {
		return decoded, nil
	}
	converted, err := exchange.SchemaAsJSON(in.Name, in.Data)
	if err != nil {
		return nil, err
	}
	// A failed download, such as "404: Not Found", is valid YAML. It must not replace a schema.
	if schemalint.HasOnlyUnknownKeywords(converted) {
		return nil, fmt.Errorf(`%s has no keyword of a schema at its top level, such as "type"; check what produced it`,
			in.Name)
	}
	return converted, nil
}

type schemaGetOptions struct {
	client.ReadOptions
	namespace, prefix string
}

func schemaGetCommand(env *command.Env) *cobra.Command {
	var opts schemaGetOptions
	cmd := &cobra.Command{
		Use:               "get NAMESPACE PREFIX",
		Short:             "Print the schema of a prefix",
		Long:              `Print the schema attached to exactly this prefix. --output json or yaml adds its revision.`,
		Example:           "  conclave schema get pay app/",
		ValidArgsFunction: command.CompleteSchema(env),
		RunE:              command.RunE(env, runSchemaGet, &opts, &opts.namespace, &opts.prefix),
	}
	command.ReadFlags(cmd, &opts.ReadOptions)
	return cmd
}

func runSchemaGet(ctx context.Context, env *command.Env, opts *schemaGetOptions) error {
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	schema, err := c.Schema(ctx, opts.namespace, opts.prefix, opts.ReadOptions)
	if err != nil {
		return err
	}
	return env.Show(schemaJSON{schema.Prefix, schema.Revision, string(schema.Document)}, func() error {
		_, err := env.Stdout.Write(schema.Document)
		return err
	})
}

// schemaJSON is the JSON form of a schema. Text keeps the stored bytes.
type schemaJSON struct {
	Prefix   string `json:"prefix"`
	Revision uint64 `json:"revision"`
	Text     string `json:"text"`
}

type schemaListOptions struct {
	client.ReadOptions
	namespace string
}

func schemaListCommand(env *command.Env) *cobra.Command {
	var opts schemaListOptions
	cmd := &cobra.Command{
		Use:   "list NAMESPACE",
		Short: "List the schemas of a namespace",
		Long: `List the prefixes that have a schema. Times come from the leader's clock. --output json
prints one line per schema, and yaml one document.`,
		Example: "  conclave schema list pay",
		RunE:    command.RunE(env, runSchemaList, &opts, &opts.namespace),
	}
	command.ReadFlags(cmd, &opts.ReadOptions)
	return cmd
}

func runSchemaList(ctx context.Context, env *command.Env, opts *schemaListOptions) error {
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	schemas, err := c.Schemas(ctx, opts.namespace, opts.ReadOptions)
	if err != nil {
		return err
	}
	return command.ShowTable(env, "PREFIX\tREVISION\tTIME\tBYTES", schemas, func(s client.Schema) string {
		return fmt.Sprintf("%s\t%d\t%s\t%d", cmp.Or(s.Prefix, "''"), s.Revision, command.FormatTime(s.Time), s.Bytes)
	})
}

type schemaDeleteOptions struct {
	client.SchemaOptions
	namespace, prefix string
	ifMatch           command.IfMatch
}

func schemaDeleteCommand(env *command.Env) *cobra.Command {
	var opts schemaDeleteOptions
	cmd := &cobra.Command{
		Use:               "delete NAMESPACE PREFIX",
		Short:             "Remove the schema of a prefix",
		Long:              `Remove the schema of a prefix and print the new revision. Values don't change.`,
		Example:           "  conclave schema delete pay app/ --if-match 42",
		ValidArgsFunction: command.CompleteSchema(env),
		RunE:              command.RunE(env, runSchemaDelete, &opts, &opts.namespace, &opts.prefix),
	}
	command.IfMatchFlag(cmd, &opts.ifMatch)
	command.IdempotencyFlag(cmd, &opts.IdempotencyKey)
	return cmd
}

func runSchemaDelete(ctx context.Context, env *command.Env, opts *schemaDeleteOptions) error {
	opts.IfRevision, opts.IfExists = opts.ifMatch.Revision, opts.ifMatch.Exists
	return env.Write(ctx, env.WithKey(&opts.IdempotencyKey, func(w command.Conn) (uint64, error) {
		return w.DetachSchema(w.Ctx, opts.namespace, opts.prefix, opts.SchemaOptions)
	}))
}
