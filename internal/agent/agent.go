package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/conclave-dev/conclave/internal/agent/verdict"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file has the agent's main loop. With --to app.json --on-change signal:HUP, for example, it waits for the
// store to render a new configuration document, writes that to app.json, signals the program, and reports to the
// store whether the program still works.

// ErrUnavailable means that neither the store nor a copy gave a document at the start.
var ErrUnavailable = errors.New("the store is unavailable and there is no usable copy")

// Agent delivers one rendered document, and keeps it up to date. Call Run only once.
type Agent struct {
	// CheckPrefixes, if set before Run, may refuse the first document because a prefix selects more than the user meant.
	CheckPrefixes func(context.Context) error

	options Options
	log     *slog.Logger
	request request
	// template is nil without --template.
	template *templateFile
	// check is the command of --check, split into words, or nil.
	check []string
	// action is the parsed --on-change.
	action action
	// destination is nil if the document becomes the program's variables.
	destination destination
	// copies are the documents on disk from which the agent can start while the store is down.
	copies copies
	status status
	// warned has the warnings that Warn has logged.
	warned struct {
		sync.Mutex
		texts map[string]bool
	}

	// lastRetriedError is the last error of a node after which the client tried again.
	lastRetriedError atomic.Pointer[client.Error]

	// ignoredHangup is set if the agent was started as by nohup, and its children must ignore SIGHUP too.
	ignoredHangup bool

	processes processes
	terminal  terminal
	// program is the supervised program, or nil if none has been started.
	program atomic.Pointer[process]

	// currentContent is what the agent last delivered, or nil before the first document.
	// startedWith is the content with which the program was last started.
	currentContent, startedWith *content
	// currentDocument is the document from which currentContent was made.
	currentDocument receivedDocument
	// hasCopy is set if the agent has found a saved copy at its start.
	hasCopy bool
	// pendingDocument is the newest document, until it is applied and saved.
	pendingDocument receivedDocument
	// settleDeadline is the latest time at which --settle stops waiting. It is zero outside a burst of changes.
	settleDeadline time.Time
	// nextApply schedules applyPending, and nextNotify schedules --on-change.
	nextApply, nextNotify schedule
	nextMaintenance       <-chan time.Time

	// awaitsProcess is set while --pid-file has named no process since the last change.
	awaitsProcess bool
	// announced is set once the agent has announced its readiness.
	announced bool
	health    health
	// tracker decides the verdict that the agent reports to the store, such as accepted or rejected. Only the
	// loop uses it. Other goroutines get copies from verdicts.
	tracker  verdict.Tracker
	verdicts sharedVerdict
}

// New validates the options and reads the template. It changes no file.
func New(o Options, log *slog.Logger) (*Agent, error) {
	err := o.complete()
	if err != nil {
		return nil, err
	}
	a := &Agent{
		options: o,
		log:     log,
		status:  status{log: log, version: o.Version, StaleSince: time.Now(), Problems: map[string]string{}},
	}
	if a.action, err = parseAction(o); err != nil {
		return nil, fmt.Errorf("--on-change %q: %w", o.OnChange, err)
	}
	if o.Render.Channel != "" && o.destination() == "" && !a.action.restart {
		return nil, errors.New("--channel needs --on-change restart or --to FILE, because a running program's variables can't change")
	}
	if o.Check != "" {
		if a.check, err = parseCommand(o.Check); err != nil {
			return nil, fmt.Errorf("--check: %w", err)
		}
	}
	if o.Template != "" {
		if a.template, err = readTemplate(o.Template); err != nil {
			return nil, fmt.Errorf("--template: %w", err)
		}
	}
	a.request = request{
		namespace:  o.Namespace,
		render:     o.Render,
		withFiles:  a.template != nil && a.template.readsFiles,
		dotenvKeys: o.dotenvKeys(),
		firstRead:  o.FirstRead,
	}
	a.copies = newCopies(o, a.request.source(), log)
	if a.destination, err = newDestination(o); err != nil {
		return nil, err
	}
	// A shell can't trap a signal that was ignored at its start, so a program that reloads on SIGHUP must not
	// inherit that.
	a.ignoredHangup = signal.Ignored(syscall.SIGHUP) && a.action.signal != syscall.SIGHUP
	a.warnOfShellSyntax()
	a.status.leave = a.verdicts.leave
	return a, nil
}

