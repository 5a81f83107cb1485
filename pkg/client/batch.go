package client

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
)

// BatchItem selects one key or, if Key is empty, all keys under Prefix. An empty Prefix
// selects the whole namespace.
type BatchItem struct {
	Namespace string
	Key       string
	Prefix    string
}

// MarshalJSON encodes the item as the API expects it.
func (i BatchItem) MarshalJSON() ([]byte, error) {
	if i.Key == "" {
		return json.Marshal(struct {
			Namespace string `json:"namespace"`
			Prefix    string `json:"prefix"`
		}{i.Namespace, i.Prefix})
	}
	if i.Prefix != "" {
		return nil, fmt.Errorf("key %q and prefix %q: set only one", i.Key, i.Prefix)
	}
	return json.Marshal(struct {
		Namespace string `json:"namespace"`
		Key       string `json:"key"`
	}{i.Namespace, i.Key})
}

// Batch is the result of several reads at one revision.
type Batch struct {
	// Revision is the store's revision at which the node read.
	Revision uint64 `json:"revision"`
	// Results has one element per item, in order.
	Results []BatchResult `json:"results"`
}

// BatchResult is the result of one BatchItem.
type BatchResult struct {
	// Entry is the result for a key. It is nil for an absent key and for a prefix.
	Entry *Entry `json:"entry"`
	// Entries is the result for a prefix, in byte order of the keys.
	Entries []Entry `json:"entries"`
}

// Batch reads up to 256 keys and prefixes at one revision. It returns CodeReplyTooLarge if
// the reply would exceed 16 MiB.
func (c *Client) Batch(ctx context.Context, items []BatchItem, o ReadOptions) (*Batch, error) {
	body, err := json.Marshal(struct {
		Items []BatchItem `json:"items"`
	}{items})
	if err != nil {
		return nil, fmt.Errorf("client: batch: %w", err)
	}
	batch := call{method: http.MethodPost, path: "/v1/batch", query: url.Values{}, body: body, readOnly: true,
		header: http.Header{"Content-Type": {"application/json"}}}
	o.addToQuery(batch.query)
	reply, err := c.do(ctx, batch)
	if err != nil {
		return nil, err
	}
	result := new(Batch)
	if err := reply.decodeRead(batch, o, result); err != nil {
		return nil, err
	}
	if len(result.Results) != len(items) {
		return nil, reply.decodeError(batch, fmt.Errorf("got %d results for %d items", len(result.Results), len(items)))
	}
	return result, nil
}
