package httpapi

import (
	"fmt"
	"net/http"
	"slices"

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
	body := client.PurgeStatus{Members: []PurgedDisk{}}
	if err == nil {
		body.Revision, body.Floor = view.PurgeOf(to.namespace), view.Floor(to.namespace)
	}
	// The revision is 0 if the namespace was never purged.
	if body.Revision != 0 && h.Disks != nil {
		// Suppose that the namespace was purged at revision 50, and deleted a release at 60 (lastRemoval). The
		// release stays in the files until the next purge of any namespace rewrites them. view.Purged is the
		// store's last purge:
		//   - If it was at 70, it erases the release too, so ask whether the disks are rewritten up to 60.
		//   - If it is still the one at 50, ask about 50. The loop then marks the rewritten disks as outdated.
		lastRemoval := view.LastRemoval(to.namespace)
		body.Revision = max(body.Revision, min(lastRemoval, view.Purged.Revision))
		var disks []PurgedDisk
		disks, err = h.Disks(r.Context(), body.Revision)
		for _, d := range disks {
			// No purge has followed the last removal, so even rewritten files may hold the removed data.
			if d.State == DiskRewritten && lastRemoval > body.Revision {
				d.State = DiskOutdated
			}
			body.Members = append(body.Members, d)
		}
	}
	if err != nil {
		return fmt.Errorf("get the status of the purge: %w", err)
	}
	body.Complete = len(body.Members) > 0 &&
		!slices.ContainsFunc(body.Members, func(d PurgedDisk) bool { return d.State != DiskRewritten })
	return writeJSON(w, meta, body)
}
