package agent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"syscall"
	"time"
)

var stopSignals = []os.Signal{syscall.SIGTERM, syscall.SIGINT, syscall.SIGQUIT}

// Signals returns the signals that Run passes on to the program.
func Signals() []os.Signal {
	return slices.AppendSeq(slices.Clone(stopSignals), maps.Values(signalsByName))
}

// groupPollInterval is the time between two checks of a stopping process group.
const groupPollInterval = 25 * time.Millisecond

// stopError is the cause of a context that a signal ended.
type stopError struct{ signal os.Signal }

func (e stopError) Error() string { return e.signal.String() }

// forwardSignals handles the agent's signals until done is closed. The first stop signal calls stop, after which
// the main loop stops the program. Later stop signals go straight to the program's process group. Other signals
// go to the program alone, because a SIGHUP that reloads a server would kill its workers.
func (a *Agent) forwardSignals(signals <-chan os.Signal, stop context.CancelCauseFunc, done <-chan struct{}) {
	stopping := false
	for {
		select {
		case <-done:
			return
		case s := <-signals:
			program := a.program.Load()
			isStop := slices.Contains(stopSignals, s)
			switch {
			case isStop && !stopping:
				stopping = true
				stop(stopError{s})
			case program == nil: // There is no program to signal.
			case isStop:
				program.signalGroup(s)
			default:
				_ = program.Signal(s) // It may have just exited.
			}
		}
	}
}

// startProgram starts the supervised program, if there is one, with the current content's variables.
func (a *Agent) startProgram() error {
	if len(a.options.Program) == 0 {
		return nil
	}
	cmd := newCommand(a.options.Program, a.currentContent.variables)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	// A background process that reads the terminal is suspended. So the program inherits standard input only if
	// it gets the terminal's foreground, or if the input is a file or pipe.
	inForeground := a.terminal.setForeground(cmd, a.program.Load())
	info, err := os.Stdin.Stat()
	isFileOrPipe := err == nil && info.Mode()&os.ModeCharDevice == 0
	if inForeground || isFileOrPipe {
		cmd.Stdin = os.Stdin
	}
	program, err := a.processes.start(cmd)
	if err != nil {
		return fmt.Errorf("start the program: %w", err)
	}
	a.startedWith = a.currentContent
	a.program.Store(program)
	// The agent resumes a suspended program on SIGCHLD, but that signal may have come before the Store above.
	a.terminal.resume(program)
	a.log.Info("started the program", "pid", program.Pid)
	return nil
}

// restartProgram stops the program, and starts it with the current content, unless it already has that content.
func (a *Agent) restartProgram(ctx context.Context) error {
	if bytes.Equal(a.startedWith.data, a.currentContent.data) { // The change was undone during --spread.
		return nil
	}
	a.stopProgram(ctx)
	select {
	case <-ctx.Done():
		return nil
	default:
		return a.startProgram()
	}
}

// stopProgram ends the program and the rest of its process group, and returns its exit code.
func (a *Agent) stopProgram(ctx context.Context) int {
	program := a.program.Load()
	if program == nil {
		return 0
	}
	// Send the signal that stopped the agent, if there was one, and otherwise SIGTERM.
	stop := stopError{syscall.SIGTERM}
	errors.As(context.Cause(ctx), &stop)
	if signaled := program.signalGroup(stop.signal); signaled {
		a.awaitGroup(ctx, program)
	}
	program.killGroup()
	<-program.exited
	return program.code
}

// awaitGroup waits until the program's process group is empty, or the grace period ends. If a signal stopped the
// agent, its sender (such as the kubelet) decides when to kill. So the wait then has no limit, unless the user
// gave --grace explicitly.
func (a *Agent) awaitGroup(ctx context.Context, program *process) {
	grace := time.After(a.options.Grace)
	exited := program.exited
	var poll <-chan time.Time
	for {
		select {
		case <-exited:
			exited = nil // From now on, nil means that the program has exited. Its children may still run.
		case <-poll:
		case <-grace:
			stop, bySignal := errors.AsType[stopError](context.Cause(ctx))
			if !bySignal || a.options.GraceGiven {
				a.log.Warn("killing the program: it did not exit within --grace", "grace", a.options.Grace)
				return
			}
			a.log.Warn("still waiting for the program to exit; --grace sets a limit")
			// Only children remain. A script's background jobs ignore SIGINT and SIGQUIT, so send them SIGTERM.
			if exited == nil && stop.signal != syscall.SIGTERM {
				program.signalGroup(syscall.SIGTERM)
			}
		}
		if exited == nil {
			if !program.groupRuns() {
				return
			}
			poll = time.After(groupPollInterval)
		}
	}
}
