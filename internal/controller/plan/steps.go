package plan

import (
	"cmp"
	"fmt"
	"reflect"

	"k8s.io/apimachinery/pkg/runtime"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// Step is one change. Every step is safe to repeat. A step that changes the
// membership or deletes something applies only to the state that was observed.
type Step interface {
	traits(o *Observed) traits
}

// traits say how a step is guarded and reported.
type traits struct {
	// confirmLive marks a step that is unsafe on a stale cache. See NeedsConfirmation.
	confirmLive bool
	// why replaces Plan.Why for a step that runs while the plan waits for something else.
	why verdict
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
func NeedsConfirmation(o *Observed, step Step) bool { return step.traits(o).confirmLive }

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
	why := cmp.Or(p.Step.traits(o).why, p.Why)
	return why.Reason, why.Message
}

// CreateSecrets creates the missing token Secrets.
type CreateSecrets struct {
	Names []string
	Input resources.Input
}

func (CreateSecrets) traits(*Observed) traits { return traits{} }

// StoreCertificates issues and stores the CAs and certificates that are due.
type StoreCertificates struct{ Input resources.Input }

func (StoreCertificates) traits(*Observed) traits { return traits{} }

// ApplyObjects applies objects by server-side apply, in order.
type ApplyObjects struct{ Objects []Object }

func (ApplyObjects) traits(*Observed) traits { return traits{} }

// DeleteObjects deletes optional objects that the spec no longer asks for.
type DeleteObjects struct{ Objects []Object }

func (DeleteObjects) traits(*Observed) traits { return traits{} }

// AdoptObjects makes the RaftCluster the owner of objects that have none.
type AdoptObjects struct{ Objects []Object }

func (AdoptObjects) traits(*Observed) traits { return traits{} }

// WriteOperation writes status.operation, the journal of the operation in progress. Nil ends the
// operation.
type WriteOperation struct{ Operation *v1.Operation }

func (s WriteOperation) traits(o *Observed) traits {
	// A recovery abandons the old cluster, so it must not start if a leader or a volume is back.
	startsRecovery := s.Operation != nil && s.Operation.Type == v1.OperationRecoverQuorum && ActiveRecovery(o.Cluster) == nil
	return traits{confirmLive: startsRecovery, action: actionChangeMembers, warnOn: v1.ReasonRecoveringQuorum}
}

// ChangeMembership makes the leader, named by its pod, change the membership.
type ChangeMembership struct {
	Leader string
	admin.Change
}

func (s ChangeMembership) traits(*Observed) traits {
	// Whether a quorum survives a change of voters depends on pods and volumes, which are cached.
	return traits{confirmLive: s.Kind != admin.AddLearner, action: actionChangeMembers}
}

// TransferLeadership makes the leader hand over to another member.
type TransferLeadership struct{ Leader, Successor string }

func (TransferLeadership) traits(*Observed) traits {
	return traits{action: actionChangeMembers}
}

// ChangeStore makes the leader, named by its pod, change the store's settings.
type ChangeStore struct {
	Leader string
	admin.StoreChange
}

func (s ChangeStore) traits(*Observed) traits {
	return traits{action: actionChangeStore, why: verdictf(v1.ReasonConfiguringStore, "setting %s", describeStoreChange(s.StoreChange))}
}

// LeaveService takes a pod out of the client Service.
type LeaveService struct{ Name, UID string }

func (LeaveService) traits(*Observed) traits { return traits{confirmLive: true} }

// RejoinService puts a pod back into the client Service.
type RejoinService struct{ Name, UID string }

func (RejoinService) traits(*Observed) traits { return traits{confirmLive: true} }

// RestartPod deletes an outdated pod, so that the StatefulSet recreates it.
type RestartPod struct{ Name, UID string }

func (s RestartPod) traits(o *Observed) traits {
	return traits{confirmLive: true, action: actionRollOut, related: o.Pods[s.Name], eventReason: eventRestarting}
}

// TakeUpgradeSlot applies the StatefulSet with LabelUpgrading, if a slot is still free.
type TakeUpgradeSlot struct{ Set Object }

func (TakeUpgradeSlot) traits(*Observed) traits {
	return traits{action: actionRollOut, why: verdictf(v1.ReasonRollingOut, "starting the upgrade to the default image")}
}

// DeletePod deletes a pod during a replacement or a recovery.
type DeletePod struct{ Name, UID string }

func (DeletePod) traits(*Observed) traits {
	return traits{confirmLive: true, action: actionChangeMembers}
}

// Resize sets the StatefulSet's number of pods.
type Resize struct{ Pods int32 }

func (Resize) traits(*Observed) traits {
	return traits{confirmLive: true, action: actionChangeMembers}
}

// DeleteStatefulSet deletes a StatefulSet that never ran a member, so that it can be
// recreated with another claim template.
type DeleteStatefulSet struct{ UID string }

func (DeleteStatefulSet) traits(*Observed) traits {
	return traits{confirmLive: true, action: actionChangeVolumes}
}

// StampClaims annotates volume claims with the cluster ID.
type StampClaims struct {
	Names     []string
	ClusterID string
}

func (StampClaims) traits(*Observed) traits { return traits{} }

// MarkClaim annotates a retained volume claim with the ID of its removed member.
type MarkClaim struct{ Name, UID, MemberID string }

func (MarkClaim) traits(*Observed) traits { return traits{confirmLive: true} }

// DeleteClaim deletes the volume claim of a former member.
type DeleteClaim struct{ Name, UID string }

func (DeleteClaim) traits(*Observed) traits {
	return traits{confirmLive: true, action: actionChangeMembers}
}

// DeleteUnboundClaim deletes a volume claim that never had a volume.
type DeleteUnboundClaim struct{ Name, UID string }

func (DeleteUnboundClaim) traits(*Observed) traits {
	return traits{confirmLive: true, action: actionChangeVolumes}
}

// ExpandClaim sets a volume claim's requested size. Volumes never shrink.
type ExpandClaim struct{ Name, UID, Size string }

func (s ExpandClaim) traits(o *Observed) traits {
	why := verdictf(v1.ReasonExpandingVolumes, "requesting %s for volume claim %s", s.Size, s.Name)
	return traits{confirmLive: true, action: actionChangeVolumes, related: o.Claims[s.Name], why: why}
}

// OwnClaim changes whether a volume claim is deleted with the RaftCluster.
type OwnClaim struct {
	Name, UID string
	To        Ownership
}

func (s OwnClaim) traits(*Observed) traits {
	why := verdictf(v1.ReasonSettingRetention, "releasing volume claim %s so that it isn't deleted with the RaftCluster", s.Name)
	switch s.To {
	case ClaimAnnounced:
		why.Message = fmt.Sprintf("marking volume claim %s to be deleted with the RaftCluster", s.Name)
	case ClaimTied:
		why.Message = fmt.Sprintf("adding an owner reference so that volume claim %s is deleted with the RaftCluster", s.Name)
	}
	return traits{confirmLive: true, action: actionChangeVolumes, why: why}
}
