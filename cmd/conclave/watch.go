package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/pkg/client"
)

// watchCommand prints what happens to the keys of a namespace.
func (s *session) watchCommand() *cobra.Command {
	var options client.WatchOptions
	var count int
	var authors authorColumn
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
		Args:              asUsed,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if count < 0 {
				return fmt.Errorf("--count %d: expected a number of events, or 0 for no limit", count)
			}
			if options.Initial && options.From != 0 {
				return errors.New("use either --initial or --from, not both")
			}
			s.patience = "retrying until interrupted"
			c, err := s.open()
			if err != nil {
				return err
			}
			defer c.Close()
			s.warnAboutWatch(cmd, c, args[0], options)
			told := 0
			for event, err := range c.Watch(cmd.Context(), args[0], options) {
				if cmd.Context().Err() != nil {
					return nil // interrupted, as it is meant to end
				}
				if err != nil {
					return err
				}
				if event.Kind == client.EventBookmark {
					continue
				}
				if err := s.show(shownEvent{event.Kind, event.Revision, event.Changes}, func() error { return s.showEvent(event, authors) }); err != nil {
					return err
				}
				if told++; told == count {
					return nil
				}
			}
			return nil
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&options.Prefix, "prefix", "", "only keys with this prefix")
	flags.Uint64Var(&options.From, "from", 0, "start after this revision")
	flags.BoolVar(&options.Initial, "initial", false, "print the current keys first")
	flags.IntVar(&count, "count", 0, "exit after this many events; 0 for no limit")
	complete(cmd, "prefix", s.completePrefix)
	s.authorsFlag(cmd, &authors)
	readFlags(cmd, &options.ReadOptions)
	return cmd
}

// warnAboutWatch warns about flags that probably don't do what the user meant.
func (s *session) warnAboutWatch(cmd *cobra.Command, c *client.Client, namespace string, o client.WatchOptions) {
	s.warnIgnored(cmd, "a watch ends after --count events or an interrupt", "timeout")
	if o.From == 0 {
		s.warnIgnored(cmd, "revisions start at 1; for the current keys, use --initial", "from")
	}
	if o.Prefix != "" && o.From == 0 { // a replay may show keys that are deleted now
		s.warnIfEmpty(cmd.Context(), c, namespace, o.Prefix, o.ReadOptions)
	}
	s.warnIfCut(cmd.Context(), c, namespace, o.Prefix, o.ReadOptions)
}

// shownEvent is an event as programs read it.
type shownEvent struct {
	Event client.EventKind `json:"event"`
	// Revision is 0 for a part of the state.
	Revision uint64          `json:"revision,omitempty"`
	Changes  []client.Change `json:"changes,omitempty"`
}

// showEvent prints an event for people.
func (s *session) showEvent(event *client.Event, authors authorColumn) error {
	if event.Kind != client.EventChange {
		_, err := fmt.Fprintf(s.out, "%d %s\n", event.Revision, event.Kind)
		return err
	}
	for _, change := range event.Changes {
		e := change.Entry
		if _, err := fmt.Fprintf(s.out, "%d %s %s%s\n", e.Revision, operation(change), authors.cell(e.Author, " "), e.Key); err != nil {
			return err
		}
	}
	return nil
}

// operation is what a change did, in a word.
func operation(change client.Change) string {
	if change.Deleted {
		return "delete"
	}
	return "put"
}
