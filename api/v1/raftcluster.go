package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// RaftCluster is a replicated configuration store.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:path=raftclusters,singular=raftcluster,shortName=raftc,categories=conclave
// +kubebuilder:subresource:status
// +kubebuilder:subresource:scale:specpath=.spec.replicas,statuspath=.status.replicas,selectorpath=.status.selector
// +kubebuilder:printcolumn:name="Replicas",type=integer,JSONPath=`.spec.replicas`
// +kubebuilder:printcolumn:name="Ready",type=integer,JSONPath=`.status.readyReplicas`
// +kubebuilder:printcolumn:name="Voters",type=integer,JSONPath=`.status.voters`
// +kubebuilder:printcolumn:name="Leader",type=string,JSONPath=`.status.leader`
// +kubebuilder:printcolumn:name="Version",type=string,JSONPath=`.status.currentVersion`
// +kubebuilder:printcolumn:name="Available",type=string,JSONPath=`.status.conditions[?(@.type=="Available")].status`
// +kubebuilder:printcolumn:name="Status",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].reason`
// +kubebuilder:printcolumn:name="Generation",type=integer,JSONPath=`.metadata.generation`
// +kubebuilder:printcolumn:name="Observed",type=integer,JSONPath=`.status.observedGeneration`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
// +kubebuilder:printcolumn:name="Cluster ID",type=string,JSONPath=`.status.clusterID`,priority=1
// +kubebuilder:printcolumn:name="Endpoint",type=string,JSONPath=`.status.endpoint`,priority=1
// +kubebuilder:printcolumn:name="Access",type=string,JSONPath=`.status.conditions[?(@.type=="AccessGuarded")].reason`
// +kubebuilder:validation:XValidation:rule="self.metadata.name.size() <= 45",message="the name must have at most 45 characters: pods, Services and labels are named after it"
// +kubebuilder:validation:XValidation:rule="self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')",message="the name must be a DNS-1035 label: lower case letters, digits and '-', starting with a letter and not ending in '-'"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.status) || !has(oldSelf.status.members) || oldSelf.status.members.size() == 0 || has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c, c.type == 'VolumesReady' && c.reason == 'StorageClassUnchangeable') || !has(self.spec) || !has(oldSelf.spec) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || has(self.spec.storage.storageClassName) == has(oldSelf.spec.storage.storageClassName) && (!has(self.spec.storage.storageClassName) || self.spec.storage.storageClassName == oldSelf.spec.storage.storageClassName)",message="storageClassName can't be changed, set or removed once the cluster has members",fieldPath=".spec.storage.storageClassName"
// +kubebuilder:validation:XValidation:rule="!has(self.spec) || !has(oldSelf.spec) || !has(self.spec.storage) || !has(oldSelf.spec.storage) || !has(self.spec.storage.size) || !has(oldSelf.spec.storage.size) || quantity(string(self.spec.storage.size)).compareTo(quantity(string(oldSelf.spec.storage.size))) >= 0 || !has(oldSelf.status) || !has(oldSelf.status.members) || oldSelf.status.members.size() == 0 || has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c, c.type == 'VolumesReady' && c.reason in ['VolumeExpansionRefused', 'VolumeExpanding'])",message="size can't shrink once the cluster has members; for smaller volumes, move the data to a new RaftCluster",fieldPath=".spec.storage.size"
// +kubebuilder:validation:XValidation:rule="!has(oldSelf.spec) || !has(oldSelf.spec.encryption) || has(self.spec) && has(self.spec.encryption) || !has(oldSelf.status) || !has(oldSelf.status.members) || oldSelf.status.members.size() == 0 || has(oldSelf.status.conditions) && oldSelf.status.conditions.exists(c, c.type == 'EncryptionCurrent' && c.reason == 'EncryptionNotStarted')",message="encryption can't be removed once it has started: the members need a key to read their volumes",fieldPath=".spec.encryption"
type RaftCluster struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ObjectMeta `json:"metadata,omitzero"`

	// spec is the desired state.
	// +optional
	// +kubebuilder:default={}
	Spec RaftClusterSpec `json:"spec,omitzero"`

	// status is the state that the operator last observed. Until its first update,
	// observedGeneration is -1, which Flux and Helm read as "in progress".
	// +optional
	// +kubebuilder:default={observedGeneration:-1,replicas:0,readyReplicas:0,voters:0,learners:0}
	Status RaftClusterStatus `json:"status,omitzero"`
}

// RaftClusterList is a list of RaftClusters.
//
// +kubebuilder:object:root=true
type RaftClusterList struct {
	metav1.TypeMeta `json:",inline"`
	// +optional
	metav1.ListMeta `json:"metadata,omitzero"`
	// items are the clusters.
	Items []RaftCluster `json:"items"`
}

