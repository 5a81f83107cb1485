package v1

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ImageSpec selects the members' container image.
type ImageSpec struct {
	// reference is the image, by tag or digest. It defaults to the operator's own
	// image. A change restarts the pods one by one.
	// +optional
	// +kubebuilder:validation:MaxLength=512
	// +kubebuilder:validation:Pattern=`^\S*$`
	Reference string `json:"reference,omitempty"`

	// pullPolicy is the pods' imagePullPolicy.
	// +optional
	// +kubebuilder:default=IfNotPresent
	// +kubebuilder:validation:Enum=Always;IfNotPresent;Never
	PullPolicy corev1.PullPolicy `json:"pullPolicy,omitempty"`

	// pullSecrets lists Secrets in the same namespace that hold registry
	// credentials.
	// +optional
	// +nullable
	// +listType=map
	// +listMapKey=name
	// +kubebuilder:validation:MaxItems=8
	PullSecrets []PullSecret `json:"pullSecrets,omitempty"`
}

// PullSecret names a Secret in the same namespace.
type PullSecret struct {
	// name is the Secret's name.
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
}

// StorageSpec configures each member's volume.
type StorageSpec struct {
	// size is the volume size. You can raise it if the StorageClass allows
	// expansion; volumes grow one at a time. You can lower it only before the
	// cluster has formed or while an expansion is incomplete.
	// +optional
	// +kubebuilder:default="1Gi"
	// +kubebuilder:validation:XValidation:rule="quantity(string(self)).isGreaterThan(quantity('0'))",message="size must be above zero"
	Size resource.Quantity `json:"size,omitzero"`

	// storageClassName names the StorageClass. Omit it for the default class, or
	// set "" for no class. You can change it only while the cluster has no member,
	// volume or running pod.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	StorageClassName *string `json:"storageClassName,omitempty"`

	// retention controls whether unused volumes are deleted.
	// +optional
	// +kubebuilder:default={}
	Retention RetentionSpec `json:"retention,omitzero"`
}

// RetentionSpec controls whether unused volumes are deleted.
type RetentionSpec struct {
	// whenDeleted applies when the RaftCluster is deleted. A new RaftCluster with
	// the same name and replicas reuses retained volumes. Cloned, snapshot-restored
	// and unlabeled claims are always retained.
	// +optional
	// +kubebuilder:default=Retain
	WhenDeleted RetentionPolicy `json:"whenDeleted,omitempty"`

	// whenScaled applies once a scale-in has removed a member. The cluster never
	// reuses such a volume: delete a retained claim before you scale out again.
	// +optional
	// +kubebuilder:default=Delete
	WhenScaled RetentionPolicy `json:"whenScaled,omitempty"`
}

// RetentionPolicy keeps or deletes an unused volume.
// +kubebuilder:validation:Enum=Retain;Delete
type RetentionPolicy string

const (
	// RetentionRetain keeps the volume claims and the data in them.
	RetentionRetain RetentionPolicy = "Retain"
	// RetentionDelete deletes the volume claims and the data in them.
	RetentionDelete RetentionPolicy = "Delete"
)

// UpdateSpec sets the timeouts of a rolling update. After a timeout, MembersUpdated
// reports the cause and the other pods keep running.
type UpdateSpec struct {
	// leaderTransferTimeoutSeconds limits the leadership transfer before the
	// leader's pod is replaced. After it, the operator keeps the pod and tries
	// another voter.
	// +optional
	// +kubebuilder:default=10
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=600
	LeaderTransferTimeoutSeconds int32 `json:"leaderTransferTimeoutSeconds,omitempty"`

	// memberReadyTimeoutSeconds is how long a replaced pod may take to rejoin.
	// After it, MembersUpdated reports MemberNotReady and the rolling update keeps
	// waiting.
	// +optional
	// +kubebuilder:default=300
	// +kubebuilder:validation:Minimum=10
	// +kubebuilder:validation:Maximum=86400
	MemberReadyTimeoutSeconds int32 `json:"memberReadyTimeoutSeconds,omitempty"`
}

// RecoverySpec controls recovery from lost members.
type RecoverySpec struct {
	// memberReplacement controls the replacement of unreachable members. A member
	// that starts with an empty volume is replaced at once in either mode.
	// +optional
	// +kubebuilder:default={}
	MemberReplacement MemberReplacementSpec `json:"memberReplacement,omitzero"`

	// quorumLoss rebuilds the cluster from one survivor after a majority of voters
	// is permanently lost. Acknowledged writes that the survivor lacks are lost.
	// +optional
	// +kubebuilder:default={}
	QuorumLoss QuorumLossSpec `json:"quorumLoss,omitzero"`
}

