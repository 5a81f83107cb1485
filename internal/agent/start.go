package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// awaitFirst applies the first document: the store's, or a copy after Options.Wait.
// It returns nil if ctx ends first.
func (a *Agent) awaitFirst(ctx context.Context, results <-chan readResult) error {
	if saved, _ := a.copies.load(); len(saved) > 0 {
		a.lastLayers = layersOf(saved[0].Copy)
	}
	deadline := time.After(a.options.Wait)
	var failure error
	for a.current == nil {
		select {
		case <-ctx.Done():
			return nil
		case r := <-results:
			failure = a.receive(ctx, r)
			if isOutage(r.err) || errors.Is(failure, errBehindCopy) {
				failure = fmt.Errorf("%w: %w", ErrUnavailable, failure)
			}
			prefersCopy := errors.Is(failure, errCrashed) || errors.Is(failure, errBehindCopy)
			if prefersCopy && a.applyCopy(ctx) {
				return nil
			}
		case <-a.nextApply.due:
			failure = a.applyPending(ctx)
		case <-deadline:
			if a.copies.denial != nil {
				return a.copies.denial
			}
			if !a.applyCopy(ctx) && !errors.Is(ctx.Err(), context.Canceled) {
				return cmp.Or(failure, a.timeoutError())
			}
		}
	}
	return nil
}

// NoteRetry is the client's OnRetry. It keeps a node's error, in case Options.Wait ends before the read does.
func (a *Agent) NoteRetry(failure *client.Error, _ time.Duration) {
	if failure.Code != "" {
		a.lastResponse.Store(new(*failure))
	}
}

// timeoutError returns the error for a first read that is still running after Options.Wait.
func (a *Agent) timeoutError() error {
	if response := a.lastResponse.Load(); response != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, response)
	}
	return fmt.Errorf("%w: no answer within %v; check --endpoint, or raise --wait", ErrUnavailable, a.options.Wait)
}

// finishOnce completes --once, whose success means that the destination is written and --on-change is done.
func (a *Agent) finishOnce(ctx context.Context) error {
	if a.current == nil {
		return fmt.Errorf("stopped before the first document: %w", context.Cause(ctx))
	}
	if a.nextNotify.due == nil {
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
	if a.unsignalled {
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
	for _, one := range saved {
		a.lastLayers = layersOf(one.Copy)
		err := a.apply(ctx, one.version, func() { a.status.report("copy", a.saveDocument(one.version)) })
		if err == nil {
			a.log.Warn("starting from a copy", "file", one.path, "age", time.Since(one.Time).Round(time.Second))
			return true
		}
		a.log.Warn("ignoring a copy", "error", fmt.Errorf("%s: %w", one.path, err))
	}
	return false
}
