package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// This file gets the agent's first document (its rendered configuration). If the store gives none in time, the
// agent starts from a copy: a document on disk, which an earlier run saved (--copy) or the user provided
// (--fallback).

// awaitFirst applies the first document: the store's, or a copy after Options.Wait. It returns an error if
// neither is usable by then, or if the store has denied access. It returns nil if ctx ends first.
func (a *Agent) awaitFirst(ctx context.Context, results <-chan readResult) error {
	saved, _ := a.copies.load()
	a.hasCopy = len(saved) > 0
	deadline := time.After(a.options.Wait)
	// failure is why the last attempt gave no usable document. It is returned only at the deadline.
	var failure error
	for a.currentContent == nil {
		select {
		case <-ctx.Done():
			return nil
		case r := <-results:
			failure = a.receive(ctx, r)
			if isOutage(r.err) || errors.Is(failure, errBehindCopy) {
				failure = fmt.Errorf("%w: %w", ErrUnavailable, failure)
			}
			// Try a copy before the deadline if the store offers a rollout's candidate with which the last run
			// crashed (errCandidateCrashed), or if a node without a quorum offers an older revision than the copy
			// (errBehindCopy).
			prefersCopy := errors.Is(failure, errCandidateCrashed) || errors.Is(failure, errBehindCopy)
			if !prefersCopy {
				continue
			}
			if applied := a.applyCopy(ctx); applied {
				return nil
			}
		case <-a.nextApply.due: // Retry a document that failed, for example in --check.
			failure = a.applyPending(ctx)
		case <-deadline:
			if a.copies.denial != nil { // A copy must not bypass the store's 401 or 403.
				return a.copies.denial
			}
			applied := a.applyCopy(ctx)
			if !applied && !errors.Is(ctx.Err(), context.Canceled) {
				return cmp.Or(failure, a.timeoutError())
			}
		}
	}
	return nil
}

// NoteRetry is the client's OnRetry. It keeps a node's error, in case Options.Wait ends before the read does.
func (a *Agent) NoteRetry(failure *client.Error, _ time.Duration) {
	if failure.Code != "" { // Only a node's response has a code.
		a.lastRetriedError.Store(new(*failure))
	}
}

// timeoutError returns the error for a first read that is still running after Options.Wait.
func (a *Agent) timeoutError() error {
	if nodeErr := a.lastRetriedError.Load(); nodeErr != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, nodeErr)
	}
	return fmt.Errorf("%w: no answer within %v; check --endpoint, or raise --wait", ErrUnavailable, a.options.Wait)
}

// finishOnce completes --once, whose success means that the destination is written and --on-change is done.
func (a *Agent) finishOnce(ctx context.Context) error {
	if a.currentContent == nil {
		return fmt.Errorf("stopped before the first document: %w", context.Cause(ctx))
	}
	if !a.nextNotify.isSet() { // No --on-change is scheduled.
		return nil
	}
	select {
	case <-ctx.Done():
		return fmt.Errorf("stopped before --on-change: %w", context.Cause(ctx))
	case <-a.nextNotify.due:
	}
	if err := a.notify(ctx); err != nil {
		return fmt.Errorf("--on-change: %w", err)
	}
	if a.awaitsProcess {
		a.log.Warn("no signal sent: the PID file is missing or empty", "file", a.options.PIDFile)
	}
	return nil
}

// applyCopy applies the newest copy that passes the checks, and reports whether one did.
func (a *Agent) applyCopy(ctx context.Context) bool {
	saved, problems := a.copies.load()
	for _, err := range problems {
		a.log.Warn("ignoring a copy", "error", err)
	}
	for _, loaded := range saved {
		// apply calls the function just before the document takes effect. A failed save only shows in the
		// status.
		err := a.apply(ctx, loaded.receivedDocument, func() {
			a.status.report("copy", a.saveDocument(loaded.receivedDocument))
		})
		if err == nil {
			a.log.Warn("starting from a copy", "file", loaded.path, "age", time.Since(loaded.Time).Round(time.Second))
			if loaded.isDoubtful {
				a.log.Warn("the copy was saved by an older agent, so it may be another store's; "+
					"if so, stop the agent, and give it its own --copy folder", "cluster", loaded.ClusterID)
			}
			return true
		}
		a.log.Warn("ignoring a copy", "error", fmt.Errorf("%s: %w", loaded.path, err))
	}
	return false
}
