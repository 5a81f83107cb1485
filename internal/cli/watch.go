package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

type watchOptions struct {
	client.WatchOptions
	namespace string
	count     int
	authors   authorColumn
}

func watchCommand(env *command.Env) *cobra.Command {
	var opts watchOptions
	cmd := &cobra.Command{
		Use:   "watch NAMESPACE",
		Short: "Print changes as they happen",
		Long: `Print one line per change: the revision, put or delete, and the key. --output json or
yaml prints one event per revision, including the values and authors.

The watch starts now, or after the revision in --from. --initial first prints the current
keys, followed by "sync". After "resync", discard the earlier output: all keys follow again.

If a node fails, the watch continues on another. It ends on an interrupt, after --count
events, or if the next revision was pruned from history. --timeout doesn't apply.`,
		Example: `  conclave watch pay --prefix db/
  conclave watch pay --initial --output json`,
		RunE: command.RunE(env, runWatch, &opts, &opts.namespace),
	}
	flags := cmd.Flags()
	flags.StringVar(&opts.Prefix, "prefix", "", "only keys with this prefix")
	command.PointFlag(env, cmd, &opts.From, "from", "start after this revision or time, such as 42, 10:30 or 1h")
	flags.BoolVar(&opts.Initial, "initial", false, "print the current keys first")
	flags.IntVar(&opts.count, "count", 0, "exit after this many events; 0 for no limit")
	command.CompleteFlag(cmd, "prefix", env.CompletePrefix)
	authorsFlag(env, cmd, &opts.authors)
	command.RevealFlag(env, cmd)
	command.ReadFlags(cmd, &opts.ReadOptions)
	return command.WithHints(cmd, command.Hints{client.CodePruned: "Start again from the current keys with --initial."})
}

func runWatch(ctx context.Context, env *command.Env, opts *watchOptions) error {
	if opts.count < 0 {
		return fmt.Errorf("--count %d: expected a number of events, or 0 for no limit", opts.count)
	}
	if opts.Initial && opts.From != 0 {
		return errors.New("use either --initial or --from, not both")
	}
	env.RetryNote = "retrying until interrupted"
	c, err := env.Open()
	if err != nil {
		return err
	}
	defer c.Close()
	warnAboutWatch(ctx, env, c, opts.namespace, opts.WatchOptions)
	printed := 0
	for event, err := range c.Watch(ctx, opts.namespace, opts.WatchOptions) {
		if ctx.Err() != nil {
			return nil // An interrupt is the normal way to end a watch.
		}
		if err != nil {
			return err
		}
		// A bookmark only reports the current revision, and has no changes.
		if event.Kind == client.EventBookmark {
			continue
		}
		if err := env.Show(eventJSON{event.Kind, event.Revision, event.Changes},
			func() error { return showEvent(env, event, opts.authors) }); err != nil {
			return err
		}
		printed++
		if printed == opts.count {
			return nil
		}
	}
	return nil
}

// warnAboutWatch warns about flags that probably don't do what the user meant.
func warnAboutWatch(ctx context.Context, env *command.Env, c *client.Client, namespace string, o client.WatchOptions) {
	env.WarnIgnored("a watch ends after --count events or an interrupt", "timeout")
	if o.From == 0 {
		env.WarnIgnored("revisions start at 1; for the current keys, use --initial", "from")
	}
	// With --from, an empty prefix is no sign of a typo: its keys may have been deleted since.
	if o.Prefix != "" && o.From == 0 {
		env.WarnIfEmpty(ctx, c, namespace, o.Prefix, o.ReadOptions)
	}
	env.WarnOfNeighbour(ctx, c, namespace, o.Prefix, o.ReadOptions)
}

// eventJSON is the JSON form of an event.
type eventJSON struct {
	Event client.EventKind `json:"event"`
	// Revision is 0 if the event lists current keys instead of a revision's changes.
	Revision uint64          `json:"revision,omitempty"`
	Changes  []client.Change `json:"changes,omitempty"`
}

// showEvent prints an event as text.
func showEvent(env *command.Env, event *client.Event, authors authorColumn) error {
	if event.Kind != client.EventChange {
		_, err := fmt.Fprintf(env.Stdout, "%d %s\n", event.Revision, event.Kind)
		return err
	}
	for _, change := range event.Changes {
		e := change.Entry
		if _, err := fmt.Fprintf(env.Stdout, "%d %s %s%s\n",
			e.Revision, operation(change), authors.cell(e.Author, " "), e.Key); err != nil {
			return err
		}
	}
	return nil
}

// operation returns "put" or "delete".
func operation(change client.Change) string {
	if change.Deleted {
		return "delete"
	}
	return "put"
}
