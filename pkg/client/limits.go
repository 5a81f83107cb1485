package client

import (
	"context"
	"net/http"
	"net/url"
)

// Limit says how much of one stored limit is used. Without Namespace and Member, the limit is the whole store's.
type Limit struct {
	// Name is the kind of limit, such as store_quota, namespace_quota, releases, tokens or disk.
	Name      string `json:"name"`
	Namespace string `json:"namespace,omitempty"`
	Member    string `json:"member,omitempty"`
	// Used and Limit are bytes or a number of items.
	Used  int64 `json:"used"`
	Limit int64 `json:"limit"`
	// Warning and Advice are texts for people. They are set only if the limit is nearly full.
	Warning string `json:"warning,omitempty"`
	Advice  string `json:"advice,omitempty"`
}

// Limits returns the limits that the caller may see, the fullest first. It lists the fullest of each kind, and up
// to 20 that are nearly full. namespace, unless empty, omits the limits of other namespaces. A node answers from its
// own state, even without a quorum.
//
// If the caller may read a key of namespace, the result also has undo_transaction and undo_batches. Their Limit is
// how many bytes of history a delete may take, in one transaction or in several, for the history to keep it for a
// rollback. Their Used is 0.
func (c *Client) Limits(ctx context.Context, namespace string) ([]Limit, error) {
	query := url.Values{"limits": {"1"}}
	if namespace != "" {
		query.Set("namespace", namespace)
	}
	get := call{method: http.MethodGet, path: "/v1/cluster", query: query}
	cluster, err := fetch[struct{ Limits []Limit }](ctx, c, get)
	if err != nil {
		return nil, err
	}
	return cluster.Limits, nil
}
