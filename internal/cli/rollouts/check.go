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

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/internal/system/bounded"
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
	// checkPollInterval is how often a check looks whether it is due.
	checkPollInterval = progressInterval / 5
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
	wanted := slices.Clone(channel.Policy.Checks)
	wanted = slices.AppendSeq(wanted, maps.Keys(checks))
	slices.Sort(wanted)
	wanted = slices.Compact(wanted)
	if len(wanted) > len(channel.Policy.Checks) {
		target := channelTarget{namespace: o.namespace, name: o.name, prefix: channel.Policy.Prefix}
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
	var due time.Time
	failures := 0 // in a row
	wasAwaited := false
	for bounded.Sleep(ctx, checkPollInterval) {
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
		timeout := 2 * interval
		output, failure := execCheck(ctx, line, channel.Rollout, timeout)
		if ctx.Err() != nil {
			return
		}
		if failure == nil {
			failures = 0
		} else {
			failures++
			w.printf("%s", strings.TrimSpace(fmt.Sprintf("check %s failed: %v\n%s", name, failure, output)))
		}
		reportCtx, cancel := context.WithTimeout(ctx, min(w.env.Timeout, timeout))
		err := w.reportCheck(reportCtx, name, channel.Rollout.Step, failures)
		cancel()
		// CodeChannelState means that the rollout has ended meanwhile.
		if err != nil && ctx.Err() == nil && !errors.Is(err, client.CodeChannelState) {
			w.printf("can't report check %s: %s", name, command.Message(err))
		}
	}
}

// reportCheck reports to the leader that a check has passed in a step, or that it has failed too often. failures
// counts the failed runs since the last pass.
func (w *rolloutWaiter) reportCheck(ctx context.Context, name string, step, failures int) error {
	options := client.RolloutOptions{ChannelWriteOptions: w.target.writeOptions(), ID: w.rollout.ID}
	if failures == 0 {
		return w.client.PassCheck(ctx, w.target.namespace, w.target.name, name, step, options)
	}
	if failures < maxCheckFailures {
		return nil
	}
	// The reason holds no output, because that may quote values.
	reason := fmt.Sprintf("check %s failed %d times in a row", name, failures)
	_, err := w.client.FailCheck(ctx, w.target.namespace, w.target.name, reason, options)
	return err
}

// execCheck runs a check's command once, and returns the start of its output.
func execCheck(ctx context.Context, line string, r *client.Rollout, timeout time.Duration) (output string, err error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	cmd := command.ShellCommand(ctx, line)
	cmd.Env = append(os.Environ(), "CONCLAVE_READERS="+strings.Join(r.Progress.Readers, ","),
		"CONCLAVE_RELEASE="+r.Release)
	var head headWriter
	cmd.Stdout = &head
	cmd.Stderr = &head
	cmd.WaitDelay = time.Second
	err = cmd.Run()
	if errors.Is(err, exec.ErrWaitDelay) {
		err = nil // The check passed, and left a child that holds its output.
	} else if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("it didn't end within %v", timeout)
	}
	return string(head), err
}

// headWriter keeps the first maxCheckOutput bytes.
type headWriter []byte

func (h *headWriter) Write(data []byte) (int, error) {
	room := maxCheckOutput - len(*h)
	*h = append(*h, data[:min(len(data), room)]...)
	return len(data), nil
}
