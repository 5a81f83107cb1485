package backup

import (
	"context"
	"errors"
	"io"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

func bootstrapCommand(b *backupEnv) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "bootstrap LOCATION",
		Short: "Form a new cluster from a backup",
		Long: `Send a backup to an empty node that was started with --restore-member.
The node checks all of it, then serves it as the only member of a new cluster.
After a failure the node stays empty and keeps waiting.`,
		Example: "  conclave backup bootstrap backups/ --ops http://a.example.org:8402 --token-file token",
	}
	b.sourceFlags(cmd)
	return newJob(b, cmd, jobWording{tokenKind: "restore", doneVerb: "restored"}, nil, runBootstrap)
}

// runBootstrap sends the selected backup to the one node in --ops, and retries while that node is unreachable or
// not ready.
func runBootstrap(ctx context.Context, j *job, _ *struct{}) (result admin.BackupResult, err error) {
	ctx, end, err := j.openLocation(ctx)
	if err != nil {
		return result, err
	}
	defer end()
	if err := j.prepareNodes(ctx); err != nil {
		return result, err
	}
	if len(j.nodes.Ops) > 1 {
		// This makes the error a usage error.
		j.Connected = false
		return result, errors.New("--ops: name only the node that waits for the backup")
	}
	err = j.onAnyNode(ctx, func(node *admin.Client) error {
		var restored *admin.Restored
		entry, err := j.read(ctx, func(from *backup.Reader) (err error) {
			restored, err = sendBackup(ctx, node, from)
			return err
		})
		if err == nil {
			result = resultOf(entry)
			result.Warning = restored.Warning
		}
		return err
	})
	return result, err
}

// sendBackup streams a backup to a node. The request ends cleanly only if the whole file was intact.
func sendBackup(ctx context.Context, node *admin.Client, from *backup.Reader) (*admin.Restored, error) {
	body, writer := io.Pipe()
	copied := make(chan error, 1)
	go func() {
		err := from.CopyTo(writer)
		writer.CloseWithError(err)
		copied <- err
	}()
	restored, err := node.Restore(ctx, body)
	// Unblock the copy if the node stopped reading early. An error in the file takes precedence, because it also
	// fails the request.
	body.CloseWithError(nil)
	if copyErr := <-copied; copyErr != nil && !errors.Is(copyErr, io.ErrClosedPipe) {
		return nil, copyErr
	}
	if err != nil {
		return nil, &nodeError{err}
	}
	return restored, nil
}
