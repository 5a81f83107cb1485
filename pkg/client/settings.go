package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
)

// Settings are the limits of the whole store, the same on all nodes. In a write, a field
// that is 0 gets its default, except for FeatureLevel and HistoryVersions, which keep their values.
type Settings struct {
	// QuotaBytes bounds the live keys and values of all namespaces together.
	QuotaBytes int64 `json:"quotaBytes,omitempty"`
	// The store keeps a revision while it is younger than HistoryAgeMillis or among the last
	// HistoryRevisions. HistoryBytes caps both.
	HistoryAgeMillis uint64 `json:"historyAgeMillis,omitempty"`
	HistoryRevisions uint64 `json:"historyRevisions,omitempty"`
	HistoryBytes     int64  `json:"historyBytes,omitempty"`
	// HistoryVersions is how many of a key's last writes can still be read and reverted after history has pruned
	// them, from 0 to 10. It is nil until it is set: a key then keeps three writes, or none if
	// HistoryAgeMillis is below its default.
	HistoryVersions *uint64 `json:"historyVersions,omitempty"`
	// IdempotencyWindowMillis is the minimum time for which the store remembers an
	// idempotency key and its write's result.
	IdempotencyWindowMillis uint64 `json:"idempotencyWindowMillis,omitempty"`
	// FeatureLevel enables features that every member must support. It can only be raised.
	FeatureLevel uint64 `json:"featureLevel,omitempty"`
	// Revision is the revision of the last change, or 0 if there was none. Writes ignore it.
	Revision uint64 `json:"revision,omitempty"`
	// Warning is set if a full store would not fit the smallest member. It names settings
	// that would fit. Writes ignore it.
	Warning string `json:"-"`
}

// NamespaceSettings are the limits of one namespace. The store's limits apply too.
type NamespaceSettings struct {
	// QuotaBytes bounds its live keys and values.
	QuotaBytes int64 `json:"quotaBytes"`
	// Revision is the revision of the last change. Writes ignore it.
	Revision uint64 `json:"revision,omitempty"`
}

// SettingsOptions set the condition of a write of settings.
type SettingsOptions struct {
	// IfRevision, if not 0, requires the settings to have that revision. IfUnset requires
	// that the namespace has no settings, or that the store's were never set. Set at most
	// one. A failed condition gives ErrChanged.
	IfRevision uint64
	IfUnset    bool
}

// settingsPath is the path of the store's settings. A namespace's settings are below it.
const settingsPath = "/v1/settings"

// Settings reads the settings of the store.
func (c *Client) Settings(ctx context.Context, o ReadOptions) (*Settings, error) {
	settings := new(Settings)
	revision, warning, err := c.readSettings(ctx, settingsPath, o, settings)
	if err != nil {
		return nil, err
	}
	settings.Revision, settings.Warning = revision, warning
	return settings, nil
}

// PutSettings replaces the store's settings and returns the new revision. After an error,
// see Error.Outcome.
func (c *Client) PutSettings(ctx context.Context, settings Settings, o SettingsOptions) (revision uint64, err error) {
	settings.Revision = 0
	return c.putSettings(ctx, settingsPath, settings, o)
}

// ResetSettings restores the store's default settings and returns the new revision.
func (c *Client) ResetSettings(ctx context.Context, o SettingsOptions) (revision uint64, err error) {
	return c.writeSettings(ctx, call{method: http.MethodDelete, path: settingsPath, header: http.Header{}}, o)
}

// NamespaceSettings reads the settings of a namespace. It returns ErrNotFound if the
// namespace has no settings.
func (c *Client) NamespaceSettings(ctx context.Context, namespace string, o ReadOptions) (*NamespaceSettings, error) {
	path, err := namespacePath(settingsPath, namespace)
	if err != nil {
		return nil, err
	}
	settings := new(NamespaceSettings)
	revision, _, err := c.readSettings(ctx, path, o, settings)
	if err != nil {
		return nil, err
	}
	settings.Revision = revision
	return settings, nil
}

// PutNamespaceSettings replaces the settings of a namespace and returns the new revision.
// The namespace doesn't need to have keys.
func (c *Client) PutNamespaceSettings(
	ctx context.Context, namespace string, settings NamespaceSettings, o SettingsOptions,
) (revision uint64, err error) {
	path, err := namespacePath(settingsPath, namespace)
	if err != nil {
		return 0, err
	}
	settings.Revision = 0
	return c.putSettings(ctx, path, settings, o)
}

// DeleteNamespaceSettings deletes the settings of a namespace and returns the new revision.
// It returns ErrNotFound if the namespace has no settings.
func (c *Client) DeleteNamespaceSettings(
	ctx context.Context, namespace string, o SettingsOptions,
) (revision uint64, err error) {
	path, err := namespacePath(settingsPath, namespace)
	if err != nil {
		return 0, err
	}
	return c.writeSettings(ctx, call{method: http.MethodDelete, path: path, header: http.Header{}}, o)
}

// readSettings reads settings, the revision that set them, and the node's warning.
func (c *Client) readSettings(
	ctx context.Context, path string, o ReadOptions, into any,
) (revision uint64, warning string, err error) {
	reply, err := c.read(ctx, call{path: path, needsETag: true, returnsWarning: true}, o, into)
	if err != nil {
		return 0, "", err
	}
	if revision, err = parseETag(reply.header.Get("ETag")); err != nil {
		return 0, "", reply.decodeError(call{method: http.MethodGet, path: path}, err)
	}
	return revision, reply.header.Get("Conclave-Warning"), nil
}

func (c *Client) putSettings(ctx context.Context, path string, settings any, o SettingsOptions) (uint64, error) {
	body, err := json.Marshal(settings)
	if err != nil {
		return 0, fmt.Errorf("client: settings: %w", err)
	}
	put := call{method: http.MethodPut, path: path, header: http.Header{"Content-Type": {"application/json"}}, body: body}
	return c.writeSettings(ctx, put, o)
}

func (c *Client) writeSettings(ctx context.Context, write call, o SettingsOptions) (uint64, error) {
	return c.write(ctx, write, precondition{revision: o.IfRevision, absent: o.IfUnset})
}

// namespacePath appends a namespace to a path.
func namespacePath(path, namespace string) (string, error) {
	if namespace == "" {
		return "", errors.New("client: a namespace is needed")
	}
	return path + "/" + escapeSegment(namespace), nil
}
