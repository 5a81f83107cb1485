package agent

import (
	"context"
	"errors"
	"time"
)

// This file decides when the main loop applies a configuration document that has arrived from the store. The
// document is pending while --settle delays it, and between retries, for example after --check has failed. A newer
// document replaces the pending one.

// errCandidateCrashed means that a rollout offers a new release (its candidate) with which the last run crashed.
var errCandidateCrashed = errors.New("the last run crashed with the channel's candidate, so the agent rejects it")

// settleRoundsMax limits the debounce delay to this multiple of --settle, so that constant changes can't
// postpone an update forever.
const settleRoundsMax = 10

// receive handles one result of reading the store. It applies a new document at once, or schedules that for
// after --settle. It returns the error of the read, or why the document was rejected.
func (a *Agent) receive(ctx context.Context, r readResult) error {
	// After a 401 or 403, drop the pending document, and forbid a start from a saved copy.
	if isDenial(r.err) {
		a.dropPending()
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
	document := receivedDocument{Copy: r.document, origin: origin, etag: r.etag, candidate: r.candidate}
	usable := a.tracker.Offer(document.verdictDocument())
	if !usable {
		a.dropPending()
		a.publishVerdict()
		a.status.report("document", errCandidateCrashed)
		return errCandidateCrashed
	}
	a.pendingDocument = document
	a.nextApply = schedule{}
	// --settle waits for a pause in a burst of changes. The first document is never delayed.
	if a.options.Settle == 0 || a.currentContent == nil {
		return a.applyPending(ctx)
	}
	a.debouncePending()
	return nil
}

// debouncePending schedules applyPending for after --settle, but not past the deadline of this burst of changes.
func (a *Agent) debouncePending() {
	if a.settleDeadline.IsZero() {
		a.settleDeadline = time.Now().Add(settleRoundsMax * a.options.Settle)
	}
	a.nextApply.due = time.After(min(a.options.Settle, time.Until(a.settleDeadline)))
}

// dropPending discards the pending document, and cancels its timers.
func (a *Agent) dropPending() {
	a.pendingDocument = receivedDocument{}
	a.nextApply = schedule{}
	a.settleDeadline = time.Time{}
}

// applyPending applies and saves the pending document. It schedules a retry after any failure, because a full
// disk or a check can recover without a new revision.
func (a *Agent) applyPending(ctx context.Context) error {
	a.settleDeadline = time.Time{}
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
	failed := err != nil || saveErr != nil
	a.nextApply.retryIf(failed)
	if !failed {
		a.pendingDocument = receivedDocument{}
	}
	return err
}
