package v1

import (
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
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

func (n *NetworkPolicySpec) validate(path *field.Path) field.ErrorList {
	return slices.Concat(
		oneOf(path.Child("mode"), n.Mode, NetworkPolicyManaged, NetworkPolicyDisabled),
		validatePeers(path.Child("clientFrom"), n.ClientFrom),
		validatePeers(path.Child("monitoringFrom"), n.MonitoringFrom),
	)
}

func validatePeers(path *field.Path, peers []NetworkPeer) field.ErrorList {
	errs := maxItems(path, len(peers), 32)
	for i := range peers {
		errs = append(errs, peers[i].validate(path.Index(i))...)
	}
	return errs
}

// validate checks a peer, including its selectors. The schema doesn't check those, so the API server would
// refuse them only in the NetworkPolicy.
func (p *NetworkPeer) validate(path *field.Path) field.ErrorList {
	var errs field.ErrorList
	hasBlock := p.IPBlock != nil
	hasSelector := p.PodSelector != nil || p.NamespaceSelector != nil
	if hasBlock == hasSelector {
		errs = append(errs, field.Invalid(path, "", "must be either an ipBlock or selected by podSelector, namespaceSelector or both"))
	}
	options := metav1validation.LabelSelectorValidationOptions{}
	errs = append(errs, metav1validation.ValidateLabelSelector(p.PodSelector, options, path.Child("podSelector"))...)
	errs = append(errs,
		metav1validation.ValidateLabelSelector(p.NamespaceSelector, options, path.Child("namespaceSelector"))...)
	if p.IPBlock == nil {
		return errs
	}
	return append(errs, p.IPBlock.validate(path.Child("ipBlock"))...)
}

func (b *IPBlock) validate(path *field.Path) field.ErrorList {
	errs := slices.Concat(maxLength(path.Child("cidr"), b.CIDR, 64), maxItems(path.Child("except"), len(b.Except), 16))
	block, ok := parseBlock(b.CIDR)
	if !ok {
		return append(errs, field.Invalid(path.Child("cidr"), b.CIDR, "must be a block of addresses, such as 10.0.0.0/8"))
	}
	for i, except := range b.Except {
		part, ok := parseBlock(except)
		isStrictSubnet := ok && part.Bits() > block.Bits() && block.Contains(part.Addr())
		if !isStrictSubnet {
			errs = append(errs, field.Invalid(path.Child("except").Index(i), except, "must be a part of "+b.CIDR))
		}
	}
	return errs
}

// parseBlock parses a CIDR. Like the API server, it refuses IPv4-mapped IPv6 addresses.
func parseBlock(text string) (netip.Prefix, bool) {
	block, err := netip.ParsePrefix(text)
	return block, err == nil && !block.Addr().Is4In6()
}
