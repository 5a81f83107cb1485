package rollouts

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file runs the shell commands in --check while a command waits for a rollout. A channel's policy names the
// checks that must pass in every step, but has no commands for them. The leader withdraws the rollout if a check
// is reported as failed, or stops reporting.

const (
	// maxCheckFailures is the number of failures in a row that withdraw a rollout.
	maxCheckFailures = 2
	// maxCheckOutput is how much of a failed check's output is printed.
	maxCheckOutput = 4 << 10
)

// parseChecks returns the commands of --check by name.
func parseChecks(flags []string) (map[string]string, error) {
	checks := map[string]string{}
	for _, flag := range flags {
		name, line, _ := strings.Cut(flag, "=")
		if name == "" || strings.TrimSpace(line) == "" {
			return nil, fmt.Errorf("--check is %q; use NAME=COMMAND, as in errors=./error-rate", flag)
		}
		if checks[name] != "" {
			return nil, fmt.Errorf("--check names %s twice; give each check one command", name)
		}
		checks[name] = line
	}
	return checks, nil
}

// checkFlags returns the flags that run the checks in a printed command.
func checkFlags(checks map[string]string) string {
	var flags strings.Builder
	for _, name := range slices.Sorted(maps.Keys(checks)) {
		flags.WriteString(" --check " + command.ShellWord(name+"="+checks[name]))
	}
	return flags.String()
}

// matchChecks compares the --check flags with the channel's policy. A check that the policy lacks is an error,
// because the leader wouldn't wait for it. For rollout start, a check in the policy without a flag gets a
// warning.
func (o *rolloutWaitOptions) matchChecks(env *command.Env, checks map[string]string, channel *client.Channel) error {
	// wanted is the union of both sets of names. It is longer than the policy's list if a flag adds a name.
	wanted := slices.Compact(
		slices.Sorted(slices.Values(slices.AppendSeq(slices.Clone(channel.Policy.Checks), maps.Keys(checks)))))
	if len(wanted) > len(channel.Policy.Checks) {
		target := channelTarget{o.namespace, o.name, channel.Policy.Prefix}
		return fmt.Errorf("the channel's policy doesn't name every --check; add them with: %s channel set %s --check %s",
			env.ProgramName(), target.arguments(env), command.ShellWord(strings.Join(wanted, ",")))
	}
	for _, name := range channel.Policy.Checks {
		if checks[name] == "" && env.Cmd.Name() == "start" && !env.Changed("now") {
			env.Warnf("no --check runs %s; unless something else does, the rollout will be withdrawn", name)
		}
	}
	return nil
}

// runCheck runs a check's shell command at the policy's interval until ctx ends. It reports each pass to the
// leader, and a failure only after maxCheckFailures in a row.
func (w *rolloutWaiter) runCheck(ctx context.Context, name, line string) {
	target, options := w.target, client.RolloutOptions{ChannelWriteOptions: w.target.writeOptions(), ID: w.rollout.ID}
	var due time.Time
	for failures, wasAwaited := 0, false; bounded.Sleep(ctx, progressInterval/5); {
		channel := w.latest.Load()
		// There is nothing to check until a reader has accepted the new release.
		if !w.isRunning(channel) || channel.Rollout.Progress == nil || len(channel.Rollout.Progress.Readers) == 0 {
			continue
		}
		// Each step of a rollout waits a while for failures to show (the bake), and then needs a passed check.
		// When the leader starts to wait for that, run the check at once instead of delaying the step. A failing
		// check keeps its schedule.
		awaited := channel.Rollout.Progress.AwaitsCheck()
		runEarly := awaited && !wasAwaited && failures == 0
		wasAwaited = awaited
		if !runEarly && time.Now().Before(due) {
			continue
		}
		interval := channel.Policy.CheckInterval()
		due = time.Now().Add(interval)
		output, failure := execCheck(ctx, line, channel.Rollout, 2*interval)
		if ctx.Err() != nil {
			return
		}
		failures++
		if failure != nil {
			w.printf("%s", strings.TrimSpace(fmt.Sprintf("check %s failed: %v\n%s", name, failure, output)))
		}
		var err error
		reportCtx, cancel := context.WithTimeout(ctx, min(w.env.Timeout, 2*interval))
		if failure == nil {
			failures, err = 0, w.client.PassCheck(reportCtx, target.namespace, target.name, name, channel.Rollout.Step, options)
		} else if failures >= maxCheckFailures {
			// The reason holds no output, because that may quote values.
			_, err = w.client.FailCheck(reportCtx, target.namespace, target.name,
				fmt.Sprintf("check %s failed %d times in a row", name, failures), options)
		}
		cancel()
		// CodeChannelState means that the rollout has ended meanwhile.
		if err != nil && ctx.Err() == nil && !errors.Is(err, client.CodeChannelState) {
			w.printf("can't report check %s: %s", name, command.Message(err))
		}
	}
}

// execCheck runs a check's command once, and returns the start of its output.
func execCheck(ctx context.Context, line string, r *client.Rollout, timeout time.Duration) (output string, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cmd := command.ShellCommand(ctx, line)
	cmd.Env = append(os.Environ(), "CONCLAVE_READERS="+strings.Join(r.Progress.Readers, ","),
		"CONCLAVE_RELEASE="+r.Release)
	var head headWriter
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &head, &head, time.Second
	if err = cmd.Run(); errors.Is(err, exec.ErrWaitDelay) {
		err = nil // The check passed, and left a child that holds its output.
	} else if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("it didn't end within %v", timeout)
	}
	return string(head), err
}

// headWriter keeps the first maxCheckOutput bytes.
type headWriter []byte

func (h *headWriter) Write(data []byte) (int, error) {
	*h = append(*h, data[:min(len(data), maxCheckOutput-len(*h))]...)
	return len(data), nil
}
