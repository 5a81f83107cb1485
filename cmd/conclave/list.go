package main

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/pkg/client"
)

// tableRows is how many rows of a listing are aligned together, so that a long
// one need not fit into memory.
const tableRows = 1000

// listCommand prints the keys of a namespace.
func (s *session) listCommand() *cobra.Command {
	var options client.ListOptions
	var names bool
	cmd := &cobra.Command{
		Use:   "list [NAMESPACE]",
		Short: "List the namespaces, or the keys of one",
		Long: `List the keys of a namespace at one revision. --output json prints one line per key, and
yaml one document; both include the values.

Without NAMESPACE, list the namespaces and their sizes.`,
		Example:           "  conclave list\n  conclave list pay --prefix db/\n  conclave list pay --names",
		Args:              asUsed,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			if s.output != outputText {
				s.warnIgnored(cmd, "it applies only to --output text", "names")
			}
			if len(args) == 0 {
				return s.listNamespaces(cmd, options, names)
			}
			ctx, cancel, c, err := s.connect(cmd)
			if err != nil {
				return err
			}
			defer cancel()
			options.Values = s.output != outputText
			show, finish := s.lister(names)
			empty := true
			for entry, err := range c.Entries(ctx, args[0], options) {
				if err != nil {
					return err
				}
				empty = false
				if err := show(entry); err != nil {
					return err
				}
			}
			if empty {
				s.warnIfEmpty(ctx, c, args[0], options.Prefix, options.ReadOptions)
			}
			s.warnIfCut(ctx, c, args[0], options.Prefix, options.ReadOptions)
			return finish()
		},
	}
	cmd.Flags().StringVar(&options.Prefix, "prefix", "", "only keys with this prefix")
	cmd.Flags().BoolVar(&names, "names", false, "print only the names")
	complete(cmd, "prefix", s.completePrefix)
	revisionFlag(cmd, &options.ReadOptions)
	readFlags(cmd, &options.ReadOptions)
	return cmd
}

// listNamespaces prints the namespaces.
func (s *session) listNamespaces(cmd *cobra.Command, o client.ListOptions, names bool) error {
	if o.Release != "" {
		return errors.New("NAMESPACE is missing: a release belongs to one namespace")
	}
	if o.Prefix != "" || o.Revision != 0 {
		return errors.New("NAMESPACE is missing: --prefix and --revision select keys of one namespace")
	}
	ctx, cancel, c, err := s.connect(cmd)
	if err != nil {
		return err
	}
	defer cancel()
	namespaces, err := c.Namespaces(ctx, o.ReadOptions)
	if err != nil {
		return err
	}
	table := newTable(s.out) // an error stays until Flush
	if s.output == outputText && !names {
		fmt.Fprintln(table, "NAMESPACE\tKEYS\tSCHEMAS\tBYTES")
	}
	for _, n := range namespaces {
		switch {
		case s.output != outputText:
			err = s.encode(n)
		case names:
			_, err = fmt.Fprintln(s.out, n.Namespace)
		case n.UsageHidden:
			_, err = fmt.Fprintf(table, "%s\t-\t-\t-\n", n.Namespace)
		default:
			_, err = fmt.Fprintf(table, "%s\t%d\t%d\t%s\n", n.Namespace, n.Keys, n.Schemas, share(n.Bytes, n.QuotaBytes))
		}
		if err != nil {
			return err
		}
	}
	return table.Flush()
}

// lister returns the function that shows one entry, and the one that ends the list.
func (s *session) lister(names bool) (show func(*client.Entry) error, finish func() error) {
	nothing := func() error { return nil }
	if s.output != outputText {
		return func(e *client.Entry) error { return s.encode(e) }, nothing
	}
	if names {
		return func(e *client.Entry) error {
			_, err := fmt.Fprintln(s.out, e.Key)
			return err
		}, nothing
	}
	table := newTable(s.out)
	fmt.Fprintln(table, "KEY\tREVISION\tVERSION\tTYPE") // an error stays until Flush
	rows := 0
	return func(e *client.Entry) error {
		fmt.Fprintf(table, "%s\t%d\t%d\t%s\n", e.Key, e.Revision, e.Version, e.Type)
		if rows++; rows%tableRows == 0 {
			return table.Flush()
		}
		return nil
	}, table.Flush
}
