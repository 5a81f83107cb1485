package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

// BackupType is the media type of an uncompressed backup.
const BackupType = "application/vnd.conclave.backup"

// StateAwaitingRestore is the state of an empty node that waits for a backup.
const StateAwaitingRestore State = "AwaitingRestore"

// BackupResult is the outcome of saving or restoring a backup. The Jobs write it
// as their termination message. After a failure only Error is set.
type BackupResult struct {
	// Name is the backup's path below its folder or bucket prefix.
	Name string `json:"name,omitempty"`
	// ClusterID, Time and Revision describe the store that was saved.
	ClusterID string    `json:"clusterID,omitempty"`
	Time      time.Time `json:"time,omitzero"`
	Revision  uint64    `json:"revision,omitempty"`
	// SizeBytes is the size of the stored file.
	SizeBytes int64  `json:"sizeBytes,omitempty"`
	Warning   string `json:"warning,omitempty"`
	Error     string `json:"error,omitempty"`
}

// Restored is the response of POST /admin/v1/restore. The node sends it once the store is durable.
type Restored struct {
	// ClusterID and Revision are the new cluster's.
	ClusterID string `json:"clusterID"`
	Revision  uint64 `json:"revision"`
	Keys      int    `json:"keys"`
	Warning   string `json:"warning,omitempty"`
}

// Backup returns the stream of an uncompressed backup, which the caller closes.
// A local backup needs no quorum and may lack acknowledged writes.
func (c *Client) Backup(ctx context.Context, local bool) (io.ReadCloser, error) {
	path := "/admin/v1/backup"
	if local {
		path += "?consistency=local"
	}
	response, err := c.stream(ctx, http.MethodGet, path, nil)
	if err == nil {
		if response.StatusCode == http.StatusOK && response.Header.Get("Content-Type") == BackupType {
			return response.Body, nil
		}
		defer response.Body.Close()
		// Decode only to get the node's error, if the response has one.
		if err = decodeResponse(response, new(any)); err == nil {
			err = errors.New("the reply is not a backup: this is not the operations port of a node")
		}
	}
	return nil, fmt.Errorf("take a backup from %s: %w", c.BaseURL, err)
}

// Restore sends an uncompressed backup to a node in StateAwaitingRestore.
func (c *Client) Restore(ctx context.Context, backup io.Reader) (*Restored, error) {
	restored := new(Restored)
	response, err := c.stream(ctx, http.MethodPost, "/admin/v1/restore", backup)
	if err == nil {
		defer response.Body.Close()
		err = decodeResponse(response, restored)
	}
	if err != nil {
		return nil, fmt.Errorf("restore to %s: %w", c.BaseURL, err)
	}
	return restored, nil
}

// stream sends a request whose body or reply is a backup.
func (c *Client) stream(ctx context.Context, method, path string, body io.Reader) (*http.Response, error) {
	target, err := c.urlFor(path)
	if err != nil {
		return nil, err
	}
	request, err := http.NewRequestWithContext(ctx, method, target, body)
	if err != nil {
		return nil, err
	}
	if c.Token != "" {
		request.Header.Set("Authorization", "Bearer "+c.Token)
	}
	if body != nil {
		request.Header.Set("Content-Type", BackupType)
		// Let the node refuse the request before the large body is sent.
		request.Header.Set("Expect", "100-continue")
	}
	return c.client().Do(request)
}
