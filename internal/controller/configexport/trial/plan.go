package trial

import (
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// Input is everything that a decision depends on.
type Input struct {
	// Members are the exports of one group, sorted by name. The first owns the trials.
	Members []Member
	// Workloads are those of all members.
	Workloads []Workload
	// Trials has the existing trials by name.
	Trials map[string]Trial
	// Kept are the failed trial pods that the members own.
	Kept []Pod
	// Namespace is that of the members, and Level the store's feature level.
	Namespace string
	Level     int
	Now       time.Time
}

// setup returns a hash of all that a trial depends on, besides the content.
func (in *Input) setup() string {
	var parts []any
	for i := range in.Members {
		parts = append(parts, in.Members[i].TrialPods, in.Members[i].RequireTrial)
	}
	for i := range in.Workloads {
		parts = append(parts, in.Workloads[i].DeclaredTemplate)
	}
	return hash(parts...)
}

// Member is one export.
type Member struct {
	Name, UID    string
	TrialPods    int
	RequireTrial bool
	// Memory is the status that the last decision recorded.
	Memory v1.ExportRolloutStatus
	// Document is the channel's reply to the last report. Its bytes are not used.
	Document store.Document
	// Stable and Candidate are digests of the export's content. Stable is empty if the stable
	// release can't be exported. Invalid says why the candidate can't. If the channel offers
	// any member a candidate, all members have that release's content as their Candidate.
	Stable, Candidate, Invalid string
	// Keys are the names of the candidate's entries.
	Keys []string
	// Delivered is the digest of the shared object, once all workloads were restarted for it.
	Delivered string
	// SharedKeys are the names of the shared object's entries.
	SharedKeys []string
	// Immutable is set if the shared object can't take other content.
	Immutable bool
	// Refused is set if the API server refused the last write of that object, or the last restart.
	Refused bool
	// KeysAreStable is set if the store's current keys are known to give the stable content.
	KeysAreStable bool
}

// changes reports whether the candidate differs from the member's stable content.
func (m *Member) changes() bool {
	return m.Invalid != "" || m.Candidate != "" && m.Candidate != m.Stable
}

// Plan is the next step. Write the shared objects, record each Memory, and then do the rest.
type Plan struct {
	// Share is set if the shared objects should hold the candidate instead of the stable content.
	Share bool
	// Members has an entry for each of Input.Members.
	Members []MemberPlan
	// Trials has each trial that should exist, by name. All others must go.
	Trials map[string]TrialPlan
	// Stuck names the unready pods that block the update or the return to the stable content. Delete them.
	Stuck []string
	// Keep names a failed pod to take out of its trial. It may run on for KeepRunning.
	Keep        string
	KeepRunning time.Duration
	// Stop names a kept pod to stop now, and Discard those to delete.
	Stop    string
	Discard []string
	// Busy is set if the next decision is due within seconds.
	Busy bool
	// Reason and Message are for the condition Ready. Reason is empty at rest. Notes always apply.
	Reason, Message string
	Notes           []string
}

// MemberPlan is one export's part of a plan.
type MemberPlan struct {
	Memory v1.ExportRolloutStatus
	// Verdict is the next report.
	Verdict store.Verdict
	// Changed is set if the trials need a copy of the member's candidate.
	Changed bool
}

// TrialPlan is a trial that should exist.
type TrialPlan struct {
	Deployment string
	// Pods is 0 while the trial leaves its room to the Deployment's own pods.
	Pods int
}
