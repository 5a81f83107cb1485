package plan

import (
	"cmp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// This file applies spec.access.mode as the store's minimum access mode. A mode says what happens to a request
// that no rule allows: open serves it, report also logs it, and enforced refuses it. Namespaces here are store
// namespaces, not Kubernetes namespaces.

// Access modes as nodes spell them.
const (
	modeOpen     = "open"
	modeReport   = "report"
	modeEnforced = "enforced"
)

func accessSpec(o *Observed) v1.AccessSpec { return ptr.Deref(o.Cluster.Spec.Access, v1.AccessSpec{}) }

// wantedMode returns spec.access.mode as nodes spell it, or "".
func wantedMode(o *Observed) string {
	return strings.ToLower(string(ptr.Deref(accessSpec(o).Mode, "")))
}

// initialAccessMode returns the minimum access mode that nodes apply until the store has its own, or "". It protects
// a new cluster from its first request on.
//
// Only an empty store gets the default. An existing store may have no minimum of its own, and would lock out its
// readers.
func initialAccessMode(o *Observed, id identity) string {
	recorded := recordedAnnotation(o, v1.AnnotationInitialAccessMode)
	switch {
	case id.bootstrapped && existedBefore(o):
		// A running cluster changes its mode through the store, after the declared rules are written.
		return recorded
	case id.bootstrapped || o.FromBackup():
		return wantedMode(o)
	case existedBefore(o):
		// The members may have formed the cluster unseen, so it's too late for the default.
		return cmp.Or(wantedMode(o), recorded)
	}
	return cmp.Or(wantedMode(o), modeEnforced)
}

// existedBefore reports whether the operator has set up this RaftCluster before. It is false for a new
// RaftCluster on an earlier cluster's PVCs, although that is bootstrapped.
func existedBefore(o *Observed) bool {
	return len(ownedConfigMapAndSet(o)) > 0 || len(o.Cluster.Status.Members) > 0
}

// modeInForce returns a member's minimum mode. Its initial mode applies until the store has its own minimum.
func modeInForce(member *admin.Access) string {
	return cmp.Or(member.MinimumMode, member.InitialMode, modeOpen)
}

// lowersMode reports whether spec.access.mode is less strict than the mode in force.
func lowersMode(o *Observed, member *admin.Access) bool {
	order := []string{modeOpen, modeReport, modeEnforced}
	wanted := wantedMode(o)
	return wanted != "" && slices.Index(order, wanted) < slices.Index(order, modeInForce(member))
}

// planAccess returns the step that spec.access.mode needs now, if any, and the
// reason and message of AccessGuarded.
func planAccess(o *Observed, plan Plan) (Step, explanation) {
	leader := plan.view.leader
	mode := wantedMode(o)
	if leader == nil || leader.Access == nil {
		return nil, explainf(v1.ReasonAccessUnknown, "no leader reports the access modes")
	}
	if mode == "" || mode == modeInForce(leader.Access) {
		return nil, describeModes(o, leader.Access)
	}
	delay := explainModeDelay(o, plan)
	if !lowersMode(o, leader.Access) && delay.Reason != "" {
		return nil, delay
	}
	return planModeChange(o, plan, mode)
}

// planModeChange returns the step that makes the leader set a new minimum access mode, unless that must wait.
func planModeChange(o *Observed, plan Plan, mode string) (Step, explanation) {
	leader := plan.view.leader
	// A member without the signing keys can't verify ServiceAccount tokens. So a mode other than open waits for
	// the rolling update that delivers the keys.
	if mode != modeOpen && !plan.update.done && slices.ContainsFunc(runningMembers(o, plan), lacksSigningKeys) {
		return nil, explainf(v1.ReasonAccessPending, "spec.access.mode waits for the rollout that gives every member the signing keys")
	}
	change := admin.StoreChange{AccessMode: mode}
	why := explainf(v1.ReasonAccessPending, "setting the minimum access mode to %s", mode)
	// If this same change has failed before, report its rejection, and delay the retry.
	if failure := o.AccessFailure; failure.Change == change {
		if failure.Refusal != "" {
			why = explainf(v1.ReasonAccessRefused, "the leader refuses to set the minimum access mode to %s: %s",
				mode, failure.Refusal)
		}
		if o.Now.Sub(failure.At) < storeRetryAfter {
			return nil, why
		}
	}
	return ChangeStore{Leader: leader.Name, StoreChange: change}, why
}

// describeModes reports the weakest mode in the store.
func describeModes(o *Observed, access *admin.Access) explanation {
	const remedy = "See docs/access.md, then set spec.access.mode to Enforced"
	switch {
	case access.DefaultMode == modeOpen && wantedMode(o) == "":
		return explainf(v1.ReasonAccessUndeclared, "anybody who reaches the store can read and write it, and the spec names no access mode. "+
			"To close it, see docs/access.md. To keep it open, set spec.access.mode: "+
			`kubectl -n %s patch raftcluster %s --type merge -p '{"spec":{"access":{"mode":"Open"}}}'`,
			o.Cluster.Namespace, o.Cluster.Name)
	case access.DefaultMode == modeOpen:
		return explainf(v1.ReasonAccessOpen, "namespaces are open by default: every client can read and write them. %s", remedy)
	case len(access.OpenNamespaces) > 0:
		return explainf(v1.ReasonAccessOpen, "open namespaces include %s. %s",
			strings.Join(access.OpenNamespaces, ", "), remedy)
	case access.DefaultMode == modeReport:
		return explainf(v1.ReasonAccessReported, "the default mode is report, which refuses no request. %s", remedy)
	case len(access.ReportNamespaces) > 0:
		return explainf(v1.ReasonAccessReported, "namespaces in report mode include %s. %s",
			strings.Join(access.ReportNamespaces, ", "), remedy)
	case !o.UsesIdentity():
		return explainf(v1.ReasonAccessEnforced, "all namespaces enforce their rules. Set spec.access to accept ServiceAccount tokens")
	}
	return explainf(v1.ReasonAccessEnforced, "all namespaces enforce their rules")
}

// configureAccess adds spec.access.mode to a plan that has no other step.
func (p Plan) configureAccess(o *Observed) Plan {
	if p.Step != nil {
		return p
	}
	if step, _ := planAccess(o, p); step != nil {
		p.Step = step
		p.RequeueAfter = RequeueAfterStep
		if p.Settled {
			p.Settled, p.Why = false, step.info(o).why
		}
	}
	return p
}

// accessGuarded derives [v1.ConditionAccessGuarded].
func accessGuarded(o *Observed, plan Plan) metav1.Condition {
	_, why := planAccess(o, plan)
	guarded := trueIfReason(v1.ConditionAccessGuarded, why, v1.ReasonAccessEnforced)
	switch {
	case why.Reason == v1.ReasonAccessUnknown:
		guarded.Status = metav1.ConditionUnknown
	case why.Reason == v1.ReasonAccessPending && o.isPaused():
		return whilePaused(guarded, why.Reason)
	}
	return guarded
}
