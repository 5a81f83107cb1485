package gate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rendercache"
	"github.com/conclave-dev/conclave/pkg/config"
)

// listGrace lets a listing's barrier time out before the whole listing does, because the barrier's
// error names the cause.
const listGrace = 250 * time.Millisecond

// withLimits adds the call's timeout and hedge to a read's options.
func (c *Call) withLimits(o config.ReadOptions) config.ReadOptions {
	o.Timeout = c.gate.options.ReadTimeout
	o.Hedge = c.hedge
	return o
}

// View returns a view that is as fresh as asked, if its own rules admit the call.
// The caller may use only the keys that the needs cover.
func (c *Call) View(ctx context.Context, fresh config.ReadOptions) (*config.View, config.Standing, error) {
	if !c.writing {
		fresh = c.withLimits(fresh)
	}
	view, standing, err := c.gate.store.View(ctx, fresh)
	if err != nil {
		return nil, standing, c.confirm(err)
	}
	if err := c.check(view); err != nil {
		return nil, standing, err
	}
	return view, standing, nil
}

// Get returns a key's entry, or nil if the key is absent.
func (c *Call) Get(ctx context.Context, namespace, key string, fresh config.ReadOptions) (*config.Entry, config.Standing, error) {
	entry, standing, err := c.gate.store.Get(ctx, namespace, key, c.withLimits(fresh))
	if err := c.confirm(err); err != nil {
		return nil, standing, err
	}
	return entry, standing, nil
}

// List returns a page of keys. Unless search is empty, the page has only its matches.
func (c *Call) List(ctx context.Context, namespace, search string, list config.ListOptions, fresh config.ReadOptions) (page config.Page, standing config.Standing, err error) {
	fresh = c.withLimits(fresh)
	ctx, cancel := context.WithTimeout(ctx, fresh.Timeout+listGrace)
	defer cancel()
	if search == "" {
		page, standing, err = c.gate.store.List(ctx, namespace, list, fresh)
	} else {
		page, standing, err = c.gate.store.Search(ctx, namespace, search, list, fresh)
	}
	if err := c.confirm(err); err != nil {
		return config.Page{}, standing, err
	}
	return page, standing, nil
}

// Render returns a rendered document, which the caller must release. It sets the key's
// At and Release from fresh.
func (c *Call) Render(ctx context.Context, key rendercache.Key, fresh config.ReadOptions) (*rendercache.Document, config.Standing, error) {
	for deadline := time.Now().Add(c.gate.options.ReadTimeout); ; {
		view, standing, err := c.View(ctx, fresh)
		if err != nil {
			return nil, standing, fmt.Errorf("render %s/%s: %w", key.Namespace, strings.ReplaceAll(key.Layers, rendercache.LayerSeparator, " + "), err)
		}
		key.At = fresh.At
		key.Release = 0
		if view.Pinned() != nil {
			key.Release = view.Pinned().CreateRevision
		}
		doc, err := c.gate.renders.Get(ctx, deadline, key, view, standing.Revision)
		if errors.Is(err, rendercache.ErrAbandoned) {
			continue
		}
		if err != nil {
			return nil, standing, c.confirm(err)
		}
		if doc.Revision > standing.Revision {
			standing.Revision = doc.Revision
			if err := c.confirm(nil); err != nil { // Newer keys need the newer rules.
				doc.Release()
				return nil, standing, err
			}
		}
		return doc, standing, nil
	}
}
