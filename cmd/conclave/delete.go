package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/pkg/client"
)

// deleteCommand deletes one key, or all keys under a prefix.
func (s *session) deleteCommand() *cobra.Command {
	var options client.DeleteOptions
	var on condition
	var prefix string
	var yes, dryRun bool
	cmd := &cobra.Command{
		Use:   "delete NAMESPACE [KEY]",
		Short: "Delete a key, or all keys under a prefix",
		Long: `Delete a key and print the new revision. The key's history is kept.

With --prefix, list the keys under the prefix and ask before deleting them. Each
transaction deletes up to 1,000 keys, and fails if one of them changed after the listing.
--timeout applies to each request.`,
		Example: `  conclave delete pay db/url --if-match 42
  conclave delete pay --prefix old/ --dry-run`,
		Args:              asUsed,
		ValidArgsFunction: s.completeKey,
		RunE: func(cmd *cobra.Command, args []string) error {
			switch byPrefix := cmd.Flags().Changed("prefix"); {
			case byPrefix && len(args) == 2:
				return errors.New("give either KEY or --prefix, not both")
			case byPrefix:
				return s.deletePrefix(cmd, args[0], prefix, yes, dryRun)
			case len(args) == 1:
				return errors.New("KEY is missing: want NAMESPACE KEY, or NAMESPACE --prefix PREFIX/")
			case yes || dryRun:
				return errors.New("--yes and --dry-run need --prefix; omit them to delete one key")
			}
			options.IfRevision, options.IfExists = on.revision, on.exists
			return s.writing(cmd, s.withKey(&options.IdempotencyKey, func(w writing) (uint64, error) {
				revision, err := w.Delete(w.ctx, args[0], args[1], options)
				return revision, s.suggestPrefix(w, args[0], args[1], err)
			}))
		},
	}
	matchFlag(cmd, &on)
	idempotencyFlag(cmd, &options.IdempotencyKey)
	cmd.Flags().StringVar(&prefix, "prefix", "", "delete all keys under this prefix, which ends in /; '' is the whole namespace")
	cmd.Flags().BoolVar(&yes, "yes", false, "with --prefix: don't ask")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "with --prefix: show the keys without deleting them")
	cmd.MarkFlagsMutuallyExclusive("prefix", "if-match")
	cmd.MarkFlagsMutuallyExclusive("prefix", "idempotency-key")
	complete(cmd, "prefix", s.completePrefix)
	return cmd
}

// suggestPrefix adds advice to the error of a delete whose key is a prefix.
func (s *session) suggestPrefix(w writing, namespace, key string, err error) error {
	name, isPrefix := strings.CutSuffix(key, "/")
	if errors.Is(err, client.ErrNotFound) {
		isPrefix, _ = s.hasKeys(w.ctx, w.Client, namespace, name+"/", client.ReadOptions{})
	}
	if err == nil || !isPrefix {
		return err
	}
	return fmt.Errorf("%w\nTo delete the keys under a prefix, run: %s delete %s --prefix %s", err, s.spokenName(), shellWord(namespace), shellWord(name+"/"))
}

// deletePrefix lists the keys under a prefix, asks, and deletes them.
func (s *session) deletePrefix(cmd *cobra.Command, namespace, prefix string, yes, dryRun bool) error {
	ctx := cmd.Context()
	if err := checkDeletePrefix(prefix); err != nil {
		return err
	}
	c, err := s.open()
	if err != nil {
		return err
	}
	defer c.Close()
	p := &pruner{session: s, client: c, namespace: namespace, dryRun: dryRun, summary: deleteSummary{DryRun: dryRun}}
	if err := p.list(ctx, prefix, func(string) bool { return false }); err != nil {
		return err
	}
	if len(p.listed) == 0 {
		s.warnIfEmpty(ctx, c, namespace, prefix, client.ReadOptions{})
	} else if !yes && !dryRun {
		p.quiet = true
		if err := s.ask(fmt.Sprintf("%sDelete these keys (%d) from %s?", deleteLines(p.listed), len(p.listed), namespace)); err != nil {
			return err
		}
	}
	defer p.showUndo(cmd, prefix)
	err = p.deleteListed(ctx)
	return errors.Join(err, s.show(p.summary, func() error {
		_, err := fmt.Fprintln(s.out, tally(p.summary.Deleted, "deleted", dryRun))
		return err
	}))
}
