package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	// purgePollInterval is the time between two requests for the state of the members' disks.
	purgePollInterval = 250 * time.Millisecond
	// unreachablePollsMax is the number of consecutive polls with an unreachable member after which the command
	// stops waiting for unreachable members.
	unreachablePollsMax = 3
)

type purgeOptions struct {
	namespace, key     string
	yes, status, force bool
	wait               time.Duration
}

func purgeCommand(env *command.Env) *cobra.Command {
	var opts purgeOptions
	cmd := &cobra.Command{
		Use:   "purge NAMESPACE",
		Short: "Permanently remove all past values of a namespace",
		Long: `Remove the past values and reasons of all keys in a namespace, also from every member's
disk. Current values, releases and earlier backups stay, so overwrite a leaked value
first. The command names what stays. If you delete any of that, purge again.

It needs the access permission. The exit status is 0 only if every member has rewritten its
disk, and no ConfigSet's import keeps an older version of --key. --timeout applies to each
request.`,
		Example: `  conclave purge pay --key secrets/db --admin
  conclave purge pay --status --admin`,
		RunE: command.RunE(env, runPurge, &opts, &opts.namespace),
	}
	flags := cmd.Flags()
	flags.StringVar(&opts.key, "key", "", "the leaked key; refuse while a release holds an older version of it")
	flags.BoolVar(&opts.yes, "yes", false, "skip the confirmation")
	flags.BoolVar(&opts.force, "force", false, "purge even if the namespace or --key is unknown, as after pruned history")
	flags.BoolVar(&opts.status, "status", false, "purge nothing; report on the disks after the namespace's last purge")
	flags.DurationVar(&opts.wait, "wait", 5*time.Minute, "how long to wait for the members' disks")
	cmd.MarkFlagsMutuallyExclusive("status", "key")
	cmd.MarkFlagsMutuallyExclusive("status", "yes")
	cmd.MarkFlagsMutuallyExclusive("status", "force")
	command.CompleteFlag(cmd, "key", env.CompletePrefix)
	return cmd
}

// runPurge purges the namespace, unless --status is set. It then waits for the members to rewrite their disks,
// and fails unless all have done so. It also fails if imports keep an older version of --key.
func runPurge(ctx context.Context, env *command.Env, opts *purgeOptions) error {
	if opts.key == "" && env.Changed("key") {
		return errors.New("--key is empty; name the leaked key, or omit the flag")
	}
	if opts.wait < 0 {
		return errors.New("--wait can't be negative; 0 asks the members once")
	}
	c, err := env.Open()
	if err != nil {
		return err
	}
	defer c.Close()
	if opts.status {
		return reportPurge(ctx, env, c, opts)
	}
	if err := confirmPurge(ctx, env, c, opts); err != nil {
		return err
	}
	// Copies don't stop the purge, because the caller may have no permission to purge their namespaces.
	var copiesErr error
	if opts.key != "" {
		copiesErr = checkCopies(ctx, env, c, opts)
	}
	if err := purge(ctx, env, c, opts); err != nil {
		return err
	}
	err = reportPurge(ctx, env, c, opts)
	if err == nil {
		env.Advise = nil // The advice is about the disks, and --status doesn't look for copies.
	}
	return errors.Join(err, copiesErr)
}

// reportPurge waits for the members' disks, and prints their states and the data that the purge kept. It keeps
// env.Advise, the advice that is printed below an error, up to date with the facts that it learns.
func reportPurge(ctx context.Context, env *command.Env, c *client.Client, opts *purgeOptions) error {
	arguments := opts.namespace + command.ConnectionFlags(env)
	env.Advise = func(error) string { return "To check again, run: {command} --status " + arguments }
	status, err := awaitDisks(ctx, env, c, opts)
	if err != nil {
		return fmt.Errorf("the state of the members' disks is unknown: %w", err)
	}
	if status.Revision == 0 {
		env.Advise = nil
		return fmt.Errorf("no history of %s was removed: it was never purged, or the store is from before the purge", opts.namespace)
	}
	if opts.status {
		env.Notef("the history of %s starts at revision %d; values that were replaced later still exist",
			opts.namespace, status.Floor)
	}
	if anyDiskIs(status, client.DiskOutdated) {
		env.Advise = func(error) string { return "Purge again: {command} " + arguments }
	}
	if err := reportRetainedData(ctx, env, c, opts.namespace); err != nil {
		return fmt.Errorf("can't list the data that the purge kept: %w", err)
	}
	err = env.Show(status, func() error {
		return command.ShowTable(env, "MEMBER\tDISK", status.Members, func(d client.PurgedDisk) string {
			return d.Name + "\t" + string(d.State)
		})
	})
	if err != nil {
		return err
	}
	if !status.Complete {
		return unfinishedPurge(status)
	}
	return nil
}

