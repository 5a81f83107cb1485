package plan

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// This file decides whether an unschedulable member should give up its volume. That helps only if no Kubernetes node
// can mount the volume, and a new member would find a node and a volume. Otherwise the member recovers fastest by
// keeping its volume, for example after a zone outage.

// These are parts of the scheduler's reasons for rejecting a Kubernetes node.
var (
	// volumeRejections mean that the pod's volume can't be used on the node.
	volumeRejections = []string{
		"volume node affinity conflict",
		"didn't match PersistentVolume's node affinity",
		"no available volume zone",
		"[VolumeBinding]",
	}
	// lostNodeRejections are the taints of a node that is down.
	lostNodeRejections = []string{corev1.TaintNodeUnreachable, corev1.TaintNodeNotReady, corev1.TaintNodeOutOfService}
	// fullNodeRejections mean that the node has no capacity for the pod.
	fullNodeRejections = []string{"Insufficient ", "Too many pods"}
)

// PendingVolumes holds each member's UnscheduledVolume by the volume's name. It omits a volume whose read failed.
type PendingVolumes map[string]PendingVolume

// PendingVolume describes the Kubernetes nodes that could mount a volume. The fields after Stranded are set only
// for a stranded volume.
type PendingVolume struct {
	// NodesUnknown is set if the operator may not read the volume or the nodes, or if the volume names no nodes.
	// IsRejectedOnlyForVolume then says whether the volume is stranded.
	NodesUnknown bool
	// Stranded is set if all those nodes are gone or lost.
	Stranded bool
	// NodeDeleted is set if the volume belongs to a single Node, and that Node was deleted.
	NodeDeleted bool
	// NeedsSpareVolume is set if no provisioner would create a new member's volume.
	NeedsSpareVolume bool
	// StorageUnknown is set if the operator may not list what it needs for NeedsSpareVolume. It assumes a provisioner.
	StorageUnknown bool
	// SuccessorFits is set if a working node meets the pod's scheduling rules, such as spec.pod.spreadAcross, and a new
	// member would get a volume there.
	SuccessorFits bool
	// ExcludedNodes counts the working nodes that may have capacity, but have no volume for a new member, or whose
	// failure domain takes no more members.
	ExcludedNodes int
}

// isPinnedByVolume reports whether an unschedulable pod can't return to its volume, and may run with a new one.
func (p membershipPlanner) isPinnedByVolume(pod *corev1.Pod) bool {
	volume := p.o.PendingVolumes[p.o.UnscheduledVolume(pod.Name)]
	if !volume.Stranded || lacksNodeForSuccessor(pod, volume) {
		return false
	}
	if p.hasUnprovenTemplate(pod) {
		// The template may fit no node, and an autoscaler may then have removed the idle nodes of the volume's zone.
		// A corrected spec would bring them back.
		return isRejectedForVolume(pod)
	}
	return true
}

// lacksNodeForSuccessor reports whether the replacement of a stranded volume must wait for a node.
func lacksNodeForSuccessor(pod *corev1.Pod, volume PendingVolume) bool {
	if volume.NodeDeleted {
		// The volume won't return, and an autoscaler adds no node for a pod that is tied to it.
		return false
	}
	if !volume.SuccessorFits {
		return true
	}
	// SuccessorFits ignores capacity, and the scheduler doesn't say which nodes are full. But a node that it rejects
	// for the volume has capacity. If there are more of those than ExcludedNodes, one of them fits.
	someNodeIsFull := containsAny(schedulingFailure(pod).Message, fullNodeRejections)
	return someNodeIsFull && countRejectedForVolume(pod) <= volume.ExcludedNodes
}

// isRejectedForVolume reports whether the scheduler rejects any node because of the pod's volume. It checks the
// volume only on nodes that have capacity for the pod, and meet its selectors and tolerations.
func isRejectedForVolume(pod *corev1.Pod) bool {
	return containsAny(schedulingFailure(pod).Message, volumeRejections)
}

// countRejectedForVolume returns the number of nodes that the scheduler rejects because of the pod's volume.
func countRejectedForVolume(pod *corev1.Pod) int {
	count := 0
	for _, rejection := range schedulerRejections(pod) {
		number, _, _ := strings.Cut(rejection, " ")
		nodes, err := strconv.Atoi(number)
		if err == nil && containsAny(rejection, volumeRejections) {
			count += nodes
		}
	}
	return count
}

