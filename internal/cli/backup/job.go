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
	// nodeRetryDelay is the time between two rounds over the nodes.
	nodeRetryDelay = 500 * time.Millisecond
)

// job is a backup command that uses the operations port and may run unattended.
type job struct {
	*backupEnv
	// nodes reaches the operations ports in --ops.
	nodes      members.AdminClient
	resultFile string
	retryFor   time.Duration
}

// newJob declares a job's flags on cmd, and makes run its action. kind is "backup" or "restore". It names the
// accepted token in the help, and selects the verb of the result.
func newJob[O any](
	b *backupEnv,
	cmd *cobra.Command,
	kind string,
	opts *O,
	run func(context.Context, *job, *O) (admin.BackupResult, error),
) *cobra.Command {
	j := &job{backupEnv: b, nodes: members.AdminClient{Env: b.Env}}
	flags := cmd.Flags()
	flags.StringSliceVar(&j.nodes.Ops, "ops", nil,
		"comma-separated operations URLs; env CONCLAVE_OPS (default "+members.DefaultOps+")")
	flags.StringVar(&j.nodes.TokenFile, "token-file", "",
		"file with an admin token or a "+kind+" token; env CONCLAVE_ADMIN_TOKEN_FILE")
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
			verb := map[string]string{"backup": "saved", "restore": "restored"}[kind]
			_, err := fmt.Fprintf(j.Stdout, "%s %s: revision %d, %s\n",
				verb, j.repository.Locate(result.Name), result.Revision, roundedSize(result.SizeBytes))
			return err
		}))
	}
	return cmd
}

// prepareNodes checks the flags for the operations ports, and sets up j.nodes. It discards the context of
// Prepare, because a transfer has its own timeout.
func (j *job) prepareNodes(ctx context.Context) error {
	_, cancel, err := j.nodes.Prepare(ctx)
	if err == nil {
		cancel()
	}
	return err
}

func resultOf(e repository.Entry) admin.BackupResult {
	return admin.BackupResult{
		Name:      e.Name,
		ClusterID: e.ClusterID,
		Time:      e.Time,
		Revision:  e.Revision,
		SizeBytes: e.SizeBytes,
	}
}

// writeResult writes the result to --result-file, if given. It truncates the error and the warning to fit
// resultBytesMax.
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
	// Without a Problem, only a certificate error is permanent.
	case e.isPermanent():
		return e.cause.Error() + "; pass the node's CA with --ca"
	}
	return e.cause.Error() + "; check --ops and the node's log"
}

// isPermanent reports whether the same node would fail again.
func (e *nodeError) isPermanent() bool {
	var problem *admin.Problem
	return (errors.As(e.cause, &problem) && !problem.Retryable) ||
		errors.As(e.cause, new(*tls.CertificateVerificationError))
}

// onAnyNode calls attempt for each node in turn, until it succeeds or fails with an error other than nodeError.
// It repeats the round for up to --retry-for after the first round, and skips nodes that failed permanently.
func (j *job) onAnyNode(ctx context.Context, attempt func(*admin.Client) error) error {
	failures := make([]error, len(j.nodes.Ops))
	failedPermanently := make([]bool, len(j.nodes.Ops))
	for deadline := (time.Time{}); ; {
		for i, url := range j.nodes.Ops {
			if failedPermanently[i] {
				continue
			}
			var failure *nodeError
			failures[i] = attempt(j.nodes.Node(url))
			if !errors.As(failures[i], &failure) {
				return failures[i]
			}
			failedPermanently[i] = failure.isPermanent()
		}
		isFirstRound, err := deadline.IsZero(), errors.Join(failures...)
		if isFirstRound {
			deadline = time.Now().Add(j.retryFor)
		}
		// Give up if every node has failed permanently, or if there is no time for another round.
		if !slices.Contains(failedPermanently, false) || time.Until(deadline) < nodeRetryDelay {
			return err
		}
		j.meter.clear()
		if isFirstRound {
			j.Notef("%v; retrying for %v", err, j.retryFor)
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(nodeRetryDelay):
		}
	}
}
