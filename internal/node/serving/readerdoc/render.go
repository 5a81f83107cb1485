package readerdoc

import (
	"context"
	"errors"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/config"
)

// ETag returns the ETag of a release's document, and whether the document violates a schema. The ETag is
// "" if the document is absent or can't be rendered. It returns an error only for a temporary failure, such as
// overload.
func (d *Renderer) ETag(
	ctx context.Context, deadline time.Time, renderKey rendercache.Key, view *config.View, release string,
) (tag string, breaksSchema bool, err error) {
	doc, err := d.Render(ctx, deadline, renderKey, view, release, rendercache.Never)
	if errors.Is(err, rendercache.ErrAbandoned) || errors.Is(err, config.ErrOverloaded) ||
		errors.Is(err, config.ErrMemoryFull) {
		return "", false, err
	}
	if err != nil {
		return "", false, nil // The release's keys don't render, and a retry wouldn't help.
	}
	defer doc.Release()
	if doc.Lacks(renderKey.Required) {
		return "", false, nil
	}
	return doc.Plain.Tag[0], doc.BreaksSchema, nil
}

// Render renders a document from the named release. The caller must return the document to the cache with
// its Release method, which has nothing to do with a channel's releases.
func (d *Renderer) Render(
	ctx context.Context, deadline time.Time, renderKey rendercache.Key, view *config.View, release string,
	needsBody rendercache.NeedsBody,
) (*rendercache.Document, error) {
	releaseView, err := view.AtRelease(renderKey.Namespace, release)
	if err != nil {
		return nil, err
	}
	renderKey.At = 0 // At would select a past revision instead of the release.
	// The cache knows a release by the revision that created it, because a deleted release's name can be reused.
	renderKey.Release = releaseView.Pinned().CreateRevision
	return d.renders.Get(ctx, deadline, renderKey, releaseView, releaseView.Revision, needsBody)
}

// DocumentsDiffer reports whether two requests get different bytes from a release. It returns false if the first
// has no document, or if overload prevents the comparison.
func (d *Renderer) DocumentsDiffer(
	ctx context.Context, deadline time.Time, view *config.View, release string, first, second rendercache.Key,
) bool {
	firstDoc, err := d.Render(ctx, deadline, first, view, release, rendercache.Never)
	if err != nil {
		return false
	}
	defer firstDoc.Release()
	secondDoc, err := d.Render(ctx, deadline, second, view, release, rendercache.Never)
	if err != nil {
		return errors.Is(err, config.ErrRender)
	}
	defer secondDoc.Release()
	// The ETags would also differ for an overlay that changes nothing, because they cover the names of the files.
	return !firstDoc.HasSameBody(secondDoc)
}

// Renderer renders documents from releases. It checks no permission.
type Renderer struct {
	renders *rendercache.Cache
	// timeout limits each render of Compare and RenderFailure.
	timeout time.Duration
}

// NewRenderer returns a Renderer that shares a cache, and its limits, with the renders of live keys.
func NewRenderer(renders *rendercache.Cache, timeout time.Duration) *Renderer {
	return &Renderer{renders: renders, timeout: timeout}
}
