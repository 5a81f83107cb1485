package plan

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file recovers a cluster that has permanently lost its quorum, from one survivor that a person
// chose:
//
//  1. The operator writes status.operation, with a new cluster ID. From then on, that is the
//     cluster's ID.
//  2. The owned objects get the new ID as usual, so no new pod can join the old cluster.
//  3. The survivor's pod restarts, and recovers its volume at startup.
//  4. Once the survivor leads, the operator deletes all other PVCs and pods.
//  5. The new pods join like any new member.

// ActiveRecovery returns status.operation if it is a quorum recovery, and nil otherwise.
func ActiveRecovery(cluster *v1.RaftCluster) *v1.Operation {
	if op := cluster.Status.Operation; op != nil && op.Type == v1.OperationRecoverQuorum {
		return op
	}
	return nil
}

// recoveryOf returns the recovery settings for the nodes' configuration.
func recoveryOf(cluster *v1.RaftCluster) resources.Recovery {
	if op := ActiveRecovery(cluster); op != nil {
		return resources.Recovery{From: op.FromClusterID, Survivor: op.Target}
	}
	return resources.Recovery{}
}

// newClusterID derives the recovered cluster's ID from the old ID and the survivor's PVC. Two
// reconciles that race to begin a recovery get the same ID. A recovery from another PVC, or a later
// one from the same PVC, gets a different ID.
func newClusterID(from, claimUID string) string {
	sum := sha256.Sum256([]byte("recover " + from + " from " + claimUID))
	return hex.EncodeToString(sum[:16])
}

// planRecovery continues a recovery, or begins the one that the spec asks for. It returns false if none is in
// progress or requested. A request is ignored while the cluster has a leader. It must also name the current
// cluster ID, so a request that stays in the spec can't start a second recovery.
func planRecovery(o *Observed, id identity, view raftView) (memberAction, bool) {
	if op := ActiveRecovery(o.Cluster); op != nil {
		p := membershipPlanner{o: o, id: id, view: view, wantedPods: o.Cluster.Spec.Replicas}
		return p.resumeRecovery(*op), true
	}
	request := o.Cluster.Spec.Recovery.QuorumLoss
	if request.Survivor == "" || request.ConfirmClusterID != id.clusterID || view.leader != nil {
		return memberAction{}, false
	}
	if why := recoveryBlocker(o, id, view); why != "" {
		return memberAction{
			operation: o.Cluster.Status.Operation,
			stalled:   true,
			why:       explainf(v1.ReasonRecoveryBlocked, "the operator can't recover from %s: %s", request.Survivor, why),
		}, true
	}
	p := membershipPlanner{o: o, id: id, view: view, wantedPods: o.Cluster.Spec.Replicas}
	op := p.newOperation(v1.OperationRecoverQuorum, request.Survivor)
	op.Step = v1.StepRecoverSurvivor
	op.FromClusterID = id.clusterID
	op.ClusterID = newClusterID(id.clusterID, op.PVCUID)
	// The recovery restarts the survivor's pod, so op identifies the survivor only by its member ID and PVC.
	op.TargetMemberID = o.Reports[request.Survivor].Status.MemberID
	op.PodUID = ""
	// The action needs no step of its own: the caller records op in status.operation, which is step 1.
	return p.wait(op, "recovering from the data on %s: cluster %s becomes cluster %s",
		op.Target, op.FromClusterID, op.ClusterID), true
}

// resumeRecovery returns the next action of a recovery. Once the survivor leads, the recovery
// continues even if its PVC is deleted: the survivor still has the data, and new members should
// copy it as soon as possible.
func (p membershipPlanner) resumeRecovery(op v1.Operation) memberAction {
	claim := p.o.claimOf(op.Target)
	set := p.o.StatefulSet()
	claimExists := claim != nil && string(claim.UID) == op.PVCUID
	leads := p.view.leader != nil && p.view.leader.Name == op.Target
	switch {
	case !leads && !claimExists:
		return p.stall(op, v1.ReasonRecoveryBlocked, "the recovery can't continue because the volume claim of survivor %s is gone",
			op.Target)
	case !leads && isMissingOrDeleting(claim):
		return p.stall(op, v1.ReasonRecoveryBlocked, "the volume claim of survivor %s is being deleted. "+
			"Its data is lost when the pod stops, so copy the data now", op.Target)
	case !hasObservedTemplate(set):
		return p.wait(op, "waiting for the StatefulSet controller to see the new cluster ID")
	case !leads:
		return p.recoverSurvivor(op)
	case claimExists && !isMissingOrDeleting(claim) && claim.Annotations[v1.AnnotationClusterID] != op.ClusterID:
		return p.do(op, AnnotateClusterID{Names: []string{claim.Name}, ClusterID: op.ClusterID},
			"annotating %s with the new cluster ID", claim.Name)
	}
	op.Step = v1.StepDeleteOthers
	return p.deleteOthers(op)
}

