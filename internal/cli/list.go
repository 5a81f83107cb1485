package cli

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// tableRows is the number of rows that are aligned together. It bounds a long listing's memory.
const tableRows = 1000

type listOptions struct {
	client.ListOptions
	namespace string
	namesOnly bool
}

func listCommand(env *command.Env) *cobra.Command {
	var opts listOptions
	cmd := &cobra.Command{
		Use:   "list [NAMESPACE]",
		Short: "List the namespaces, or the keys of one",
		Long: `List the keys of a namespace at one revision. --output json prints one line per key, and
yaml one document; both include the values.

Without NAMESPACE, list the namespaces and their sizes.`,
		Example: "  conclave list\n  conclave list pay --prefix db/\n  conclave list pay --names",
		RunE:    command.RunE(env, runList, &opts, &opts.namespace),
	}
	cmd.Flags().StringVar(&opts.Prefix, "prefix", "", "only keys with this prefix")
	cmd.Flags().BoolVar(&opts.namesOnly, "names", false, "print only the names")
	command.CompleteFlag(cmd, "prefix", env.CompletePrefix)
	command.RevisionFlag(env, cmd, &opts.ReadOptions)
	command.RevealFlag(env, cmd)
	command.ReadFlags(cmd, &opts.ReadOptions)
	return cmd
}

func runList(ctx context.Context, env *command.Env, opts *listOptions) error {
	if env.Output != command.OutputText {
		env.WarnIgnored("it applies only to --output text", "names")
	}
	if env.NArg() == 0 {
		return listNamespaces(ctx, env, opts.ListOptions, opts.namesOnly)
	}
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	opts.Values = env.Output != command.OutputText
	show, finish := entryPrinter(env, opts.namesOnly)
	empty := true
	for entry, err := range c.Entries(ctx, opts.namespace, opts.ListOptions) {
		if err != nil {
			return err
		}
		empty = false
		if err := show(entry); err != nil {
			return err
		}
	}
	if empty {
		env.WarnIfEmpty(ctx, c, opts.namespace, opts.Prefix, opts.ReadOptions)
	}
	env.WarnOfNeighbour(ctx, c, opts.namespace, opts.Prefix, opts.ReadOptions)
	return finish()
}

// listNamespaces prints the namespaces.
func listNamespaces(ctx context.Context, env *command.Env, o client.ListOptions, namesOnly bool) error {
	if o.Release != "" {
		return fmt.Errorf("NAMESPACE %w: a release belongs to one namespace", command.ErrArgumentMissing)
	}
	if o.Prefix != "" || o.Revision != 0 {
		return fmt.Errorf("NAMESPACE %w: --prefix, --at and --revision select keys of one namespace",
			command.ErrArgumentMissing)
	}
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	namespaces, err := c.Namespaces(ctx, o.ReadOptions)
	if err != nil {
		return err
	}
	table := command.NewTable(env.Stdout) // Flush reports write errors.
	if env.Output == command.OutputText && !namesOnly {
		fmt.Fprintln(table, "NAMESPACE\tKEYS\tSCHEMAS\tBYTES")
	}
	for _, n := range namespaces {
		switch {
		case env.Output != command.OutputText:
			err = env.Encode(n)
		case namesOnly:
			_, err = fmt.Fprintln(env.Stdout, n.Namespace)
		case n.UsageHidden:
			_, err = fmt.Fprintf(table, "%s\t-\t-\t-\n", n.Namespace)
		default:
			_, err = fmt.Fprintf(table, "%s\t%d\t%d\t%s\n", n.Namespace, n.Keys, n.Schemas, formatUsage(n.Bytes, n.QuotaBytes))
		}
		if err != nil {
			return err
		}
	}
	return table.Flush()
}

// entryPrinter returns show, which prints one entry, and finish, which flushes the output.
func entryPrinter(env *command.Env, namesOnly bool) (show func(*client.Entry) error, finish func() error) {
	nothing := func() error { return nil }
	if env.Output != command.OutputText {
		return func(e *client.Entry) error { return env.Encode(e) }, nothing
	}
	if namesOnly {
		return func(e *client.Entry) error {
			_, err := fmt.Fprintln(env.Stdout, e.Key)
			return err
		}, nothing
	}
	table := command.NewTable(env.Stdout)
	fmt.Fprintln(table, "KEY\tREVISION\tVERSION\tTYPE") // Flush reports write errors.
	rows := 0
	return func(e *client.Entry) error {
		fmt.Fprintf(table, "%s\t%d\t%d\t%s\n", e.Key, e.Revision, e.Version, e.Type)
		rows++
		if rows%tableRows == 0 {
			return table.Flush()
		}
		return nil
	}, table.Flush
}
