package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/agent/verdict"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file has the agent's main loop. With --to app.json --on-change signal:HUP, for example, it waits for the
// store to render a new configuration document, writes that to app.json, signals the program, and reports to the
// store whether the program still works.

// ErrUnavailable means that neither the store nor a copy gave a document at the start.
var ErrUnavailable = errors.New("the store is unavailable and there is no usable copy")

// errCandidateCrashed means that a rollout offers a new release (its candidate) with which the last run crashed.
var errCandidateCrashed = errors.New("the last run crashed with the channel's candidate, so the agent rejects it")

// settleRoundsMax limits the debounce delay to this multiple of --settle, so that constant changes can't
// postpone an update forever.
const settleRoundsMax = 10

// Agent delivers one rendered document, and keeps it up to date. Call Run only once.
type Agent struct {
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

	processes processes
	terminal  terminal
	// program is the supervised program, or nil if none has been started.
	program atomic.Pointer[process]

	// currentContent is what the agent last delivered, or nil before the first document.
	// startedWith is the content with which the program was last started.
	currentContent, startedWith *content
	// currentDocument is the document from which currentContent was made.
	currentDocument receivedDocument
	// lastLayers records which of --prefix and the --overlay flags had keys in the last accepted document, so
	// that the agent can reject a document after their accidental deletion. A rollout's candidate doesn't count,
	// because it may be withdrawn. Before the first document, the newest saved copy counts.
	lastLayers layerSummary
	// pendingDocument is the newest document, until it is applied and saved.
	pendingDocument receivedDocument
	// settleBy is when --settle stops waiting. It is zero outside a burst of changes.
	settleBy time.Time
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
	a.request = request{o.Namespace, o.Render, a.template != nil && a.template.readsFiles, o.FirstRead}
	a.copies = newCopies(o, a.request.source(), log)
	if a.destination, err = newDestination(o); err != nil {
		return nil, err
	}
	a.warnOfShellSyntax()
	a.status.leave = a.verdicts.leave
	return a, nil
}

// startTracker loads the marker files that the last run left next to the copy, and starts the verdict tracker.
func (a *Agent) startTracker() error {
	if err := a.copies.open(); err != nil {
		return fmt.Errorf("--copy: %w", err)
	}
	setup := verdict.Setup{
		Channel: a.options.Render.Channel != "", Supervises: len(a.options.Program) > 0,
		// The agent writes a file without telling the program, and so can't know that the program has read it.
		Unverified: a.destination != nil && !a.action.restart && a.action.signal == nil && a.action.command == nil,
	}
	if setup.Channel && setup.Unverified && !a.options.Once {
		a.log.Warn("with --on-change nothing, the agent can't know that the program read a change, and rollouts will say so; " +
			"if the program reads only at its start, run it with --on-change restart, or use a ConfigExport with rollout")
	}
	a.tracker = verdict.Start(a.copies.savedState, setup)
	a.verdicts.set(a.tracker)
	return nil
}

