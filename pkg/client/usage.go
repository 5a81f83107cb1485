package client

import (
	"context"
	"net/url"
)

// Usage is the size of the store, with its limits.
type Usage struct {
	// Keys counts the live keys. Bytes is the size of those keys, the releases and the channels. QuotaBytes
	// limits Bytes.
	Keys       int   `json:"keys"`
	Bytes      int64 `json:"bytes"`
	QuotaBytes int64 `json:"quotaBytes"`
	// HistoryBytes is the size of history. HistoryQuotaBytes is its limit. OldestRevision
	// is the oldest revision at which every namespace can be read.
	HistoryBytes      int64  `json:"historyBytes"`
	HistoryQuotaBytes int64  `json:"historyQuotaBytes"`
	OldestRevision    uint64 `json:"oldestRevision"`
	// IdempotencyKeys counts the idempotency keys that the store remembers.
	IdempotencyKeys int `json:"idempotencyKeys"`
}

// NamespaceUsage is the size of a namespace, with its quota.
type NamespaceUsage struct {
	Namespace string `json:"namespace"`
	// Keys counts the live keys. Bytes is the size of those keys, the releases and the channels.
	Keys  int   `json:"keys"`
	Bytes int64 `json:"bytes"`
	// QuotaBytes limits Bytes. It is 0 if only the store's quota applies.
	QuotaBytes int64 `json:"quotaBytes,omitempty"`
	// Schemas counts the attached schemas.
	Schemas int `json:"schemas"`
	// UsageHidden is set by Namespaces if the caller can't read all keys. The counts are then 0.
	UsageHidden bool `json:"usageHidden,omitempty"`
}

// Usage returns the size of the store.
func (c *Client) Usage(ctx context.Context, o ReadOptions) (*Usage, error) {
	usage := new(Usage)
	if _, err := c.read(ctx, call{path: "/v1/usage"}, o, usage); err != nil {
		return nil, err
	}
	return usage, nil
}

// NamespaceUsage returns the size of a namespace. An unused namespace has size 0.
func (c *Client) NamespaceUsage(ctx context.Context, namespace string, o ReadOptions) (*NamespaceUsage, error) {
	path, err := namespacePath("/v1/usage", namespace)
	if err != nil {
		return nil, err
	}
	usage := new(NamespaceUsage)
	if _, err := c.read(ctx, call{path: path}, o, usage); err != nil {
		return nil, err
	}
	return usage, nil
}

// HistoryShare is a namespace's part of the store's history.
type HistoryShare struct {
	Namespace string `json:"namespace"`
	Bytes     int64  `json:"bytes"`
	// Floor is the oldest revision at which the namespace can be read.
	Floor uint64 `json:"floor"`
}

// HistoryShares returns the 100 namespaces with the most history, largest first.
func (c *Client) HistoryShares(ctx context.Context, o ReadOptions) ([]HistoryShare, error) {
	var usage struct{ History []HistoryShare }
	if _, err := c.read(ctx, call{path: "/v1/usage", query: url.Values{"history": {"1"}}}, o, &usage); err != nil {
		return nil, err
	}
	return usage.History, nil
}

// HistoryShare returns the share of one namespace.
func (c *Client) HistoryShare(ctx context.Context, namespace string, o ReadOptions) (*HistoryShare, error) {
	path, err := namespacePath("/v1/usage", namespace)
	if err != nil {
		return nil, err
	}
	var usage struct{ History HistoryShare }
	if _, err := c.read(ctx, call{path: path, query: url.Values{"history": {"1"}}}, o, &usage); err != nil {
		return nil, err
	}
	return &usage.History, nil
}

// UsageParts says how much of a usage belongs to releases and to the archive.
type UsageParts struct {
	// ReleaseBytes is the releases' part of the bytes that the quota counts.
	ReleaseBytes int64 `json:"releaseBytes"`
	// ArchiveBytes is the archive's part of history. The archive keeps the last writes of each key below the floor;
	// see Settings.HistoryVersions.
	ArchiveBytes int64 `json:"archiveBytes"`
}

// UsageParts returns the parts of a namespace's usage, or of the store's if namespace is empty.
func (c *Client) UsageParts(ctx context.Context, namespace string, o ReadOptions) (*UsageParts, error) {
	path := "/v1/usage"
	if namespace != "" {
		path += "/" + escapeSegment(namespace)
	}
	var usage struct{ Parts UsageParts }
	if _, err := c.read(ctx, call{path: path, query: url.Values{"parts": {"1"}}}, o, &usage); err != nil {
		return nil, err
	}
	return &usage.Parts, nil
}