// IsRejectedOnlyForVolume reports whether the scheduler rejects every node that is up because of the pod's volume.
// The scheduler doesn't say which node has the volume. So any other reason, such as insufficient memory, may be the
// only thing that keeps the pod from its data.
func IsRejectedOnlyForVolume(pod *corev1.Pod) bool {
	pinned := false
	for _, rejection := range schedulerRejections(pod) {
		if containsAny(rejection, volumeRejections) {
			pinned = true
		} else if !containsAny(rejection, lostNodeRejections) {
			return false
		}
	}
	return pinned
}

// SchedulerShowsFreeNode estimates PendingVolume.SuccessorFits for an operator that may not list nodes.
func SchedulerShowsFreeNode(o *Observed, pod *corev1.Pod) bool {
	spread := o.Cluster.Spec.Pod.SpreadAcross
	if spread == nil {
		return true
	}
	if *spread == v1.SpreadZones {
		return false // The scheduler's message names no zones.
	}
	return hasNodeWithoutMember(o, pod)
}

// hasNodeWithoutMember reports whether the scheduler rejects more nodes for a pod's volume than the other members need.
// It checks the volume before the spreading rules, so each of those nodes may hold a member.
func hasNodeWithoutMember(o *Observed, pod *corev1.Pod) bool {
	free := countRejectedForVolume(pod)
	for name, other := range o.Pods {
		// A pending member with a lower ordinal is replaced first, and takes a node too.
		if other.Spec.NodeName != "" || name < pod.Name {
			free--
		}
	}
	return free > 0
}

// describePendingVolume returns a suffix for the scheduler's message that says what happens to a member's volume.
func describePendingVolume(o *Observed, member string) string {
	name := o.UnscheduledVolume(member)
	volume, observed := o.PendingVolumes[name]
	pod := o.Pods[member]
	switch tracked := o.Failures[member]; {
	case !observed:
		return ""
	case tracked.cause == causeStranded:
		note := ""
		if volume.StorageUnknown {
			note = ". The operator can't check that a new member would get a volume; let it list nodes, PersistentVolumes and StorageClasses"
		}
		return fmt.Sprintf(" No node can mount its volume %s since %s; spec.recovery.memberReplacement counts from then%s",
			name, tracked.since.UTC().Format(time.RFC3339), note)
	case volume.Stranded && lacksNodeForSuccessor(pod, volume):
		note := ""
		switch {
		case volume.NodesUnknown:
			note = "The operator can't see the volume's nodes, and may miss a node that fits. "
		case volume.NeedsSpareVolume && volume.SuccessorFits:
			note = "A spare PersistentVolume exists, but its node may be full. "
		case volume.NeedsSpareVolume:
			note = "The StorageClass has no provisioner, so a new member needs a spare PersistentVolume on its node. "
		}
		return fmt.Sprintf(" It keeps its volume %s, and waits for a node that can mount it or that fits a new member. "+
			"%sTo replace the member anyway, run: kubectl -n %s delete --wait=false pvc/%s pod/%s",
			name, note, o.Cluster.Namespace, o.claimOf(member).Name, member)
	case !isRejectedForVolume(pod):
		return ""
	case volume.NodesUnknown:
		return fmt.Sprintf(" The operator can't see the nodes of its volume %s; if they are gone for good, delete the pod and its PVC", name)
	}
	return fmt.Sprintf(" It waits for a node of its volume %s; if that node is gone for good, delete the Node", name)
}

// schedulerRejections returns A and B of the message "0/3 nodes are available: A, B. preemption: C."
func schedulerRejections(pod *corev1.Pod) []string {
	_, reasons, _ := strings.Cut(schedulingFailure(pod).Message, " available: ")
	reasons, _, _ = strings.Cut(reasons, ". ")
	return strings.Split(reasons, ", ")
}

// UnscheduledVolume returns the name of an unschedulable member's PersistentVolume. It returns ""
// if the PVC is unbound, and for any other member.
func (o *Observed) UnscheduledVolume(member string) string {
	pod := o.Pods[member]
	claim := o.claimOf(member)
	if pod == nil || claim == nil || !isUnschedulable(pod) {
		return ""
	}
	return claim.Spec.VolumeName
}

func containsAny(text string, parts []string) bool {
	return slices.ContainsFunc(parts, func(part string) bool { return strings.Contains(text, part) })
}
