package backup

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/config"
)

// offlineAction adapts run to cobra, for a command that reads backups and contacts no node.
func offlineAction[O any](b *backupEnv, run func(context.Context, *backupEnv, *O) error, opts *O) command.Action {
	return func(cmd *cobra.Command, args []string) error {
		b.location = args[0]
		ctx, end, err := b.openLocation(cmd.Context())
		if err != nil {
			return err
		}
		defer end()
		b.WarnIgnored("this command contacts no node; for S3, use --s3-endpoint", "endpoint")
		// Errors from here on are not usage errors.
		b.Connected = true
		return run(ctx, b, opts)
	}
}

func listCommand(b *backupEnv) *cobra.Command {
	return &cobra.Command{
		Use:     "list LOCATION",
		Short:   "List the backups in a folder or bucket",
		Long:    "List the completed backups in a folder or bucket, by cluster and then oldest first.",
		Example: "  conclave backup list s3://backups/prod --s3-endpoint https://s3.example.org",
		RunE:    offlineAction(b, runList, nil),
	}
}

func runList(ctx context.Context, b *backupEnv, _ *struct{}) error {
	entries, err := b.repository.List(ctx)
	if err != nil {
		return err
	}
	return b.Show(entries, func() error {
		if len(entries) == 0 {
			b.Warnf("%s", b.repository.ExplainEmpty(""))
			return nil
		}
		table := command.NewTable(b.Stdout)
		fmt.Fprintln(table, "NAME\tTIME\tREVISION\tSIZE")
		for _, e := range entries {
			fmt.Fprintf(table, "%s\t%s\t%d\t%s\n", e.Name, e.Time.Format(time.RFC3339), e.Revision, roundedSize(e.SizeBytes))
		}
		return table.Flush()
	})
}

type verifyOptions struct{ checksumOnly bool }

func verifyCommand(b *backupEnv) *cobra.Command {
	var opts verifyOptions
	cmd := &cobra.Command{
		Use:   "verify LOCATION",
		Short: "Check that a backup can be restored",
		Long: `Load a backup into memory, as a restore does, and show what it holds.
The exit status is 3 for a missing backup and 6 for a damaged one.`,
		Example: "  conclave backup verify cfg.backup.gz\n  conclave backup verify backups/ --checksum-only",
		RunE:    offlineAction(b, runVerify, &opts),
	}
	b.sourceFlags(cmd)
	cmd.Flags().BoolVar(&opts.checksumOnly, "checksum-only", false,
		"only compare a listed backup with its .sha256 file; needs no private key")
	cmd.MarkFlagsMutuallyExclusive("checksum-only", "identity-file")
	return cmd
}

func runVerify(ctx context.Context, b *backupEnv, opts *verifyOptions) error {
	if opts.checksumOnly {
		return b.verifyChecksum(ctx)
	}
	return b.verifyContent(ctx)
}

func (b *backupEnv) verifyChecksum(ctx context.Context) error {
	name, err := b.repository.Choose(ctx, b.name)
	if err != nil {
		return err
	}
	if err := b.repository.Check(ctx, name); err != nil {
		return fmt.Errorf("%s: %w", b.repository.Locate(name), err)
	}
	b.meter.clear()
	return b.ShowLine(map[string]string{"name": name}, b.repository.Locate(name), "matches its checksum")
}

// loadedBackup is a backup in memory.
type loadedBackup struct {
	Name string `json:"name"`
	backup.Header
	// Namespaces maps each namespace to its number of keys.
	Namespaces map[string]int `json:"namespaces"`

	// view reads the backup's keys and history.
	view *config.View
}

// load reads the selected backup into memory.
func (b *backupEnv) load(ctx context.Context) (*loadedBackup, error) {
	loaded := &loadedBackup{Namespaces: map[string]int{}}
	entry, err := b.read(ctx, func(from *backup.Reader) error {
		state, err := from.Load(config.FeatureLevel)
		if err == nil {
			loaded.Header, loaded.view = from.Header, state.View()
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	loaded.Name = entry.Name
	for namespace := range loaded.view.Namespaces() {
		loaded.Namespaces[namespace.Name] = namespace.Keys
	}
	return loaded, nil
}

func (b *backupEnv) verifyContent(ctx context.Context) error {
	l, err := b.load(ctx)
	if err != nil {
		return err
	}
	return b.Show(l, func() error {
		fmt.Fprintln(b.Stdout, b.repository.Locate(l.Name), "is intact")
		table := command.NewTable(b.Stdout)
		fmt.Fprintf(table, "cluster\t%s\ntaken\t%s\nrevisions\t%d to %d\nfeature level\t%d\nstore size\t%s\n\nNAMESPACE\tKEYS\tSCHEMAS\n",
			l.ClusterID, l.Time.Format(time.RFC3339), l.OldestRevision, l.Revision, l.FeatureLevel, roundedSize(l.StateBytes))
		for namespace := range l.view.Namespaces() {
			fmt.Fprintf(table, "%s\t%d\t%d\n", namespace.Name, namespace.Keys, namespace.Schemas)
		}
		return table.Flush()
	})
}
