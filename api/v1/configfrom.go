package v1

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// ConfigFromSpec selects the ConfigSets, ConfigExports and ConfigChannels that may use a cluster.
type ConfigFromSpec struct {
	// The field lists names instead of taking a label selector. To evaluate a selector, the operator would need the
	// cluster-wide permission to read Namespaces.

	// namespaces lists Kubernetes namespaces, in addition to the RaftCluster's. "*"
	// allows all. Each may read and write the store namespace of the same name.
	// Each namespace listed by name also gets a copy of the CA ConfigMap.
	// +optional
	// +listType=atomic
	// +kubebuilder:validation:MaxItems=1000
	// +kubebuilder:validation:items:MaxLength=63
	// +kubebuilder:validation:items:Pattern=`^(\*|[a-z0-9]([-a-z0-9]*[a-z0-9])?)$`
	Namespaces []string `json:"namespaces,omitempty"`
}

// AllowsConfigFrom reports whether a namespace's ConfigSets and ConfigExports may use the cluster.
func (c *RaftCluster) AllowsConfigFrom(namespace string) bool {
	listed := c.Spec.ConfigFrom.Namespaces
	return namespace == c.Namespace || slices.Contains(listed, namespace) || slices.Contains(listed, "*")
}

// ClusterReference names a RaftCluster.
type ClusterReference struct {
	// name is the RaftCluster's name.
	// +kubebuilder:validation:MaxLength=45
	// +kubebuilder:validation:Pattern=`^[a-z]([-a-z0-9]*[a-z0-9])?$`
	Name string `json:"name"`

	// namespace defaults to this resource's. A RaftCluster elsewhere must list this
	// resource's namespace in spec.configFrom.
	// +optional
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^[a-z0-9]([-a-z0-9]*[a-z0-9])?$`
	Namespace string `json:"namespace,omitempty"`
}

// SyncStatus is the status that ConfigSets, ConfigExports and ConfigChannels share.
type SyncStatus struct {
	// observedGeneration is the generation that the conditions describe.
	// +optional
	ObservedGeneration int64 `json:"observedGeneration,omitempty"`

	// revision is the store's revision at the last change that the operator synced.
	// +optional
	Revision int64 `json:"revision,omitempty"`

	// conditions holds Ready. docs/troubleshooting.md lists the reasons.
	// +optional
	// +listType=map
	// +listMapKey=type
	// +kubebuilder:validation:MaxItems=8
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// ConditionStoreUnavailable is True while a ConfigSet, ConfigExport or ConfigChannel stays Ready without its store,
// because it has nothing to deliver. Otherwise it is absent, and Ready reports an outage.
const ConditionStoreUnavailable = "StoreUnavailable"

// Reasons of StoreUnavailable.
const (
	// ReasonNoResponse: the store doesn't answer, or isn't ready.
	ReasonNoResponse = "NoResponse"
)

// Reasons of Sync, for the condition Ready of ConfigSet, ConfigExport and ConfigChannel.
const (
	ReasonSynced              = "Synced"
	ReasonSyncing             = "Syncing"
	ReasonClusterMissing      = "ClusterMissing"
	ReasonNamespaceNotAllowed = "NamespaceNotAllowed"
	ReasonClusterTooOld       = "ClusterTooOld"
	ReasonForbidden           = "Forbidden"
	ReasonStoreUnavailable    = "StoreUnavailable"
	ReasonStoreRefused        = "StoreRefused"
	ReasonTooLarge            = "TooLarge"
	ReasonSyncPaused          = "SyncPaused"
)

// Reasons of ConfigSet, for its condition Ready.
const (
	ReasonSchemaViolation  = "SchemaViolation"
	ReasonHarmfulChange    = "HarmfulChange"
	ReasonKeysInTheWay     = "KeysInTheWay"
	ReasonPrefixTaken      = "PrefixTaken"
	ReasonReplaced         = "Replaced"
	ReasonConfigMapMissing = "ConfigMapMissing"
	ReasonSecretMissing    = "SecretMissing"
	ReasonImportMissing    = "ImportMissing"
	ReasonKeyNotSensitive  = "KeyNotSensitive"
	ReasonDataInvalid      = "DataInvalid"
)

// Reasons of ConfigExport, for its condition Ready.
const (
	ReasonConfigMapTaken   = "ConfigMapTaken"
	ReasonConfigMapRefused = "ConfigMapRefused"
	ReasonSecretTaken      = "SecretTaken"
	ReasonSecretRefused    = "SecretRefused"
	ReasonSensitiveKeys    = "SensitiveKeys"
	ReasonOldTargetRemains = "OldTargetRemains"
	ReasonSourceEmpty      = "SourceEmpty"
	ReasonRenderFailed     = "RenderFailed"
	ReasonRestartFailed    = "RestartFailed"
	ReasonWorkloadMissing  = "WorkloadMissing"
)
