package gate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
	"github.com/conclave-dev/conclave/pkg/config"
)

// listGrace is added to a listing's timeout. The listing starts with a read barrier, which has the plain read
// timeout. The barrier should time out first, because its error names the cause.
const listGrace = 250 * time.Millisecond

// withLimits adds the read timeout and the call's hedge (see SetHedge) to a read's options.
func (c *Call) withLimits(o config.ReadOptions) config.ReadOptions {
	o.Timeout = c.gate.options.ReadTimeout
	o.Hedge = c.hedge
	return o
}

// View returns a view with the requested consistency, if the view's access rules allow the call. The handler may
// use only the keys that it passed to Admit.
func (c *Call) View(ctx context.Context, readOpts config.ReadOptions) (*config.View, config.Standing, error) {
	// A read that is part of a write runs under the write's timeout, which is already in ctx.
	if !c.writing {
		readOpts = c.withLimits(readOpts)
	}
	view, meta, err := c.gate.store.View(ctx, readOpts)
	if err != nil {
		return nil, meta, c.accessErrorOr(err)
	}
	if err := c.checkAccess(view); err != nil {
		return nil, meta, err
	}
	return view, meta, nil
}

// Get returns a key's entry, or nil if the key is absent.
func (c *Call) Get(
	ctx context.Context, namespace, key string, readOpts config.ReadOptions,
) (*config.Entry, config.Standing, error) {
	entry, meta, err := c.gate.store.Get(ctx, namespace, key, c.withLimits(readOpts))
	if err := c.accessErrorOr(err); err != nil {
		return nil, meta, err
	}
	return entry, meta, nil
}

// List returns a page of keys. Unless search is empty, the page has only its matches.
func (c *Call) List(
	ctx context.Context, namespace, search string, list config.ListOptions, readOpts config.ReadOptions,
) (page config.Page, meta config.Standing, err error) {
	readOpts = c.withLimits(readOpts)
	ctx, cancel := context.WithTimeout(ctx, readOpts.Timeout+listGrace)
	defer cancel()
	if search == "" {
		page, meta, err = c.gate.store.List(ctx, namespace, list, readOpts)
	} else {
		page, meta, err = c.gate.store.Search(ctx, namespace, search, list, readOpts)
	}
	if err := c.accessErrorOr(err); err != nil {
		return config.Page{}, meta, err
	}
	return page, meta, nil
}

// Render returns a rendered document, which the caller must release. needsBody is as in rendercache.Cache.Get. The
// caller must not send a document that lacks RequiredNames.
func (c *Call) Render(
	ctx context.Context, key rendercache.Key, readOpts config.ReadOptions, needsBody rendercache.NeedsBody,
) (*rendercache.Document, config.Standing, error) {
	deadline := time.Now().Add(c.gate.options.ReadTimeout)
	for {
		view, meta, err := c.View(ctx, readOpts)
		if err != nil {
			return nil, meta, fmt.Errorf("render %s/%s: %w",
				key.Namespace, strings.ReplaceAll(key.Layers, rendercache.LayerSeparator, " + "), err)
		}
		// Tell the cache which version of the keys is read: a past revision (At), or the release to which the
		// view is pinned (Release). Both are 0 for the live keys.
		key.At = readOpts.At
		key.Release = 0
		if view.Pinned() != nil {
			key.Release = view.Pinned().CreateRevision
		}
		key.Required = c.RequiredNames(key)
		doc, err := c.gate.renders.Get(ctx, deadline, key, view, meta.Revision, needsBody)
		if errors.Is(err, rendercache.ErrAbandoned) {
			// Another request was rendering this document, and ended early. Start over.
			continue
		}
		if err != nil {
			return nil, meta, c.accessErrorOr(err)
		}
		// The cache may return a document that is newer than the view. The caller may have lost its permission
		// in between, so check it against the newest rules.
		if doc.Revision > meta.Revision {
			meta.Revision = doc.Revision
			if err := c.accessErrorOr(nil); err != nil {
				doc.Release()
				return nil, meta, err
			}
			if c.RequiredNames(key) != key.Required {
				doc.Release() // The caller may no longer list a layer, and the document may have no body.
				continue
			}
		}
		return doc, meta, nil
	}
}
