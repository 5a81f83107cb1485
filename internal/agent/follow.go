package agent

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/internal/agent/verdict"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file long-polls the store for the rendered configuration. Each poll also reports whether the agent has
// accepted or rejected the last document. By these verdicts, the leader continues or withdraws the rollout of a
// new release, the candidate.

const (
	readBackoffMin   = 200 * time.Millisecond
	readBackoffMax   = 5 * time.Second
	clusterIDTimeout = 250 * time.Millisecond
	// These limit how long the last report delays the agent's exit. On a channel, a reader that vanishes without
	// that report can make the leader withdraw a rollout. A node drain may stop the agent and the leader
	// together, so there the timeout must outlast an election.
	lastReportTimeout, lastChannelReportTimeout = 2 * time.Second, 5 * time.Second
)

// formatWithFiles is the format of a document for a template that calls .Files.Get. It consists of the JSON
// document, filesSeparator (a byte that JSON never contains), and an archive of the same revision's stored
// files.
const formatWithFiles client.Format = "json+tree"

const filesSeparator = "\x00"

// A request describes the document that the agent reads from the store.
type request struct {
	namespace string
	render    client.RenderOptions
	// withFiles is set if the template also needs the stored files; see formatWithFiles.
	withFiles bool
	// firstRead has the consistency of the first read. Later reads are linearizable.
	firstRead client.ReadOptions
}

// source returns the options that identify the document in a saved copy.
func (q request) source() client.CopySource {
	source := q.render.Source(q.namespace)
	if q.withFiles {
		source.Format = formatWithFiles
	}
	return source
}

// poll reports a verdict, and returns the document. With wait, it long-polls for a change. An unchanged document
// may lack its bytes.
//
// Normally the polled response is the document. With q.withFiles, it is the archive of stored files, and a
// second read fetches the JSON document when they change.
func (q request) poll(ctx context.Context, c *client.Client, v client.Verdict, wait bool) (*client.Document, error) {
	read := c.Report
	if wait {
		read = c.Poll
	}
	polled, err := read(ctx, q.namespace, q.polledOptions(), v)
	if err != nil || !q.withFiles || polled.ETag == v.ETag {
		return polled, err
	}
	// The files have changed. The reports below concern the new files, which the agent has yet to apply.
	v.Reason = ""
	if v.State != "" && v.State != client.ReaderLeaving {
		v.State = client.ReaderApplying
	}
	for {
		document, err := q.withDocument(ctx, c, polled)
		if err != nil || q.render.Channel == "" {
			return document, err
		}
		// withDocument read the release by name. If the channel has moved on, that name may now hold unapproved
		// content. So confirm that the channel still serves the release, and otherwise read again.
		v.ETag = polled.ETag
		again, err := c.Report(ctx, q.namespace, q.polledOptions(), v)
		switch {
		case err != nil:
			return nil, err
		case again.ETag != polled.ETag: // The channel serves other files now.
		case again.Release == polled.Release:
			return document, nil
		default: // Another release has the same files, and the response may omit them.
			again.Bytes = polled.Bytes
		}
		polled = again
	}
}

// withDocument reads the JSON document of the same release or revision as files, and returns both in
// formatWithFiles. The result has the ETag of files, because the next poll compares that.
func (q request) withDocument(ctx context.Context, c *client.Client, files *client.Document) (*client.Document, error) {
	if files.Release != "" {
		q.render.Release = files.Release
	} else if q.render.Release == "" {
		q.render.Revision = files.Revision
	}
	q.render.Reader, q.render.Channel = "", ""
	q.render.Standing = nil // Don't overwrite the staleness that the read of the files has recorded there.
	document, err := c.Render(ctx, q.namespace, q.render)
	if err != nil {
		return nil, err
	}
	document.ETag, document.Bytes = files.ETag, slices.Concat(document.Bytes, []byte(filesSeparator), files.Bytes)
	document.Revision, document.Release, document.Candidate, document.Channel =
		files.Revision, files.Release, files.Candidate, files.Channel
	return document, nil
}

// polledOptions returns the options of the render that the agent waits for and reports on. With q.withFiles,
// that is the archive of files. An edit of a comment changes a file but not the JSON document, so a poll of the
// JSON would miss it.
func (q request) polledOptions() client.RenderOptions {
	if q.withFiles {
		q.render.Format = client.FormatTree
	}
	return q.render
}

// A readResult is a document from the store, or the error of the read.
type readResult struct {
	document  *client.Copy
	etag      string
	candidate bool
	// local is set if no quorum confirmed the document.
	local bool
	err   error
}