// confirmPurge checks for mistakes, and asks for confirmation.
func confirmPurge(ctx context.Context, env *command.Env, c *client.Client, opts *purgeOptions) error {
	if err := checkBeforePurge(ctx, env, c, opts); err != nil {
		return fmt.Errorf("nothing was purged: %w", err)
	}
	if opts.yes {
		return nil
	}
	return env.Ask(fmt.Sprintf("Remove the past values of ALL keys in %s? This can't be undone.", opts.namespace))
}

// purge purges the namespace.
func purge(ctx context.Context, env *command.Env, c *client.Client, opts *purgeOptions) error {
	writeCtx, cancel := context.WithTimeout(ctx, env.Timeout)
	defer cancel()
	result, err := c.Purge(writeCtx, opts.namespace)
	if failure, ok := errors.AsType[*client.Error](err); ok && failure.Outcome == client.Unknown {
		env.Advise = func(error) string { return "Run {command} again. A second purge does no harm." }
	}
	if err != nil {
		return err
	}
	env.Notef("purged %s at revision %d; its history now starts at revision %d",
		opts.namespace, result.Revision, result.Floor)
	if opts.key == "" {
		return nil
	}
	// Check again, because a release may have been created during the confirmation.
	return refuseIfReleaseHoldsOldValue(ctx, env, c, opts)
}

// awaitDisks polls the purge status until no member is still rewriting its disk, or --wait has passed.
// Unreachable members get unreachablePollsMax polls to respond.
func awaitDisks(
	ctx context.Context, env *command.Env, c *client.Client, opts *purgeOptions,
) (*client.PurgeStatus, error) {
	deadline := time.Now().Add(opts.wait)
	unreachablePolls := 0
	for {
		requestCtx, cancel := context.WithTimeout(ctx, env.Timeout)
		status, err := c.PurgeStatus(requestCtx, opts.namespace)
		cancel()
		if err != nil {
			return nil, err
		}
		keepWaiting := anyDiskIs(status, client.DiskRewriting)
		if anyDiskIs(status, client.DiskUnreachable) {
			unreachablePolls++
			if unreachablePolls < unreachablePollsMax {
				keepWaiting = true
			}
		} else {
			unreachablePolls = 0
		}
		if !keepWaiting || !time.Now().Before(deadline) {
			return status, nil
		}
		select {
		case <-time.After(purgePollInterval):
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func anyDiskIs(status *client.PurgeStatus, state client.DiskState) bool {
	return slices.ContainsFunc(status.Members, func(d client.PurgedDisk) bool { return d.State == state })
}

// unfinishedPurge returns an error that names each member whose disk may still hold purged values.
func unfinishedPurge(status *client.PurgeStatus) error {
	reasons := []string{"purged values may still be on disk"}
	for _, d := range status.Members {
		switch {
		case d.State == client.DiskRewritten:
		case d.State == client.DiskUnreachable:
			reasons = append(reasons, d.Name+" is down or unreachable, and rewrites its disk when it is back")
		case d.State == client.DiskOutdated:
			reasons = append(reasons, d.Name+" may hold a release, schema, channel record, access rules or history that was removed after the purge")
		case d.State == client.DiskLeftovers:
			reasons = append(reasons, d.Name+" keeps earlier logs or fork backups: "+d.Detail+
				", but first save any writes that only they hold (see node fork-backup --help)")
		case d.Detail != "":
			reasons = append(reasons, d.Name+" retries its rewrite: "+d.Detail)
		default:
			reasons = append(reasons, d.Name+" is still rewriting its disk")
		}
	}
	return errors.New(strings.Join(reasons, "; "))
}
