package agent

import (
	"context"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/client"
)

// A local read returns one cluster member's own state, which may be stale. It lets the agent start while the
// store has no quorum. It must not take the agent back behind its copy, the document that it saved on disk.

// fromLocal is the origin of a document that a member served without a quorum's confirmation.
const fromLocal = "local"

// errBehindCopy means that the agent ignores a local read, because its copy is newer.
var errBehindCopy = errors.New("the member's local state is older than the agent's copy")

// readFirst reads the first document, which alone may come from a member's local state. It also returns the
// read's metadata (client.Standing), which says whether the read was local, and how stale it may be.
func (q request) readFirst(
	ctx context.Context, c *client.Client, v client.Verdict,
) (*client.Document, client.Standing, error) {
	var meta client.Standing
	q.render.Consistency = q.firstRead.Consistency
	q.render.StaleIfError = q.firstRead.StaleIfError
	q.render.Standing = &meta
	document, err := q.poll(ctx, c, v, false)
	return document, meta, err
}

// newReadResult wraps a document. It backdates a local read by its staleness, if that is known, so that neither
// the staleness metric nor the order of copies treats it as current.
func (q request) newReadResult(clusterID string, document *client.Document, meta client.Standing) readResult {
	r := readResult{
		document:  client.NewCopy(q.source(), clusterID, document),
		etag:      document.ETag,
		candidate: document.Candidate,
		local:     meta.Consistency == client.Local,
	}
	if r.local && meta.Staleness != client.Unproven {
		r.document.Time = r.document.Time.Add(-meta.Staleness)
	}
	return r
}

// checkLocal returns an error if the document of a local read must not be used: the store has denied access, or
// the agent already has a later one. The destination doesn't count, because nothing says who wrote it, or from
// which revision.
func (a *Agent) checkLocal(document *client.Copy) error {
	if a.copies.denial != nil { // The member's access rules may predate the denial.
		return a.copies.denial
	}
	saved, _ := a.copies.load() // applyCopy logs the unusable ones.
	if a.currentDocument.Copy != nil {
		saved = append(saved, loadedCopy{receivedDocument: a.currentDocument})
	}
	for _, loaded := range saved {
		otherCluster := loaded.ClusterID != "" && document.ClusterID != "" && loaded.ClusterID != document.ClusterID
		// Revisions of different clusters can't be compared. But a node that a recovery left behind was last
		// current before the new cluster served the copy.
		if otherCluster && document.Time.Before(loaded.Time) {
			return fmt.Errorf("%w: it is from cluster %s, and the copy from cluster %s; the agent waits for a quorum",
				errBehindCopy, document.ClusterID, loaded.ClusterID)
		}
		if !otherCluster && document.Revision < loaded.Revision {
			return fmt.Errorf("%w: revision %d is below %d; the agent waits for a quorum",
				errBehindCopy, document.Revision, loaded.Revision)
		}
	}
	return nil
}
