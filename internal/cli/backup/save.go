package backup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/internal/backup/repository"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

const (
	keepDaysMax = 36500
	// nodeIdleTimeout is how long a node may send nothing before the next one is asked.
	nodeIdleTimeout = 20 * time.Second
)

// saveOptions are the flags of backup save.
type saveOptions struct {
	consistency string
	keepDays    int
	// publicKeys holds the values of --recipient. check parses them into recipients.
	publicKeys []string
	recipients backup.Recipients
}

func saveCommand(b *backupEnv) *cobra.Command {
	var opts saveOptions
	cmd := &cobra.Command{
		Use:     "save LOCATION",
		Aliases: []string{"create"},
		Short:   "Save a backup and read it back",
		Long: `Save a backup of the whole store from the first node in --ops that can send one.
It holds every write that was acknowledged before the command began.
With --consistency local and an admin token, the node with the newest state goes first.

The backup counts only after it was read back. An existing file is never replaced.
The location - writes to standard output. A backup in a pipe can't be read back.
--keep-days deletes only this cluster's backups, and keeps the newest three intact ones.`,
		Example: `  conclave backup save cfg.backup.gz --token-file token
  conclave backup save - --token-file token | restic backup --stdin
  conclave backup save s3://backups/prod --s3-endpoint https://s3.example.org --keep-days 30 --recipient age1...`,
	}
	flags := cmd.Flags()
	flags.StringVar(&opts.consistency, "consistency", "linear",
		"linear, or local for a node without a quorum, which may lack recent writes")
	flags.IntVar(&opts.keepDays, "keep-days", 0, "delete backups older than this many days (default: keep all)")
	flags.StringArrayVar(&opts.publicKeys, "recipient", nil, "encrypt for this age public key; may be repeated")
	return newJob(b, cmd, jobWording{tokenKind: "backup", doneVerb: "saved"}, &opts, runSave)
}

func runSave(ctx context.Context, j *job, opts *saveOptions) (admin.BackupResult, error) {
	ctx, end, err := j.openLocation(ctx)
	if err != nil {
		return admin.BackupResult{}, err
	}
	defer end()
	if err := opts.check(j.repository); err != nil {
		return admin.BackupResult{}, err
	}
	if err := j.prepareNodes(ctx); err != nil {
		return admin.BackupResult{}, err
	}
	if opts.consistency == "local" {
		j.preferNewestNode(ctx)
	}
	return j.save(ctx, opts)
}

func (o *saveOptions) check(to *repository.Repository) (err error) {
	switch {
	case o.consistency != "linear" && o.consistency != "local":
		return fmt.Errorf("--consistency %q: expected linear or local", o.consistency)
	case o.keepDays < 0 || o.keepDays > keepDaysMax:
		return fmt.Errorf("--keep-days %d: expected 0 to %d", o.keepDays, keepDaysMax)
	case o.keepDays > 0 && to.IsFile():
		return errors.New("--keep-days needs a folder or an S3 prefix; end a new folder with a slash")
	}
	o.recipients, err = backup.ParseRecipients(o.publicKeys)
	return err
}

// save stores a backup from the first node that can send one, and then deletes expired backups. Once the backup
// is stored, further problems are only warnings.
func (j *job) save(ctx context.Context, o *saveOptions) (admin.BackupResult, error) {
	var saved repository.Entry
	err := j.onAnyNode(ctx, func(node *admin.Client) (err error) {
		saved, err = j.saveFrom(ctx, node, o)
		return err
	})
	result := resultOf(saved)
	if err != nil {
		return result, err
	}
	if err := j.repository.CheckOneCluster(ctx, saved); err != nil {
		result.Warning = "the backup is saved, but: " + err.Error()
	}
	if o.keepDays == 0 {
		return result, nil
	}
	if now := time.Now(); saved.Time.After(now) {
		saved.Time = now // A node whose clock is ahead must not expire recent backups.
	}
	deleted, err := j.repository.Prune(ctx, saved, time.Duration(o.keepDays)*24*time.Hour)
	if err != nil && result.Warning != "" {
		result.Warning += "; and retention reports: " + err.Error()
	} else if err != nil {
		result.Warning = "the backup is saved, but retention reports: " + err.Error()
	}
	j.meter.clear()
	if deleted > 0 {
		j.Notef("expired backups deleted: %d", deleted)
	}
	return result, nil
}

// saveFrom saves a backup from one node. It returns a nodeError if another node may be tried.
func (j *job) saveFrom(ctx context.Context, node *admin.Client, o *saveOptions) (saved repository.Entry, err error) {
	requestCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idleTimer := time.AfterFunc(nodeIdleTimeout, func() {
		cancel(fmt.Errorf("the node sent nothing for %v", nodeIdleTimeout))
	})
	defer idleTimer.Stop()
	stream, err := node.Backup(requestCtx, o.consistency == "local")
	if err != nil {
		return saved, &nodeError{err}
	}
	defer stream.Close()
	source := &backup.Source{
		From:     timedReader{stream, idleTimer},
		Progress: func(bytes int64) { j.meter.show("saving", bytes, 0) },
	}
	from, err := backup.NewReader(source)
	if err == nil {
		saved, err = j.repository.Save(ctx, from, o.recipients)
		if err != nil && j.repository.IsStream() { // Another attempt would append a second backup.
			return saved, fmt.Errorf("%w; discard the incomplete output and save again", err)
		}
	}
	// Another node helps only if the stream broke or was corrupt, not if the destination failed.
	if err != nil && (source.Err != nil || errors.Is(err, backup.ErrDamaged)) {
		err = &nodeError{fmt.Errorf("take a backup from %s: %w", node.BaseURL, err)}
	}
	return saved, err
}

// timedReader runs the idle timer only during reads, so that a slow upload isn't mistaken for a stalled node.
type timedReader struct {
	from  io.Reader
	timer *time.Timer
}

func (r timedReader) Read(p []byte) (int, error) {
	r.timer.Reset(nodeIdleTimeout)
	defer r.timer.Stop()
	return r.from.Read(p)
}
