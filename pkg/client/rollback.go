package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
)

// Rollback selects the keys and the target of a rollback.
type Rollback struct {
	// From, if not 0, is the revision that TryRollback returned. If a key under Prefix
	// differs from that revision, the rollback changes nothing and returns ErrChanged.
	From uint64 `json:"from,omitempty"`
	// To is the revision to restore.
	To uint64 `json:"to"`
	// ToRelease replaces To with a release, which must cover Prefix.
	ToRelease string `json:"toRelease,omitempty"`
	// Prefix selects the keys to restore. It is empty for the whole namespace.
	Prefix string `json:"prefix,omitempty"`
	// Reason is recorded in history with the new revision.
	Reason string `json:"reason,omitempty"`
	// IdempotencyKey, if not empty, makes it safe to send again: see
	// NewIdempotencyKey.
	IdempotencyKey string `json:"-"`
}

// RollbackResult is the result of a rollback.
type RollbackResult struct {
	To uint64 `json:"to"`
	// Revision is the new revision, or the store's current one if no key differed.
	Revision uint64 `json:"revision"`
	// Changed is how many keys it changed.
	Changed int `json:"changed"`
}

// Rollback restores keys to an earlier revision, as one new revision. It deletes the keys
// that were created since. It returns CodePruned if history no longer holds the target.
// After an error, see Error.Outcome.
func (c *Client) Rollback(ctx context.Context, namespace string, o Rollback) (*RollbackResult, error) {
	post, err := o.call(namespace)
	if err != nil {
		return nil, err
	}
	setIdempotencyKey(post.header, o.IdempotencyKey)
	result := new(RollbackResult)
	if err := c.post(ctx, post, result); err != nil {
		return nil, err
	}
	return result, nil
}

// TryRollback checks a rollback without applying it, and returns the store's current
// revision. To see what would change, call Diff from that revision to o.To.
func (c *Client) TryRollback(ctx context.Context, namespace string, o Rollback) (revision uint64, err error) {
	post, err := o.call(namespace)
	if err != nil {
		return 0, err
	}
	post.readOnly, post.query = true, url.Values{"dry-run": {"1"}}
	var preview struct{ From uint64 }
	if err := c.post(ctx, post, &preview); err != nil {
		return 0, err
	}
	return preview.From, nil
}

// call builds the request for a rollback.
func (o Rollback) call(namespace string) (call, error) {
	if namespace == "" {
		return call{}, errors.New("client: a namespace is needed")
	}
	body, err := json.Marshal(o)
	if err != nil {
		return call{}, fmt.Errorf("client: rollback: %w", err)
	}
	return call{method: http.MethodPost, path: "/v1/rollback/" + escapeSegment(namespace),
		body: body, revisionMustExist: true,
		header: http.Header{"Content-Type": {"application/json"}}}, nil
}
