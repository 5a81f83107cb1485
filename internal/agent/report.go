package agent

import (
	"bytes"
	"context"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/agent/verdict"
)

// verdicts passes copies of the loop's judge to the goroutine that polls.
type verdicts struct {
	mu    sync.Mutex
	judge verdict.Judge
	// draining is set by leave, which can't wait for the loop.
	draining bool
	// interrupt ends the poll that carries an older verdict.
	interrupt context.CancelFunc
}

func (v *verdicts) set(judge verdict.Judge) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.draining {
		judge.Leave()
	}
	next := judge.Verdict()
	news := next != v.judge.On(next.ETag)
	v.judge = judge
	if news && v.interrupt != nil {
		v.interrupt()
	}
}

// get returns the judge, and calls interrupt when it has a new verdict.
func (v *verdicts) get(interrupt context.CancelFunc) *verdict.Judge {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.interrupt = interrupt
	return new(v.judge)
}

// leave makes this and every later report say that the reader leaves.
func (v *verdicts) leave() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.judge.Leave()
	v.draining = true
	if v.interrupt != nil {
		v.interrupt()
	}
}

func (v *verdicts) isDraining() bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.draining
}

// observe shows the judge the program's condition, and publishes the result.
func (a *Agent) observe() {
	if a.verdicts.isDraining() {
		a.judge.Leave()
	}
	a.judge.See(a.condition(), time.Now())
	a.publish()
}

// publish saves the judge's memory and then reports its verdict, also if the agent exits next.
func (a *Agent) publish() {
	if memory := a.judge.Memory(); memory != a.copies.memory {
		if err := a.copies.remember(memory); err != nil || a.pending.Copy == nil { // A pending save keeps its own problem.
			a.status.report("copy", err)
		}
	}
	a.verdicts.set(a.judge)
}

func (a *Agent) condition() verdict.Condition {
	switch {
	case a.nextNotify.pause > 0:
		return verdict.ActionFails
	case a.nextNotify.due != nil, a.programIsBehind():
	case a.health.failures >= probeFailures:
		return verdict.ProbeFails
	case a.health.passed && a.health.failures == 0 && !a.unsignalled:
		return verdict.Works
	}
	return verdict.Starting
}

// programIsBehind reports whether the program needs a restart to get the current content.
func (a *Agent) programIsBehind() bool {
	return (a.destination == nil || a.action.restart) && a.startedWith != nil && !bytes.Equal(a.startedWith.data, a.current.data)
}

// programEnded judges the exit of a program that the agent didn't stop.
func (a *Agent) programEnded(ctx context.Context, code int) {
	a.log.Info("the program exited", "code", code)
	if ctx.Err() != nil || a.programIsBehind() || a.verdicts.isDraining() { // The current document is not the cause.
		a.judge.Leave()
	}
	a.judge.Exit(code)
	a.publish()
}

// failToStart rejects the document with which the program can't be started.
func (a *Agent) failToStart() {
	a.judge.See(verdict.ActionFails, time.Now())
	a.publish()
}

// keep saves a document before it takes effect. A candidate may still be withdrawn, so
// it gets only a marker.
func (a *Agent) keep(document version) error {
	if !document.candidate {
		if err := a.copies.save(document.Copy); err != nil {
			return err
		}
	}
	next := a.judge
	next.Use(document.judged())
	return a.copies.remember(next.Memory())
}

func (v version) judged() verdict.Document {
	return verdict.Document{ETag: v.etag, Candidate: v.candidate}
}
