package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// NetworkPolicySpec controls who can reach the members' ports. It needs a
// network plugin that enforces NetworkPolicies.
type NetworkPolicySpec struct {
	// mode Managed maintains a NetworkPolicy for the members. Disabled removes it
	// and ignores clientFrom and monitoringFrom.
	// +optional
	// +kubebuilder:default=Managed
	Mode NetworkPolicyMode `json:"mode,omitempty"`

	// clientFrom lists who can reach the store, in addition to pods in the same
	// namespace and the operator. Traffic through a load balancer or node port needs an entry too.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	ClientFrom []NetworkPeer `json:"clientFrom,omitempty"`

	// monitoringFrom lists who can reach metrics and health on port 8402, in
	// addition to the operator.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	MonitoringFrom []NetworkPeer `json:"monitoringFrom,omitempty"`
}

// NetworkPolicyMode controls whether the operator maintains a NetworkPolicy.
// +kubebuilder:validation:Enum=Managed;Disabled
type NetworkPolicyMode string

const (
	// NetworkPolicyManaged maintains a NetworkPolicy.
	NetworkPolicyManaged NetworkPolicyMode = "Managed"
	// NetworkPolicyDisabled creates no NetworkPolicy.
	NetworkPolicyDisabled NetworkPolicyMode = "Disabled"
)

// NetworkPeer selects pods or an IP range, like a NetworkPolicyPeer.
//
// +kubebuilder:validation:XValidation:rule="has(self.ipBlock) != (has(self.podSelector) || has(self.namespaceSelector))",message="a peer is either an ipBlock or selected by podSelector, namespaceSelector or both"
type NetworkPeer struct {
	// podSelector selects pods by label. An empty selector matches all pods.
	// +optional
	PodSelector *metav1.LabelSelector `json:"podSelector,omitempty"`

	// namespaceSelector selects namespaces by label. An empty selector matches all
	// namespaces. The default is the RaftCluster's namespace.
	// +optional
	NamespaceSelector *metav1.LabelSelector `json:"namespaceSelector,omitempty"`

	// ipBlock selects an IP range. It can't be combined with a selector.
	// +optional
	IPBlock *IPBlock `json:"ipBlock,omitempty"`
}

// IPBlock is an IP range with optional exceptions.
//
// +kubebuilder:validation:XValidation:rule="!isCIDR(self.cidr) || !has(self.except) || self.except.all(e, isCIDR(e) && cidr(self.cidr).containsCIDR(e) && cidr(self.cidr).prefixLength() < cidr(e).prefixLength())",message="each block in except must be a part of cidr"
type IPBlock struct {
	// cidr is the range, such as 10.0.0.0/8 or 2001:db8::/64.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule="isCIDR(self)",message="must be a block of addresses, such as 10.0.0.0/8"
	CIDR string `json:"cidr"`

	// except lists ranges within cidr to exclude.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=64
	Except []string `json:"except,omitempty"`
}
