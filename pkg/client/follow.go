package client

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync"
	"time"
)

const (
	// lastReportTimeout limits the report that Follow sends before it returns.
	lastReportTimeout = 2 * time.Second
	// applyingInterval is the time between reports while a document is being applied.
	applyingInterval = time.Second
)

// FollowOptions configure Follow.
type FollowOptions struct {
	// RenderOptions select the document. Reader defaults to the host name.
	RenderOptions
	// OnError, unless nil, gets each failed read that Follow will retry.
	OnError func(error)
}

// Follow calls apply with the current document and with each change, one call at a time.
// It reports apply's result to the cluster: nil accepts the document, and an error or a
// panic rejects it. After a rejection, apply must keep its previous configuration.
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
	// verdict is sent with each poll. Its ETag names the last document, and is empty until the first arrives.
	verdict := Verdict{State: ReaderApplying, Facts: ReaderFacts{Kind: KindProgram}}
	// finalVerdict is reported when Follow ends. This value applies if apply panics; a normal exit replaces it.
	finalVerdict := Verdict{State: ReaderRejected, Reason: ReasonCrash}
	defer func() {
		finalVerdict.ETag = verdict.ETag
		finalVerdict.Facts = verdict.Facts
		c.sendLastReport(ctx, namespace, o.RenderOptions, finalVerdict)
	}()

	failures := 0
	for ctx.Err() == nil {
		document, err := c.Poll(ctx, namespace, o.RenderOptions, verdict)
		if ctx.Err() != nil {
			break
		}
		isFirstRead := verdict.ETag == ""
		if failure, ok := errors.AsType[*Error](err); ok && !failure.Retryable && isFirstRead {
			return err
		}
		if err != nil {
			if o.OnError != nil {
				o.OnError(err)
			}
			sleep(ctx, c.backoff(failures, 0))
			failures++
			continue
		}
		failures = 0
		if document.ETag != verdict.ETag {
			verdict.ETag = document.ETag
			verdict.State = ReaderApplying
			verdict.Reason = ""
			err = c.whileReporting(ctx, namespace, o.RenderOptions, verdict, func() error { return apply(ctx, document) })
			verdict.State = ReaderAccepted
			if err != nil {
				verdict.State = ReaderRejected
				verdict.Reason = ReasonCheck
			}
		}
		// Remember how the reader did on the channel's stable release. A rollout needs that to decide whether a
		// later failure is the fault of its new release, the candidate.
		if document.Release != "" && !document.Candidate {
			verdict.Facts.Stable = StableWorked
			if verdict.State == ReaderRejected {
				verdict.Facts.Stable = StableFailed
			}
		}
	}
	finalVerdict = Verdict{State: ReaderLeaving}
	return ctx.Err()
}

// sendLastReport sends a verdict even if ctx has ended. A reader that never got a document reports nothing.
func (c *Client) sendLastReport(ctx context.Context, namespace string, o RenderOptions, v Verdict) {
	if v.ETag == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastReportTimeout)
	defer cancel()
	_, _ = c.Report(ctx, namespace, o, v) // If this fails, the reader is later listed as silent.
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
