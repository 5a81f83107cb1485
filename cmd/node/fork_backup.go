package main

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/node"
)

func newForkBackupCommand() *cobra.Command {
	var keyFile string
	var remove bool
	c := &cobra.Command{
		Use:   "fork-backup FILE",
		Short: "Export or delete the state that a forked member saved",
		Long: `Write the state that a forked member saved to standard output, as an unencrypted
backup for "conclave backup restore" or "node restore".

A member forks if its volume is restored from a later moment than the others.
It then saves the writes that the cluster lacks in a file, which "conclave status"
names. The node may keep running during this command.`,
		Example: "  node fork-backup /var/lib/a/fork-20300102T030405.000Z-r57-p0-9f86d081.fork > fork.backup",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("expected one file; see node fork-backup --help")
			}
			return nil
		},
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE: func(c *cobra.Command, args []string) error {
			if remove {
				return node.DeleteForkBackup(args[0])
			}
			return node.ExportForkBackup(c.OutOrStdout(), args[0], keyFile)
		},
	}
	c.Flags().StringVar(&keyFile, "encryption-key-file", "", "file with the keys of an encrypted data directory")
	c.Flags().BoolVar(&remove, "delete", false, "delete the file instead of exporting it")
	return c
}
