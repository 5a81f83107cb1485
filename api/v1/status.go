package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// RaftClusterStatus is the state that the operator last observed. The operator
// can rebuild every field except access, operation, recovery, backup and restore.
type RaftClusterStatus struct {
	// observedGeneration is the generation of the spec that this status describes.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`

	// clusterID identifies the cluster with 32 hexadecimal digits. The copies on
	// the ConfigMap and the volume claims are authoritative.
	// +optional
	// +kubebuilder:validation:MaxLength=32
	ClusterID string `json:"clusterID,omitempty"`

	// replicas is the number of pods that the StatefulSet runs.
	// +optional
	Replicas int32 `json:"replicas"`

	// readyReplicas is the number of pods that are ready.
	// +optional
	ReadyReplicas int32 `json:"readyReplicas"`

	// voters is the number of voting members, according to the leader.
	// +optional
	Voters int32 `json:"voters"`

	// learners is the number of members that receive the log without a vote.
	// +optional
	Learners int32 `json:"learners"`

	// selector matches the members' pods.
	// +optional
	// +kubebuilder:validation:MaxLength=256
	Selector string `json:"selector,omitempty"`

	// leader is the leader's name. It is empty if the operator knows no leader.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	Leader string `json:"leader,omitempty"`

	// currentVersion is the oldest version that a member reports.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	CurrentVersion string `json:"currentVersion,omitempty"`

	// targetVersion is the version that updated pods run. It is empty until the
	// first one responds.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	TargetVersion string `json:"targetVersion,omitempty"`

	// endpoint is the address for clients inside the Kubernetes cluster.
	// +optional
	// +kubebuilder:validation:MaxLength=256
	Endpoint string `json:"endpoint,omitempty"`

	// members is the membership that the leader last reported, sorted by name.
	// +optional
	// +listType=map
	// +listMapKey=memberID
	// +kubebuilder:validation:MaxItems=16
	Members []MemberStatus `json:"members,omitempty"`

	// singlePointOfFailure names a node or zone that holds so many voters that its
	// loss stops writes, such as "node worker-1". QuorumAtRisk gives the remedy.
	// +optional
	// +kubebuilder:validation:MaxLength=260
	SinglePointOfFailure string `json:"singlePointOfFailure,omitempty"`

	// store holds the store's settings as last reported.
	// +optional
	Store *StoreStatus `json:"store,omitempty"`

	// access describes the declared rules. It is absent unless the spec has
	// access.rules or store.namespaces.
	// +optional
	Access *AccessStatus `json:"access,omitempty"`

	// operation is the membership or leadership change in progress. The operator
	// records each step before taking it, so it can resume after a restart.
	// +optional
	Operation *Operation `json:"operation,omitempty"`

	// recovery describes the last quorum recovery.
	// +optional
	Recovery *RecoveryStatus `json:"recovery,omitempty"`

	// backup describes the last verified backup. It is empty until the first one.
	// +optional
	Backup *BackupStatus `json:"backup,omitempty"`

	// restore describes the backup that the cluster was created from. It is empty
	// until the restore Job reports it.
	// +optional
	Restore *BackupStatus `json:"restore,omitempty"`

	// conditions report the cluster's health. Ready is the summary, Available means
	// that the cluster has a quorum, and Stalled needs an admin.
	// docs/troubleshooting.md lists the reasons.
	// +optional
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=32
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// RecoveryStatus describes a completed quorum recovery.
type RecoveryStatus struct {
	// survivor is the member that the cluster was recovered from.
	// +kubebuilder:validation:MaxLength=63
	Survivor string `json:"survivor"`

	// fromClusterID is the cluster ID before the recovery.
	// +kubebuilder:validation:MaxLength=32
	FromClusterID string `json:"fromClusterID"`

	// completedTime is when the operator finished deleting the other old members.
	CompletedTime metav1.Time `json:"completedTime,omitzero"`
}

// MemberStatus describes one member.
type MemberStatus struct {
	// memberID identifies the member with 16 hexadecimal digits. A pod that loses
	// its volume gets a new ID.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=16
	MemberID string `json:"memberID"`

	// name is the name of the member and its pod.
	// +kubebuilder:validation:MaxLength=63
	Name string `json:"name"`

	// role is Voter or Learner.
	Role MemberRole `json:"role"`

	// ready is true if the member serves clients.
	// +optional
	Ready bool `json:"ready"`

	// forked is true if the member last reported another history than the leader's. The
	// operator doesn't replace it, because its volume holds the only copy of some writes.
	// +optional
	Forked bool `json:"forked,omitempty"`

	// staleBeforeUpdate is true if the member is stale or, once a rolling update has replaced its
	// pod, was stale before. The update may continue although such a member is still stale.
	// +optional
	StaleBeforeUpdate bool `json:"staleBeforeUpdate,omitempty"`

	// version is the version that the member reports. It is empty if the member
	// doesn't respond.
	// +optional
	// +kubebuilder:validation:MaxLength=128
	Version string `json:"version,omitempty"`
}

// MemberRole is a member's role in the Raft configuration.
// +kubebuilder:validation:Enum=Voter;Learner
type MemberRole string

const (
	// MemberVoter takes part in elections and in the quorum.
	MemberVoter MemberRole = "Voter"
	// MemberLearner receives the log but doesn't vote.
	MemberLearner MemberRole = "Learner"
)
