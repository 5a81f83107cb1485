package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A reader is a client that names itself in the header Conclave-Reader of its renders. In that header, it also
// reports its state, such as whether it has accepted or rejected the document that it has. The leader keeps
// these reports in a table. From them, it decides whether a rollout gives a new release, the candidate, to more
// readers.

// parseReaderHeaders reads the headers Conclave-Reader and Conclave-Reader-Facts of a render, if it has them.
func (q *renderRead) parseReaderHeaders(header http.Header) error {
	lines, facts := header["Conclave-Reader"], header["Conclave-Reader-Facts"]
	switch {
	case len(lines) == 0 && len(facts) > 0:
		return problem.Malformed.Because("Conclave-Reader-Facts needs Conclave-Reader, which names the reader")
	case len(lines) == 0:
		return nil
	case len(lines) > 1:
		return problem.Malformed.Because("Conclave-Reader appears %d times; send it once", len(lines))
	}
	report, err := readertable.ParseReport(lines[0])
	if err != nil {
		return problem.Malformed.Because("Conclave-Reader: %v", err)
	}
	if len(facts) > 0 {
		if report.Facts, err = readertable.ParseFacts(strings.Join(facts, ";"), report.State); err != nil {
			return problem.Malformed.Because("Conclave-Reader-Facts: %v", err)
		}
	}
	// Started means that the reader has no document yet. A reader that sends an ETag has one.
	report.Started = report.Started && q.ifNoneMatch == nil
	report.Request = readertable.Request{
		Namespace: q.key.Namespace,
		Layers:    q.key.Layers,
		Keys:      q.key.Files,
		Format:    string(q.key.Format),
		Profile:   q.key.Profile,
		Separator: q.key.Separator,
		KeepCase:  q.key.KeepCase,
	}
	q.reader = &report
	if q.channel != nil {
		report.Request.Channel = q.channel.name
	}
	// A reader reports only at the start of a poll, and the leader marks it as silent if its reports stop. So
	// cap the wait.
	if q.wait.timeout > readertable.MaxPoll {
		q.wait.timeout = readertable.MaxPoll
		if q.wait.preferenceApplied != "" {
			q.wait.preferenceApplied = fmt.Sprint("wait=", readertable.MaxPoll.Seconds())
		}
	}
	return nil
}

// sendReport tells the leader about the reader after a render, which returned result and err. A long poll
// renders several times, and q.reported tells its first render from the later ones.
func (q *renderRead) sendReport(ctx context.Context, call *gate.Call, result *renderResult, err error) {
	isFirstRender := !q.reported
	q.reported = true

	if q.reader == nil || q.key.Explain {
		return // The client is no named reader, or gets an explanation instead of a document.
	}
	unrenderable := errors.Is(err, config.ErrRender) || errors.Is(err, config.ErrTooLarge)
	if err != nil && !unrenderable {
		return // An error such as overload says nothing about the document.
	}
	if q.channel != nil && !call.MayReport(q.channel.served.Channel, q.channel.served.Layers) {
		return // A caller that may read only a folder that several environments share must not influence this channel.
	}
	if q.channel != nil && q.channel.served.IsMisnamed {
		return // The leader doesn't know which names a reader requires, and would blame the candidate for its typo.
	}

	if isFirstRender {
		q.reportReaderState(ctx, call, result, unrenderable || result.isPartial)
	} else {
		q.reportCandidateSent(ctx, call, result)
	}
}

// reportReaderState passes on the state from the reader's header, after the request's first render.
// unrenderable says that the keys don't render as a document.
func (q *renderRead) reportReaderState(ctx context.Context, call *gate.Call, result *renderResult, unrenderable bool) {
	report := *q.reader // It is a copy, because later renders use q.reader again.
	if ctx.Err() != nil && report.State != readertable.Rejected {
		return // The reader has disconnected, so its state may be outdated. Only a rejection still counts.
	}

	aboutCurrentDocument := !unrenderable && q.readerHasDocument(result)
	isShuttingDown := report.State == readertable.Leaving
	if unrenderable && !isShuttingDown {
		// The reader never gets a document that it could reject. Reject it on the reader's behalf, as if it had
		// failed the reader's own check.
		report.State = readertable.Rejected
		report.Reason = "check"
		aboutCurrentDocument = true
	}
	q.submitReport(call, report, aboutCurrentDocument, result.meta.Revision)
}

// readerHasDocument reports whether the reader's ETag proves that it has the document of a successful render.
func (q *renderRead) readerHasDocument(result *renderResult) bool {
	notModified := result.doc == nil && result.notFound == nil
	// With several ETags, it is unclear which of those documents the reader's state is about.
	sentOneETag := q.ifNoneMatch != nil && len(q.ifNoneMatch.tags) == 1
	return notModified && sentOneETag
}

// reportCandidateSent tells the leader if a later render of a long poll sends the reader the candidate. The
// reader may have died since it sent its header, so this report must not confirm the header's state.
func (q *renderRead) reportCandidateSent(ctx context.Context, call *gate.Call, result *renderResult) {
	if ctx.Err() != nil || q.reader.State == readertable.Leaving {
		return // The reader has disconnected, or is shutting down.
	}
	getsCandidate := q.channel != nil && q.channel.served.Rollout != 0
	getsNewDocument := result.doc != nil
	if !getsCandidate || !getsNewDocument {
		return
	}
	report := *q.reader
	report.Sent = true
	const aboutCurrentDocument = false
	q.submitReport(call, report, aboutCurrentDocument, result.meta.Revision)
}

// submitReport adds to a report which release was rendered, and at which revision of the store. Then it
// sends the report to the leader.
func (q *renderRead) submitReport(
	call *gate.Call, report readertable.Report, aboutCurrentDocument bool, revision uint64,
) {
	var choice rollout.Choice // It stays empty unless a channel chose the release.
	release := q.readOpts.Release
	if q.channel != nil {
		choice = q.channel.served.Choice
		release = choice.Release
	}
	// Accepting or rejecting an outdated document must not count for the current one. So unless
	// aboutCurrentDocument is set, Annotate replaces such a state with Applying.
	report = choice.Annotate(report, aboutCurrentDocument, revision)
	call.Report(report, release, choice.StableThrough())
}
