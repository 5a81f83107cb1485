package httpapi

import (
	"fmt"
	"net/http"
	"slices"

	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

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

// postPurge serves POST of /v1/purge/{namespace}.
func (h *Handler) postPurge(w http.ResponseWriter, r *http.Request, to target) error {
	result, err := to.call.Purge(r.Context(), config.Purge{Namespace: to.namespace})
	if err != nil {
		return err
	}
	return writeJSON(w, metaOfWrite(result), client.PurgeResult{Revision: result.Revision, Floor: result.Current})
}

// getPurge serves GET of /v1/purge/{namespace}.
func (h *Handler) getPurge(w http.ResponseWriter, r *http.Request, to target) error {
	view, meta, err := viewFor(r, to)
	body := client.PurgeStatus{Members: []PurgedDisk{}}
	if err == nil {
		body.Revision, body.Floor = view.PurgeOf(to.namespace), view.Floor(to.namespace)
	}
	if body.Revision != 0 && h.Disks != nil {
		// A purge of any namespace rewrites the files. So a later purge also erases the data that this namespace
		// has removed since its own purge.
		removal := view.LastRemoval(to.namespace)
		body.Revision = max(body.Revision, min(removal, view.Purged.Revision))
		var disks []PurgedDisk
		disks, err = h.Disks(r.Context(), body.Revision)
		for _, d := range disks {
			if d.State == DiskRewritten && removal > body.Revision {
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
