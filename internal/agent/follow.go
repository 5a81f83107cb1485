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

const (
	readPauseMin     = 200 * time.Millisecond
	readPauseMax     = 5 * time.Second
	clusterIDTimeout = 250 * time.Millisecond
	// These are the longest that a report delays the exit. On a channel, it must outlast an
	// election: a drain may take the leader too, and a silent reader withdraws a rollout.
	lastReportTimeout, lastChannelReportTimeout = 2 * time.Second, 5 * time.Second
)

// formatWithFiles is the format of a document for a template that calls .Files.Get: the
// JSON document, filesSeparator, and the tree of the same revision. JSON has no such byte.
const formatWithFiles client.Format = "json+tree"

const filesSeparator = "\x00"

// A request is what the agent reads from the store.
type request struct {
	namespace string
	render    client.RenderOptions
	withFiles bool
	firstRead client.ReadOptions
}

func (q request) source() client.CopySource {
	source := q.render.Source(q.namespace)
	if q.withFiles {
		source.Format = formatWithFiles
	}
	return source
}

// poll reports a verdict, and returns the document. An unchanged one may lack its bytes.
func (q request) poll(ctx context.Context, c *client.Client, v client.Verdict, wait bool) (*client.Document, error) {
	read := c.Report
	if wait {
		read = c.Poll
	}
	files, err := read(ctx, q.namespace, q.polled(), v)
	if err != nil || !q.withFiles || files.ETag == v.ETag {
		return files, err
	}
	v.Reason = ""
	if v.State != "" && v.State != client.ReaderLeaving {
		v.State = client.ReaderApplying
	}
	for {
		document, err := q.withDocument(ctx, c, files)
		if err != nil || q.render.Channel == "" {
			return document, err
		}
		// Once the channel has moved on, unapproved content can take the release's name.
		v.ETag = files.ETag
		again, err := c.Report(ctx, q.namespace, q.polled(), v)
		switch {
		case err != nil:
			return nil, err
		case again.ETag != files.ETag:
		case again.Release == files.Release:
			return document, nil
		default:
			again.Bytes = files.Bytes
		}
		files = again
	}
}

// withDocument returns the document of the files' release or revision, followed by the files.
func (q request) withDocument(ctx context.Context, c *client.Client, files *client.Document) (*client.Document, error) {
	if files.Release != "" {
		q.render.Release = files.Release
	} else if q.render.Release == "" {
		q.render.Revision = files.Revision
	}
	q.render.Reader, q.render.Channel = "", ""
	q.render.Standing = nil // The read of the files decides how old the result is.
	document, err := c.Render(ctx, q.namespace, q.render)
	if err != nil {
		return nil, err
	}
	document.ETag, document.Bytes = files.ETag, slices.Concat(document.Bytes, []byte(filesSeparator), files.Bytes)
	document.Revision, document.Release, document.Candidate, document.Channel = files.Revision, files.Release, files.Candidate, files.Channel
	return document, nil
}

// polled returns the render that the agent waits for and reports on.
func (q request) polled() client.RenderOptions {
	if q.withFiles { // The tree's ETag also changes with a comment, which the JSON document lacks.
		q.render.Format = client.FormatTree
	}
	return q.render
}

// A reading is a document, or the reason why the store gave none.
type reading struct {
	document  *client.Copy
	etag      string
	candidate bool
	// local is set if no quorum confirmed the document.
	local bool
	err   error
}

// follow sends each new document and each failure until ctx ends. It repeats a document
// after a failure, which clears the problem, when a quorum confirms a local read, and when the
// document stops being a candidate.
func follow(ctx context.Context, c *client.Client, q request, verdicts *verdicts, readings chan<- reading) {
	var held client.Document
	var pause time.Duration
	var interrupted bool
	var unconfirmed bool // held comes from a local read
	defer func() { q.leave(ctx, c, verdicts.get(nil), held.ETag, pause > 0) }()
	for ctx.Err() == nil {
		poll, interrupt := context.WithCancel(ctx)
		// A node may record an interrupted poll after the next one. So that one returns at
		// once, and the poll after it repeats the new verdict.
		judge := verdicts.get(interrupt)
		var got *client.Document
		var meta client.Standing
		var err error
		if held.ETag == "" {
			got, meta, err = q.readFirst(poll, c, judge.On(""))
		} else {
			wait := pause == 0 && !interrupted && !unconfirmed
			got, err = q.poll(poll, c, judge.On(held.ETag), wait)
		}
		if err == nil && held.ETag == "" {
			got = q.awaitRescue(poll, c, judge, got)
		}
		interrupted = err != nil && poll.Err() != nil
		interrupt()
		if interrupted {
			continue
		}
		r := reading{err: err}
		switch {
		case err != nil:
			pause = min(max(2*pause, readPauseMin), readPauseMax)
		case got.ETag != held.ETag:
			held = *got
		case got.Release != "" && got.Candidate != held.Candidate:
			held.Candidate, held.Revision = got.Candidate, got.Revision
		case pause > 0, unconfirmed:
			held.Revision = cmp.Or(got.Revision, held.Revision)
		default:
			continue
		}
		if err == nil {
			r = q.newReading(clusterID(ctx, c), &held, meta)
			unconfirmed = r.local
			pause = 0
		}
		select {
		case readings <- r:
		case <-ctx.Done():
		}
		select {
		case <-time.After(pause/2 + rand.N(pause/2+1)):
		case <-ctx.Done():
		}
	}
}

// awaitRescue gives the leader a moment to replace a first document on which the program failed.
func (q request) awaitRescue(ctx context.Context, c *client.Client, judge *verdict.Judge, first *client.Document) *client.Document {
	if first.Channel.Rollout == 0 || !judge.AwaitsRescue(verdict.Document{ETag: first.ETag, Candidate: first.Candidate}) {
		return first
	}
	ctx, cancel := context.WithTimeout(ctx, verdict.RescueWait)
	defer cancel()
	for {
		next, err := q.poll(ctx, c, judge.On(first.ETag), true)
		if err != nil {
			return first
		}
		if next.ETag != first.ETag {
			return next
		}
	}
}

// leave sends the agent's last report: the rejection that ends it, or else that it leaves.
func (q request) leave(ctx context.Context, c *client.Client, judge *verdict.Judge, etag string, outage bool) {
	if _, stopped := errors.AsType[stopError](context.Cause(ctx)); stopped || judge.On(etag).State != client.ReaderRejected {
		judge.Leave()
	}
	v, timeout := judge.On(etag), lastReportTimeout
	if q.render.Channel != "" {
		timeout, outage = lastChannelReportTimeout, false
	}
	if q.render.Reader == "" || etag == "" || outage && v.State == client.ReaderLeaving {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), timeout)
	defer cancel()
	_, _ = c.Report(ctx, q.namespace, q.polled(), v) // Otherwise the reader falls silent.
}

// clusterID returns "" if the store doesn't tell at once. The ID only helps to order copies.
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

func isOutage(err error) bool {
	failure, ok := errors.AsType[*client.Error](err)
	return ok && (failure.Code == "" || failure.Retryable || failure.Status >= http.StatusInternalServerError)
}
