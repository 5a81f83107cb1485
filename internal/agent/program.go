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

// stopError is the cause of a context that a signal ended.
type stopError struct{ signal os.Signal }

func (e stopError) Error() string { return e.signal.String() }

// forward passes signals on to the program. The first stop signal reaches it through stopProgram.
func (a *Agent) forward(signals <-chan os.Signal, stop context.CancelCauseFunc, done <-chan struct{}) {
	for stopping := false; ; {
		select {
		case <-done:
			return
		case s := <-signals:
			if !stopping && slices.Contains(stopSignals, s) {
				stopping = true
				stop(stopError{s})
			} else if program := a.program.Load(); program != nil {
				_ = program.Signal(s) // It may have just exited.
			}
		}
	}
}

func (a *Agent) startProgram() error {
	if len(a.options.Program) == 0 {
		return nil
	}
	cmd := newCommand(a.options.Program, a.current.variables)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	// The program has its own process group, so reading a terminal would suspend it.
	if info, err := os.Stdin.Stat(); err == nil && info.Mode()&os.ModeCharDevice == 0 {
		cmd.Stdin = os.Stdin
	}
	program, err := a.processes.start(cmd)
	if err != nil {
		return fmt.Errorf("start the program: %w", err)
	}
	a.startedWith = a.current
	a.program.Store(program)
	a.log.Info("started the program", "pid", program.Pid)
	return nil
}

func (a *Agent) restartProgram(ctx context.Context) error {
	if bytes.Equal(a.startedWith.data, a.current.data) { // The change was undone during --spread.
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
	stop := stopError{syscall.SIGTERM}
	errors.As(context.Cause(ctx), &stop)
	if program.Signal(stop.signal) == nil { // This fails after an exit, and on Windows.
		select {
		case <-program.exited:
		case <-time.After(a.options.Grace):
			a.log.Warn("killing the program: it did not exit within --grace", "grace", a.options.Grace)
		}
	}
	program.killGroup()
	<-program.exited
	return program.code
}
