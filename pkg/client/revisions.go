package client

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// RevisionSummary describes what one revision did under a prefix.
type RevisionSummary struct {
	Revision uint64    `json:"revision"`
	Time     time.Time `json:"time,omitzero"`
	Author   string    `json:"by,omitempty"`
	Reason   string    `json:"reason,omitempty"`
	// Changes lists the first 100 keys that the revision changed. Changed counts all of them.
	Changes []ChangedKey `json:"changes"`
	Changed int          `json:"changed"`
}

// ChangedKey is a key that a revision wrote or deleted.
type ChangedKey struct {
	Key     string `json:"key"`
	Deleted bool   `json:"deleted,omitempty"`
}

// RevisionsOptions select revisions.
type RevisionsOptions struct {
	ReadOptions
	Prefix string
	// Before, if not 0, skips that revision and all later ones.
	Before uint64
}

// Revisions returns the retained revisions that changed a prefix, newest first. It ends
// after the oldest, or after an error.
func (c *Client) Revisions(
	ctx context.Context, namespace string, o RevisionsOptions,
) iter.Seq2[*RevisionSummary, error] {
	return func(yield func(*RevisionSummary, error) bool) {
		for before := o.Before; ; {
			page, err := c.revisionsPage(ctx, namespace, before, o)
			if err != nil {
				yield(nil, err)
				return
			}
			for i := range page.Revisions {
				if !yield(&page.Revisions[i], nil) {
					return
				}
			}
			before = page.Next
			if before == 0 {
				return
			}
		}
	}
}

type revisionsPage struct {
	Revisions []RevisionSummary
	Next      uint64
}

func (c *Client) revisionsPage(
	ctx context.Context, namespace string, before uint64, o RevisionsOptions,
) (*revisionsPage, error) {
	path, err := namespacePath("/v1/revisions", namespace)
	if err != nil {
		return nil, err
	}
	get := call{method: http.MethodGet, path: path, query: url.Values{}}
	if o.Prefix != "" {
		get.query.Set("prefix", o.Prefix)
	}
	if before != 0 {
		get.query.Set("before", strconv.FormatUint(before, 10))
	}
	o.addToQuery(get.query)
	reply, err := c.do(ctx, get)
	if err != nil {
		return nil, err
	}
	page := new(revisionsPage)
	if err := reply.decodeRead(get, o.ReadOptions, page); err != nil {
		return nil, err
	}
	if before != 0 && page.Next >= before {
		return nil, reply.decodeError(get, errors.New("the page's cursor doesn't advance"))
	}
	return page, nil
}
