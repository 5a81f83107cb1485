package plan

import (
	"cmp"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// These delays schedule the next reconcile. The operator must poll, because a change in the
// members, such as a new leader, causes no Kubernetes event. It polls often while it expects progress, as
// when a member starts, and rarely when nothing is left to do (settled) or a person must act (stalled).
const (
	RequeueAfterStep  = 100 * time.Millisecond
	RequeueStarting   = time.Second
	RequeueInProgress = 2 * time.Second
	RequeueDegraded   = 5 * time.Second
	RequeueSettled    = 15 * time.Second
	RequeueStalled    = time.Minute
)

// explanation is the reason and message of a condition. Reason is a constant of package v1. The zero value means
// that there is nothing to report.
type explanation struct {
	Reason  string
	Message string
}

func explainf(reason, format string, args ...any) explanation {
	return explanation{Reason: reason, Message: fmt.Sprintf(format, args...)}
}

// Plan is the decision of one reconcile.
type Plan struct {
	// Step is the change to make, or nil.
	Step Step
	// Why explains the step, or why there is none.
	Why explanation
	// Stalled means that a person must act. Settled means that nothing is left to do. If neither is
	// set, work is in progress.
	Stalled, Settled bool
	// RequeueAfter is the longest time until the next reconcile.
	RequeueAfter time.Duration

	// The remaining fields are intermediate results, which Status reads too. identity says which Raft cluster
	// this is, and view what its members report. membership, update and image are the proposals for the next
	// membership change, pod restart and image.
	identity   identity
	view       raftView
	membership memberAction
	update     rollingUpdate
	image      imagePlan
	// input holds the values from which the owned objects are built. It is zero if the plan is paused or blocked.
	input resources.Input
	// serviceError is the API server's reason for refusing the client Service, or empty.
	serviceError string
	// keysWithheldReason is why the pods don't get the keys of spec.encryption yet, or empty.
	keysWithheldReason string
	// failures is a message suffix with the errors of the requests that keep failing, or empty.
	failures string
}

// Decide returns the single next step. It is pure: the same observation gives the
// same plan.
func Decide(o *Observed, defaultImage string) Plan {
	plan, blocked := assess(o, defaultImage)

	removeOwnerStep, why := removeWrongClaimOwner(o)
	// A pause or a PVC with a wrong owner makes Decide return before decideOnObjects compares the StatefulSet
	// with the spec. Compare it here, or MembersUpdated would stay True after a change of the spec.
	if blocked == nil && (o.isPaused() || removeOwnerStep != nil) {
		plan, _ = plan.planStatefulSetChange(o, inputOf(o, plan))
	}
	if o.isPaused() {
		return plan.pause(blocked)
	}
	// Removing a wrong owner from a PVC comes first, even with an invalid spec, because deleting that owner
	// would delete the data.
	if removeOwnerStep != nil {
		return plan.do(removeOwnerStep, why)
	}
	if problems := o.Cluster.Validate(); len(problems) > 0 {
		return plan.stall(explainf(v1.ReasonInvalidSpec, "%v", problems.ToAggregate()))
	}
	if blocked != nil {
		return plan.stopAt(blocked)
	}

	plan = decideOnObjects(o, plan)
	plan = plan.reportRefusedService()
	return plan.reportHeldDowngrade()
}

// assess returns a plan without a step, but with the proposals for the membership, the rolling update and the
// image. The status describes those even if no step may be taken. blocked is set if the existing objects can't
// be used now, such as when they have another owner or cluster ID.
func assess(o *Observed, defaultImage string) (plan Plan, blocked *blocker) {
	blocked = checkOwners(o)
	if id, identityBlocker := identify(o); identityBlocker == nil {
		plan = assessMembers(o, id)
	} else {
		plan.identity, plan.view = lastKnown(o)
		blocked = cmp.Or(blocked, identityBlocker)
	}
	plan.image = planImage(o, plan, defaultImage)
	plan.keysWithheldReason = encryptionBlocker(o, plan, defaultImage)
	return plan, blocked
}

// assessMembers corrects the recorded identity with the members' reports, and proposes the next membership
// change and pod restart.
func assessMembers(o *Observed, id identity) Plan {
	view := deriveView(o, id.clusterID)
	// A member that follows a leader proves that the cluster has formed, even if that leader
	// doesn't respond to the operator. A recovery proves it too. In both cases, no empty member may
	// form the cluster again.
	if view.leader != nil || view.followedLeader != "" || ActiveRecovery(o.Cluster) != nil {
		id.bootstrapped = true
	}
	id.podCount = max(id.podCount, podsOfVoters(o, view))
	plan := Plan{
		identity:   id,
		view:       view,
		membership: planMembership(o, id, view),
		update:     planRollingUpdate(o, id, view),
	}
	return plan.blockCopiedCluster(o)
}

// lastKnown returns the identity and view that the status uses when identify fails. It assumes the
// cluster ID in the status, because that cluster may still be serving.
func lastKnown(o *Observed) (identity, raftView) {
	id := identity{clusterID: o.Cluster.Status.ClusterID, podCount: o.Cluster.Spec.Replicas}
	if id.clusterID == "" {
		return id, raftView{}
	}
	id.bootstrapped = wasBootstrapped(o)
	if count, ok := recordedPodCount(o); ok {
		id.podCount = count
	}
	return id, deriveView(o, id.clusterID)
}

// inputOf returns the input from which package resources builds the cluster's objects.
func inputOf(o *Observed, plan Plan) resources.Input {
	in := resources.Input{
		Cluster:       withImage(o.Cluster, plan.image.state.current),
		ClusterID:     plan.identity.clusterID,
		InitialState:  resources.StateInitial,
		Members:       plan.identity.podCount,
		Voters:        votersToProtect(o, plan),
		Guard:         resources.GuardOf(o.disruptionBudget()),
		DefaultImage:  plan.image.state.current,
		Operator:      o.Operator,
		Proxy:         o.Proxy,
		Secured:       o.UsesTLS(),
		Authorities:   o.Certificates.Bundle(),
		Recovery:      recoveryOf(o.Cluster),
		ClaimTemplate: o.claimTemplate(),

		WithholdKeys:      plan.keysWithheldReason != "",
		Identity:          o.UsesIdentity(),
		InitialAccessMode: initialAccessMode(o, plan.identity),
		Restore:           restorePhase(o, plan),
		HoldsForRules:     holdsForRules(o) && readersMustWait(o, plan),
	}
	// Members with empty volumes may form a cluster only until the first leader is seen, and never
	// during a restore.
	if plan.identity.bootstrapped || in.Restore != "" {
		in.InitialState = resources.StateExisting
	}
	in.RestartOnResize = getsResizePolicy(o, in)
	return in
}

// planStatefulSetChange returns the wanted StatefulSet, as a list of one, if the live one differs from it. It
// then also marks the returned plan's rolling update as not done, because the pods match a template that may be
// about to change.
func (p Plan) planStatefulSetChange(o *Observed, in resources.Input) (Plan, []Object) {
	set := changedObjects(o, []Object{p.image.state.statefulSet(in)})
	if len(set) > 0 && p.update.done {
		reason := v1.ReasonNotObserved
		if o.isPaused() { // A paused operator won't apply it.
			reason = v1.ReasonRolloutPaused
		}
		p.update = rollingUpdate{why: explainf(reason, "the StatefulSet's pod template doesn't match the spec yet")}
	}
	return p, set
}

// decideOnObjects brings the owned objects up to date, and then turns to the members. The spec is
// valid at this point, and no object has a conflicting owner.
func decideOnObjects(o *Observed, plan Plan) Plan {
	in := inputOf(o, plan)
	plan.input = in
	plan, changedSet := plan.planStatefulSetChange(o, in)
	if missing := missingSecrets(o); len(missing) > 0 {
		return plan.do(CreateSecrets{Names: missing, Input: in},
			explainf(v1.ReasonCreatingSecrets, "creating the admin token Secrets"))
	}
	if CertificatesDue(o, in) {
		return plan.do(StoreCertificates{Input: in},
			explainf(v1.ReasonRenewingCertificates, "issuing certificates that are missing or due for renewal"))
	}
	if why, waits := awaitsCA(o, in); waits {
		// Stall, but poll sooner than usual, because the operator doesn't watch Secrets.
		return plan.stallAndPoll(why, RequeueDegraded)
	}
	// These objects, such as the ConfigMap and the Services, must exist before the StatefulSet.
	static := staticObjects(in)
	plan, changed := plan.skipRefusedService(o, changedObjects(o, static))
	if len(changed) > 0 {
		return plan.do(ApplyObjects{Objects: changed},
			explainf(v1.ReasonApplyingObjects, "applying %s", describeAll(changed)))
	}
	if unwanted := unwantedObjects(o, static); len(unwanted) > 0 {
		return plan.do(DeleteObjects{Objects: unwanted},
			explainf(v1.ReasonApplyingObjects, "deleting %s", describeAll(unwanted)))
	}
	switch step, why := correctStorageClass(o, plan.identity); {
	case step != nil:
		return plan.do(step, why)
	case why.Reason != "":
		return plan.wait(why, RequeueStarting)
	}
	if len(changedSet) > 0 {
		return plan.do(ApplyObjects{Objects: changedSet},
			explainf(v1.ReasonApplyingObjects, "applying %s", describeAll(changedSet)))
	}
	if names := claimsWithoutID(o, in); len(names) > 0 {
		return plan.do(AnnotateClusterID{Names: names, ClusterID: in.ClusterID},
			explainf(v1.ReasonStampingVolumes, "annotating the volume claims with the cluster ID"))
	}
	if rejoin, ok := findPodToRejoin(o, plan.view); ok {
		return plan.do(rejoin,
			explainf(v1.ReasonApplyingObjects, "adding %s back to the client Service because it remains a member",
				rejoin.Name))
	}
	if restore, ok := findPodToRestore(o, plan.view); ok {
		return plan.do(restore,
			explainf(v1.ReasonWaitingForLeader, "restoring the label of departing pod %s, in case a NetworkPolicy selects it",
				restore.Name))
	}
	// Each call adds its step only if the plan has no step yet, so this is the order of priority.
	plan = decideOnMembers(o, plan, in)
	plan = plan.expandNextClaim(o)
	plan = plan.ownNextClaim(o)
	plan = plan.configureStore(o)
	plan = plan.configureAccess(o)
	return plan.takeUpgradeSlot(o)
}

// decideOnMembers chooses between a membership change and a pod restart. The owned objects are up to date at
// this point.
//
// An outdated pod on which neither clients nor the quorum depend, such as a pod that crash-loops, restarts first.
// Otherwise a membership operation finishes before any pod restarts, unless it needs a person's action or
// membershipAllowsRestart.
func decideOnMembers(o *Observed, plan Plan, in resources.Input) Plan {
	restart := plan.update.restart()
	if restart != nil && plan.update.nextIsUnused {
		return plan.do(restart, plan.update.why)
	}
	action := plan.membership
	allowsRestart := plan.membershipAllowsRestart(o)
	// The leader's pod restarts only after a leadership transfer. That transfer is recorded in status.operation
	// too, so it takes the place of the membership's action.
	if allowsRestart && plan.update.leaderTransfer.operation != nil {
		action = plan.update.leaderTransfer
	}
	if step := action.nextStep(o.Cluster.Status.Operation); step != nil {
		return plan.do(step, action.why)
	}
	operationInProgress := action.operation != nil && !action.stalled
	restartGoesFirst := restart != nil && allowsRestart
	if operationInProgress && !restartGoesFirst {
		return plan.wait(action.why, RequeueStarting)
	}
	if restart != nil {
		return plan.do(restart, plan.update.why)
	}
	if action.stalled {
		return plan.stall(action.why)
	}
	return decideToWait(o, plan, in)
}

// membershipAllowsRestart reports whether no membership operation is in progress, or it is in a wait that
// might never end.
func (p Plan) membershipAllowsRestart(o *Observed) bool {
	action := p.membership
	switch {
	case action.step != nil:
		return false
	case action.operation == nil:
		return true
	case action.waitsForCleanup:
		return true // A removed member's pod or PVC doesn't disappear, as when its Kubernetes node is gone.
	case action.why.Reason == v1.ReasonRemovalUnsafe:
		return true // A removal needs more healthy voters, which the update may bring.
	}
	// If a new pod can't start, the outdated pods may hold the quota that it needs.
	return p.waitsForBlockedPod(o, action.operation)
}

// decideToWait finishes a plan that has no step. It names the first thing that the operator waits for, in the
// order of the cases, or marks the plan as settled.
func decideToWait(o *Observed, plan Plan, in resources.Input) Plan {
	switch ready := explainMembersReady(o, plan.identity); {
	case plan.update.why.Reason == v1.ReasonNotObserved:
		return plan.wait(explanation{Reason: v1.ReasonWaitingForStatefulSet, Message: plan.update.why.Message},
			RequeueInProgress)
	case in.Restore == resources.RestorePending:
		return plan.awaitRestore(o)
	case plan.view.leader == nil && in.InitialState == resources.StateInitial:
		forming := explainf(v1.ReasonWaitingForLeader, "waiting for the members to form the cluster")
		if wanted := o.Cluster.Spec.Replicas; wanted != in.Members { // The initial members are already fixed.
			forming.Message += fmt.Sprintf("; it needs all %d initial members and then scales to %d", in.Members, wanted)
		}
		return plan.wait(forming, RequeueStarting)
	case plan.view.leader == nil:
		return plan.wait(explainf(v1.ReasonWaitingForLeader, "waiting for a leader with a quorum"), RequeueDegraded)
	case plan.HoldsReaders(o):
		return plan.wait(explainReaderHold(o, plan), RequeueStarting)
	case !plan.update.done:
		return plan.wait(plan.update.why, RequeueInProgress)
	case ready.Reason != v1.ReasonAllMembersReady:
		return plan.wait(explainf(v1.ReasonWaitingForMembers, "%s", ready.Message), RequeueDegraded)
	}
	plan.Settled = true
	plan.Why = explainf(v1.ReasonSettled, "the operator has nothing to do")
	plan.RequeueAfter = RequeueSettled
	return plan
}

// managesObjects reports whether the operator may change the cluster: it is valid, and neither paused nor blocked.
func (p Plan) managesObjects() bool { return p.input.Cluster != nil }

// HasLeader reports whether a leader with a quorum responded.
func (p Plan) HasLeader() bool { return p.view.leader != nil }

// LeaderContacts returns the contacts of the leader with a quorum, or the zero value if none responded.
func (p Plan) LeaderContacts() admin.Contacts {
	if p.view.leader == nil {
		return admin.Contacts{}
	}
	return admin.ContactsOf(p.view.leader)
}

// Resized returns the StatefulSet that a Resize step applies.
func (p Plan) Resized(step Resize) *appsv1.StatefulSet {
	in := p.input
	in.Members = step.Pods
	set := p.image.state.statefulSet(in)
	setAppliedHash(set)
	return set
}

// RefusedByLeader returns the plan to report after the leader refused its step.
func (p Plan) RefusedByLeader(err error) Plan {
	if _, ofStore := p.Step.(ChangeStore); ofStore {
		return p // StoreConfigured or AccessGuarded reports it
	}
	return p.wait(explainf(p.Why.Reason, "%s: %v", p.Why.Message, err), RequeueInProgress)
}

// RefusedByAPIServer returns the plan to report after the API server refused its step.
func (p Plan) RefusedByAPIServer(message string) Plan {
	return p.stall(explanation{Reason: v1.ReasonRequestRefused, Message: message})
}

// do returns the plan with a step to execute.
func (p Plan) do(step Step, why explanation) Plan {
	p.Step = step
	p.Why = why
	p.RequeueAfter = RequeueAfterStep
	return p
}

// wait returns the plan with the reason for waiting, and the delay until the next reconcile.
func (p Plan) wait(why explanation, requeueAfter time.Duration) Plan {
	p.Why, p.RequeueAfter = why, requeueAfter
	return p
}

// stall returns the plan marked as needing a person's action.
func (p Plan) stall(why explanation) Plan {
	p.Why = why
	p.Stalled = true
	p.RequeueAfter = RequeueStalled
	return p
}

// stallAndPoll is stall with another delay until the next reconcile.
func (p Plan) stallAndPoll(why explanation, requeueAfter time.Duration) Plan {
	p = p.stall(why)
	p.RequeueAfter = requeueAfter
	return p
}

// stopAt returns the plan that reports a blocker, and executes its remedy if it has one.
func (p Plan) stopAt(blocked *blocker) Plan {
	switch {
	case blocked.stalled:
		return p.stall(blocked.why)
	case blocked.remedy != nil:
		return p.do(blocked.remedy, blocked.why)
	default:
		return p.wait(blocked.why, RequeueInProgress)
	}
}

// pause returns the plan of a paused cluster. blocked may be nil.
func (p Plan) pause(blocked *blocker) Plan {
	why := explainf(v1.ReasonPausedBySpec, "spec.reconcilePolicy is Paused, so the operator changes nothing")
	if blocked != nil {
		why.Message += "; it is also blocked: " + blocked.why.Message
	}
	return p.wait(why, RequeueSettled)
}
