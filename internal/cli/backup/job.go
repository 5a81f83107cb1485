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

	"github.com/conclave-dev/conclave/internal/backup/repository"
	"github.com/conclave-dev/conclave/internal/cli/members"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

const (
	// resultBytesMax is Kubernetes' limit for a termination message.
	resultBytesMax = 4096
	// nodeRetryDelay is the time between two rounds over the nodes.
	nodeRetryDelay = 500 * time.Millisecond
)

// job is the common part of "backup save" and "backup bootstrap". Both use the nodes' operations ports, and may run
// unattended in a Kubernetes Job, so they retry nodes and can write their result to a file.
type job struct {
	*backupEnv
	// nodes reaches the operations ports in --ops.
	nodes      members.AdminClient
	resultFile string
	retryFor   time.Duration
}

// jobWording holds the words in which the jobs' texts differ.
type jobWording struct {
	// tokenKind names the accepted token in the help, such as "backup".
	tokenKind string
	// doneVerb starts the result line, such as "saved".
	doneVerb string
}

// newJob declares a job's flags on cmd, and makes run its action.
func newJob[O any](
	b *backupEnv,
	cmd *cobra.Command,
	wording jobWording,
	opts *O,
	run func(context.Context, *job, *O) (admin.BackupResult, error),
) *cobra.Command {
	j := &job{backupEnv: b, nodes: members.AdminClient{Env: b.Env}}
	flags := cmd.Flags()
	flags.StringSliceVar(&j.nodes.Ops, "ops", nil,
		"comma-separated operations URLs; env CONCLAVE_OPS (default "+members.DefaultOps+")")
	flags.StringVar(&j.nodes.TokenFile, "token-file", "",
		"file with an admin token or a "+wording.tokenKind+" token; env CONCLAVE_ADMIN_TOKEN_FILE")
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
		return errors.Join(j.writeResult(result), j.showResult(result, wording.doneVerb))
	}
	return cmd
}

// showResult prints the result. As text, it is one line that starts with verb.
func (j *job) showResult(result admin.BackupResult, verb string) error {
	return j.Show(result, func() error {
		_, err := fmt.Fprintf(j.Stdout, "%s %s: revision %d, %s\n",
			verb, j.repository.Locate(result.Name), result.Revision, roundedSize(result.SizeBytes))
		return err
	})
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
		nothingToCut := result.Error == "" && result.Warning == ""
		if len(text) <= resultBytesMax || nothingToCut {
			return os.WriteFile(j.resultFile, text, 0o600)
		}
		result.Error = result.Error[:len(result.Error)/2]
		result.Warning = result.Warning[:len(result.Warning)/2]
	}
}

// nodeError is a failure of a node or of the connection to it.
type nodeError struct{ cause error }

func (e *nodeError) Unwrap() error { return e.cause }

func (e *nodeError) Error() string {
	problem, nodeResponded := errors.AsType[*admin.Problem](e.cause)
	switch {
	case nodeResponded && problem.Code == "not_found":
		return e.cause.Error() + "; upgrade the node, or point --ops at its operations port"
	case nodeResponded:
		return e.cause.Error()
	case e.isUntrusted():
		return e.cause.Error() + "; pass the node's CA with --ca"
	}
	return e.cause.Error() + "; check --ops and the node's log"
}

// isPermanent reports whether the same node would fail again.
func (e *nodeError) isPermanent() bool {
	if problem, ok := errors.AsType[*admin.Problem](e.cause); ok && !problem.Retryable {
		return true
	}
	return e.isUntrusted()
}

// isUntrusted reports whether the node's certificate failed verification.
func (e *nodeError) isUntrusted() bool {
	return errors.As(e.cause, new(*tls.CertificateVerificationError))
}

// onAnyNode calls attempt for each node in turn, until it succeeds or fails with an error other than nodeError.
// It repeats the round for up to --retry-for after the first round, and skips nodes that failed permanently.
func (j *job) onAnyNode(ctx context.Context, attempt func(*admin.Client) error) error {
	failures := make([]error, len(j.nodes.Ops))
	failedPermanently := make([]bool, len(j.nodes.Ops))
	var retryUntil time.Time // It is set after the first round.
	for round := 1; ; round++ {
		for i, url := range j.nodes.Ops {
			if failedPermanently[i] {
				continue
			}
			var failure *nodeError
			failures[i] = attempt(j.nodes.Node(url))
			if !errors.As(failures[i], &failure) {
				return failures[i] // Success, or an error that doesn't come from the node.
			}
			failedPermanently[i] = failure.isPermanent()
		}

		err := errors.Join(failures...)
		if round == 1 {
			retryUntil = time.Now().Add(j.retryFor)
		}
		allFailedPermanently := !slices.Contains(failedPermanently, false)
		outOfTime := time.Until(retryUntil) < nodeRetryDelay
		if allFailedPermanently || outOfTime {
			return err
		}
		j.meter.clear()
		if round == 1 {
			j.Notef("%v; retrying for %v", err, j.retryFor)
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(nodeRetryDelay):
		}
	}
}
