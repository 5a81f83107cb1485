package httpapi

import (
	"fmt"
	"net/http"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/limits"
	"github.com/conclave-dev/conclave/pkg/config"
)

// ClusterStatus is one member's view of its cluster.
type ClusterStatus struct {
	ClusterID string `json:"clusterID"`
	// Name is the responding member's name.
	Name string `json:"name"`
	// Version is the version of the member's program.
	Version string `json:"version"`
	// Ready reports whether this member serves clients. If not, NotReadyReason says why.
	Ready          bool   `json:"ready"`
	NotReadyReason string `json:"notReadyReason,omitempty"`
	// Leader is the leader's name, or empty if the member knows none.
	Leader string `json:"leader"`
	// Term is the newest Raft term that the member knows.
	Term uint64 `json:"term"`
	// Revision is the store's revision at this member. This package fills it in.
	Revision uint64 `json:"revision"`
	// FeatureLevel is filled in by this package too.
	FeatureLevel uint64 `json:"featureLevel"`
	// CommitIndex and AppliedIndex are positions in the member's log.
	CommitIndex  uint64          `json:"commitIndex"`
	AppliedIndex uint64          `json:"appliedIndex"`
	Members      []ClusterMember `json:"members"`
	// Limits is filled in by this package, and only on request, because released OpenAPI schemas forbid new fields.
	Limits []limits.Use `json:"limits,omitempty"`
	// Warning names a risk in this member's settings, or is empty. A survey sends it as a Conclave-Warning.
	Warning string `json:"-"`
}

// ClusterMember describes one member of the cluster.
type ClusterMember struct {
	MemberID string `json:"memberID"`
	Name     string `json:"name"`
	// Role is Voter or Learner.
	Role string `json:"role"`
	// MatchIndex is the last index at which the member's log is known to match the leader's. Only the leader
	// reports it.
	MatchIndex uint64 `json:"matchIndex,omitempty"`
	// SinceContactMillis is the time since the leader last heard from the member. Only the leader reports it.
	SinceContactMillis *int64 `json:"sinceContactMillis,omitempty"`
	// Reachable says whether the member responded to the last status poll (?survey=1). It is nil without a poll.
	Reachable *bool `json:"reachable,omitempty"`
	// The remaining fields are the member's own report. Zero means unknown or no limit.
	Version          string `json:"version,omitempty"`
	AppliedIndex     uint64 `json:"appliedIndex,omitempty"`
	MemoryBytes      int64  `json:"memoryBytes,omitempty"`
	MemoryLimitBytes int64  `json:"memoryLimitBytes,omitempty"`
	DiskBytes        int64  `json:"diskBytes,omitempty"`
	DiskLimitBytes   int64  `json:"diskLimitBytes,omitempty"`
	// Stale is set if the member can't keep up with the cluster. StalenessMillis and StaleCause are set only
	// with it.
	Stale           bool   `json:"stale,omitempty"`
	StalenessMillis uint64 `json:"stalenessMillis,omitempty"`
	StaleCause      string `json:"staleCause,omitempty"`
	// Forked is set if the member's committed log contradicts the leader's. ForkBackups lists the files in which
	// it has saved such a state.
	Forked      bool     `json:"forked,omitempty"`
	ForkBackups []string `json:"forkBackups,omitempty"`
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
		status.Members = []ClusterMember{}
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
func disksOf(members []ClusterMember) (disks []limits.Disk) {
	for _, m := range members {
		if m.Reachable == nil || *m.Reachable {
			disks = append(disks, limits.Disk{Member: m.Name, UsedBytes: m.DiskBytes, SizeBytes: m.DiskLimitBytes})
		}
	}
	return disks
}
