package plan

import (
	"cmp"
	"fmt"
	"reflect"

	"k8s.io/apimachinery/pkg/runtime"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// Step is one change. Every step is safe to repeat. A step that changes the
// membership or deletes something applies only to the state that was observed.
type Step interface {
	info(o *Observed) stepInfo
}

// stepInfo describes how a step is confirmed and reported.
type stepInfo struct {
	// confirmLive marks a step that is unsafe on a stale cache. See NeedsConfirmation.
	confirmLive bool
	// why replaces Plan.Why for a step that runs while the plan waits for something else.
	why explanation
	// action is the action of the step's event. A step without one has no event.
	action string
	// related is the event's related object, and eventReason overrides its reason.
	related     runtime.Object
	eventReason string
	// warnOn limits the event to plans with this reason, and makes it a warning.
	warnOn string
}

// NeedsConfirmation reports whether a step may be taken only if a plan made from
// live reads chooses it too.
func NeedsConfirmation(o *Observed, step Step) bool { return step.info(o).confirmLive }

// Confirms reports whether the plan chooses the given step.
func (p Plan) Confirms(step Step) bool {
	if write, ok := step.(WriteOperation); ok {
		own, ok := p.Step.(WriteOperation)
		return ok && SameOperation(own.Operation, write.Operation)
	}
	return reflect.DeepEqual(p.Step, step)
}

// DescribeStep returns the reason and the message of the plan's step, which must not be nil.
func (p Plan) DescribeStep(o *Observed) (reason, message string) {
	why := cmp.Or(p.Step.info(o).why, p.Why)
	return why.Reason, why.Message
}

// CreateSecrets creates the missing token Secrets.
type CreateSecrets struct {
	Names []string
	Input resources.Input
}

func (CreateSecrets) info(*Observed) stepInfo { return stepInfo{} }

// StoreCertificates issues and stores the CAs and certificates that are due.
type StoreCertificates struct{ Input resources.Input }

func (StoreCertificates) info(*Observed) stepInfo { return stepInfo{} }

// ApplyObjects applies objects by server-side apply, in order.
type ApplyObjects struct{ Objects []Object }

func (ApplyObjects) info(*Observed) stepInfo { return stepInfo{} }

// DeleteObjects deletes optional objects that the spec no longer asks for.
type DeleteObjects struct{ Objects []Object }

func (DeleteObjects) info(*Observed) stepInfo { return stepInfo{} }

// AdoptObjects makes the RaftCluster the owner of objects that have no owner.
type AdoptObjects struct{ Objects []Object }

func (AdoptObjects) info(*Observed) stepInfo { return stepInfo{} }

// WriteOperation records the operation in progress in status.operation. Nil ends the operation.
type WriteOperation struct{ Operation *v1.Operation }

func (s WriteOperation) info(o *Observed) stepInfo {
	// A recovery abandons the old cluster, so it must not start if a leader or a volume is back.
	startsRecovery := s.Operation != nil && s.Operation.Type == v1.OperationRecoverQuorum &&
		ActiveRecovery(o.Cluster) == nil
	return stepInfo{confirmLive: startsRecovery, action: actionChangeMembers, warnOn: v1.ReasonRecoveringQuorum}
}

// ChangeMembership makes the leader, named by its pod, change the membership.
type ChangeMembership struct {
	Leader string
	admin.Change
}

func (s ChangeMembership) info(*Observed) stepInfo {
	// Whether a quorum survives a change of voters depends on pods and volumes, which are cached.
	return stepInfo{confirmLive: s.Kind != admin.AddLearner, action: actionChangeMembers}
}

// TransferLeadership makes the leader transfer leadership to another member.
type TransferLeadership struct{ Leader, Successor string }

func (TransferLeadership) info(*Observed) stepInfo {
	return stepInfo{action: actionChangeMembers}
}

// ChangeStore makes the leader, named by its pod, change the store's settings.
type ChangeStore struct {
	Leader string
	admin.StoreChange
}

func (s ChangeStore) info(*Observed) stepInfo {
	return stepInfo{
		action: actionChangeStore,
		why:    explainf(v1.ReasonConfiguringStore, "setting %s", describeStoreChange(s.StoreChange)),
	}
}

// LeaveService takes a pod out of the client Service.
type LeaveService struct{ Name, UID string }

func (LeaveService) info(*Observed) stepInfo { return stepInfo{confirmLive: true} }

// RejoinService puts a pod back into the client Service, and removes the annotations of a reverted scale-in.
type RejoinService struct{ Name, UID string }

func (RejoinService) info(*Observed) stepInfo { return stepInfo{confirmLive: true} }

// RestoreLabel puts a departing pod back into the client Service, and marks it so that it doesn't leave again.
type RestoreLabel struct{ Name, UID string }

func (RestoreLabel) info(*Observed) stepInfo { return stepInfo{confirmLive: true} }

// RestartPod deletes an outdated pod, so that the StatefulSet recreates it.
type RestartPod struct{ Name, UID string }

func (s RestartPod) info(o *Observed) stepInfo {
	return stepInfo{confirmLive: true, action: actionRollOut, related: o.Pods[s.Name], eventReason: eventRestarting}
}

// TakeUpgradeSlot applies the StatefulSet with LabelUpgrading, if a slot is still free.
type TakeUpgradeSlot struct{ Set Object }

func (TakeUpgradeSlot) info(*Observed) stepInfo {
	return stepInfo{action: actionRollOut, why: explainf(v1.ReasonRollingOut, "starting the upgrade to the default image")}
}

// DeletePod deletes a pod during a replacement or a recovery.
type DeletePod struct{ Name, UID string }

func (DeletePod) info(*Observed) stepInfo {
	return stepInfo{confirmLive: true, action: actionChangeMembers}
}

// Resize sets the StatefulSet's number of pods.
type Resize struct{ Pods int32 }

func (Resize) info(*Observed) stepInfo {
	return stepInfo{confirmLive: true, action: actionChangeMembers}
}

// DeleteStatefulSet deletes a StatefulSet that never ran a member, so that it can be
// recreated with another PVC template.
type DeleteStatefulSet struct{ UID string }

func (DeleteStatefulSet) info(*Observed) stepInfo {
	return stepInfo{confirmLive: true, action: actionChangeVolumes}
}

// AnnotateClusterID annotates PVCs with the cluster ID.
type AnnotateClusterID struct {
	Names     []string
	ClusterID string
}

func (AnnotateClusterID) info(*Observed) stepInfo { return stepInfo{} }

// MarkClaim annotates a retained PVC with the ID of its removed member.
type MarkClaim struct{ Name, UID, MemberID string }

func (MarkClaim) info(*Observed) stepInfo { return stepInfo{confirmLive: true} }

// DeleteClaim deletes the PVC of a former member.
type DeleteClaim struct{ Name, UID string }

func (DeleteClaim) info(*Observed) stepInfo {
	return stepInfo{confirmLive: true, action: actionChangeMembers}
}

// DeleteUnboundClaim deletes a PVC that never had a volume.
type DeleteUnboundClaim struct{ Name, UID string }

func (DeleteUnboundClaim) info(*Observed) stepInfo {
	return stepInfo{confirmLive: true, action: actionChangeVolumes}
}

// ExpandClaim sets a PVC's requested size. Volumes never shrink.
type ExpandClaim struct{ Name, UID, Size string }

func (s ExpandClaim) info(o *Observed) stepInfo {
	why := explainf(v1.ReasonExpandingVolumes, "requesting %s for volume claim %s", s.Size, s.Name)
	return stepInfo{confirmLive: true, action: actionChangeVolumes, related: o.Claims[s.Name], why: why}
}

// OwnClaim changes whether a PVC is deleted with the RaftCluster.
type OwnClaim struct {
	Name, UID string
	To        Ownership
}

func (s OwnClaim) info(*Observed) stepInfo {
	why := explainf(v1.ReasonSettingRetention, "releasing volume claim %s so that it isn't deleted with the RaftCluster", s.Name)
	switch s.To {
	case ClaimAnnounced:
		why.Message = fmt.Sprintf("marking volume claim %s to be deleted with the RaftCluster", s.Name)
	case ClaimTied:
		why.Message = fmt.Sprintf("adding an owner reference so that volume claim %s is deleted with the RaftCluster", s.Name)
	}
	return stepInfo{confirmLive: true, action: actionChangeVolumes, why: why}
}
