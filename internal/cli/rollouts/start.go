package rollouts

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// previewTimeout limits the preview of a rollout that is about to start, which must not hold up a fix.
const previewTimeout = 5 * time.Second

// resendDelay is the delay before a start with an unknown outcome is sent again.
const resendDelay = 200 * time.Millisecond

type rolloutStartOptions struct {
	rolloutWaitOptions
	client.StartOptions
	noWait, dryRun bool
}

func rolloutStartCommand(env *command.Env) *cobra.Command {
	var opts rolloutStartOptions
	cmd := &cobra.Command{
		Use:   "start NAMESPACE CHANNEL",
		Short: "Roll out the live keys or a release, and wait for the result",
		Long: `Roll out the live keys or a release. This replaces a running rollout. The keys become a release
named CHANNEL-rREVISION. The newest five of those are kept, or three once a quota is half full.
A channel's first release takes effect at once. If the channel has approvers, every release
waits for "rollout approve".

The command first prints up to 20 merged fields that will change, on standard error. A line
with ! marks a change of a shared layer that another channel hasn't run, or a value that
it has withdrawn. --dry-run prints all fields on standard output, warns of a full quota, and
starts nothing.

The store refuses a start that would harm readers, such as with a layer without keys, or with
all changes of an undone release. --dry-run then fails too. --force overrides the refusal,
unless a merged file would start to break its schema.

` + waitHelp,
		Example: `  conclave rollout start pay live
  conclave rollout start shop prod --dry-run
  conclave rollout start pay live --check 'errors=./error-rate "$CONCLAVE_READERS"'
  conclave rollout start pay live --release v41 --now`,
		RunE: command.RunE(env, runRolloutStart, &opts, &opts.namespace, &opts.name),
	}
	opts.addFlags(env, cmd)
	command.AtFlags(env, cmd, &opts.Revision, "roll out the keys at this revision or time")
	command.ReleaseFlag(cmd, &opts.Release, "release", "revision", "roll out this release instead of the live keys")
	cmd.MarkFlagsMutuallyExclusive("release", "at")
	cmd.Flags().BoolVar(&opts.Now, "now", false, "skip the steps: every reader gets the release at once")
	cmd.Flags().StringVar(&opts.Reason, "reason", "", "one line that describes the change, for its approver")
	cmd.Flags().BoolVar(&opts.noWait, "no-wait", false, "return once the rollout has started")
	cmd.Flags().BoolVar(&opts.dryRun, "dry-run", false, "print all merged fields that would change, and start nothing")
	command.RevealFlag(env, cmd)
	cmd.MarkFlagsMutuallyExclusive("check", "no-wait")
	cmd.MarkFlagsMutuallyExclusive("check", "now")
	return cmd
}

func runRolloutStart(ctx context.Context, env *command.Env, opts *rolloutStartOptions) error {
	opts.ChannelWriteOptions = opts.writeOptions()
	if opts.dryRun {
		return opts.showDryRun(ctx, env)
	}
	begin := func(ctx context.Context, c *client.Client, channel *client.Channel) (*client.Channel, error) {
		next, err := opts.start(ctx, env, c, channel, opts.showPreview(ctx, env, c, channel))
		last := channel.Rollout
		hadCompleted := last != nil && last.State == client.RolloutCompleted
		if err == nil && hadCompleted && next.Rollout != nil && next.Rollout.ID == last.ID {
			fmt.Fprintln(env.Stderr, "No rollout has started, because these values are already stable.")
		}
		return next, err
	}
	return opts.follow(ctx, env, !opts.noWait, begin)
}

