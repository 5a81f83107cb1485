package v1

import (
	corev1 "k8s.io/api/core/v1"
)

// PodSpec customizes the members' pods. It is not a full pod template, so pods
// always meet the restricted Pod Security Standard and mount only the cluster's
// own volumes.
type PodSpec struct {
	// labels are added to the pods.
	// +optional
	// +nullable
	// +kubebuilder:validation:MaxProperties=32
	// +kubebuilder:validation:XValidation:rule="self.all(k, !k.startsWith('conclave.dev/') && (!k.startsWith('app.kubernetes.io/') || k == 'app.kubernetes.io/version'))",message="labels under conclave.dev/ and app.kubernetes.io/ belong to the operator, except app.kubernetes.io/version"
	Labels map[string]string `json:"labels,omitempty"`

	// annotations are added to the pods.
	// +optional
	// +nullable
	// +kubebuilder:validation:MaxProperties=32
	// +kubebuilder:validation:XValidation:rule="self.all(k, !k.startsWith('conclave.dev/'))",message="annotations under conclave.dev/ belong to the operator"
	Annotations map[string]string `json:"annotations,omitempty"`

	// resources sets each member's requests and limits.
	// +optional
	// +nullable
	Resources PodResources `json:"resources,omitzero"`

	// spreadAcross has no default. If spreading were required by default, a cluster of three members couldn't start on
	// a Kubernetes cluster with one node.

	// spreadAcross requires spreading, in addition to affinity and
	// topologySpreadConstraints. Nodes runs each member on its own node. Zones also
	// spreads them evenly over at least three zones. A pod that doesn't fit stays
	// Pending. Without this field, spreading is only a preference.
	// +optional
	SpreadAcross *SpreadDomain `json:"spreadAcross,omitempty"`

	// affinity replaces the default, which prefers to put members in different
	// zones. Its nodeAffinity also applies to the backup and restore Jobs.
	// +optional
	Affinity *corev1.Affinity `json:"affinity,omitempty"`

	// topologySpreadConstraints replaces the default preference for different nodes
	// and zones. An empty list disables spreading. A constraint without a
	// labelSelector counts this cluster's members.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=8
	TopologySpreadConstraints []corev1.TopologySpreadConstraint `json:"topologySpreadConstraints,omitempty"`

	// tolerations are copied to the pods.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	Tolerations []corev1.Toleration `json:"tolerations,omitempty"`

	// nodeSelector restricts the pods to nodes with these labels.
	// +optional
	// +nullable
	// +kubebuilder:validation:MaxProperties=32
	NodeSelector map[string]string `json:"nodeSelector,omitempty"`

	// priorityClassName names the pods' PriorityClass.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	PriorityClassName string `json:"priorityClassName,omitempty"`

	// terminationGracePeriodSeconds is the time that a member has to transfer
	// leadership, drain its clients and close its log.
	// +optional
	// +kubebuilder:default=30
	// +kubebuilder:validation:Minimum=10
	// +kubebuilder:validation:Maximum=600
	TerminationGracePeriodSeconds int64 `json:"terminationGracePeriodSeconds,omitempty"`

	// securityContext replaces the default user, group and fsGroup, all 65532.
	// An empty object leaves all three to the platform, as OpenShift requires.
	// +optional
	SecurityContext *PodSecurityContext `json:"securityContext,omitempty"`
}

// SpreadDomain is the kind of failure domain that members must spread across.
// +kubebuilder:validation:Enum=Nodes;Zones
type SpreadDomain string

const (
	// SpreadNodes lets the cluster survive the loss of any one node.
	SpreadNodes SpreadDomain = "Nodes"
	// SpreadZones lets the cluster survive the loss of any one zone.
	SpreadZones SpreadDomain = "Zones"
)

// JobsSpec customizes the backup and restore Jobs and their pods.
type JobsSpec struct {
	// labels are added to the Jobs and their pods. They override spec.pod.labels.
	// +optional
	// +nullable
	// +kubebuilder:validation:MaxProperties=32
	// +kubebuilder:validation:XValidation:rule="self.all(k, !k.startsWith('conclave.dev/') && (!k.startsWith('app.kubernetes.io/') || k == 'app.kubernetes.io/version'))",message="labels under conclave.dev/ and app.kubernetes.io/ belong to the operator, except app.kubernetes.io/version"
	Labels map[string]string `json:"labels,omitempty"`

	// annotations are added to the Jobs and their pods. They override
	// spec.pod.annotations.
	// +optional
	// +nullable
	// +kubebuilder:validation:MaxProperties=32
	// +kubebuilder:validation:XValidation:rule="self.all(k, !k.startsWith('conclave.dev/'))",message="annotations under conclave.dev/ belong to the operator"
	Annotations map[string]string `json:"annotations,omitempty"`

	// resources replaces the default requests and limits of a Job's pod. By default it
	// requests 100m CPU and 64Mi, and its memory limit is 128Mi. Its CPU limit is the lower
	// of one CPU and the members' limit, or none if they have no CPU limit.
	// +optional
	Resources *PodResources `json:"resources,omitempty"`
}

// PodSecurityContext holds the IDs that members run with. The platform or the
// image chooses an ID that is omitted.
type PodSecurityContext struct {
	// runAsUser is the user ID. Members never run as root.
	// +optional
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=2147483647
	RunAsUser *int64 `json:"runAsUser,omitempty"`

	// runAsGroup is the primary group ID.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	RunAsGroup *int64 `json:"runAsGroup,omitempty"`

	// fsGroup is the group that gives a member access to its volume, tokens and
	// certificates. Omit it only on a platform that assigns one.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=2147483647
	FSGroup *int64 `json:"fsGroup,omitempty"`
}

// PodResources holds a pod's requests and limits.
type PodResources struct {
	// requests are the resources reserved for the pod.
	// +optional
	// +nullable
	// +kubebuilder:validation:MaxProperties=16
	Requests corev1.ResourceList `json:"requests,omitempty"`

	// limits cap the pod's resources. A member's memory limit also bounds the size of
	// the store.
	// +optional
	// +nullable
	// +kubebuilder:validation:MaxProperties=16
	Limits corev1.ResourceList `json:"limits,omitempty"`
}
