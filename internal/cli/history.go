package cli

import (
	"cmp"
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// lastWritesAdvice follows the error of a command that needs a whole namespace or prefix at a pruned revision.
const lastWritesAdvice = `A key may still have its last writes. List them with: {conclave} history NAMESPACE KEY
Read one with: {conclave} get NAMESPACE KEY --at REVISION
Undo one with: {conclave} revert NAMESPACE REVISION`

type historyOptions struct {
	client.ReadOptions
	namespace, key string
	count          int
	authors        authorColumn
}

func historyCommand(env *command.Env) *cobra.Command {
	var opts historyOptions
	cmd := &cobra.Command{
		Use:   "history NAMESPACE KEY",
		Short: "Show the versions of a key, newest first",
		Long: `Show the retained versions of a key, newest first: revision, operation, time, media type,
size and reason. Times come from the leader's clock. --output json or yaml
includes the values and authors.

The list includes the key's last writes at any age; see --history-versions in
"conclave settings set --help". "conclave get --at" reads each listed version.`,
		Example:           "  conclave history pay db/url --count 5",
		ValidArgsFunction: env.CompleteKey,
		RunE:              command.RunE(env, runHistory, &opts, &opts.namespace, &opts.key),
	}
	cmd.Flags().IntVar(&opts.count, "count", 0, "maximum number of versions; 0 for all")
	authorsFlag(env, cmd, &opts.authors)
	command.RevealFlag(env, cmd)
	command.ReadFlags(cmd, &opts.ReadOptions)
	return cmd
}

func runHistory(ctx context.Context, env *command.Env, opts *historyOptions) error {
	if opts.count < 0 {
		return fmt.Errorf("--count %d: expected a number of versions, or 0 for all", opts.count)
	}
	ctx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	table := command.NewTable(env.Stdout)
	if env.Output == command.OutputText {
		// Flush reports write errors.
		fmt.Fprintln(table, "REVISION\tCHANGE\tTIME\tTYPE\tBYTES\t"+opts.authors.cell("AUTHOR", "\t")+"REASON")
	}
	printed := 0
	for version, err := range c.History(ctx, opts.namespace, opts.key, opts.ReadOptions) {
		if err != nil {
			return err
		}
		err := env.Show(version, func() error {
			e := version.Entry
			mediaType, size := "-", "-"
			if !version.Deleted {
				mediaType, size = e.Type, fmt.Sprint(len(e.Value))
			}
			if !version.Deleted && env.Hides(e.Key) {
				size = "hidden" // The length helps to guess a password.
			}
			_, err := fmt.Fprintf(table, "%d\t%s\t%s\t%s\t%s\t%s%s\n",
				e.Revision, operation(*version), command.FormatTime(version.Time), mediaType, size,
				opts.authors.cell(e.Author, "\t"), cmp.Or(version.Reason, "-"))
			return err
		})
		if err != nil {
			return err
		}
		printed++
		if printed == opts.count {
			break
		}
	}
	return table.Flush()
}

// authorColumn says whether text output has a column of authors.
type authorColumn bool

// authorsFlag adds --authors. The column is off by default in piped output, because scripts count columns.
func authorsFlag(env *command.Env, cmd *cobra.Command, column *authorColumn) {
	cmd.Flags().BoolVar((*bool)(column), "authors", false, "show who made each change (default: only on a terminal)")
	*column = authorColumn(command.IsTerminal(env.Stdout))
}

// cell returns the author followed by separator, or "" if the column is off.
func (enabled authorColumn) cell(author, separator string) string {
	if !enabled {
		return ""
	}
	return cmp.Or(author, "-") + separator
}
