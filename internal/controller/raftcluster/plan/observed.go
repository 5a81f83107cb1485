package plan

import (
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// Object is a Kubernetes object. It equals controller-runtime's client.Object,
// whose package this one must not import.
type Object interface {
	metav1.Object
	runtime.Object
}

// Observed is everything that a reconcile has read. The plan and the status depend on nothing
// else.
type Observed struct {
	// Cluster is the resource.
	Cluster *v1.RaftCluster
	// Now is when it was observed.
	Now time.Time
	// Certificates is set if the cluster uses TLS.
	Certificates Certificates
	// Owned holds the objects with the names that the operator uses for this cluster, by OwnedKey.
	// Some may have another owner. Secrets come without their data.
	Owned map[string]Object
	// Pods holds the pods that have a member's name, by name.
	Pods map[string]*corev1.Pod
	// Claims holds PVCs by name: those with the cluster's label, and any other with a name
	// that the StatefulSet uses.
	Claims map[string]*corev1.PersistentVolumeClaim
	// Warnings holds the text of the last warning event, by PVC or pod name. It covers PVCs that
	// are unbound or expanding, and pods that are missing or don't start.
	Warnings map[string]string
	// RefusedExpansions holds the API server's last rejection of a request to expand each PVC, by PVC UID.
	RefusedExpansions map[types.UID]RefusedExpansion
	// ApplyResults holds the result of the last apply, by object UID. It covers the objects that the
	// API server stored differently than requested, such as after a mutating webhook.
	ApplyResults map[types.UID]ApplyResult
	// RefusedService is the API server's last rejection of the client Service.
	RefusedService RefusedService
	// StoreFailure is the last failed change of the store's settings.
	StoreFailure StoreFailure
	// AccessFailure is the last failed change of the minimum access mode.
	AccessFailure StoreFailure
	// Sync describes the last sync of the declared rules and namespaces.
	Sync SyncState
	// Issuer is set if UsesIdentity, Backups if UsesBackups, and Restore if FromBackup.
	Issuer           Issuer
	Backups, Restore Jobs
	// ConfigSets are listed if AwaitsConfigSets.
	ConfigSets ConfigSets
	// KeySecret is set with spec.encryption.
	KeySecret KeySecret
	// Zones are the nodes' zones.
	Zones Zones
	// PendingVolumes describes the volumes of unschedulable members.
	PendingVolumes PendingVolumes
	// Failures says since when each member has had its current failure. TrackFailures derives it from the other fields.
	Failures Failures
	// UpgradeSlots paces the upgrade to a new default image.
	UpgradeSlots UpgradeSlots
	// Bundles is set if BundleNamespaces lists any.
	Bundles Bundles
	// Reports holds the status that each running pod's member reported, by pod name.
	Reports map[string]Report
	// LeaderSeenLately is set if a recent reconcile saw a leader with a quorum.
	LeaderSeenLately bool
	// Operator is where the operator itself runs.
	Operator resources.OperatorPods
	// Proxy is the outbound proxy of the members and Jobs.
	Proxy resources.Proxy
}

// Report is a member's status, or the error of the request for it.
type Report struct {
	Status *admin.Status
	Err    error
}

// ownStatus returns the status that the named pod's own node sent, or nil. A status with another name or
// cluster ID may come from a pod that has taken over the address.
func (o *Observed) ownStatus(name, clusterID string) *admin.Status {
	status := o.Reports[name].Status
	if status == nil || status.Name != name || status.ClusterID != clusterID {
		return nil
	}
	return status
}

func (o *Observed) isPaused() bool {
	return o.Cluster.Spec.ReconcilePolicy == v1.ReconcilePaused
}

// StatefulSet returns the StatefulSet, nil when there is none.
func (o *Observed) StatefulSet() *appsv1.StatefulSet {
	set, _ := o.Owned[OwnedKey(&appsv1.StatefulSet{}, o.Cluster.Name)].(*appsv1.StatefulSet)
	return set
}

// ConfigMap returns the ConfigMap, nil when there is none.
func (o *Observed) ConfigMap() *corev1.ConfigMap {
	config, _ := o.Owned[OwnedKey(&corev1.ConfigMap{}, resources.ConfigMapName(o.Cluster.Name))].(*corev1.ConfigMap)
	return config
}

// claimOf returns a member's PVC, nil when there is none.
func (o *Observed) claimOf(member string) *corev1.PersistentVolumeClaim {
	if ordinal, ok := resources.PodOrdinal(o.Cluster.Name, member); ok {
		return o.Claims[resources.ClaimName(o.Cluster.Name, ordinal)]
	}
	return nil
}

// losesVolume reports whether a member's PVC is being deleted. Its volume then disappears as soon
// as its pod does.
func (o *Observed) losesVolume(member string) bool {
	claim := o.claimOf(member)
	return claim != nil && claim.DeletionTimestamp != nil
}

// OwnedKey returns an object's key in Observed.Owned, made of its type and name.
func OwnedKey(kind Object, name string) string { return fmt.Sprintf("%T/%s", kind, name) }

// TokenSecrets returns the names of a cluster's admin and operator token Secrets.
func TokenSecrets(cluster string) []string {
	return []string{resources.AdminSecretName(cluster), resources.OperatorSecretName(cluster)}
}

// NoTokenError names the Secret that lacks the operator's token. Without the token, the operator
// asks no member for its status.
type NoTokenError string

func (name NoTokenError) Error() string {
	return "Secret " + string(name) + " holds no token for the operator"
}

// sortedNames returns the sorted keys of a map.
func sortedNames[T any](byName map[string]T) []string {
	names := make([]string, 0, len(byName))
	for name := range byName {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}
