package main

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
)

const (
	// resultBytesMax is Kubernetes' limit for a termination message.
	resultBytesMax = 4096
	// nodeRetryPause is the time between two rounds over the nodes.
	nodeRetryPause = 500 * time.Millisecond
)

// backupJob is a backup command that uses the operations port and may run unattended.
type backupJob struct {
	*backups
	nodes      council
	resultFile string
	retryFor   time.Duration
}

// newJob declares a job's flags and makes run the command's action.
func (b *backups) newJob(cmd *cobra.Command, role string, run func(*backupJob, string) (admin.BackupResult, error)) *cobra.Command {
	j := &backupJob{backups: b, nodes: council{session: b.session}}
	flags := cmd.Flags()
	flags.StringSliceVar(&j.nodes.ops, "ops", nil, "comma-separated operations URLs; env CONCLAVE_OPS (default "+defaultOps+")")
	flags.StringVar(&j.nodes.tokenFile, "token-file", "", "file with an admin token or a "+role+" token; env CONCLAVE_ADMIN_TOKEN_FILE")
	flags.StringVar(&j.resultFile, "result-file", "", "also write the result or the error to this file, as JSON")
	flags.DurationVar(&j.retryFor, "retry-for", time.Minute, "how long to retry nodes that are unreachable or not ready")
	cmd.Args = asUsed
	cmd.RunE = func(_ *cobra.Command, args []string) error {
		result, err := run(j, args[0])
		if err != nil {
			return errors.Join(err, j.writeResult(admin.BackupResult{Error: err.Error()}))
		}
		if result.Warning != "" {
			j.warnf("%s", result.Warning)
		}
		return errors.Join(j.writeResult(result), j.show(result, func() error {
			verb := map[string]string{"backup": "saved", "restore": "restored"}[role]
			_, err := fmt.Fprintf(j.out, "%s %s: revision %d, %s\n", verb, j.repository.Locate(result.Name), result.Revision, roundedSize(result.SizeBytes))
			return err
		}))
	}
	return cmd
}

// prepareNodes checks the flags for the operations ports.
func (j *backupJob) prepareNodes(cmd *cobra.Command) error {
	_, cancel, err := j.nodes.prepare(cmd)
	if err == nil {
		cancel()
	}
	j.aboutMembers = false // The errors of a job carry their own remedy.
	return err
}

func resultOf(e repository.Entry) admin.BackupResult {
	return admin.BackupResult{Name: e.Name, ClusterID: e.ClusterID, Time: e.Time, Revision: e.Revision, SizeBytes: e.SizeBytes}
}

func (j *backupJob) writeResult(result admin.BackupResult) error {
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
func (j *backupJob) onAnyNode(ctx context.Context, attempt func(*admin.Client) error) error {
	failures := make([]error, len(j.nodes.ops))
	final := make([]bool, len(j.nodes.ops))
	for deadline := (time.Time{}); ; {
		for i, url := range j.nodes.ops {
			if final[i] {
				continue
			}
			var failure *nodeError
			if failures[i] = attempt(j.nodes.client(url)); !errors.As(failures[i], &failure) {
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
		if j.meter.clear(); first {
			fmt.Fprintf(j.err, "%s: %v; retrying for %v\n", j.spokenName(), err, j.retryFor)
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(nodeRetryPause):
		}
	}
}
