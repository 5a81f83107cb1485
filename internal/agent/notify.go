package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// startupTime is how long the agent waits before it notifies a program that it has just started. The program
// needs that time to install its signal handlers, without which a SIGHUP would kill it.
const startupTime = time.Second

// action is the parsed --on-change, which says how to tell the program that its configuration has changed. At
// most one field is set, and the zero value does nothing.
type action struct {
	restart bool
	signal  os.Signal
	command []string
}

func (a action) doesNothing() bool { return !a.restart && a.signal == nil && a.command == nil }

// parseAction parses --on-change, and checks it against the other options.
func parseAction(o Options) (a action, err error) {
	kind, argument, hasArgument := strings.Cut(strings.TrimSpace(o.OnChange), ":")
	kind = strings.ToLower(kind)
	switch {
	case o.PIDFile != "" && kind != "signal":
		err = errors.New("--pid-file needs signal:NAME")
	case !hasArgument && (kind == "" || kind == "nothing"):
		if o.Spread > 0 {
			err = errors.New("--spread needs an action to delay")
		}
	case !hasArgument && kind == "restart":
		a.restart = true
		if len(o.Program) == 0 {
			err = errors.New("name the program after --")
		}
	case kind != "signal" && kind != "run":
		err = errors.New("expected nothing, restart, signal:NAME or run:COMMAND")
	// A signal or command makes the program reread a file. Without a destination there is no file, because the
	// configuration is passed in environment variables.
	case o.destination() == "":
		err = errors.New("a running program's variables can't change; use restart, or --to FILE")
	case kind == "run":
		a.command, err = parseCommand(argument)
	case (len(o.Program) == 0) == (o.PIDFile == ""): // A signal needs exactly one recipient.
		err = errors.New("pass either a program after --, or --pid-file")
	default:
		name := strings.ToUpper(strings.TrimSpace(argument))
		a.signal = signalsByName[strings.TrimPrefix(name, "SIG")]
		if a.signal == nil {
			err = fmt.Errorf("this system has the signals %v; use one of them, or run:COMMAND",
				slices.Sorted(maps.Keys(signalsByName)))
		}
	}
	return a, err
}

// notifiesExternalProgram reports whether --on-change sends a signal or runs a command for a program that the
// agent didn't start. Such a program keeps running when the agent restarts. So a marker file records that it
// still has to be notified.
func (a *Agent) notifiesExternalProgram() bool {
	return len(a.options.Program) == 0 && (a.action.signal != nil || a.action.command != nil)
}

// scheduleNotify schedules --on-change after a random delay within --spread. If each change restarted that
// delay, frequent changes could postpone the action forever. So a scheduled first attempt keeps its time, and
// only a scheduled retry is replaced.
func (a *Agent) scheduleNotify() {
	program := a.program.Load()
	if program == nil && !a.notifiesExternalProgram() { // There is no program to notify.
		return
	}
	if a.nextNotify.isSet() && !a.nextNotify.isRetry() {
		return
	}
	delay := rand.N(max(a.options.Spread, 1))
	if program != nil {
		delay = max(delay, startupTime-time.Since(program.started))
	}
	a.nextNotify = schedule{due: time.After(delay)}
}

// notify runs the action of --on-change.
func (a *Agent) notify(ctx context.Context) (err error) {
	switch {
	case a.action.restart:
		return a.restartProgram(ctx)
	case a.action.command != nil:
		err = a.runCommand(ctx, withPath(a.action.command, a.destination.path()), nil)
	case a.options.PIDFile != "":
		err = a.signalPIDFile(a.action.signal)
	case a.action.signal != nil:
		err = a.program.Load().Signal(a.action.signal)
	}
	if err == nil && a.notifiesExternalProgram() {
		_ = os.Remove(a.destination.pendingMarker()) // If the marker stays, the action merely runs again.
	}
	return err
}

// errNoProcess means that there was no process to signal. The action hasn't failed, because a program reads the
// file when it starts.
var errNoProcess = errors.New("no signal sent: the PID file is missing or empty; the agent accepts the change once --pid-file names a process")

// reportAction shows the result of --on-change in the status.
func (a *Agent) reportAction(err error) {
	if err == nil && a.awaitsProcess {
		err = errNoProcess
	}
	a.status.report("on-change", err)
}

// signalPIDFile sends a signal to the process in --pid-file. If the file is missing or empty, the program hasn't
// started, and it sets awaitsProcess instead. "nginx -t" creates an empty PID file.
func (a *Agent) signalPIDFile(s os.Signal) error {
	text, err := os.ReadFile(a.options.PIDFile)
	a.awaitsProcess = errors.Is(err, fs.ErrNotExist) || (err == nil && len(text) == 0)
	if a.awaitsProcess {
		return nil
	}
	if err != nil {
		return err
	}
	line, _, _ := strings.Cut(string(text), "\n")
	pid, err := strconv.ParseInt(strings.TrimSpace(line), 10, 32)
	if err != nil || pid <= 1 {
		return fmt.Errorf("--pid-file %s: expected a process ID above 1; in a pod, set shareProcessNamespace", a.options.PIDFile)
	}
	p, err := os.FindProcess(int(pid))
	if err == nil {
		err = errors.Join(p.Signal(s), p.Release())
	}
	if err != nil {
		return fmt.Errorf("--pid-file %s: process %d: %w", a.options.PIDFile, pid, err)
	}
	return nil
}

// detectProgramStart clears awaitsProcess once --pid-file names a running process. That program started after the
// last change, and so has read it.
func (a *Agent) detectProgramStart() {
	if !a.awaitsProcess {
		return
	}
	err := a.signalPIDFile(syscall.Signal(0)) // It only checks that the process exists.
	if err != nil {
		a.awaitsProcess = true
	}
	a.reportAction(err)
}
