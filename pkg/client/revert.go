package client

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// RevertOptions configure a Revert.
type RevertOptions struct {
	// IdempotencyKey makes the revert safe to retry; see NewIdempotencyKey.
	IdempotencyKey string
}

// RevertResult is the result of a revert.
type RevertResult struct {
	Reverted uint64 `json:"reverted"`
	// Revision is the new revision, or the store's current one if no key differed.
	Revision uint64 `json:"revision"`
	Changed  int    `json:"changed"`
}

// Revert undoes one revision, as a new revision. If one of its keys no longer has the value that the revision
// wrote, Revert changes nothing and returns ErrChanged, which names the key. After an error,
// see Error.Outcome.
func (c *Client) Revert(
	ctx context.Context, namespace string, revision uint64, o RevertOptions,
) (*RevertResult, error) {
	post, err := revertCall(namespace, revision)
	if err != nil {
		return nil, err
	}
	setIdempotencyKey(post.header, o.IdempotencyKey)
	result := new(RevertResult)
	if err := c.post(ctx, post, result); err != nil {
		return nil, err
	}
	return result, nil
}

// RevertPreview is the result of PreviewRevert.
type RevertPreview struct {
	Namespace string `json:"namespace"`
	// Reverts is the revision to undo. Time, Author and Reason describe that revision.
	Reverts uint64    `json:"reverts"`
	Time    time.Time `json:"time,omitzero"`
	Author  string    `json:"by,omitempty"`
	Reason  string    `json:"reason,omitempty"`
	// Revision is the store's current revision.
	Revision uint64 `json:"revision"`
	// Changed counts the keys to restore.
	Changed int `json:"changed"`
	// Conflicts counts the keys to restore that have changed again since the revision.
	Conflicts int `json:"conflicts"`
	// Changes starts with the conflicts. It has at most 1000 keys and 4 MiB of values.
	Changes []RevertChange `json:"changes"`
}

// RevertChange describes how a revert would change one key.
type RevertChange struct {
	Key string `json:"key"`
	// Before is the current entry, or nil if the key is absent.
	Before *Entry `json:"before,omitempty"`
	// After is the entry to restore, or nil if the revert deletes the key.
	After *Entry `json:"after,omitempty"`
	// Conflict reports that the key changed after the revision.
	Conflict bool `json:"conflict,omitempty"`
	// Merged is set if a three-way merge resolves the conflict: it is Before without the revision's change.
	// Revert still fails, so write Merged in a Txn that requires Before's revision.
	Merged *Entry `json:"merged,omitempty"`
	// Refusal says why the conflict can't be merged.
	Refusal string `json:"refusal,omitempty"`
}

// PreviewRevert is a dry run of Revert. It reports conflicts in the result, not as an error.
func (c *Client) PreviewRevert(ctx context.Context, namespace string, revision uint64) (*RevertPreview, error) {
	post, err := revertCall(namespace, revision)
	if err != nil {
		return nil, err
	}
	post.setDryRun(true)
	preview := new(RevertPreview)
	if err := c.post(ctx, post, preview); err != nil {
		return nil, err
	}
	return preview, nil
}

func revertCall(namespace string, revision uint64) (call, error) {
	path, err := namespacePath("/v1/revert", namespace)
	return call{
		method: http.MethodPost, path: path, header: http.Header{"Content-Type": {"application/json"}},
		body: fmt.Appendf(nil, `{"revision":%d}`, revision),
	}, err
}