// Run follows the store until ctx ends, a stop signal arrives or the program exits. With
// Options.Once, it returns after the first document.
// It returns the program's exit code, or 0 without a program. Subscribe signals to Signals, after New.
func (a *Agent) Run(ctx context.Context, c *client.Client, signals chan os.Signal) (int, error) {
	if a.ignoredHangup {
		a.processes.hangups = signals
	}
	if err := a.startTracker(); err != nil {
		return 0, err
	}
	defer a.copies.unlock()
	if a.destination != nil {
		a.destination.removeStaged()
	}
	closeStatus, err := a.status.serve(a.options.Status)
	if err != nil {
		return 0, fmt.Errorf("--status: %w", err)
	}
	defer closeStatus()
	// As PID 1, the agent must reap orphaned processes.
	stopReaping := a.processes.reapOrphans()
	defer stopReaping()

	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	results := make(chan readResult)
	done := make(chan struct{})
	defer close(done)
	tasks.Go(func() { follow(ctx, c, a.request, &a.verdicts, results) })
	tasks.Go(func() { a.forwardSignals(signals, cancel, done) })

	if err := a.awaitFirst(ctx, results); err != nil {
		return 0, err
	}
	if a.options.Once {
		return 0, a.finishOnce(ctx)
	}
	if ctx.Err() != nil {
		return 0, nil
	}

	if len(a.options.Program) > 0 {
		// Let the program take the terminal's foreground until Run returns.
		takeTerminalBack := a.terminal.lend(a.program.Load)
		defer takeTerminalBack()
	}
	if err := a.startProgram(); err != nil {
		a.reportStartFailure()
		return 0, err
	}
	a.startMonitoring()
	return a.loop(ctx, results), nil
}

// startTracker loads the marker files that the last run left next to the copy, and starts the verdict tracker.
func (a *Agent) startTracker() error {
	if err := a.copies.openFolder(a.options.Once); err != nil {
		return fmt.Errorf("--copy: %w", err)
	}
	setup := verdict.Setup{
		Channel:    a.options.Render.Channel != "",
		Supervises: len(a.options.Program) > 0,
		// The agent writes a file without telling the program, and so can't know that the program has read it.
		Unverified: a.destination != nil && a.action.doesNothing(),
	}
	if setup.Channel && setup.Unverified && !a.options.Once {
		a.log.Warn("with --on-change nothing, the agent can't know that the program read a change, and rollouts will say so; " +
			"if the program reads only at its start, run it with --on-change restart, or use a ConfigExport with rollout")
	}
	a.tracker = verdict.Start(a.copies.savedState, setup)
	a.verdicts.set(a.tracker)
	return nil
}

// startMonitoring schedules the first checks of the program's health and of the destination's content.
func (a *Agent) startMonitoring() {
	a.resetHealth()
	// With --pid-file, a document counts as accepted only once that file names a process. A scheduled
	// --on-change will check that. Otherwise check it now, because the last run may have found no process to
	// signal.
	a.awaitsProcess = a.options.PIDFile != "" && !a.nextNotify.isSet()
	a.detectProgramStart()
	if a.destination != nil {
		a.nextMaintenance = time.After(maintenanceIntervalMin)
	}
}

// loop handles events until ctx ends or the program exits, and returns the exit code.
func (a *Agent) loop(ctx context.Context, results <-chan readResult) int {
	for ctx.Err() == nil {
		a.updateVerdict()
		a.announceReady()
		// observationDue and exited stay nil, and so never fire, while there is nothing to wait for.
		var observationDue <-chan time.Time
		if at := a.tracker.NextObservation(); !at.IsZero() {
			observationDue = time.After(time.Until(at))
		}
		var exited <-chan struct{}
		program := a.program.Load()
		if program != nil {
			exited = program.exited
		}
		select {
		case <-ctx.Done():
		case <-observationDue: // The next updateVerdict may find that the program has stayed healthy long enough.
		case <-exited:
			a.programEnded(ctx, program.code)
			return a.stopProgram(ctx)
		case r := <-results:
			_ = a.receive(ctx, r) // The status has the error.
		case <-a.nextApply.due:
			_ = a.applyPending(ctx)
		case <-a.nextMaintenance:
			a.maintain(ctx)
		case <-a.health.due:
			a.startProbe(ctx)
		case err := <-a.health.result:
			a.finishProbe(err)
		case <-a.nextNotify.due:
			err := a.notify(ctx)
			a.reportAction(err)
			a.nextNotify.retryIf(err != nil)
			a.resetHealth()
			// A failed restart leaves no program running, so the agent exits. Other actions are retried.
			if err != nil && a.action.restart {
				a.reportStartFailure()
				return 1
			}
		}
	}
	a.tracker.Leave()
	a.publishVerdict()
	return a.stopProgram(ctx)
}

// A schedule says when a step runs next. The zero value means never.
type schedule struct {
	due <-chan time.Time
	// backoff is nil unless the last attempt failed.
	backoff *bounded.Backoff
}

func (s *schedule) isSet() bool { return s.due != nil }

// isRetry reports whether the step has failed, and awaits another attempt.
func (s *schedule) isRetry() bool { return s.backoff != nil }

// retryIf schedules a retry with exponential backoff if failed is set, and otherwise clears the schedule.
func (s *schedule) retryIf(failed bool) {
	if !failed {
		*s = schedule{}
		return
	}
	if s.backoff == nil {
		s.backoff = &bounded.Backoff{Min: time.Second, Max: time.Minute}
	}
	s.due = time.After(s.backoff.Next())
}