// Run follows the store until ctx ends, a stop signal arrives or the program exits. With
// Options.Once, it returns after the first document.
// It returns the program's exit code, or 0 without a program. Subscribe signals to Signals.
func (a *Agent) Run(ctx context.Context, c *client.Client, signals <-chan os.Signal) (int, error) {
	if err := a.startTracker(); err != nil {
		return 0, err
	}
	if a.destination != nil {
		a.destination.removeStaged()
	}
	closeStatus, err := a.status.serve(a.options.Status)
	if err != nil {
		return 0, fmt.Errorf("--status: %w", err)
	}
	defer closeStatus()
	// As PID 1, the agent must reap orphaned processes. Reaping starts now, and stops on return.
	defer a.processes.reapOrphans()()

	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	results, done := make(chan readResult), make(chan struct{})
	defer close(done)
	tasks.Go(func() { follow(ctx, c, a.request, &a.verdicts, results) })
	tasks.Go(func() { a.forwardSignals(signals, cancel, done) })

	switch err := a.awaitFirst(ctx, results); {
	case err != nil:
		return 0, err
	case a.options.Once:
		return 0, a.finishOnce(ctx)
	case ctx.Err() != nil:
		return 0, nil
	}
	if len(a.options.Program) > 0 {
		// Let the program take the terminal's foreground until Run returns.
		defer a.terminal.lend(a.program.Load)()
	}
	if err := a.startProgram(); err != nil {
		a.reportStartFailure()
		return 0, err
	}
	a.resetHealth()
	// With --pid-file, a document counts as accepted only once that file names a process. A scheduled
	// --on-change will check that. Otherwise check it now, because the last run may have found no process to
	// signal.
	a.awaitsProcess = a.options.PIDFile != "" && a.nextNotify.due == nil
	a.detectProgramStart()
	if a.destination != nil {
		a.nextMaintenance = time.After(maintenanceIntervalMin)
	}
	return a.loop(ctx, results), nil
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
		case <-observationDue:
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

// receive handles one result of reading the store. It applies a new document at once, or schedules that for
// after --settle. It returns the error of the read, or why the document was rejected.
func (a *Agent) receive(ctx context.Context, r readResult) error {
	// After a 401 or 403, drop the pending document, and forbid a start from a saved copy.
	if isDenial(r.err) {
		a.pendingDocument, a.nextApply, a.settleBy = receivedDocument{}, schedule{}, time.Time{}
		a.status.report("copy", a.copies.recordDenial(r.err))
	}
	origin := fromStore
	// A local read comes from one member without a quorum, and may be older than the agent's copy.
	if r.local {
		origin = fromLocal
		r.err = a.checkLocal(r.document)
	}
	a.status.report("store", r.err)
	if r.err != nil {
		return r.err
	}
	a.copies.clearDenial()
	a.warnOfOtherCluster(r.document)
	document := receivedDocument{r.document, origin, r.etag, r.candidate}
	if !a.tracker.Offer(document.verdictDocument()) {
		a.pendingDocument, a.nextApply, a.settleBy = receivedDocument{}, schedule{}, time.Time{}
		a.publishVerdict()
		a.status.report("document", errCandidateCrashed)
		return errCandidateCrashed
	}
	a.pendingDocument, a.nextApply = document, schedule{}
	// --settle waits for a pause in a burst of changes. The first document is never delayed.
	if a.options.Settle == 0 || a.currentContent == nil {
		return a.applyPending(ctx)
	}
	if a.settleBy.IsZero() {
		a.settleBy = time.Now().Add(settleRoundsMax * a.options.Settle)
	}
	a.nextApply.due = time.After(min(a.options.Settle, time.Until(a.settleBy)))
	return nil
}

// applyPending applies and saves the pending document. It schedules a retry after any failure, because a full
// disk or a check can recover without a new revision.
func (a *Agent) applyPending(ctx context.Context) error {
	a.settleBy = time.Time{}
	var saveErr error
	err := a.apply(ctx, a.pendingDocument, func() {
		saveErr = a.saveDocument(a.pendingDocument)
		a.status.report("copy", saveErr)
	})
	a.status.report("document", err)
	// Tell the store that its document was rejected, unless the agent's shutdown caused the failure. The store
	// gets no report about a saved copy.
	fromMember := a.pendingDocument.origin == fromStore || a.pendingDocument.origin == fromLocal
	if err != nil && ctx.Err() == nil && fromMember {
		a.tracker.Refuse(a.pendingDocument.etag)
		a.publishVerdict()
	}
	a.nextApply.retryIf(err != nil || saveErr != nil)
	if a.nextApply.due == nil {
		a.pendingDocument = receivedDocument{}
	}
	return err
}

// A schedule says when a step runs next. The zero value means never.
type schedule struct {
	due <-chan time.Time
	// backoff is the last retry delay. It is 0 unless the last attempt failed.
	backoff time.Duration
}

// retryIf schedules a retry with exponential backoff if failed is set, and otherwise clears the schedule.
func (s *schedule) retryIf(failed bool) {
	if !failed {
		*s = schedule{}
		return
	}
	s.backoff = min(max(2*s.backoff, time.Second), time.Minute)
	s.due = time.After(s.backoff)
}