// recoverSurvivor restarts the survivor's pod, so that it starts with the recovery settings.
func (p membershipPlanner) recoverSurvivor(op v1.Operation) memberAction {
	pod := p.o.Pods[op.Target]
	keyProblem := checkEncryptionKeys(p.o, op.Target)
	switch {
	case isGoneOrTerminating(pod):
		return p.wait(op, "waiting for a new pod of %s", op.Target)
	// The pod already has the template with the new cluster ID, so it needs no restart.
	case !slices.Contains(outdatedPods(p.o, p.id, p.o.StatefulSet()), pod):
		return p.wait(op, "waiting for %s to lead cluster %s: %s",
			op.Target, op.ClusterID, cmp.Or(memberProblem(p.o, op.Target).Message, "it is ready"))
	// The Secret lacks an encryption key of the volume. The running process may hold the last copy of that key.
	case keyProblem.Reason != "" && ContainerRuns(pod):
		return p.stall(op, v1.ReasonRecoveryBlocked, "the recovery must restart %s, but %s",
			op.Target, keyProblem.Message)
	}
	return p.do(op, DeletePod{Name: pod.Name, UID: string(pod.UID)}, "restarting pod %s to recover its volume", op.Target)
}

// deleteOthers deletes the rest of the old cluster, one object per call. A pod is outdated if it was created
// before the recovery, or its PVC is being deleted.
//
// It first deletes the PVCs, and then the pods that are outdated or have lost their PVC.
func (p membershipPlanner) deleteOthers(op v1.Operation) memberAction {
	outdated := map[string]bool{}
	for _, pod := range outdatedPods(p.o, p.id, p.o.StatefulSet()) {
		outdated[pod.Name] = true
	}
	for _, name := range sortedNames(p.o.Claims) {
		claim := p.o.Claims[name]
		ordinal, ok := resources.ClaimOrdinal(p.o.Cluster.Name, name)
		member := resources.PodName(p.o.Cluster.Name, ordinal)
		if !ok || member == op.Target {
			continue
		}
		if isRetained(claim) || isMissingOrDeleting(claim) {
			continue
		}
		clusterID := claim.Annotations[v1.AnnotationClusterID]
		// An outdated pod may have initialized a PVC for the old cluster before that PVC got an ID.
		mayHoldOldData := clusterID == op.FromClusterID || (clusterID == "" && outdated[member])
		if !mayHoldOldData {
			continue
		}
		if !hasClusterLabel(p.o.Cluster, claim) {
			return p.stall(op, v1.ReasonVolumeOwnershipUnknown, "%s needs a new volume, but %s",
				member, foreignClaimMessage(p.o.Cluster, claim))
		}
		return p.do(op, DeleteClaim{Name: name, UID: string(claim.UID)}, "deleting volume claim %s of the old cluster", name)
	}
	for _, name := range sortedNames(p.o.Pods) {
		pod := p.o.Pods[name]
		if name == op.Target || pod.DeletionTimestamp != nil {
			continue
		}
		if outdated[name] || isMissingOrDeleting(p.o.claimOf(name)) {
			return p.do(op, DeletePod{Name: name, UID: string(pod.UID)}, "deleting pod %s of the old cluster", name)
		}
	}
	// An action without an operation ends the recovery.
	return memberAction{
		why: explainf(v1.ReasonRecoveringQuorum, "%s is now the only member of cluster %s, with its data from cluster %s; the operator adds new members next",
			op.Target, op.ClusterID, op.FromClusterID),
	}
}
