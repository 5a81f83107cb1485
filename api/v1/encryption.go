package v1

import (
	"regexp"
	"slices"

	"k8s.io/apimachinery/pkg/util/validation/field"
)

// EncryptionSpec configures the encryption of the members' volumes.
type EncryptionSpec struct {
	// secretName names your own Secret. Its entry "keys" has one base64 key of 32 bytes
	// on each line. The first key encrypts, and all decrypt. Keep a copy elsewhere:
	// the volumes are unreadable without it.
	// +required
	// +kubebuilder:validation:MaxLength=253
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$`
	SecretName string `json:"secretName"`
}

var keySecretName = regexp.MustCompile(`^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$`)

func (e *EncryptionSpec) validate(path *field.Path) field.ErrorList {
	if e == nil {
		return nil
	}
	return slices.Concat(
		maxLength(path.Child("secretName"), e.SecretName, 253),
		matches(path.Child("secretName"), e.SecretName, keySecretName, "must be the name of a Secret"),
	)
}
