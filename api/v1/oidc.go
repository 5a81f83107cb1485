package v1

import (
	"regexp"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation/field"
)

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

var (
	// issuerURL matches an HTTPS URL whose path is printable ASCII without a space, double quote, "#" or "?".
	issuerURL = regexp.MustCompile(`^https://[-._:a-zA-Z0-9\[\]]+(/[!$->@-~]*)?$`)
	// oidcWord matches printable ASCII without spaces, double quotes or backslashes.
	oidcWord          = regexp.MustCompile(`^[!#-\[\]-~]+$`)
	optionalConfigMap = regexp.MustCompile(`^([a-z0-9]([-a-z0-9.]*[a-z0-9])?)?$`)
)

func (o *OIDCSpec) validate(path *field.Path) field.ErrorList {
	if o == nil {
		return nil
	}
	word := func(path *field.Path, text string) field.ErrorList {
		return append(maxLength(path, text, 253),
			matches(path, text, oidcWord, "must be one word of ASCII characters, without quotes")...)
	}
	errs := slices.Concat(
		maxLength(path.Child("issuer"), o.Issuer, 2048),
		matches(path.Child("issuer"), o.Issuer, issuerURL, "must be an HTTPS URL without a query, such as https://login.example.com"),
		word(path.Child("clientID"), o.ClientID),
		maxItems(path.Child("scopes"), len(o.Scopes), 32),
		maxLength(path.Child("caConfigMap"), o.CAConfigMap, 253),
		matches(path.Child("caConfigMap"), o.CAConfigMap, optionalConfigMap, "must be the name of a ConfigMap"),
	)
	for i, scope := range o.Scopes {
		errs = append(errs, word(path.Child("scopes").Index(i), scope)...)
	}
	if o.NameClaim != "" {
		errs = append(errs, word(path.Child("nameClaim"), o.NameClaim)...)
	}
	if o.GroupsClaim != "" {
		errs = append(errs, word(path.Child("groupsClaim"), o.GroupsClaim)...)
	}
	return errs
}
