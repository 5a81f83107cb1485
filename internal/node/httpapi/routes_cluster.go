package httpapi

import (
	"fmt"
	"net/http"
)

// ClusterStatus is what one member sees of its cluster.
type ClusterStatus struct {
	ClusterID string `json:"clusterID"`
	// Name is the member that answers, Version its program's.
	Name    string `json:"name"`
	Version string `json:"version"`
	// Ready tells whether this member serves clients, with the reason when not.
	Ready          bool   `json:"ready"`
	NotReadyReason string `json:"notReadyReason,omitempty"`
	// Leader is the name of the leader that the member follows, empty when it
	// knows none; Term is the newest that it knows.
	Leader string `json:"leader"`
	Term   uint64 `json:"term"`
	// Revision is filled in by this package: the store's, at this member.
	Revision uint64 `json:"revision"`
	// FeatureLevel is filled in by this package too.
	FeatureLevel uint64 `json:"featureLevel"`
	// CommitIndex and AppliedIndex are positions in the member's log.
	CommitIndex  uint64          `json:"commitIndex"`
	AppliedIndex uint64          `json:"appliedIndex"`
	Members      []ClusterMember `json:"members"`
}

// ClusterMember is one place in the cluster.
type ClusterMember struct {
	MemberID string `json:"memberID"`
	Name     string `json:"name"`
	// Role is Voter or Learner.
	Role string `json:"role"`
	// MatchIndex is how far the member's log is known to agree with the
	// leader's, and SinceContactMillis how long ago the leader last heard from
	// it. Only a leader knows them.
	MatchIndex         uint64 `json:"matchIndex,omitempty"`
	SinceContactMillis *int64 `json:"sinceContactMillis,omitempty"`
	// Reachable says whether the member answered the last survey. It is nil without one.
	Reachable *bool `json:"reachable,omitempty"`
	// The remaining fields are the member's own report. Zero means unknown or no limit.
	Version          string `json:"version,omitempty"`
	AppliedIndex     uint64 `json:"appliedIndex,omitempty"`
	MemoryBytes      int64  `json:"memoryBytes,omitempty"`
	MemoryLimitBytes int64  `json:"memoryLimitBytes,omitempty"`
	DiskBytes        int64  `json:"diskBytes,omitempty"`
	DiskLimitBytes   int64  `json:"diskLimitBytes,omitempty"`
	// StalenessMillis and StaleCause are set only together with Stale.
	Stale           bool   `json:"stale,omitempty"`
	StalenessMillis uint64 `json:"stalenessMillis,omitempty"`
	StaleCause      string `json:"staleCause,omitempty"`
	// Forked and ForkBackups repeat the fields of the member's admin status.
	Forked      bool     `json:"forked,omitempty"`
	ForkBackups []string `json:"forkBackups,omitempty"`
}

// getCluster serves /v1/cluster.
func (h *Handler) getCluster(w http.ResponseWriter, r *http.Request, to target) error {
	survey, err := flag(to.query, "survey")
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
	standing := h.gate.Standing()
	status.Revision, status.FeatureLevel = standing.Revision, h.gate.FeatureLevel()
	return writeJSON(w, standing, status)
}
