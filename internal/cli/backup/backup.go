package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/internal/backup/repository"
	"github.com/conclave-dev/conclave/internal/cli/command"
)

// backupTimeout is the default --timeout for transferring a backup.
const backupTimeout = time.Hour

// backupEnv holds the flags and state that the backup commands share.
type backupEnv struct {
	*command.Env
	s3 repository.S3Options
	// These are the values of --s3-ca, --name and --identity-file.
	s3CA, name, identityFile string

	// repository is the file, folder, bucket or stream at location. openLocation sets it, identities and meter.
	repository *repository.Repository
	// identities are the age private keys that decrypt a backup.
	identities backup.Identities
	// location is the first argument of every backup command.
	location string
	// meter draws the progress line. Clear it before printing anything else.
	meter *meter
}

// Command returns the backup command.
func Command(env *command.Env) *cobra.Command {
	b := &backupEnv{Env: env}
	cmd := command.Group(&cobra.Command{
		Use:   "backup",
		Short: "Save, check and restore backups of the whole store",
		Long: `Save, check and restore backups of the whole store.

A LOCATION is a file, a folder or s3://BUCKET/PREFIX. End a new folder with a slash.
The location - is standard output for save, and standard input for the other commands.
S3 needs --s3-endpoint, and AWS_ACCESS_KEY_ID with AWS_SECRET_ACCESS_KEY.
A transfer may take one hour, unless --timeout is set.`,
		Example: "  conclave backup save backups/ --token-file token\n  conclave backup restore backups/ pay --prefix db/",
	}, saveCommand(b), listCommand(b), verifyCommand(b), restoreCommand(b), bootstrapCommand(b))
	flags := cmd.PersistentFlags()
	flags.StringVar(&b.s3.Endpoint, "s3-endpoint", "", "URL of the S3 server; env CONCLAVE_S3_ENDPOINT")
	flags.StringVar(&b.s3.Region, "s3-region", "", "region of the bucket (default: ask the server)")
	flags.StringVar(&b.s3CA, "s3-ca", "", "PEM file with the CAs to trust for S3 (default: public CAs)")
	flags.BoolVar(&b.s3.CloudRole, "s3-cloud-role", false, "use the AWS role of the pod or machine instead of keys")
	flags.BoolVar(&b.s3.VirtualHosts, "s3-virtual-hosts", false,
		"put the bucket into the host name, as BUCKET.HOST, instead of the path")
	return cmd
}

// sourceFlags declares the flags of a command that reads one backup.
func (b *backupEnv) sourceFlags(cmd *cobra.Command) {
	cmd.Flags().StringVar(&b.name, "name", "", "name of a listed backup, or a cluster ID (default: the newest backup)")
	cmd.Flags().StringVar(&b.identityFile, "identity-file", "", "file with the age private key of an encrypted backup")
}

// openLocation checks the flags, and sets b.repository from the location. It returns the context that limits the
// transfer. The caller must call end when it is done.
func (b *backupEnv) openLocation(ctx context.Context) (_ context.Context, end func(), err error) {
	timeout := backupTimeout
	if b.Changed("timeout") {
		timeout = b.Timeout
	}
	if timeout <= 0 {
		return nil, nil, fmt.Errorf("--timeout %v: expected a positive duration, such as 10m", timeout)
	}
	location := command.TrimPath(b.location)
	if !repository.IsS3(location) {
		b.WarnIgnored("the location doesn't start with s3://", "s3-endpoint",
			"s3-region", "s3-ca", "s3-cloud-role", "s3-virtual-hosts")
	}
	if err := b.completeS3Options(); err != nil {
		return nil, nil, err
	}
	if b.identities, err = backup.ReadIdentities(command.TrimPath(b.identityFile)); err != nil {
		return nil, nil, err
	}
	saving := b.Cmd.Name() == "save"
	if location == "-" || (saving && location == "/dev/stdout") {
		b.repository, err = b.standardStream(saving)
	} else {
		b.repository, err = repository.New(location, b.s3)
	}
	if err != nil {
		return nil, nil, err
	}
	b.meter = newMeter(b.Env)
	b.repository.Progress = func(done, total int64) { b.meter.show("reading", done, total) }
	ctx, cancel := context.WithTimeout(ctx, timeout)
	end = func() {
		cancel()
		b.meter.clear()
	}
	return ctx, end, nil
}

// completeS3Options trims the S3 flags, and adds the values from the environment and the file of --s3-ca.
func (b *backupEnv) completeS3Options() (err error) {
	b.s3.Endpoint = command.Trim(b.s3.Endpoint)
	b.s3.Region = command.Trim(b.s3.Region)
	if b.s3.Endpoint == "" {
		b.s3.Endpoint = b.Getenv("CONCLAVE_S3_ENDPOINT")
	}
	b.s3.AccessKey = b.Getenv("AWS_ACCESS_KEY_ID")
	b.s3.SecretKey = b.Getenv("AWS_SECRET_ACCESS_KEY")
	b.s3.SessionToken = b.Getenv("AWS_SESSION_TOKEN")
	if b.s3CA != "" {
		if b.s3.CA, err = command.ReadPEM(b.s3CA); err != nil {
			return fmt.Errorf("--s3-ca: %w", err)
		}
	}
	return nil
}

// standardStream returns standard output or input as a repository. When the
// backup takes standard output, the command prints its result on standard error.
func (b *backupEnv) standardStream(write bool) (*repository.Repository, error) {
	if !write {
		if command.IsTerminal(b.Stdin) {
			return nil, errors.New("standard input is not a pipe or file; pipe a backup into the command, or name a file")
		}
		return repository.FromReader("standard input", b.Stdin), nil
	}
	if command.IsTerminal(b.Stdout) {
		return nil, errors.New("standard output is a terminal; redirect it, or name a file")
	}
	stream := repository.ToWriter("standard output", b.Stdout)
	b.Stdout = b.Stderr
	return stream, nil
}

// read opens the selected backup and passes it to use. The entry is filled as far
// as it is known, even after an error.
func (b *backupEnv) read(ctx context.Context, use func(*backup.Reader) error) (entry repository.Entry, err error) {
	defer b.meter.clear()
	if entry.Name, err = b.repository.Choose(ctx, b.name); err != nil {
		return entry, err
	}
	file, err := b.repository.Open(ctx, entry.Name)
	if err != nil {
		return entry, err
	}
	defer func() { _ = file.Close() }()
	entry.SizeBytes = file.SizeBytes
	from, err := backup.Unpack(file, b.identities)
	if err == nil {
		entry.ClusterID = from.Header.ClusterID
		entry.Time = from.Header.Time
		entry.Revision = from.Header.Revision
		if len(b.identities) > 0 && !from.Encrypted {
			b.meter.clear()
			b.Warnf("--identity-file has no effect: %s is not encrypted", b.repository.Locate(entry.Name))
		}
		err = use(from)
	}
	if err != nil {
		return entry, fmt.Errorf("%s: %w", b.repository.Locate(entry.Name), err)
	}
	return entry, nil
}
