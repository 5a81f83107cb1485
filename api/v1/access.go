package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// AccessSpec configures access control; see docs/access.md.
type AccessSpec struct {
	// The mode has no default in the CRD. The API server would apply a default to existing clusters too, and so lock
	// out their readers.

	// mode is the minimum mode of every store namespace. Without it, a new store is
	// Enforced, and a running, retained or restored store keeps its mode. If that mode is
	// Open, Ready is False until you set this field.
	// +optional
	Mode *AccessMode `json:"mode,omitempty"`

	// rules replace the store-wide rules, which apply to all store namespaces. The
	// mode rises only after they are written. An empty list removes all store-wide
	// rules. Removing the field removes the rules that it declared.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	Rules *[]AccessRule `json:"rules,omitempty"`

	// audience is the audience that a ServiceAccount token must name. It defaults
	// to NAME.NAMESPACE.svc. Use a different audience for each cluster, and never
	// the API server's.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^\S*$`
	Audience string `json:"audience,omitempty"`

	// tokenLifetimeMaxSeconds is the longest accepted lifetime of a ServiceAccount
	// token. It defaults to 90000, which is 25 hours.
	// +optional
	// +kubebuilder:validation:Minimum=600
	// +kubebuilder:validation:Maximum=31536000
	TokenLifetimeMaxSeconds *int64 `json:"tokenLifetimeMaxSeconds,omitempty"`

	// plaintextTokens controls whether enforced namespaces accept tokens on port
	// 8400. It defaults to Refused with TLS, and to Allowed without.
	// +optional
	PlaintextTokens *PlaintextTokenPolicy `json:"plaintextTokens,omitempty"`

	// withdrawnKeysDroppedTime drops the signing keys that the API server no longer
	// lists, without the usual 10-minute delay. Each new value applies once, at
	// that time.
	// +optional
	WithdrawnKeysDroppedTime *metav1.Time `json:"withdrawnKeysDroppedTime,omitempty"`

	// oidc lets people sign in; see docs/sign-in.md. Members must reach the issuer.
	// A change restarts no pod.
	// +optional
	OIDC *OIDCSpec `json:"oidc,omitempty"`
}

// AccessMode selects what happens to a request that no rule allows.
// +kubebuilder:validation:Enum=Open;Report;Enforced
type AccessMode string

const (
	// AccessOpen serves the request.
	AccessOpen AccessMode = "Open"
	// AccessReport serves the request and records it in the audit log.
	AccessReport AccessMode = "Report"
	// AccessEnforced refuses the request.
	AccessEnforced AccessMode = "Enforced"
)

// PlaintextTokenPolicy controls tokens that arrive without TLS.
// +kubebuilder:validation:Enum=Refused;Allowed
type PlaintextTokenPolicy string

const (
	// PlaintextTokensRefused accepts them only from loopback.
	PlaintextTokensRefused PlaintextTokenPolicy = "Refused"
	// PlaintextTokensAllowed accepts them, for example behind a service mesh.
	PlaintextTokensAllowed PlaintextTokenPolicy = "Allowed"
)