// follow polls the store, and sends each new document and each failure to results, until ctx ends. It sends an
// unchanged document again in three cases:
//
//   - a read succeeds after a failure, so that the agent clears the problem;
//   - a quorum confirms a document that came from one member's local state;
//   - the document becomes a candidate, or stops being one.
func follow(ctx context.Context, c *client.Client, q request, verdicts *sharedVerdict, results chan<- readResult) {
	var last client.Document
	var backoff time.Duration
	var interrupted bool
	var unconfirmed bool // last comes from a local read
	defer func() { q.sendLastReport(ctx, c, verdicts.get(nil), last.ETag, backoff > 0) }()
	for ctx.Err() == nil {
		pollCtx, interrupt := context.WithCancel(ctx)
		// A change of the verdict calls interrupt, so that the store learns of it at once.
		tracker := verdicts.get(interrupt)
		var got *client.Document
		var meta client.Standing
		var err error
		if last.ETag == "" {
			got, meta, err = q.readFirst(pollCtx, c, tracker.VerdictOn(""))
		} else {
			// Don't wait for a change after a failure or a local read, because even an unchanged document is
			// news then. Nor after an interrupt: a node may record the interrupted poll's old verdict after this
			// poll's new one, so another poll must soon repeat the new one.
			wait := backoff == 0 && !interrupted && !unconfirmed
			got, err = q.poll(pollCtx, c, tracker.VerdictOn(last.ETag), wait)
		}
		if err == nil && last.ETag == "" {
			got = q.awaitEarlyCandidate(pollCtx, c, tracker, got)
		}
		interrupted = err != nil && pollCtx.Err() != nil
		interrupt()
		if interrupted {
			continue
		}
		r := readResult{err: err}
		switch {
		case err != nil:
			backoff = min(max(2*backoff, readBackoffMin), readBackoffMax)
		case got.ETag != last.ETag:
			last = *got
		// The same content became, or ceased to be, a candidate.
		case got.Release != "" && got.Candidate != last.Candidate:
			last.Candidate, last.Revision = got.Candidate, got.Revision
		case backoff > 0, unconfirmed: // Send the unchanged document again.
			last.Revision = cmp.Or(got.Revision, last.Revision)
		default:
			continue
		}
		if err == nil {
			r = q.newReadResult(clusterID(ctx, c), &last, meta)
			unconfirmed = r.local
			backoff = 0
		}
		select {
		case results <- r:
		case <-ctx.Done():
		}
		// After a failure, sleep for 50 to 100 % of the backoff. After a success, the backoff is 0.
		select {
		case <-time.After(backoff/2 + rand.N(backoff/2+1)):
		case <-ctx.Done():
		}
	}
}

// awaitEarlyCandidate delays the start if the last run's program failed on first, the channel's stable document,
// and a rollout is running. The leader can give such an agent the candidate early, which may fix the failure. It
// returns the new document, or first if none arrives in time.
func (q request) awaitEarlyCandidate(
	ctx context.Context, c *client.Client, tracker *verdict.Tracker, first *client.Document,
) *client.Document {
	if first.Channel.Rollout == 0 ||
		!tracker.AwaitsRescue(verdict.Document{ETag: first.ETag, Candidate: first.Candidate}) {
		return first
	}
	ctx, cancel := context.WithTimeout(ctx, verdict.RescueWait)
	defer cancel()
	for {
		next, err := q.poll(ctx, c, tracker.VerdictOn(first.ETag), true)
		if err != nil {
			return first
		}
		if next.ETag != first.ETag {
			return next
		}
	}
}

// sendLastReport reports the rejection that made the agent exit, or else that it is leaving. The caller sets
// skipLeaving if the last read failed, so that an unreachable store doesn't delay the exit.
func (q request) sendLastReport(
	ctx context.Context, c *client.Client, tracker *verdict.Tracker, etag string, skipLeaving bool,
) {
	// Keep a rejection, unless it was a signal (stopError) that ended the agent.
	if _, stopped := errors.AsType[stopError](context.Cause(ctx)); stopped ||
		tracker.VerdictOn(etag).State != client.ReaderRejected {
		tracker.Leave()
	}
	v, timeout := tracker.VerdictOn(etag), lastReportTimeout
	// On a channel, always try, because vanishing without a report can withdraw a rollout.
	if q.render.Channel != "" {
		timeout, skipLeaving = lastChannelReportTimeout, false
	}
	// An agent without a reader name, or without any document from the store, has nothing to report.
	if q.render.Reader == "" || etag == "" || (skipLeaving && v.State == client.ReaderLeaving) {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	_, _ = c.Report(ctx, q.namespace, q.polledOptions(), v) // If this fails, the leader sees the reader fall silent.
}

// clusterID returns the store's cluster ID, or "" if the store doesn't respond quickly. The ID only helps to
// compare copies.
func clusterID(ctx context.Context, c *client.Client) string {
	ctx, cancel := context.WithTimeout(ctx, clusterIDTimeout)
	defer cancel()
	cluster, err := c.Cluster(ctx)
	if err != nil {
		return ""
	}
	return cluster.ClusterID
}

func isDenial(err error) bool {
	return errors.Is(err, client.CodeForbidden) || errors.Is(err, client.CodeUnauthenticated)
}

// isOutage reports whether a read failed because no node responded, or with a temporary or server error.
func isOutage(err error) bool {
	failure, ok := errors.AsType[*client.Error](err)
	return ok && (failure.Code == "" || failure.Retryable || failure.Status >= http.StatusInternalServerError)
}