// showDryRun prints all changes and warnings of a rollout. It fails if a node would refuse the start.
func (o *rolloutStartOptions) showDryRun(checkCtx context.Context, env *command.Env) error {
	ctx, cancel, c, err := env.Connect(checkCtx)
	if err != nil {
		return err
	}
	defer cancel()
	if env.Changed("timeout") { // As for a start, only an explicit timeout limits a check that makes progress.
		checkCtx = ctx
	}
	channel, err := o.read(ctx, c)
	if err != nil {
		return err
	}
	p, err := newPreview(ctx, env, snapshotReader{c, o.namespace}, channel, o.StartOptions)
	if err != nil {
		return err
	}
	changes, err := p.changes(ctx)
	if err != nil {
		return err
	}
	p.showLayers()
	if err := p.showAll(changes); err != nil {
		return err
	}
	p.warnOfLimits(ctx)
	err = env.WhileChecking(checkCtx, func(ctx context.Context) error {
		return c.CheckRollout(ctx, o.namespace, o.name, o.StartOptions)
	})
	switch {
	case errors.Is(err, client.CodeHarmful), errors.Is(err, client.CodeSchema):
		return err
	case err != nil: // A reviewer may lack the permission to start.
		env.Warnf("can't tell whether the store would refuse the start: %s", command.Message(err))
	}
	o.warnOfWithdrawn(env, c, o.StartOptions)
	return nil
}

// showPreview prints the first changes of a rollout, and its warnings about layers. It returns the revision of the
// keys that it compared, or 0. A failure is only a warning.
//
// The start then names the revision that the preview read, so that it rolls out what the user saw.
func (o *rolloutStartOptions) showPreview(
	ctx context.Context, env *command.Env, c *client.Client, channel *client.Channel,
) (revision uint64) {
	ctx, cancel := context.WithTimeout(ctx, min(previewTimeout, env.Timeout/2))
	defer cancel()
	p, err := newPreview(ctx, env, snapshotReader{c, o.namespace}, channel, o.StartOptions)
	if err != nil {
		// The start itself reports a release or revision that doesn't exist.
		if !errors.Is(err, client.CodeNoRelease) && !errors.Is(err, client.CodePruned) {
			env.Warnf("can't show what the rollout changes: %s", command.Message(err))
		}
		return 0
	}
	p.showLayers()
	changes, err := p.changes(ctx)
	if err == nil {
		err = p.showFirst(changes)
	}
	if err != nil {
		env.Warnf("can't show what the rollout changes: %s", command.Message(err))
	}
	return p.candidate.revision
}

// start starts the rollout. shownRevision, unless 0, is the revision of the previewed keys. The rollout takes those,
// so that it has no change that somebody wrote meanwhile.
func (o *rolloutStartOptions) start(
	ctx context.Context, env *command.Env, c *client.Client, before *client.Channel, shownRevision uint64,
) (*client.Channel, error) {
	var channel *client.Channel
	send := func(options client.StartOptions) error {
		return env.WhileChecking(ctx, func(ctx context.Context) (err error) {
			channel, err = o.send(ctx, c, before, options)
			return err
		})
	}
	options := o.StartOptions
	if shownRevision != 0 {
		options.Revision = shownRevision
	}
	err := send(options)
	if errors.Is(err, client.CodePruned) && options != o.StartOptions {
		env.Warnf("history no longer has revision %d, so the rollout takes the live keys, which may have changed since",
			shownRevision)
		err = send(o.StartOptions)
	}
	if err == nil && channel.Rollout != nil && channel.Rollout.AwaitsApproval {
		fmt.Fprintf(env.Stderr, "Ask an approver to run: %s rollout approve %s%s\n",
			env.ProgramName(), o.publicArguments(), command.GlobalFlags(env, "cluster", "namespace"))
	}
	return channel, err
}

// send sends the start, and repeats it while its outcome is unknown, because equal starts give one rollout. before is
// the channel as it was before the start.
func (o *rolloutStartOptions) send(
	ctx context.Context, c *client.Client, before *client.Channel, options client.StartOptions,
) (*client.Channel, error) {
	channel, err := c.StartRollout(ctx, o.namespace, o.name, options)
	for errors.Is(err, client.ErrOutcomeUnknown) {
		select {
		case <-time.After(resendDelay):
		case <-ctx.Done():
			return nil, err
		}
		current, readErr := o.read(ctx, c)
		// The start may have been applied and withdrawn since. Another start would bring the change back.
		if readErr != nil || (current.Revision != before.Revision && isReversed(current.Rollout)) {
			return nil, err
		}
		repeated, repeatErr := c.StartRollout(ctx, o.namespace, o.name, options)
		if repeatErr != nil && !errors.Is(repeatErr, client.ErrOutcomeUnknown) {
			return nil, fmt.Errorf("%w; then %w", err, repeatErr) // The first start may still have been applied.
		}
		channel, err = repeated, repeatErr
	}
	return channel, err
}