// QuorumLossSpec requests a recovery from one survivor.
type QuorumLossSpec struct {
	// mode is always Manual: recovery starts only when you set survivor and
	// confirmClusterID.
	// +optional
	// +kubebuilder:default=Manual
	// +kubebuilder:validation:Enum=Manual
	Mode QuorumLossMode `json:"mode,omitempty"`

	// survivor names the member to recover from. The cluster gets a new ID, and all
	// other volumes are deleted. Recovery doesn't start while there is a leader, or
	// while enough volumes remain for a quorum.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^([a-z]([-a-z0-9]*[a-z0-9])?)?$`
	Survivor string `json:"survivor,omitempty"`

	// confirmClusterID must equal status.clusterID, to confirm that you accept the
	// data loss. Recovery changes the ID, so the request applies only once.
	// +optional
	// +kubebuilder:validation:MaxLength=32
	// +kubebuilder:validation:Pattern=`^([0-9a-f]{32})?$`
	ConfirmClusterID string `json:"confirmClusterID,omitempty"`
}

// QuorumLossMode selects how a quorum recovery starts.
type QuorumLossMode string

// QuorumLossManual waits for an admin's request.
const QuorumLossManual QuorumLossMode = "Manual"

// MemberReplacementSpec controls the replacement of unreachable members.
type MemberReplacementSpec struct {
	// mode Automatic replaces a lost member and deletes its volume, if the other
	// members form a quorum. Manual waits for the member indefinitely.
	// +optional
	// +kubebuilder:default=Automatic
	Mode ReplacementMode `json:"mode,omitempty"`

	// afterSeconds is how long a member must be unreachable, for both the leader
	// and the operator, before it counts as lost. The cause must have lasted as long,
	// and be a problem that a new volume may fix, such as a failing mount or a crash loop.
	// A pod never counts as lost while it is terminating, or while it lacks its image,
	// configuration or memory. Neither does a forked member, or a stale member that the
	// operator can reach.
	// +optional
	// +kubebuilder:default=600
	// +kubebuilder:validation:Minimum=60
	// +kubebuilder:validation:Maximum=604800
	AfterSeconds int32 `json:"afterSeconds,omitempty"`
}

// ReplacementMode selects who replaces a lost member.
// +kubebuilder:validation:Enum=Automatic;Manual
type ReplacementMode string

const (
	// ReplacementAutomatic lets the operator replace lost members.
	ReplacementAutomatic ReplacementMode = "Automatic"
	// ReplacementManual leaves lost members to an admin.
	ReplacementManual ReplacementMode = "Manual"
)

// The rules below use has() because the API server also checks them against the
// empty default.

// RaftSpec sets Raft timeouts and the snapshot threshold. The default timeouts
// are longer than a standalone node's, because a CPU limit can pause a pod for
// 100 ms.
//
// +kubebuilder:validation:XValidation:rule="!has(self.electionTimeoutMinMilliseconds) || !has(self.heartbeatIntervalMilliseconds) || self.electionTimeoutMinMilliseconds >= 5 * self.heartbeatIntervalMilliseconds",message="electionTimeoutMinMilliseconds must be at least five times heartbeatIntervalMilliseconds"
// +kubebuilder:validation:XValidation:rule="!has(self.electionTimeoutMaxMilliseconds) || !has(self.electionTimeoutMinMilliseconds) || self.electionTimeoutMaxMilliseconds > self.electionTimeoutMinMilliseconds",message="electionTimeoutMaxMilliseconds must be above electionTimeoutMinMilliseconds, or votes keep splitting"
type RaftSpec struct {
	// electionTimeoutMinMilliseconds is the shortest time that a member waits for a
	// leader before it starts an election. It must be at least five heartbeat
	// intervals.
	// +optional
	// +kubebuilder:default=500
	// +kubebuilder:validation:Minimum=50
	// +kubebuilder:validation:Maximum=60000
	// +kubebuilder:validation:MultipleOf=10
	ElectionTimeoutMinMilliseconds int32 `json:"electionTimeoutMinMilliseconds,omitempty"`

	// electionTimeoutMaxMilliseconds is the longest election timeout, and must
	// exceed the minimum. Each member picks a random timeout between the two.
	// A member leaves the client Service when the leader hasn't heard from it for three
	// times this timeout, and at least 3 s.
	// +optional
	// +kubebuilder:default=1000
	// +kubebuilder:validation:Minimum=60
	// +kubebuilder:validation:Maximum=120000
	// +kubebuilder:validation:MultipleOf=10
	ElectionTimeoutMaxMilliseconds int32 `json:"electionTimeoutMaxMilliseconds,omitempty"`

	// heartbeatIntervalMilliseconds is the time between the leader's heartbeats.
	// +optional
	// +kubebuilder:default=100
	// +kubebuilder:validation:Minimum=10
	// +kubebuilder:validation:Maximum=10000
	// +kubebuilder:validation:MultipleOf=10
	HeartbeatIntervalMilliseconds int32 `json:"heartbeatIntervalMilliseconds,omitempty"`

	// snapshotThresholdEntries is the number of log entries after which a member
	// takes a snapshot and compacts its log.
	// +optional
	// +kubebuilder:default=50000
	// +kubebuilder:validation:Minimum=100
	// +kubebuilder:validation:Maximum=10000000
	SnapshotThresholdEntries int64 `json:"snapshotThresholdEntries,omitempty"`
}

