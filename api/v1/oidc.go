package v1

// OIDCSpec names the OpenID Connect provider at which people sign in.
type OIDCSpec struct {
	// issuer is the provider's HTTPS URL, exactly as in the iss claim of its ID tokens.
	// +required
	// +kubebuilder:validation:MaxLength=2048
	// +kubebuilder:validation:Pattern=`^https://[-._:a-zA-Z0-9\[\]]+(/[!$->@-~]*)?$`
	Issuer string `json:"issuer"`

	// clientID names a public client, which has no secret.
	// +required
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[!#-\[\]-~]+$`
	ClientID string `json:"clientID"`

	// scopes are requested in addition to openid. The default is email, profile, groups and
	// offline_access, as far as the provider lists them.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:Pattern=`^[!#-\[\]-~]+$`
	Scopes []string `json:"scopes,omitempty"`

	// nameClaim holds the NAME of the subject person:NAME. The default is email.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[!#-\[\]-~]*$`
	NameClaim string `json:"nameClaim,omitempty"`

	// groupsClaim holds each NAME of the subjects team:NAME. The default is groups.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[!#-\[\]-~]*$`
	GroupsClaim string `json:"groupsClaim,omitempty"`

	// caConfigMap names a ConfigMap whose entry ca.crt, of up to 512 KiB, replaces the
	// system's CAs for the provider.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^([a-z0-9]([-a-z0-9.]*[a-z0-9])?)?$`
	CAConfigMap string `json:"caConfigMap,omitempty"`
}
