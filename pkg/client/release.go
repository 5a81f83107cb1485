package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

// Release is a named snapshot of the keys under a prefix. It never changes, and stays readable after history is
// pruned. ReadOptions.Release reads its keys.
type Release struct {
	Name   string `json:"name"`
	Prefix string `json:"prefix"`
	// Revision is the revision whose keys the release holds. CreateRevision created the
	// release.
	Revision       uint64 `json:"revision"`
	CreateRevision uint64 `json:"createRevision"`
	// Time and Author say when and by whom the release was created.
	Time   time.Time `json:"time"`
	Author string    `json:"by,omitempty"`
	Keys   int       `json:"keys"`
	// Bytes is the size of the release as a full copy. The quotas count a version that several releases share
	// only once, so deleting the release may free less.
	Bytes int64 `json:"bytes"`
	// Layers, unless empty, are the only folders within Prefix that the release holds.
	Layers LayerList `json:"layers,omitempty"`
}

// MakeReleaseOptions select the content of a new release.
type MakeReleaseOptions struct {
	// Prefix is empty for the whole namespace.
	Prefix string `json:"prefix"`
	// Revision is 0 for the newest.
	Revision uint64 `json:"revision,omitempty"`
	// IdempotencyKey makes the write safe to retry. See NewIdempotencyKey.
	IdempotencyKey string `json:"-"`
}

// ReleaseOptions select the releases to read.
type ReleaseOptions struct {
	ReadOptions
	// Prefix selects the releases under it: "app/" selects releases of "app/" and "app/db/". The caller then
	// needs permissions only on Prefix, not on the whole namespace.
	Prefix string
}

// DeleteReleaseOptions are the options of DeleteRelease.
type DeleteReleaseOptions struct {
	// Prefix lets a caller delete a release with permissions only on Prefix. The release's own prefix must start
	// with it.
	Prefix string
	// IdempotencyKey makes the write safe to retry. See NewIdempotencyKey.
	IdempotencyKey string
}

// MakeRelease makes a release and returns the revision of that write. It returns CodeReleaseExists if the name is
// taken, and ErrNotFound if the prefix has no keys. After an error, see Error.Outcome.
func (c *Client) MakeRelease(
	ctx context.Context, namespace, name string, o MakeReleaseOptions,
) (revision uint64, err error) {
	put, err := releaseCall(http.MethodPut, "", namespace, name)
	if err != nil {
		return 0, err
	}
	if put.body, err = json.Marshal(o); err != nil {
		return 0, fmt.Errorf("client: make release: %w", err)
	}
	put.header.Set("Content-Type", "application/json")
	setIdempotencyKey(put.header, o.IdempotencyKey)
	return c.write(ctx, put, precondition{})
}

// DeleteRelease deletes a release and returns the revision of that write. An
// unknown name gives CodeNoRelease.
func (c *Client) DeleteRelease(
	ctx context.Context, namespace, name string, o DeleteReleaseOptions,
) (revision uint64, err error) {
	remove, err := releaseCall(http.MethodDelete, o.Prefix, namespace, name)
	if err != nil {
		return 0, err
	}
	setIdempotencyKey(remove.header, o.IdempotencyKey)
	return c.write(ctx, remove, precondition{})
}

// Release describes one release. An unknown name gives CodeNoRelease.
func (c *Client) Release(ctx context.Context, namespace, name string, o ReleaseOptions) (*Release, error) {
	release := new(Release)
	if err := c.readReleases(ctx, o, release, namespace, name); err != nil {
		return nil, err
	}
	return release, nil
}

// Releases lists the releases of a namespace, oldest first.
func (c *Client) Releases(ctx context.Context, namespace string, o ReleaseOptions) ([]Release, error) {
	var list struct{ Releases []Release }
	if err := c.readReleases(ctx, o, &list, namespace); err != nil {
		return nil, err
	}
	return list.Releases, nil
}

func (c *Client) readReleases(ctx context.Context, o ReleaseOptions, into any, segments ...string) error {
	get, err := releaseCall(http.MethodGet, o.Prefix, segments...)
	if err != nil {
		return err
	}
	o.addToQuery(get.query)
	reply, err := c.do(ctx, get)
	if err != nil {
		return err
	}
	return reply.decodeRead(get, o.ReadOptions, into)
}

func releaseCall(method, prefix string, segments ...string) (call, error) {
	request := call{method: method, path: "/v1/releases", query: url.Values{}, header: http.Header{}}
	for _, segment := range segments {
		if segment == "" {
			return call{}, errors.New("client: the namespace or release name is empty")
		}
		request.path += "/" + escapeSegment(segment)
	}
	if prefix != "" {
		request.query.Set("prefix", prefix)
	}
	return request, nil
}
