package rollouts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// ErrWithdrawn sets the exit status of a command whose rollout was withdrawn. It is not printed.
var ErrWithdrawn = errors.New("withdrawn")

const waitHelp = `The command prints progress on standard error. It exits with status 8 if the rollout is
withdrawn, undone or replaced. It waits through outages, and without a limit unless you pass
--timeout. If it ends early, the rollout continues.

--check NAME=COMMAND runs COMMAND in a shell for a check that the channel's policy names.
It runs every 15 s (a fifth of the policy's silence) once a reader has accepted the
candidate, and at the end of each bake. CONCLAVE_READERS lists up to 100 of those readers,
separated by commas, and CONCLAVE_RELEASE names the candidate. Exit status 0 passes. After
twice the interval, a run is killed with its children, and fails. Two failures in a row
withdraw the rollout, and so does a check that stops running.`

// progressInterval is the time between two reads of a rollout.
const progressInterval = 500 * time.Millisecond

type rolloutWaitOptions struct {
	channelTarget
	checks []string
}

func (o *rolloutWaitOptions) addFlags(env *command.Env, cmd *cobra.Command) {
	o.addPrefixFlag(env, cmd)
	cmd.Flags().StringArrayVar(&o.checks, "check", nil, "run a check of the channel in a shell, as `NAME=COMMAND`; repeat for each")
}

// follow reads the channel and passes it to begin, which starts or finds a rollout. If wait is set, it then
// waits for that rollout and runs its checks. Finally it prints the rollout's state.
func (o *rolloutWaitOptions) follow(
	ctx context.Context, env *command.Env, wait bool, begin func(
		context.Context, *client.Client, *client.Channel,
	) (*client.Channel, error),
) error {
	checks, err := parseChecks(o.checks)
	if err != nil {
		return err
	}
	connectCtx, cancel, c, err := env.Connect(ctx)
	if err != nil {
		return err
	}
	defer cancel()
	// The default timeout limits only the first requests. An explicit one limits the wait too.
	if env.Changed("timeout") {
		ctx = connectCtx
	}
	channel, err := o.read(connectCtx, c)
	if err == nil {
		err = o.matchChecks(env, checks, channel)
	}
	if err == nil {
		channel, err = begin(connectCtx, c, channel)
	}
	if err != nil {
		return err
	}
	// begin has started or found a rollout, and only a new channel has none.
	if channel.Rollout == nil {
		return errors.New("the channel was deleted and created again")
	}
	w := &rolloutWaiter{env: env, client: c, target: &o.channelTarget, rollout: *channel.Rollout}
	w.latest.Store(channel)
	if wait {
		if err := w.wait(ctx, checks); err != nil {
			return err
		}
	}
	return w.showResult()
}

// rolloutWaiter follows one rollout.
type rolloutWaiter struct {
	env    *command.Env
	client *client.Client
	target *channelTarget
	// rollout is the awaited rollout as it was first read.
	rollout client.Rollout
	// latest is the channel's newest state.
	latest atomic.Pointer[client.Channel]
	// printMu serializes the output of the checks and the progress lines.
	printMu sync.Mutex
}

func (w *rolloutWaiter) printf(format string, args ...any) {
	w.printMu.Lock()
	defer w.printMu.Unlock()
	fmt.Fprintf(w.env.Stderr, format+"\n", args...)
}

// isRunning reports whether the awaited rollout is still running in channel.
func (w *rolloutWaiter) isRunning(channel *client.Channel) bool {
	return channel.Rollout != nil && channel.Rollout.ID == w.rollout.ID && channel.Rollout.State == client.RolloutRunning
}

// wait prints the progress and runs the checks until the rollout ends. checks maps each check's name to its
// shell command.
func (w *rolloutWaiter) wait(ctx context.Context, checks map[string]string) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	for name, line := range checks {
		running.Go(func() { w.runCheck(ctx, name, line) })
	}
	lastPrinted, lastReadFailed, notes := "", false, []string(nil)
	for channel := w.latest.Load(); w.isRunning(channel); channel = w.latest.Load() {
		// Print the status when it changes. If the leader didn't respond, Progress is nil and the status is
		// incomplete, so it is printed only if nothing has been printed yet.
		if line := describeRollout(channel); line != lastPrinted && (lastPrinted == "" || channel.Rollout.Progress != nil) {
			lastPrinted = line
			w.printf("%s%s", line, describeBake(channel))
		}
		if progress := channel.Rollout.Progress; progress != nil {
			for _, note := range progress.Notes {
				if !slices.Contains(notes, note) {
					w.printf("note: %s", note)
				}
			}
			notes = progress.Notes
		}
		if !bounded.Sleep(ctx, progressInterval) {
			return fmt.Errorf("stopped waiting, but the rollout of %s continues; follow it with: %s rollout wait %s%s",
				w.rollout.Release, w.env.ProgramName(), w.target.arguments(w.env), checkFlags(checks))
		}
		attempt, cancel := context.WithTimeout(ctx, w.env.Timeout)
		next, err := w.target.read(attempt, w.client)
		cancel()
		switch {
		case err == nil:
			w.latest.Store(next)
		case errors.Is(err, client.CodeNoChannel), command.Denied(err):
			return err
		case !lastReadFailed && ctx.Err() == nil:
			w.printf("can't read the rollout, and will keep trying: %s", command.Message(err))
		}
		lastReadFailed = err != nil
	}
	return nil
}

// showResult prints the rollout's last state. It returns ErrWithdrawn if the rollout was withdrawn, undone, or
// replaced before it completed.
func (w *rolloutWaiter) showResult() error {
	channel, release := w.latest.Load(), w.rollout.Release
	line, failed, replaced := describeRollout(channel), false, channel.Rollout == nil || channel.Rollout.ID != w.rollout.ID
	switch {
	case !replaced:
		failed = channel.Rollout.State != client.RolloutCompleted && channel.Rollout.State != client.RolloutRunning
	// The channel records only its last rollout, so the outcome of a replaced rollout must be inferred. A
	// rollout's ID is the revision that started it. The rollout completed if the stable release has changed
	// since then, and the awaited release is now the stable release or its predecessor.
	case channel.StableSince > w.rollout.ID && (channel.Stable == release || channel.Previous == release):
		line = release + " completed, and another rollout followed"
	default:
		line, failed = release+" didn't become stable; the channel's rollout is now: "+line, true
	}
	if !failed { // After a failure, line already names the cause.
		w.target.warnOfReaders(w.env, w.client, channel)
	}
	if err := w.env.ShowLine(channel, line); err != nil || !failed {
		return err
	}
	// Standard output got the channel's data instead of line, so explain the failure on standard error.
	if w.env.Output != command.OutputText {
		w.printf("%s", line)
	}
	// The bad change may still be in the keys, so say how to roll them back to the release that is being served.
	// A held channel serves none.
	if !replaced && channel.Held == "" {
		w.target.showRollback(w.env, w.client, channel)
	}
	return ErrWithdrawn
}
