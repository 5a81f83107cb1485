package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// BackupSpec schedules backups of the whole store; see docs/operate/backups.md.
type BackupSpec struct {
	// schedule is a CronJob schedule in UTC, such as "17 3 * * *" or "@hourly".
	// +kubebuilder:validation:MaxLength=128
	// +kubebuilder:validation:Pattern=`^(@[a-z]+|@every \S+|\S+( +\S+){4})$`
	Schedule string `json:"schedule"`

	// to is where backups go. Each cluster ID gets its own folder there.
	To BackupLocation `json:"to"`

	// keepDays is the age at which this cluster's backups are deleted. The newest
	// three always stay. It defaults to 30, and 0 keeps all backups.
	// +optional
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=36500
	KeepDays *int64 `json:"keepDays,omitempty"`

	// recipients are the age public keys that backups are encrypted to. Without
	// any, backups are not encrypted. With spec.encryption, a new schedule needs one.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=16
	// +kubebuilder:validation:items:MaxLength=2048
	// +kubebuilder:validation:items:Pattern=`^age1[a-z0-9]+$`
	Recipients []string `json:"recipients,omitempty"`
}

// BackupLocation is an S3 bucket or a volume claim.
//
// +kubebuilder:validation:XValidation:rule="has(self.s3) != (has(self.claimName) && size(self.claimName) > 0)",message="set exactly one of s3 and claimName"
type BackupLocation struct {
	// s3 is a bucket on an S3-compatible server.
	// +optional
	S3 *S3Location `json:"s3,omitempty"`

	// claimName names a PersistentVolumeClaim that you created in the same
	// namespace. It outlives the RaftCluster.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	ClaimName string `json:"claimName,omitempty"`
}

// S3Location is a prefix in a bucket, with the credentials for it.
//
// +kubebuilder:validation:XValidation:rule="has(self.secretName) && size(self.secretName) > 0 || has(self.serviceAccountName) && size(self.serviceAccountName) > 0",message="set secretName or serviceAccountName"
type S3Location struct {
	// endpoint is the server's URL, without a path.
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:Pattern=`^https?://[^\s/@?#]+/?$`
	Endpoint string `json:"endpoint"`

	// bucket names an existing bucket.
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[A-Za-z0-9][-._A-Za-z0-9]*$`
	Bucket string `json:"bucket"`

	// prefix is the folder in the bucket.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	Prefix string `json:"prefix,omitempty"`

	// region is the bucket's region.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	Region string `json:"region,omitempty"`

	// addressing VirtualHost puts the bucket in the host name, as some providers
	// require. The default, Path, puts it in the path, except on AWS, Google Cloud and Alibaba Cloud.
	// +optional
	Addressing *S3Addressing `json:"addressing,omitempty"`

	// secretName names a Secret with the keys AWS_ACCESS_KEY_ID,
	// AWS_SECRET_ACCESS_KEY and, optionally, AWS_SESSION_TOKEN.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	SecretName string `json:"secretName,omitempty"`

	// serviceAccountName names the Job's ServiceAccount. Without secretName, the
	// Job uses the AWS role of this account. Other clouds need secretName.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	ServiceAccountName string `json:"serviceAccountName,omitempty"`

	// caConfigMapName names a ConfigMap whose key ca.crt holds the server's private CA.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	CAConfigMapName string `json:"caConfigMapName,omitempty"`
}

// S3Addressing selects where a request names the bucket.
// +kubebuilder:validation:Enum=Path;VirtualHost
type S3Addressing string

const (
	// S3Path sends requests to https://HOST/BUCKET/KEY, unless HOST is known to take the bucket in its name.
	S3Path S3Addressing = "Path"
	// S3VirtualHost sends requests to https://BUCKET.HOST/KEY.
	S3VirtualHost S3Addressing = "VirtualHost"
)

// BootstrapSpec selects a new cluster's initial data.
type BootstrapSpec struct {
	// restore creates the cluster from a backup. If that fails, the cluster stays
	// unavailable. The operator ignores the field if the cluster or its volumes
	// already exist.
	// +optional
	Restore *RestoreSpec `json:"restore,omitempty"`
}

// RestoreSpec names the backup to restore.
type RestoreSpec struct {
	// from is the original cluster's spec.backup.to.
	From BackupLocation `json:"from"`

	// name is a backup's name, or a cluster ID for that cluster's newest backup.
	// You can omit it if the location holds the backups of only one cluster.
	// +optional
	// +kubebuilder:validation:MaxLength=256
	Name string `json:"name,omitempty"`

	// identitySecretName names a Secret whose key "identity" holds the age private
	// key of an encrypted backup.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	IdentitySecretName string `json:"identitySecretName,omitempty"`
}

// BackupStatus describes one backup.
type BackupStatus struct {
	// name is the backup's path in its location, for spec.bootstrap.restore.name.
	// +optional
	// +kubebuilder:validation:MaxLength=256
	Name string `json:"name,omitempty"`

	// time is when the backup was taken.
	// +optional
	Time metav1.Time `json:"time,omitzero"`

	// revision is the store's revision in the backup.
	// +optional
	Revision int64 `json:"revision,omitempty"`

	// sizeBytes is the size of the stored file.
	// +optional
	SizeBytes int64 `json:"sizeBytes,omitempty"`

	// warning is the Job's warning, such as an old backup that it could not delete.
	// +optional
	// +kubebuilder:validation:MaxLength=1024
	Warning string `json:"warning,omitempty"`
}