// ClientSpec configures client access.
type ClientSpec struct {
	// plaintext controls HTTP on port 8400. HTTPS on 8443 is unaffected. Disabled
	// requires TLS. A change restarts the pods one by one.
	// +optional
	// +kubebuilder:default=Enabled
	Plaintext PlaintextMode `json:"plaintext,omitempty"`

	// console controls the web console at /console/. It defaults to Enabled. A change
	// restarts the pods one by one.
	// +optional
	Console *ConsoleMode `json:"console,omitempty"`

	// hosts lists extra host names that clients use, such as an ingress name.
	// Members know their Service and pod names, and refuse unknown ones. A final
	// label `*` matches any suffix. A change restarts the pods one by one.
	// +optional
	// +nullable
	// +listType=set
	// +kubebuilder:validation:MaxItems=32
	// +kubebuilder:validation:items:MaxLength=253
	// +kubebuilder:validation:items:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*(\.\*)?$`
	Hosts []string `json:"hosts,omitempty"`

	// service configures the client Service, which has the cluster's name.
	// +optional
	// +kubebuilder:default={}
	Service ServiceSpec `json:"service,omitzero"`
}

// PlaintextMode controls unencrypted client access.
// +kubebuilder:validation:Enum=Enabled;Disabled
type PlaintextMode string

const (
	// PlaintextEnabled serves HTTP on port 8400.
	PlaintextEnabled PlaintextMode = "Enabled"
	// PlaintextDisabled serves only HTTPS.
	PlaintextDisabled PlaintextMode = "Disabled"
)

// ConsoleMode controls the web console.
// +kubebuilder:validation:Enum=Enabled;Disabled
type ConsoleMode string

const (
	// ConsoleEnabled serves the console on the client ports.
	ConsoleEnabled ConsoleMode = "Enabled"
	// ConsoleDisabled serves only the API.
	ConsoleDisabled ConsoleMode = "Disabled"
)

// TLSSpec configures encryption and certificates.
//
// +kubebuilder:validation:XValidation:rule="!has(self.caSecretName) || size(self.caSecretName) == 0 || !has(self.mode) || self.mode != 'Disabled'",message="caSecretName needs mode Operator"
// +kubebuilder:validation:XValidation:rule="!has(self.serverSecretName) || size(self.serverSecretName) == 0 || !has(self.mode) || self.mode != 'Disabled'",message="serverSecretName needs mode Operator"
type TLSSpec struct {
	// mode Operator encrypts peer traffic, the operations port and client port
	// 8443, with certificates that the operator issues. Disabled
	// encrypts nothing. The mode is immutable.
	// +optional
	// +kubebuilder:default=Operator
	// +kubebuilder:validation:XValidation:rule="self == oldSelf",message="mode can't be changed after creation: TLS and plaintext members can't form a quorum"
	Mode TLSMode `json:"mode,omitempty"`

	// caSecretName names your own Secret with a CA in tls.crt and tls.key, such as
	// cert-manager writes. The operator signs with it and never changes it, so the
	// CA outlives the cluster. Without this field, the operator creates a CA.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	CASecretName string `json:"caSecretName,omitempty"`

	// serverSecretName names your own Secret with a server certificate in tls.crt and
	// tls.key. Port 8443 presents it for the names that it covers. Other names, localhost
	// and the pods' names keep the operator's certificates. Changing this field restarts
	// the pods one by one; renewing the Secret doesn't.
	// +optional
	// +kubebuilder:validation:MaxLength=253
	ServerSecretName string `json:"serverSecretName,omitempty"`

	// certificatesRenewedTime renews member certificates issued before this time,
	// without a restart. A future time schedules the renewal.
	// +optional
	CertificatesRenewedTime *metav1.Time `json:"certificatesRenewedTime,omitempty"`

	// authorityReplacedTime replaces a CA created before this time. Members trust
	// the new CA at once, get its certificates after one day, and drop the old CA
	// after two. A future time schedules the replacement. It has no effect on the
	// CA of caSecretName.
	// +optional
	AuthorityReplacedTime *metav1.Time `json:"authorityReplacedTime,omitempty"`
}

