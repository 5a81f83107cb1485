package backup

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/backup/repository"
	"github.com/conclave-dev/conclave/internal/cli/members"
)

const (
	// resultBytesMax is Kubernetes' limit for a termination message.
	resultBytesMax = 4096
	// nodeRetryPause is the time between two rounds over the nodes.
	nodeRetryPause = 500 * time.Millisecond
)

// job is a backup command that uses the operations port and may run unattended.
type job struct {
	*backups
	nodes      members.AdminClient
	resultFile string
	retryFor   time.Duration
}

// newJob declares a job's flags and makes run the command's action.
func newJob[O any](b *backups, cmd *cobra.Command, role string, opts *O, run func(context.Context, *job, *O) (admin.BackupResult, error)) *cobra.Command {
	j := &job{backups: b, nodes: members.AdminClient{Env: b.Env}}
	flags := cmd.Flags()
	flags.StringSliceVar(&j.nodes.Ops, "ops", nil, "comma-separated operations URLs; env CONCLAVE_OPS (default "+members.DefaultOps+")")
	flags.StringVar(&j.nodes.TokenFile, "token-file", "", "file with an admin token or a "+role+" token; env CONCLAVE_ADMIN_TOKEN_FILE")
	flags.StringVar(&j.resultFile, "result-file", "", "also write the result or the error to this file, as JSON")
	flags.DurationVar(&j.retryFor, "retry-for", time.Minute, "how long to retry nodes that are unreachable or not ready")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		j.location = args[0]
		result, err := run(cmd.Context(), j, opts)
		if err != nil {
			return errors.Join(err, j.writeResult(admin.BackupResult{Error: err.Error()}))
		}
		if result.Warning != "" {
			j.Warnf("%s", result.Warning)
		}
		return errors.Join(j.writeResult(result), j.Show(result, func() error {
			verb := map[string]string{"backup": "saved", "restore": "restored"}[role]
			_, err := fmt.Fprintf(j.Stdout, "%s %s: revision %d, %s\n", verb, j.repository.Locate(result.Name), result.Revision, roundedSize(result.SizeBytes))
			return err
		}))
	}
	return cmd
}

// prepareNodes checks the flags for the operations ports.
func (j *job) prepareNodes(ctx context.Context) error {
	_, cancel, err := j.nodes.Prepare(ctx)
	if err == nil {
		cancel()
	}
	return err
}

func resultOf(e repository.Entry) admin.BackupResult {
	return admin.BackupResult{Name: e.Name, ClusterID: e.ClusterID, Time: e.Time, Revision: e.Revision, SizeBytes: e.SizeBytes}
}

func (j *job) writeResult(result admin.BackupResult) error {
	if j.resultFile == "" {
		return nil
	}
	for {
		text, err := json.Marshal(result)
		if err != nil {
			return err
		}
		if len(text) <= resultBytesMax || result.Error+result.Warning == "" {
			return os.WriteFile(j.resultFile, text, 0o600)
		}
		result.Error, result.Warning = result.Error[:len(result.Error)/2], result.Warning[:len(result.Warning)/2]
	}
}

// nodeError is a failure of a node or of the connection to it.
type nodeError struct{ cause error }

func (e *nodeError) Unwrap() error { return e.cause }

func (e *nodeError) Error() string {
	var problem *admin.Problem
	switch {
	case errors.As(e.cause, &problem) && problem.Code == "not_found":
		return e.cause.Error() + "; upgrade the node, or point --ops at its operations port"
	case problem != nil:
		return e.cause.Error()
	case e.final():
		return e.cause.Error() + "; pass the node's CA with --ca"
	}
	return e.cause.Error() + "; check --ops and the node's log"
}

// final reports whether the same node would fail again.
func (e *nodeError) final() bool {
	var problem *admin.Problem
	return errors.As(e.cause, &problem) && !problem.Retryable || errors.As(e.cause, new(*tls.CertificateVerificationError))
}

// onAnyNode tries the nodes in turn until attempt returns no nodeError, or
// --retry-for has passed since the first round.
func (j *job) onAnyNode(ctx context.Context, attempt func(*admin.Client) error) error {
	failures := make([]error, len(j.nodes.Ops))
	final := make([]bool, len(j.nodes.Ops))
	for deadline := (time.Time{}); ; {
		for i, url := range j.nodes.Ops {
			if final[i] {
				continue
			}
			var failure *nodeError
			failures[i] = attempt(j.nodes.Node(url))
			if !errors.As(failures[i], &failure) {
				return failures[i]
			}
			final[i] = failure.final()
		}
		first, err := deadline.IsZero(), errors.Join(failures...)
		if first {
			deadline = time.Now().Add(j.retryFor)
		}
		if !slices.Contains(final, false) || time.Until(deadline) < nodeRetryPause {
			return err
		}
		j.meter.clear()
		if first {
			j.Notef("%v; retrying for %v", err, j.retryFor)
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(nodeRetryPause):
		}
	}
}
