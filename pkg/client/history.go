package client

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"net/url"
	"strconv"
)

// History yields the retained versions of a key, newest first, including deletions. It stops
// after an error.
func (c *Client) History(ctx context.Context, namespace, key string, o ReadOptions) iter.Seq2[*Change, error] {
	return func(yield func(*Change, error) bool) {
		path, err := keyPath("/v1/history/", namespace, key)
		if err != nil {
			yield(nil, err)
			return
		}
		type page struct {
			Entries []Change
			Next    string
		}
		history := call{method: http.MethodGet, path: path, query: url.Values{}}
		o.addToQuery(history.query)
		yieldPages(ctx, c, history, o, yield, func(p *page) ([]Change, string) {
			for i := range p.Entries {
				p.Entries[i].Entry.Namespace, p.Entries[i].Entry.Key = namespace, key
			}
			return p.Entries, p.Next
		})
	}
}

// Difference is a key whose value or type differs between two revisions.
type Difference struct {
	Key string `json:"key"`
	// Before is the entry at DiffOptions.From. After is the entry at To. Either is nil if
	// the key was absent then.
	Before *Entry `json:"before,omitempty"`
	After  *Entry `json:"after,omitempty"`
	// Reason is the writer's message for the key's last change up to To.
	Reason string `json:"reason,omitempty"`
}

// DiffOptions select the keys and the revisions to compare.
type DiffOptions struct {
	ReadOptions
	// Prefix selects the keys.
	Prefix string
	// From and To are the revisions to compare. A To of 0 means the latest.
	From, To uint64
	// FromRelease and ToRelease replace From and To.
	FromRelease, ToRelease string
}

// Diff yields the keys that differ between two revisions, in byte order. It stops after an
// error, such as CodePruned if history no longer holds a revision.
func (c *Client) Diff(ctx context.Context, namespace string, o DiffOptions) iter.Seq2[*Difference, error] {
	return func(yield func(*Difference, error) bool) {
		if namespace == "" {
			yield(nil, errors.New("client: a namespace is needed"))
			return
		}
		type page struct {
			Changes []Difference
			Next    string
		}
		diff := call{method: http.MethodGet, path: "/v1/diff/" + escapeSegment(namespace), query: url.Values{}}
		if o.From != 0 || o.FromRelease == "" {
			diff.query.Set("from", strconv.FormatUint(o.From, 10))
		}
		if o.To != 0 {
			diff.query.Set("to", strconv.FormatUint(o.To, 10))
		}
		for name, value := range map[string]string{
			"prefix":       o.Prefix,
			"from-release": o.FromRelease,
			"to-release":   o.ToRelease,
		} {
			if value != "" {
				diff.query.Set(name, value)
			}
		}
		o.addToQuery(diff.query)
		yieldPages(ctx, c, diff, o.ReadOptions, yield, func(p *page) ([]Difference, string) { return p.Changes, p.Next })
	}
}

// yieldPages requests each page of a listing, and yields its items. unpack returns a page's items and the next
// cursor.
func yieldPages[P, T any](
	ctx context.Context,
	c *Client,
	request call,
	o ReadOptions,
	yield func(*T, error) bool,
	unpack func(*P) ([]T, string),
) {
	for cursor := ""; ; {
		reply, err := c.do(ctx, request)
		page := new(P)
		if err == nil {
			err = reply.decodeRead(request, o, page)
		}
		items, next := unpack(page)
		if err == nil && next != "" && next == cursor {
			err = errors.New("client: the listing does not advance: a page gave its own cursor as the next")
		}
		if err != nil {
			yield(nil, err)
			return
		}
		for i := range items {
			if !yield(&items[i], nil) {
				return
			}
		}
		if next == "" {
			return
		}
		cursor = next
		request.query.Set("cursor", cursor)
	}
}
