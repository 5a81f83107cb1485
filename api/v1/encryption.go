package v1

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