// RaftClusterSpec is the desired state of a cluster.
//
// +kubebuilder:validation:XValidation:rule="!has(self.client) || !has(self.client.plaintext) || self.client.plaintext != 'Disabled' || !has(self.tls) || !has(self.tls.mode) || self.tls.mode != 'Disabled'",message="client.plaintext can't be Disabled together with tls.mode, or no client gets in; enable one of them"
// +kubebuilder:validation:XValidation:rule="!has(self.encryption) || !has(self.backup) || self.backup.?recipients.orValue([]).size() > 0 || (oldSelf.?backup.hasValue() && oldSelf.?backup.?recipients.orValue([]).size() == 0)",optionalOldSelf=true,message="with encryption, backup needs recipients, or its files would expose the data of the encrypted volumes; list a public key from age-keygen",fieldPath=".backup.recipients"
type RaftClusterSpec struct {
	// replicas is the number of members. It is odd, because an even number
	// tolerates no extra failure. The operator scales one member at a time and
	// removes the highest ordinal first.
	// +optional
	// +kubebuilder:default=3
	// +kubebuilder:validation:Enum=1;3;5;7
	Replicas int32 `json:"replicas,omitempty"`

	// image selects the members' container image.
	// +optional
	// +kubebuilder:default={}
	Image ImageSpec `json:"image,omitzero"`

	// reconcilePolicy Paused stops the operator from changing anything except the
	// status. It then neither takes a silent member out of the client Service nor puts one back.
	// +optional
	// +kubebuilder:default=Managed
	ReconcilePolicy ReconcilePolicy `json:"reconcilePolicy,omitempty"`

	// restartedTime restarts the pods one by one, the leader last, whenever its
	// value changes. Any time works; the current time is customary.
	// +optional
	RestartedTime *metav1.Time `json:"restartedTime,omitempty"`

	// update sets the timeouts of a rolling update.
	// +optional
	// +kubebuilder:default={}
	Update UpdateSpec `json:"update,omitzero"`

	// recovery controls recovery from lost members.
	// +optional
	// +kubebuilder:default={}
	Recovery RecoverySpec `json:"recovery,omitzero"`

	// storage configures each member's volume.
	// +optional
	// +kubebuilder:default={}
	Storage StorageSpec `json:"storage,omitzero"`

	// store sets the store's quota, history and feature level, and declares its
	// namespaces. A change restarts no pod.
	// +optional
	// +nullable
	Store StoreSpec `json:"store,omitzero"`

	// raft sets Raft timeouts and the snapshot threshold. A change restarts the
	// pods one by one.
	// +optional
	// +kubebuilder:default={}
	Raft RaftSpec `json:"raft,omitzero"`

	// client configures client access.
	// +optional
	// +kubebuilder:default={}
	Client ClientSpec `json:"client,omitzero"`

	// access sets the minimum access mode, the store-wide rules and how tokens are
	// verified. A change restarts no pod, unless the members don't accept ServiceAccount
	// tokens yet: such a cluster has no condition IdentityReady. Adding the field, even
	// as {}, then restarts the pods one by one, and they accept the tokens.
	// +optional
	Access *AccessSpec `json:"access,omitempty"`

	// configFrom lets ConfigSets and ConfigExports of other namespaces use the cluster.
	// +optional
	// +nullable
	ConfigFrom ConfigFromSpec `json:"configFrom,omitzero"`

	// backup schedules backups. Adding or removing it restarts the pods one by one.
	// +optional
	Backup *BackupSpec `json:"backup,omitempty"`

	// encryption encrypts the members' volumes. Adding it restarts the pods one by one.
	// It can't be removed once it has started.
	// +optional
	Encryption *EncryptionSpec `json:"encryption,omitempty"`

	// bootstrap selects a new cluster's initial data.
	// +optional
	// +nullable
	Bootstrap BootstrapSpec `json:"bootstrap,omitzero"`

	// inheritedMetadata adds labels and annotations to every object that the operator
	// creates for the cluster, including pods, PVCs and Jobs. A change restarts the pods
	// one by one.
	// +optional
	// +nullable
	InheritedMetadata InheritedMetadata `json:"inheritedMetadata,omitzero"`

	// logLevel is the members' minimum log level. It defaults to info. A change restarts
	// no pod, and takes effect within about two minutes.
	// +optional
	LogLevel *LogLevel `json:"logLevel,omitempty"`

	// jobs customizes the backup and restore Jobs, for example to turn off a service
	// mesh's sidecar. A change restarts no member.
	// +optional
	// +nullable
	Jobs JobsSpec `json:"jobs,omitzero"`

	// tls configures encryption and certificates.
	// +optional
	// +kubebuilder:default={}
	TLS TLSSpec `json:"tls,omitzero"`

	// networkPolicy controls who can reach the members' ports.
	// +optional
	// +kubebuilder:default={}
	NetworkPolicy NetworkPolicySpec `json:"networkPolicy,omitzero"`

	// disruptionBudget controls the members' PodDisruptionBudget. A change restarts no pod.
	// +optional
	// +kubebuilder:default={}
	DisruptionBudget DisruptionBudgetSpec `json:"disruptionBudget,omitzero"`

	// pod customizes the members' pods. A change restarts them one by one.
	// +optional
	// +kubebuilder:default={}
	Pod PodSpec `json:"pod,omitzero"`
}

// ReconcilePolicy controls whether the operator changes the cluster.
// +kubebuilder:validation:Enum=Managed;Paused
type ReconcilePolicy string

const (
	// ReconcileManaged lets the operator apply the spec.
	ReconcileManaged ReconcilePolicy = "Managed"
	// ReconcilePaused lets the operator update only the status.
	ReconcilePaused ReconcilePolicy = "Paused"
)
