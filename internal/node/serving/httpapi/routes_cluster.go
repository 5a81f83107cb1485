package httpapi

import (
	"fmt"
	"net/http"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/limits"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// ClusterStatus is one member's view of its cluster.
type ClusterStatus struct {
	// This package fills in Revision and FeatureLevel.
	client.Cluster
	// Limits is filled in by this package, and only on request, because released OpenAPI schemas forbid new fields.
	Limits []limits.Use `json:"limits,omitempty"`
	// Warning names a risk in this member's settings, or is empty. A status poll sends it as a Conclave-Warning.
	Warning string `json:"-"`
}

// getCluster serves /v1/cluster.
func (h *Handler) getCluster(w http.ResponseWriter, r *http.Request, to target) error {
	survey, err := readFlag(to.query, "survey")
	if err != nil {
		return err
	}
	withLimits, namespace, err := readLimitsQuery(to)
	if err != nil {
		return err
	}
	if survey && h.Survey != nil {
		h.Survey(r.Context())
	}
	status, err := h.Cluster.Cluster(r.Context())
	if err != nil {
		return fmt.Errorf("ask for the cluster's status: %w", err)
	}
	if status.Members == nil {
		status.Members = []client.Member{}
	}
	if survey && status.Warning != "" {
		w.Header().Add("Conclave-Warning", status.Warning)
	}
	meta := h.gate.Standing()
	status.Revision, status.FeatureLevel = meta.Revision, h.gate.FeatureLevel()
	if withLimits {
		status.Limits = to.call.Limits(namespace, disksOf(status.Members))
	}
	return writeJSON(w, meta, status)
}

// readLimitsQuery returns whether a request asks for the limits, and the namespace to which it restricts them.
func readLimitsQuery(to target) (withLimits bool, namespace string, err error) {
	withLimits, err = readFlag(to.query, "limits")
	if err != nil || !to.query.Has("namespace") {
		return withLimits, "", err
	}
	if !withLimits {
		return false, "", problem.Unsupported.Because("namespace needs limits=1")
	}
	namespace = to.query.Get("namespace")
	return true, namespace, config.CheckNamespace(namespace)
}

// disksOf returns the members' volumes. It omits the outdated report of an unreachable member.
func disksOf(members []client.Member) (disks []limits.Disk) {
	for _, m := range members {
		if m.Reachable == nil || *m.Reachable {
			disks = append(disks, limits.Disk{Member: m.Name, UsedBytes: m.DiskBytes, SizeBytes: m.DiskLimitBytes})
		}
	}
	return disks
}
