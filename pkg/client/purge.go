package client

import (
	"context"
	"net/http"
)

// PurgeResult is the result of Purge.
type PurgeResult struct {
	// Revision is the revision of the purge itself.
	Revision uint64 `json:"revision"`
	// Floor is the oldest revision at which the namespace can now be read.
	Floor uint64 `json:"floor"`
}

// PurgeStatus says whether the members' disks still hold purged values.
type PurgeStatus struct {
	// Revision says which purges the report covers: all up to it, including the namespace's
	// last one. It is 0 if no purge has removed any of the namespace's history.
	Revision uint64 `json:"revision"`
	// Floor is the start of the namespace's history. Values that were replaced later still exist.
	Floor uint64 `json:"floor"`
	// Complete is set if every member is in state DiskRewritten.
	Complete bool         `json:"complete"`
	Members  []PurgedDisk `json:"members"`
}

// PurgedDisk is one member's report on its disk.
type PurgedDisk struct {
	Name  string    `json:"name"`
	State DiskState `json:"state"`
	// Detail is the rewrite's last error, or the directories and fork backups to delete.
	Detail string `json:"detail,omitempty"`
}

// DiskState is the progress of a purge on one member.
type DiskState string

// The states of a disk.
const (
	// DiskRewritten means that no file holds a purged value.
	DiskRewritten DiskState = "rewritten"
	// DiskRewriting means that the member has not finished yet.
	DiskRewriting DiskState = "rewriting"
	// DiskLeftovers means that purged values may remain only in fork backups, or in directories that the member
	// has set aside. An admin must delete them; PurgedDisk.Detail lists them.
	DiskLeftovers DiskState = "leftovers"
	// DiskOutdated means that the member has finished, but its files may hold a release, schema,
	// channel record, access rules or history that the namespace has lost since. Purge again.
	DiskOutdated DiskState = "outdated"
	// DiskUnreachable means that the member didn't answer. It rewrites its disk when it is back.
	DiskUnreachable DiskState = "unreachable"
)

// Purge permanently removes a namespace's history: its replaced and deleted values, and the writers' reasons.
// Current values, releases and channels stay. It needs the "access" permission. The members
// rewrite their disks afterwards; see PurgeStatus. After an unknown outcome, call it again.
func (c *Client) Purge(ctx context.Context, namespace string) (*PurgeResult, error) {
	path, err := namespacePath("/v1/purge", namespace)
	if err != nil {
		return nil, err
	}
	result := new(PurgeResult)
	if err := c.post(ctx, call{method: http.MethodPost, path: path, header: http.Header{}}, result); err != nil {
		return nil, err
	}
	return result, nil
}

// PurgeStatus asks every member whether its disk still holds purged values. It needs the "access" permission on
// the namespace.
func (c *Client) PurgeStatus(ctx context.Context, namespace string) (*PurgeStatus, error) {
	path, err := namespacePath("/v1/purge", namespace)
	if err != nil {
		return nil, err
	}
	status := new(PurgeStatus)
	if _, err := c.read(ctx, call{path: path}, ReadOptions{Consistency: Linear}, status); err != nil {
		return nil, err
	}
	return status, nil
}
