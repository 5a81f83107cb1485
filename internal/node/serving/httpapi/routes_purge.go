package httpapi

import (
	"fmt"
	"net/http"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A purge removes a namespace's history, for example after a secret was written by mistake. Reads lose that
// history at once, and the floor, the oldest readable revision, rises. Each member then rewrites its files in
// the background to erase the values from its disk.

// The states of a member's disk after a purge.
const (
	DiskRewritten   = client.DiskRewritten
	DiskRewriting   = client.DiskRewriting
	DiskLeftovers   = client.DiskLeftovers
	DiskOutdated    = client.DiskOutdated
	DiskUnreachable = client.DiskUnreachable
)

// PurgedDisk is the state of one member's disk after a purge.
type PurgedDisk = client.PurgedDisk

// postPurge serves POST of /v1/purge/{namespace}. It starts a purge, and doesn't wait for the disks.
func (h *Handler) postPurge(w http.ResponseWriter, r *http.Request, to target) error {
	result, err := to.call.Purge(r.Context(), config.Purge{Namespace: to.namespace})
	if err != nil {
		return err
	}
	// After a purge, result.Current holds the new floor.
	return writeJSON(w, metaOfWrite(result), client.PurgeResult{Revision: result.Revision, Floor: result.Current})
}

// getPurge serves GET of /v1/purge/{namespace}. It reports each member's progress with the namespace's last
// purge.
func (h *Handler) getPurge(w http.ResponseWriter, r *http.Request, to target) error {
	view, meta, err := viewFor(r, to)
	if err != nil {
		return fmt.Errorf("get the status of the purge: %w", err)
	}
	body := client.PurgeStatus{
		Revision: view.PurgeOf(to.namespace),
		Floor:    view.Floor(to.namespace),
		Members:  []PurgedDisk{},
	}
	neverPurged := body.Revision == 0
	if neverPurged || h.Disks == nil {
		return writeJSON(w, meta, body)
	}

	// Suppose that the namespace was purged at revision 50, and deleted a release at 60 (lastRemoval). The
	// release stays in the files until the next purge of any namespace rewrites them.
	//   - If the store's last purge was at 70, it erases the release too. Ask whether the disks are rewritten up to 60.
	//   - If it is still the one at 50, ask about 50. Even a rewritten disk may then hold the release.
	//
	// A later write of a key doesn't count as a removal, or a busy namespace would never report success.
	lastRemoval := view.LastRemoval(to.namespace)
	lastPurgeOfStore := view.Purged.Revision
	removalsPurgedUpTo := min(lastRemoval, lastPurgeOfStore)
	body.Revision = max(body.Revision, removalsPurgedUpTo)
	needsAnotherPurge := lastRemoval > body.Revision

	disks, err := h.Disks(r.Context(), body.Revision)
	if err != nil {
		return fmt.Errorf("get the status of the purge: %w", err)
	}
	body.Complete = len(disks) > 0
	for _, disk := range disks {
		if disk.State == DiskRewritten && needsAnotherPurge {
			disk.State = DiskOutdated
		}
		if disk.State != DiskRewritten {
			body.Complete = false
		}
		body.Members = append(body.Members, disk)
	}
	return writeJSON(w, meta, body)
}
