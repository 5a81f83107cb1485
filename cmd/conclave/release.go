package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/pkg/client"
)

func (s *session) releaseCommand() *cobra.Command {
	return group(&cobra.Command{
		Use:   "release",
		Short: "Manage named, unchanging versions of a prefix",
		Long: `Manage releases. A release names what a prefix held at a revision. It never changes and
outlives history. Read it with --release. Releases need feature level 4.`,
		Example: `  conclave release make pay v42 --prefix app/
  conclave render pay --prefix app/ --release v42`,
	}, s.releaseMakeCommand(), s.releaseListCommand(), s.releaseDeleteCommand())
}

func (s *session) releaseMakeCommand() *cobra.Command {
	var options client.MakeReleaseOptions
	cmd := &cobra.Command{
		Use:   "make NAMESPACE NAME",
		Short: "Make a release",
		Long: `Make a release and print the new revision. The command fails if the name is taken or the
prefix has no keys. A release holds up to 10,000 keys and 8 MiB, and counts towards the
quota as a full copy. A namespace has up to 100 releases.`,
		Example:           "  conclave release make pay v42 --prefix app/\n  conclave release make pay v41 --prefix app/ --revision 473",
		Args:              asUsed,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return s.writing(cmd, s.withKey(&options.IdempotencyKey, func(w writing) (uint64, error) {
				s.warnIfCut(w.ctx, w.Client, args[0], options.Prefix, client.ReadOptions{})
				return w.MakeRelease(w.ctx, args[0], trim(args[1]), options)
			}))
		},
	}
	cmd.Flags().StringVar(&options.Prefix, "prefix", "", "only keys with this prefix")
	cmd.Flags().Uint64Var(&options.Revision, "revision", 0, "take the keys at this revision instead of the latest")
	complete(cmd, "prefix", s.completePrefix)
	idempotencyFlag(cmd, &options.IdempotencyKey)
	return cmd
}

func (s *session) releaseListCommand() *cobra.Command {
	var options client.ReleaseOptions
	cmd := &cobra.Command{
		Use:               "list NAMESPACE",
		Short:             "List the releases of a namespace",
		Long:              `List releases, oldest first. BYTES is what each counts towards the quota.`,
		Example:           "  conclave release list pay",
		Args:              asUsed,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			ctx, cancel, c, err := s.connect(cmd)
			if err != nil {
				return err
			}
			defer cancel()
			releases, err := c.Releases(ctx, args[0], options)
			if err != nil {
				return err
			}
			table := newTable(s.out)
			if s.output == outputText {
				fmt.Fprintln(table, "NAME\tPREFIX\tREVISION\tKEYS\tBYTES\tTIME\tBY") // an error stays until Flush
			}
			for _, r := range releases {
				err := s.show(r, func() error {
					_, err := fmt.Fprintf(table, "%s\t%s\t%d\t%d\t%d\t%s\t%s\n",
						r.Name, cmp.Or(r.Prefix, "''"), r.Revision, r.Keys, r.Bytes, clockTime(r.Time), cmp.Or(r.Author, "-"))
					return err
				})
				if err != nil {
					return err
				}
			}
			return table.Flush()
		},
	}
	s.withinFlag(cmd, &options.Prefix)
	readFlags(cmd, &options.ReadOptions)
	return cmd
}

func (s *session) releaseDeleteCommand() *cobra.Command {
	var options client.DeleteReleaseOptions
	cmd := &cobra.Command{
		Use:   "delete NAMESPACE NAME",
		Short: "Delete a release",
		Long: `Delete a release and print the new revision. No key changes. Programs that name the
release can no longer read it.`,
		Example:           "  conclave release delete pay v41",
		Args:              asUsed,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			return s.writing(cmd, s.withKey(&options.IdempotencyKey, func(w writing) (uint64, error) {
				return w.DeleteRelease(w.ctx, args[0], trim(args[1]), options)
			}))
		},
	}
	s.withinFlag(cmd, &options.Prefix)
	idempotencyFlag(cmd, &options.IdempotencyKey)
	return cmd
}

func (s *session) withinFlag(cmd *cobra.Command, prefix *string) {
	cmd.Flags().StringVar(prefix, "prefix", "", "only releases within this prefix; needed if your rights cover only a prefix")
	complete(cmd, "prefix", s.completePrefix)
}

// releaseName is the value of a flag that names a release. It refuses an empty
// name, because an unset shell variable must not select the live keys.
type releaseName string

// Set, String and Type implement pflag.Value.
func (n *releaseName) Set(text string) error {
	if *n = releaseName(trim(text)); *n == "" {
		return errors.New("expected the name of a release")
	}
	return nil
}

func (n *releaseName) String() string { return string(*n) }
func (n *releaseName) Type() string   { return "string" }

// releaseFlag adds a flag that names a release in place of the flag revision.
func releaseFlag(cmd *cobra.Command, name *string, flag, revision, usage string) {
	cmd.Flags().Var((*releaseName)(name), flag, usage)
	cmd.MarkFlagsMutuallyExclusive(flag, revision)
	complete(cmd, flag, cobra.NoFileCompletions)
}

// defaultToReleasePrefix sets an omitted --prefix to the narrowest prefix of the
// named releases. It skips empty names.
func (s *session) defaultToReleasePrefix(
	cmd *cobra.Command, c *client.Client, namespace string, prefix *string, o client.ReadOptions, names ...string,
) error {
	ctx, cancel := context.WithTimeout(cmd.Context(), s.timeout)
	defer cancel()
	for _, name := range names {
		if name == "" || cmd.Flags().Changed("prefix") {
			continue
		}
		release, err := c.Release(ctx, namespace, name, client.ReleaseOptions{ReadOptions: o})
		if err != nil {
			return err
		}
		if len(release.Prefix) > len(*prefix) {
			*prefix = release.Prefix
		}
	}
	return nil
}