// TLSMode selects who issues the certificates.
// +kubebuilder:validation:Enum=Operator;Disabled
type TLSMode string

const (
	// TLSOperator lets the operator issue and renew certificates.
	TLSOperator TLSMode = "Operator"
	// TLSDisabled encrypts nothing.
	TLSDisabled TLSMode = "Disabled"
)

// ServiceSpec configures the client Service.
//
// +kubebuilder:validation:XValidation:rule="(has(self.type) && self.type == 'LoadBalancer') || ((!has(self.loadBalancerClass) || size(self.loadBalancerClass) == 0) && (!has(self.loadBalancerSourceRanges) || size(self.loadBalancerSourceRanges) == 0))",message="loadBalancerClass and loadBalancerSourceRanges need type LoadBalancer"
type ServiceSpec struct {
	// type is the Service type.
	// +optional
	// +kubebuilder:default=ClusterIP
	// +kubebuilder:validation:Enum=ClusterIP;NodePort;LoadBalancer
	Type corev1.ServiceType `json:"type,omitempty"`

	// annotations are added to the Service, for example to configure a load
	// balancer.
	// +optional
	// +nullable
	// +kubebuilder:validation:MaxProperties=32
	// +kubebuilder:validation:XValidation:rule="self.all(k, !k.startsWith('conclave.dev/'))",message="annotations under conclave.dev/ belong to the operator"
	Annotations map[string]string `json:"annotations,omitempty"`

	// loadBalancerSourceRanges lists the CIDRs of the clients that the load balancer
	// admits. spec.networkPolicy.clientFrom must admit their traffic too.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MaxLength=64
	// +kubebuilder:validation:items:XValidation:rule="isCIDR(self)",message="must be a CIDR, such as 10.0.0.0/8"
	LoadBalancerSourceRanges []string `json:"loadBalancerSourceRanges,omitempty"`

	// loadBalancerClass selects the load balancer's implementation. Kubernetes refuses to
	// change the class of an existing load balancer, so switch type to ClusterIP in between.
	// +optional
	// +kubebuilder:validation:MaxLength=317
	LoadBalancerClass string `json:"loadBalancerClass,omitempty"`

	// trafficDistribution makes the Service prefer members near the client. PreferSameZone and
	// PreferSameNode need Kubernetes 1.34. PreferClose is the deprecated name of PreferSameZone,
	// for older versions.
	// +optional
	// +kubebuilder:validation:Enum=PreferClose;PreferSameZone;PreferSameNode
	TrafficDistribution *string `json:"trafficDistribution,omitempty"`
}

// InheritedMetadata holds the labels and annotations of all objects of a cluster. The labels and annotations of
// spec.pod, spec.jobs and spec.client.service override them.
type InheritedMetadata struct {
	// labels are added to every object.
	// +optional
	// +nullable
	// +kubebuilder:validation:MaxProperties=32
	// +kubebuilder:validation:XValidation:rule="self.all(k, !k.startsWith('conclave.dev/') && (!k.startsWith('app.kubernetes.io/') || k == 'app.kubernetes.io/version'))",message="labels under conclave.dev/ and app.kubernetes.io/ belong to the operator, except app.kubernetes.io/version"
	Labels map[string]string `json:"labels,omitempty"`

	// annotations are added to every object.
	// +optional
	// +nullable
	// +kubebuilder:validation:MaxProperties=32
	// +kubebuilder:validation:XValidation:rule="self.all(k, !k.startsWith('conclave.dev/'))",message="annotations under conclave.dev/ belong to the operator"
	Annotations map[string]string `json:"annotations,omitempty"`
}

// LogLevel is the minimum level of the lines that members log.
// +kubebuilder:validation:Enum=debug;info;warn;error
type LogLevel string

const (
	// LogDebug logs everything.
	LogDebug LogLevel = "debug"
	// LogInfo omits debug lines.
	LogInfo LogLevel = "info"
	// LogWarn logs warnings and errors.
	LogWarn LogLevel = "warn"
	// LogError logs only errors.
	LogError LogLevel = "error"
)
