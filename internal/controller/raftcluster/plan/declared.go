package plan

import (
	"slices"
	"time"

	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// This file decides when the operator syncs spec.access.rules and spec.store.namespaces with the store. Package
// declared runs the sync. A sync is no step of the plan, so that a right also ends while the operator is stalled
// or restarts pods. An entry that the store refuses isn't InvalidSpec, because that would stop the renewal of
// certificates.

// syncErrorGrace is how long the last result stands while syncs fail, as they do during an election.
const syncErrorGrace = 30 * time.Second

// SyncRequest is the input of one sync.
type SyncRequest struct {
	// Leader is the member to ask.
	Leader string
	// StoreRules is spec.access.rules.
	StoreRules *[]v1.AccessRule
	// Namespaces is spec.store.namespaces.
	Namespaces []v1.StoreNamespace
	// Managed names the namespaces that the status records as managed.
	Managed []string
	// Dropped names the managed namespaces whose entry the list has lost.
	Dropped []string
	// MarkedDocuments is the leader's count of the access documents with declared rules.
	MarkedDocuments int
	SyncVersion
	// AppliedIndex is the leader's, from before the sync. Every write to the store raises it.
	AppliedIndex uint64
	Now          time.Time
}

// SyncVersion holds the inputs whose change invalidates the result of a sync.
type SyncVersion struct {
	Generation int64
	ClusterID  string
	// ReadOnly reports differences instead of correcting them.
	ReadOnly bool
	// HasSigningKeys is set if all members can verify ServiceAccount tokens.
	HasSigningKeys bool
}

// Field names a declared field. Namespace is empty for spec.access.rules.
type Field struct{ Namespace, Name string }

// The names of declared fields.
const (
	FieldRules     = "rules"
	FieldSensitive = "sensitive"
	FieldQuota     = "quota"
)

// String returns the field's place in the spec.
func (f Field) String() string {
	if f.Namespace == "" {
		return "spec.access." + f.Name
	}
	return "spec.store.namespaces[" + f.Namespace + "]." + f.Name
}

// SyncProblem says why a field isn't in force.
type SyncProblem struct {
	Field Field
	Cause string
	// Refused is false if the field only waits.
	Refused bool
}

// SyncResult is the outcome of one sync.
type SyncResult struct {
	Changed []Field
	// Ended lists the fields whose rules were removed, because the spec no longer has the field.
	Ended    []Field
	Problems []SyncProblem
	// UnmanagedNamespaces and MissingSubjects are as in v1.AccessStatus.
	UnmanagedNamespaces, MissingSubjects []string
	// UnmanagedStoreRules is set if the store has store-wide rules, and spec.access.rules is absent.
	UnmanagedStoreRules bool
	// UnmanagedPrefixes lists sensitive prefixes that the store has and the spec lacks.
	UnmanagedPrefixes []SensitivePrefix
}

// SensitivePrefix is a sensitive prefix of a store namespace.
type SensitivePrefix struct{ Namespace, Prefix string }

// hasUnmanaged reports whether the store has rules or sensitive prefixes that the spec doesn't declare.
func (r *SyncResult) hasUnmanaged() bool {
	return r.UnmanagedStoreRules || len(r.UnmanagedNamespaces) > 0 || len(r.UnmanagedPrefixes) > 0
}

// HasProblem reports whether a field isn't in force.
func (r *SyncResult) HasProblem(field Field) bool {
	return slices.ContainsFunc(r.Problems, func(p SyncProblem) bool { return p.Field == field })
}

// SyncState is what the operator remembers of a cluster's syncs.
type SyncState struct {
	// result is from the last sync that tried every entry. The next three fields are from its request.
	result       *SyncResult
	version      SyncVersion
	appliedIndex uint64
	at           time.Time
	// failure is the error of the latest sync, or empty.
	failure                string
	failingSince, failedAt time.Time
}

// After returns the state after a sync.
func (s SyncState) After(request SyncRequest, result SyncResult, err error) SyncState {
	if err == nil {
		return SyncState{result: &result, version: request.SyncVersion, appliedIndex: request.AppliedIndex, at: request.Now}
	}
	if s.failure == "" {
		s.failingSince = request.Now
	}
	s.failure = err.Error()
	s.failedAt = request.Now
	return s
}

// Failed reports whether the latest sync ended early.
func (s SyncState) Failed() bool { return s.failure != "" }

func declaredNamespaces(o *Observed) []v1.StoreNamespace {
	return ptr.Deref(o.Cluster.Spec.Store.Namespaces, nil)
}

// hasDeclarations reports whether the spec has one of the two fields.
func hasDeclarations(o *Observed) bool {
	return accessSpec(o).Rules != nil || o.Cluster.Spec.Store.Namespaces != nil
}

// storeHasDeclaredRules reports whether a member holds rules that this or an earlier spec has declared.
func storeHasDeclaredRules(o *Observed, plan Plan) bool {
	return slices.ContainsFunc(runningMembers(o, plan), func(member *admin.Status) bool {
		return member.Access != nil && member.Access.MarkedDocuments > 0
	})
}

// needsSync reports whether the spec has declarations, or earlier ones may have left something in the store. The
// status doesn't show those of a restored or retained store, and members of 0.13.0 report no marks.
func needsSync(o *Observed, plan Plan) bool {
	return hasDeclarations(o) || o.Cluster.Status.Access != nil || storeHasDeclaredRules(o, plan)
}

// declaresRules reports whether the spec has any list of rules.
func declaresRules(o *Observed) bool {
	hasRules := func(entry v1.StoreNamespace) bool { return entry.Rules != nil }
	return accessSpec(o).Rules != nil || slices.ContainsFunc(declaredNamespaces(o), hasRules)
}

func recordedAccess(o *Observed) v1.AccessStatus {
	return ptr.Deref(o.Cluster.Status.Access, v1.AccessStatus{})
}

// droppedNamespaces returns the namespaces that the status records as managed, and whose entry spec.store.namespaces
// has lost. Their rules end even without a mark. It returns none if the whole list has gone, because 0.13.0 promised
// to keep the unmarked rules then.
func droppedNamespaces(o *Observed) []string {
	if o.Cluster.Spec.Store.Namespaces == nil {
		return nil
	}
	listed := map[string]bool{}
	for _, entry := range declaredNamespaces(o) {
		listed[entry.Name] = true
	}
	managed := slices.Clone(recordedAccess(o).ManagedNamespaces)
	return slices.DeleteFunc(managed, func(name string) bool { return listed[name] })
}

// DueSync returns the sync to run now, if any.
func DueSync(o *Observed, plan Plan) (request SyncRequest, due bool) {
	leader := plan.view.leader
	if !needsSync(o, plan) || leader == nil || leader.Access == nil {
		return SyncRequest{}, false
	}
	if plan.Step != nil && lowersMode(o, leader.Access) {
		// The commit that reopens a cluster may also drop its rules, which readers need until the mode has fallen.
		return SyncRequest{}, false
	}
	request = SyncRequest{
		Leader:          leader.Name,
		StoreRules:      accessSpec(o).Rules,
		Namespaces:      declaredNamespaces(o),
		Managed:         recordedAccess(o).ManagedNamespaces,
		Dropped:         droppedNamespaces(o),
		MarkedDocuments: leader.Access.MarkedDocuments,
		SyncVersion: SyncVersion{
			Generation:     o.Cluster.Generation,
			ClusterID:      plan.identity.clusterID,
			ReadOnly:       !plan.managesObjects(),
			HasSigningKeys: membersHaveSigningKeys(o, plan),
		},
		AppliedIndex: leader.AppliedIndex,
		Now:          o.Now,
	}

	last := o.Sync
	switch {
	case last.Failed():
		return request, o.Now.Sub(last.failedAt) >= RequeueStarting
	case last.result == nil || last.version != request.SyncVersion:
		return request, true
	}
	mayDiffer := last.appliedIndex != request.AppliedIndex || len(last.result.Problems) > 0
	return request, mayDiffer && o.Now.Sub(last.at) >= storeRetryAfter
}

// currentSync returns the result for the current spec and store, or nil.
func currentSync(o *Observed, plan Plan) *SyncResult {
	last := o.Sync
	outdated := last.version.Generation != o.Cluster.Generation || last.version.ClusterID != plan.identity.clusterID
	keepsFailing := last.Failed() && o.Now.Sub(last.failingSince) >= syncErrorGrace
	if outdated || keepsFailing {
		return nil
	}
	return last.result
}

func lacksSigningKeys(member *admin.Status) bool {
	return member.Access == nil || len(member.Access.KeyIDs) == 0
}

// membersHaveSigningKeys reports whether every member that may serve a client can verify ServiceAccount tokens.
func membersHaveSigningKeys(o *Observed, plan Plan) bool {
	members := runningMembers(o, plan)
	// During a rolling update, a member that didn't respond may still run without the keys.
	knowsAll := plan.update.done || len(members) >= len(o.Pods)
	return knowsAll && !slices.ContainsFunc(members, lacksSigningKeys)
}

// canDeliverSigningKeys reports whether members will get signing keys. Keys from before a failed read are enough.
func canDeliverSigningKeys(o *Observed) bool {
	unreadable := o.Issuer.ReadError != "" && len(wantedKeyring(o).keys) == 0
	return o.UsesIdentity() && !unreadable
}

// triedEveryEntry reports whether a sync has applied all entries that the store accepts, now or earlier.
func triedEveryEntry(o *Observed, plan Plan) bool {
	if recordedAccess(o).FirstAppliedTime != nil {
		return true
	}
	if currentSync(o, plan) == nil || o.Sync.version.ReadOnly {
		return false
	}
	// Without the keys, the sync has left out the sensitive prefixes, and members would refuse valid tokens.
	return o.Sync.version.HasSigningKeys || !canDeliverSigningKeys(o)
}
