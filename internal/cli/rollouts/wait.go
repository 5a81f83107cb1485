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

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/system/bounded"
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

// beginFunc starts or finds a rollout in a channel, and returns the channel with that rollout. It limits its own
// requests, because it may wait for the user between them.
type beginFunc func(context.Context, *client.Client, *client.Channel) (*client.Channel, error)

// follow is the body of "rollout start" and "rollout wait". It reads the channel and passes it to begin. If wait
// is set, it then waits for the rollout and runs its checks. Finally it prints the rollout's state.
func (o *rolloutWaitOptions) follow(ctx context.Context, env *command.Env, wait bool, begin beginFunc) error {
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
	if err != nil {
		return err
	}
	if err := o.matchChecks(env, checks, channel); err != nil {
		return err
	}
	channel, err = begin(ctx, c, channel)
	if err != nil {
		return err
	}
	// begin has started or found a rollout, and only a new channel has no rollout.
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
	// lastStatus and lastNotes keep printProgress from repeating itself.
	lastStatus string
	lastNotes  []string
}

func (w *rolloutWaiter) printf(format string, args ...any) {
	w.printMu.Lock()
	defer w.printMu.Unlock()
	fmt.Fprintf(w.env.Stderr, format+"\n", args...)
}

// isRunning reports whether the awaited rollout is still running in channel.
func (w *rolloutWaiter) isRunning(channel *client.Channel) bool {
	return !w.wasReplaced(channel) && channel.Rollout.State == client.RolloutRunning
}

// wasReplaced reports whether the awaited rollout is no longer the channel's last.
func (w *rolloutWaiter) wasReplaced(channel *client.Channel) bool {
	return channel.Rollout == nil || channel.Rollout.ID != w.rollout.ID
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
	lastReadFailed := false
	for channel := w.latest.Load(); w.isRunning(channel); channel = w.latest.Load() {
		w.printProgress(channel)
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

// printProgress prints a running rollout's status if it has changed, and the leader's new notes.
func (w *rolloutWaiter) printProgress(channel *client.Channel) {
	progress := channel.Rollout.Progress
	// Without the leader's response, the status is incomplete. That is worth printing only as the first line.
	if progress == nil && w.lastStatus != "" {
		return
	}
	if status := describeRollout(channel); status != w.lastStatus {
		w.lastStatus = status
		w.printf("%s%s", status, describeBake(channel))
	}
	if progress == nil {
		return
	}
	for _, note := range progress.Notes {
		if !slices.Contains(w.lastNotes, note) {
			w.printf("note: %s", note)
		}
	}
	w.lastNotes = progress.Notes
}

// showResult prints the rollout's last state. It returns ErrWithdrawn if the rollout was withdrawn, undone, or
// replaced before it completed.
func (w *rolloutWaiter) showResult() error {
	channel := w.latest.Load()
	line, failed := w.describeResult(channel)
	if !failed {
		w.target.warnOfReaders(w.env, w.client, channel) // After a failure, line already names the cause.
		return w.env.ShowLine(channel, line)
	}

	if err := w.env.ShowLine(channel, line); err != nil {
		return err
	}
	// Standard output got the channel's data instead of line, so explain the failure on standard error.
	if w.env.Output != command.OutputText {
		w.printf("%s", line)
	}
	// The bad change may still be in the keys, so say how to roll them back to the release that is being served.
	// A held channel serves none.
	if !w.wasReplaced(channel) && channel.Held == "" {
		w.target.showRollback(w.env, w.client, channel)
	}
	return ErrWithdrawn
}

// describeResult returns a line about the awaited rollout, and whether the rollout has failed.
func (w *rolloutWaiter) describeResult(channel *client.Channel) (line string, failed bool) {
	if !w.wasReplaced(channel) {
		state := channel.Rollout.State
		failed = state != client.RolloutCompleted && state != client.RolloutRunning
		return describeRollout(channel), failed
	}
	// The channel records only its last rollout, so the outcome of a replaced rollout must be inferred.
	release := w.rollout.Release
	stableChanged := channel.StableSince > w.rollout.ID // A rollout's ID is the revision that started it.
	isOrWasStable := channel.Stable == release || channel.Previous == release
	if stableChanged && isOrWasStable {
		return release + " completed, and another rollout followed", false
	}
	return release + " didn't become stable; the channel's rollout is now: " + describeRollout(channel), true
}
