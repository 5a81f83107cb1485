package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/internal/contract/sizing"
	"github.com/conclave-dev/conclave/internal/node"
	"github.com/conclave-dev/conclave/internal/node/member/memory"
)

// restoreSettings are the flags of node restore.
type restoreSettings struct {
	options                   node.Options
	identityFile, memoryLimit string
}

func newRestoreCommand() *cobra.Command {
	var s restoreSettings
	c := &cobra.Command{
		Use:   "restore FILE",
		Short: "Form a new cluster from a backup file",
		Long: `Create the data directory of a new one-member cluster from a backup file.
Run it on one node only, because each restore forms a cluster of its own. Then
start that node, and add the other nodes with empty data directories.

The cluster gets the backup's keys, history, schemas, settings and access rules.
It has a new ID, and its revision jumps far ahead. The command checks the whole
file before it writes. For a backup in S3, see "conclave backup bootstrap".`,
		Example: "  node restore cfg.backup.gz --name a --data-dir /var/lib/a --address a.example.org:8401",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("expected one backup file; see node restore --help")
			}
			return nil
		},
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE:          func(c *cobra.Command, args []string) error { return s.run(c, args[0]) },
	}
	f, o := c.Flags(), &s.options
	f.StringVar(&o.Name, "name", "", "name of the new node (required)")
	f.StringVar(&o.DataDir, "data-dir", "", "empty data directory, created if missing (required)")
	f.StringVar(&o.Address, "address", "", "host:port at which other nodes will reach this one (required)")
	f.StringVar(&o.EncryptionKeyFile, "encryption-key-file", "", "file with the keys that encrypt the new data directory")
	f.StringVar(&o.ClusterID, "cluster-id", "", "ID of the new cluster, 32 hexadecimal digits (default: random)")
	f.StringVar(&s.identityFile, "identity-file", "", "file with the age private key of an encrypted backup")
	f.StringVar((*string)(&o.InitialAccessMode), "initial-access-mode", "",
		"raise the backup's minimum access mode to report or enforced")
	f.StringVar(&s.memoryLimit, "memory-limit", "", "memory that the node will have, such as 512MiB, or \"off\" (default: the cgroup's limit)")
	return c
}

// run restores the backup file at path into the data directory, and prints how to start the node.
func (s *restoreSettings) run(c *cobra.Command, path string) (err error) {
	o := &s.options
	if o.Name == "" || o.DataDir == "" || o.Address == "" {
		return errors.New("--name, --data-dir and --address are required; see node restore --help")
	}
	log := logSettings{format: "text", level: "warn"}
	if o.Logger, err = log.logger(c.ErrOrStderr()); err != nil {
		return err
	}
	if o.MemoryLimit, err = memoryLimit(s.memoryLimit); err != nil {
		return err
	}
	o.MemoryGuard = memory.NewGuard(sizing.BudgetsFor(o.MemoryLimit).RuntimeBytes)
	identities, err := backup.ReadIdentities(s.identityFile)
	if err != nil {
		return err
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return fmt.Errorf("%s is a directory; name one backup file in it. List them with: conclave backup list %[1]q", path)
	}
	file, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("%w; name a local backup file", err)
	}
	defer file.Close()
	backupReader, err := backup.Unpack(file, identities)
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	restored, err := node.Restore(c.Context(), *o, backupReader)
	if err != nil {
		return fmt.Errorf("restore %s: %w", path, err)
	}
	if restored.Warning != "" {
		fmt.Fprintln(c.ErrOrStderr(), "node: warning:", restored.Warning)
	}
	flags := startFlags(o, restored.ClusterID)
	_, err = fmt.Fprintf(c.OutOrStdout(), `Restored revision %d (keys: %d). Start the node with its usual ports and:
  node --name %s --data-dir %s --address %s %s
Start each other node with an empty data directory, its --address and:
  %[6]s
Then add it: conclave members add --node URL --promote
`, backupReader.Header.Revision, restored.Keys, o.Name, o.DataDir, o.Address, flags)
	return err
}

// startFlags returns the flags that every node of the restored cluster needs.
func startFlags(o *node.Options, clusterID string) string {
	flags := "--initial-state existing --cluster-id " + clusterID
	if o.InitialAccessMode != "" {
		flags += " --initial-access-mode " + string(o.InitialAccessMode)
	}
	if o.EncryptionKeyFile != "" {
		flags += " --encryption-key-file " + o.EncryptionKeyFile
	}
	return flags
}
