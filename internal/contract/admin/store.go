package admin

import (
	"context"
	"fmt"
	"net/http"
)

// Store is the store's settings, usage and feature level, as one node has
// applied them.
type Store struct {
	QuotaBytes       int64  `json:"quotaBytes"`
	HistoryBytes     int64  `json:"historyBytes"`
	HistoryAgeMillis uint64 `json:"historyAgeMillis"`
	HistoryRevisions uint64 `json:"historyRevisions"`
	// HistoryVersions is how many of a key's last writes outlive pruning. HistoryVersionsSet is false if that
	// number is the default, which depends on the age.
	HistoryVersions    int64 `json:"historyVersions,omitempty"`
	HistoryVersionsSet bool  `json:"historyVersionsSet,omitempty"`
	// SettingsRevision is the revision that last changed the settings, or 0.
	SettingsRevision uint64 `json:"settingsRevision"`
	// LiveBytes is the used part of QuotaBytes. HistoryUsedBytes is the used part of HistoryBytes.
	LiveBytes        int64 `json:"liveBytes"`
	HistoryUsedBytes int64 `json:"historyUsedBytes"`
	// FeatureLevel is the store's level. MaxFeatureLevel is the newest level that
	// the node's program knows.
	FeatureLevel    uint64 `json:"featureLevel"`
	MaxFeatureLevel uint64 `json:"maxFeatureLevel"`
	// Warning is set if a full store wouldn't fit the smallest member. It names settings that would fit.
	Warning string `json:"warning,omitempty"`
}

// StoreChange is the body of POST /admin/v1/store. A field that is 0 leaves its
// setting unchanged.
type StoreChange struct {
	QuotaBytes       int64  `json:"quotaBytes,omitempty"`
	HistoryBytes     int64  `json:"historyBytes,omitempty"`
	HistoryAgeMillis uint64 `json:"historyAgeMillis,omitempty"`
	HistoryRevisions uint64 `json:"historyRevisions,omitempty"`
	FeatureLevel     uint64 `json:"featureLevel,omitempty"`
	// HistoryVersions is 1 to 10, or NoHistoryVersions.
	HistoryVersions int64 `json:"historyVersions,omitempty"`
	// AccessMode sets minimumMode in the store's access document: open, report or enforced. It needs its own
	// revision, so it can't be combined with other fields.
	AccessMode string `json:"accessMode,omitempty"`
	// ReleaseReaders lets readers in again (see Status.HoldsReaders), only on the member that receives the
	// request. It can't be combined with other fields.
	ReleaseReaders bool `json:"releaseReaders,omitempty"`
}

const (
	// NoHistoryVersions is the StoreChange.HistoryVersions that keeps no write of a key beyond pruning. It equals
	// config.NoHistoryVersions.
	NoHistoryVersions = -1
)

// ChangeStore applies the whole change or none of it, through any member, and
// returns the store afterwards. A change that alters nothing takes no revision,
// so a retry is safe.
func (c *Client) ChangeStore(ctx context.Context, change StoreChange) (*Store, error) {
	store := new(Store)
	if err := c.send(ctx, request{method: http.MethodPost, path: "/admin/v1/store", body: &change}, store); err != nil {
		return nil, fmt.Errorf("change the store's settings through %s: %w", c.BaseURL, err)
	}
	return store, nil
}
