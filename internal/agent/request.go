package agent

import (
	"context"
	"slices"

	"github.com/conclave-dev/conclave/pkg/client"
)

// This file reads the agent's configuration from the store. That normally takes one request. But a template such
// as {{.db.url}} {{.Files.Get "ca.pem"}} needs two: for the values as JSON, and for the stored files as an archive.
// Both must show the same revision.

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
	// dotenvKeys are the files whose variables the program gets under their stored names; see withStoredNames.
	dotenvKeys []string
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
	switch {
	case err != nil || polled.ETag == v.ETag: // An unchanged response needs no second read.
		return polled, err
	case len(q.dotenvKeys) > 0:
		return q.withStoredNames(ctx, c, polled)
	case !q.withFiles:
		return polled, nil
	case q.render.Channel == "":
		return q.withDocument(ctx, c, polled)
	}
	return q.withChannelDocument(ctx, c, polled, v)
}

// withChannelDocument is withDocument for files that a channel has served. v is the verdict on the previous files.
//
// withDocument reads the release by name. If the channel has moved on, that name may now hold unapproved content.
// So this function confirms afterwards that the channel still serves the release, and otherwise reads again.
func (q request) withChannelDocument(
	ctx context.Context, c *client.Client, files *client.Document, v client.Verdict,
) (*client.Document, error) {
	// The confirming read carries a verdict too. It concerns the new files, which the agent has yet to apply.
	v.Reason = ""
	if v.State != "" && v.State != client.ReaderLeaving {
		v.State = client.ReaderApplying
	}
	for {
		document, err := q.withDocument(ctx, c, files)
		if err != nil {
			return nil, err
		}
		v.ETag = files.ETag
		servedNow, err := c.Report(ctx, q.namespace, q.polledOptions(), v)
		if err != nil {
			return nil, err
		}
		if servedNow.ETag == files.ETag {
			if servedNow.Release == files.Release {
				return document, nil
			}
			// Another release has the same files, and the response may omit them.
			servedNow.Bytes = files.Bytes
		}
		files = servedNow
	}
}

// withDocument reads the JSON document of the same release or revision as files, and returns both in
// formatWithFiles. The result has the ETag of files, because the next poll compares that.
func (q request) withDocument(ctx context.Context, c *client.Client, files *client.Document) (*client.Document, error) {
	q.render = q.render.Pin(files)
	q.render.Reader = ""
	q.render.Standing = nil // Don't overwrite the staleness that the read of the files has recorded there.
	document, err := c.Render(ctx, q.namespace, q.render)
	if err != nil {
		return nil, err
	}
	document.Bytes = slices.Concat(document.Bytes, []byte(filesSeparator), files.Bytes)
	document.ETag = files.ETag
	document.Revision = files.Revision
	document.Layers = files.Layers
	document.Release = files.Release
	document.Candidate = files.Candidate
	document.Channel = files.Channel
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
