package agent

import (
	"bytes"
	"context"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/agent/verdict"
)

// This file feeds the tracker that decides the agent's verdict: its report to the store on whether the program
// works with a document (applying, accepted, rejected or leaving). Rollouts advance or are withdrawn by these
// verdicts.

// sharedVerdict passes copies of the main loop's verdict tracker to the goroutine that polls the store.
type sharedVerdict struct {
	mu      sync.Mutex
	tracker verdict.Tracker
	// draining is set once PUT /leave has announced that the pod is about to stop. It takes effect here at once,
	// because the main loop may be busy.
	draining bool
	// interrupt ends the poll that carries an older verdict.
	interrupt context.CancelFunc
}

// set stores a copy of the tracker, and interrupts the running poll if the verdict has changed.
func (v *sharedVerdict) set(tracker verdict.Tracker) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.draining {
		tracker.Leave()
	}
	next := tracker.Verdict()
	// The poller reports applying for a new document by itself. Comparing both trackers' verdicts on the same
	// ETag keeps the mere arrival of that document from interrupting the poll.
	changed := next != v.tracker.VerdictOn(next.ETag)
	v.tracker = tracker
	if changed && v.interrupt != nil {
		v.interrupt()
	}
}

// get returns a copy of the tracker, and registers interrupt to be called when the verdict changes.
func (v *sharedVerdict) get(interrupt context.CancelFunc) *verdict.Tracker {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.interrupt = interrupt
	return new(v.tracker)
}

// leave makes all further verdicts say that the agent is leaving, so that rollouts ignore the program's health.
func (v *sharedVerdict) leave() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.tracker.Leave()
	v.draining = true
	if v.interrupt != nil {
		v.interrupt()
	}
}

func (v *sharedVerdict) isDraining() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.draining
}

// updateVerdict passes the program's condition to the tracker, and publishes the result.
func (a *Agent) updateVerdict() {
	if a.verdicts.isDraining() {
		a.tracker.Leave()
	}
	a.tracker.Observe(a.condition(), time.Now())
	a.publishVerdict()
}

// publishVerdict saves the tracker's state, and then passes its verdict to the polling goroutine. The verdict is
// reported even if the agent exits next.
func (a *Agent) publishVerdict() {
	if state := a.tracker.SavedState(); state != a.copies.savedState {
		// Saving the state and saving a document share the status entry "copy". A document stays pending while
		// its save fails, so a success here clears the entry only if no document is pending.
		if err := a.copies.saveState(state); err != nil || a.pendingDocument.Copy == nil {
			a.status.report("copy", err)
		}
	}
	a.verdicts.set(a.tracker)
}

// condition returns the program's health with the current document.
func (a *Agent) condition() verdict.Condition {
	switch {
	case a.nextNotify.isRetry(): // The last --on-change failed.
		return verdict.ActionFails
	case a.nextNotify.isSet(), a.programIsBehind(): // The program doesn't have the document yet.
		return verdict.Starting
	case a.health.failures >= probeFailuresMax:
		return verdict.ProbeFails
	// awaitsProcess means that --pid-file names no process yet, so no program has read the document.
	case a.health.passed && a.health.failures == 0 && !a.awaitsProcess:
		return verdict.Works
	}
	return verdict.Starting
}

// programIsBehind reports whether the program was started with other content, and can get the current content
// only by a restart. That applies to environment variables (a nil destination), and to --on-change restart.
func (a *Agent) programIsBehind() bool {
	if a.startedWith == nil { // The agent has started no program.
		return false
	}
	readsOnlyAtStart := a.destination == nil || a.action.restart
	return readsOnlyAtStart && !bytes.Equal(a.startedWith.data, a.currentContent.data)
}

// programEnded records the exit of a program that the agent didn't stop.
func (a *Agent) programEnded(ctx context.Context, code int) {
	a.log.Info("the program exited", "code", code)
	// An exit during a shutdown or a drain, or with older content, must not reject the current document. After
	// Leave, the tracker ignores the exit.
	if ctx.Err() != nil || a.programIsBehind() || a.verdicts.isDraining() {
		a.tracker.Leave()
	}
	a.tracker.Exit(code)
	a.publishVerdict()
}

// reportStartFailure reports the current document as rejected, because the program couldn't be started with it.
func (a *Agent) reportStartFailure() {
	a.tracker.Observe(verdict.ActionFails, time.Now())
	a.publishVerdict()
}

// saveDocument saves a document before it takes effect, as the copy from which the next run can start. A
// rollout's candidate may still be withdrawn, so it must not replace that copy. Only its ETag is saved, with the
// tracker's state, so that the next run can tell if this one crashed with it.
func (a *Agent) saveDocument(document receivedDocument) error {
	if !document.candidate && !document.isDoubtful {
		if err := a.copies.save(document.Copy); err != nil {
			return err
		}
	}
	// Save the state that the tracker will have once the document is in use. a.tracker itself stays unchanged.
	next := a.tracker
	next.Use(document.verdictDocument())
	return a.copies.saveState(next.SavedState())
}

func (v receivedDocument) verdictDocument() verdict.Document {
	return verdict.Document{ETag: v.etag, Candidate: v.candidate}
}
