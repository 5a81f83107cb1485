package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// These limit the report that Follow sends before it returns. On a channel, a lost report can withdraw a
	// rollout, so the timeout must outlast an election. A test of internal/agent compares them with the agent's.
	lastReportTimeout        = 2 * time.Second
	lastChannelReportTimeout = 5 * time.Second
	// lastReportInterval is the time between tries of the last report.
	lastReportInterval = 250 * time.Millisecond
	// applyingInterval is the time between reports while a document is being applied.
	applyingInterval = time.Second
)

// FollowOptions configure Follow.
type FollowOptions struct {
	// RenderOptions select the document. Reader defaults to the host name.
	RenderOptions
	// OnError, unless nil, gets each failed read that Follow will retry.
	OnError func(error)
	// Logger, unless nil, gets each such read and each rejection. It also gets the end of an outage and each of
	// the document's warnings, once.
	Logger *slog.Logger
}

// Follow calls apply with the current document and with each change, one call at a time. It reports apply's result to
// the cluster: nil accepts the document, and an error rejects it. After a rejection, apply must keep its previous
// configuration.
//
// If apply panics, Follow reports the document as rejected, and lets the panic continue. If Follow recovered, a program
// without a Logger would keep running on a half-applied configuration, with no sign of it. examples/go/server shows how
// to recover inside apply.
//
// Until apply has succeeded once, Follow calls it again after a backoff, because the cause may be a dependency
// that isn't up yet. A document that is rejected later isn't tried again.
//
// Follow returns ctx's error when ctx ends, after it has reported that the reader leaves. Before the first
// document, it also returns any error that is not retryable.
func (c *Client) Follow(
	ctx context.Context, namespace string, o FollowOptions, apply func(context.Context, *Document) error,
) error {
	if o.Reader == "" {
		var err error
		if o.Reader, err = os.Hostname(); err != nil {
			return fmt.Errorf("client: set Reader, because the host name is unknown: %w", err)
		}
	}
	// Build a request only to validate the options.
	if _, err := o.call(namespace); err != nil {
		return err
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	f := &follower{client: c, namespace: namespace, options: o, apply: apply}
	f.verdict = Verdict{State: ReaderApplying, Facts: ReaderFacts{Kind: KindProgram}}
	// finalVerdict is reported when Follow ends. This value applies if apply panics; a normal exit replaces it.
	finalVerdict := Verdict{State: ReaderRejected, Reason: ReasonCrash}
	defer func() {
		finalVerdict.ETag = f.verdict.ETag
		finalVerdict.Facts = f.verdict.Facts
		c.sendLastReport(ctx, namespace, o.RenderOptions, finalVerdict)
	}()
	err := f.run(ctx)
	finalVerdict = Verdict{State: ReaderLeaving}
	return err
}

// follower is the state of one call of Follow.
type follower struct {
	client    *Client
	namespace string
	options   FollowOptions
	apply     func(context.Context, *Document) error

	// verdict is sent with each read. Its ETag names document.
	verdict Verdict
	// document is the last one that arrived, or nil.
	document *Document
	// onStable is set if the last response gave the reader a channel's stable release.
	onStable bool
	// ready is set once apply has succeeded. inOutage is set if the last read failed.
	ready, inOutage bool
}

// run reads and applies documents until ctx ends, or the first read fails permanently.
func (f *follower) run(ctx context.Context) error {
	failures := 0
	for ctx.Err() == nil {
		document, err := f.read(ctx)
		if ctx.Err() != nil {
			break
		}
		if failure, ok := errors.AsType[*Error](err); ok && !failure.Retryable && f.document == nil {
			return err
		}
		f.recordRead(err)
		changed := err == nil && document.ETag != f.verdict.ETag
		if changed {
			f.receive(document)
		}
		if err == nil {
			f.onStable = document.Release != "" && !document.Candidate
		}
		mustRetry := f.document != nil && !f.ready
		if changed || mustRetry {
			f.applyDocument(ctx)
		}
		f.recordStableVerdict()
		if f.inOutage || !f.ready {
			sleep(ctx, f.client.backoff(failures, 0))
			failures++
			continue
		}
		failures = 0
	}
	return ctx.Err()
}

// read reports the verdict, and returns the current document. It waits for a change only if nothing else is due:
// a long poll would delay the retry of apply, and hide the end of an outage.
func (f *follower) read(ctx context.Context) (*Document, error) {
	o := f.options.RenderOptions
	mayWait := f.ready && !f.inOutage
	if f.document == nil || mayWait {
		return f.client.Poll(ctx, f.namespace, o, f.verdict)
	}
	o.StaleIfError = 0 // An old document would look like a change.
	return f.client.Report(ctx, f.namespace, o, f.verdict)
}

// recordRead logs a failed read, and the first success after one.
func (f *follower) recordRead(err error) {
	switch {
	case err != nil:
		f.options.Logger.Warn("read failed", "error", err)
		if f.options.OnError != nil {
			f.options.OnError(err)
		}
	case f.inOutage:
		f.options.Logger.Info("reads work again")
	}
	f.inOutage = err != nil
}

// receive takes a new document, and logs the warnings that the previous document didn't have.
func (f *follower) receive(document *Document) {
	for _, warning := range document.Warnings {
		if f.document == nil || !slices.Contains(f.document.Warnings, warning) {
			f.options.Logger.Warn("render warning", "warning", warning)
		}
	}
	hadETag := !strings.HasPrefix(f.verdict.ETag, contentETagPrefix)
	if hadETag && strings.HasPrefix(document.ETag, contentETagPrefix) {
		f.options.Logger.Warn("a proxy removes the ETag, so rollouts get no verdict; configure it to pass that header on")
	}
	f.document = document
	f.verdict.ETag = document.ETag
	f.verdict.State = ReaderApplying
	f.verdict.Reason = ""
}

// applyDocument calls apply, and makes its result the verdict.
func (f *follower) applyDocument(ctx context.Context) {
	// apply gets a copy, so that a retry sees the document as it arrived.
	document := *f.document
	document.Bytes = slices.Clone(document.Bytes)
	work := func() error { return f.apply(ctx, &document) }
	err := f.client.whileReporting(ctx, f.namespace, f.options.RenderOptions, f.verdict, work)
	if err != nil {
		f.options.Logger.Warn("rejected", "error", err)
		f.verdict.State = ReaderRejected
		f.verdict.Reason = ReasonCheck
		return
	}
	f.verdict.State = ReaderAccepted
	f.verdict.Reason = ""
	f.ready = true
}

// recordStableVerdict remembers how the reader did on the channel's stable release. A rollout needs that to decide
// whether a later failure is the fault of its new release, the candidate.
func (f *follower) recordStableVerdict() {
	if !f.onStable {
		return
	}
	f.verdict.Facts.Stable = StableWorked
	if f.verdict.State == ReaderRejected {
		f.verdict.Facts.Stable = StableFailed
	}
}

// sendLastReport sends a verdict even if ctx has ended. A reader that never got a document reports nothing.
func (c *Client) sendLastReport(ctx context.Context, namespace string, o RenderOptions, v Verdict) {
	if v.ETag == "" {
		return
	}
	timeout := lastReportTimeout
	if o.Channel != "" {
		timeout = lastChannelReportTimeout
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	// Options.Attempts may run out long before an election ends. If all tries fail, the reader is listed as silent.
	for ctx.Err() == nil {
		_, err := c.Report(ctx, namespace, o, v)
		failure, failed := errors.AsType[*Error](err)
		mustRetry := failed && failure.Retryable && o.Channel != ""
		if !mustRetry {
			return
		}
		sleep(ctx, lastReportInterval)
	}
}

// whileReporting runs work, and meanwhile repeats a verdict, so that the reader isn't listed as silent.
func (c *Client) whileReporting(
	ctx context.Context, namespace string, o RenderOptions, v Verdict, work func() error,
) error {
	ctx, cancel := context.WithCancel(ctx)
	var reporting sync.WaitGroup
	defer reporting.Wait()
	defer cancel()
	reporting.Go(func() {
		for sleep(ctx, applyingInterval) {
			_, _ = c.Poll(ctx, namespace, o, v) // The result isn't needed: Follow reads again after the work.
		}
	})
	return work()
}
