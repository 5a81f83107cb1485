package resources

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// Ports of a node.
const (
	PortClient    = 8400
	PortPeer      = 8401
	PortOps       = 8402
	PortClientTLS = 8443
)

// InitialState tells a node with an empty volume what it may do.
type InitialState string

const (
	// StateInitial: form the cluster's first configuration together with the
	// other members.
	StateInitial InitialState = "new"
	// StateExisting: the cluster has had a leader, so wait to be added.
	StateExisting InitialState = "existing"
)

// RestorePhase is the progress of a cluster that starts from a backup.
type RestorePhase string

// A restore is pending until the cluster has had a leader. It is then catching up
// until the members may serve readers.
const (
	RestorePending    RestorePhase = "pending"
	RestoreCatchingUp RestorePhase = "catching-up"
	RestoreDone       RestorePhase = "done"
)

// Input is all that the objects of a cluster depend on.
type Input struct {
	// Cluster is the resource, valid and with its defaults filled in.
	Cluster *v1.RaftCluster
	// ClusterID is 32 hexadecimal digits.
	ClusterID string
	// InitialState is what the nodes are told.
	InitialState InitialState
	// Members is the number of pods that the StatefulSet runs.
	Members int32
	// Voters is the number of voters that the disruption budget protects: those of
	// the membership as it is, which may be more or fewer than the pods.
	Voters int32
	// Guard restricts the disruption budget while voters are out of touch.
	Guard EvictionGuard
	// DefaultImage is used where the resource names no image.
	DefaultImage string
	// Recovery is what the nodes are told of a recovery, nothing without one.
	Recovery Recovery
	// ClaimTemplate is the claim template of the StatefulSet that there is, which
	// can't be changed; nil without one. It determines the size, the class and the inherited metadata.
	ClaimTemplate *corev1.PersistentVolumeClaim
	// Operator is where the operator's own pods are.
	Operator OperatorPods
	// Secured is set when the members encrypt.
	Secured bool
	// Authorities are the certificates of those that clients of a secured cluster
	// have to trust, as PEM; none while there are none.
	Authorities []byte
	// RestartOnResize makes an in-place change of memory restart the container.
	RestartOnResize bool
	// WithholdKeys leaves the keys of spec.encryption out of the pod template.
	WithholdKeys bool
	// Identity is set when members verify ServiceAccount tokens.
	Identity bool
	// InitialAccessMode is the nodes' floor until the store has one, or empty.
	InitialAccessMode string
	// Restore is empty unless the cluster starts, or started, from a backup.
	Restore RestorePhase
}

// Plaintext tells whether clients are served over HTTP.
func (in Input) Plaintext() bool {
	return !in.Secured || in.Cluster.Spec.Client.Plaintext != v1.PlaintextDisabled
}

// Recovery tells nodes that the cluster From was given up for what its member
// Survivor holds. The zero value stands for none.
type Recovery struct{ From, Survivor string }

// OperatorPods tells the operator's own pods from all others. The zero value
// stands for an operator that runs outside the Kubernetes cluster, or doesn't know
// where it is.
type OperatorPods struct {
	Namespace string
	Labels    map[string]string
}

// Image is the image that the pods run.
func (in Input) Image() string {
	if in.Cluster.Spec.Image.Reference != "" {
		return in.Cluster.Spec.Image.Reference
	}
	return in.DefaultImage
}

// claimTemplateName is the volume's name in the pod and the first part of each
// claim's name.
const claimTemplateName = "data"

// PeersServiceName is the name of the headless Service of a cluster.
func PeersServiceName(cluster string) string { return cluster + "-peers" }

// ConfigMapName is the name of the ConfigMap with the nodes' configuration file.
func ConfigMapName(cluster string) string { return cluster + "-config" }

// AdminSecretName is the name of the Secret with the token of people.
func AdminSecretName(cluster string) string { return cluster + "-admin" }

// OperatorSecretName is the name of the Secret with the operator's token.
func OperatorSecretName(cluster string) string { return cluster + "-operator" }

// PodName is the name of the pod, and of the member, with an ordinal.
func PodName(cluster string, ordinal int32) string { return fmt.Sprintf("%s-%d", cluster, ordinal) }

// ClaimName is the name of the volume claim of the member with an ordinal.
func ClaimName(cluster string, ordinal int32) string {
	return claimTemplateName + "-" + PodName(cluster, ordinal)
}

// ClaimOrdinal is the inverse of ClaimName. It tells false for a name that isn't
// a claim's.
func ClaimOrdinal(cluster, claim string) (int32, bool) {
	pod, ok := strings.CutPrefix(claim, claimTemplateName+"-")
	if !ok {
		return 0, false
	}
	return PodOrdinal(cluster, pod)
}

// PodOrdinal is the inverse of PodName. It tells false for a name that isn't a
// member's.
func PodOrdinal(cluster, pod string) (int32, bool) {
	for ordinal := range int32(v1.MaxReplicas) {
		if pod == PodName(cluster, ordinal) {
			return ordinal, true
		}
	}
	return 0, false
}

// PodHost is the name under which a member is reached, without a cluster domain.
func PodHost(cluster, namespace, pod string) string {
	return fmt.Sprintf("%s.%s.%s.svc", pod, PeersServiceName(cluster), namespace)
}

// OpsURL is the base of a member's operations endpoints.
func OpsURL(cluster, namespace, pod string, secured bool) string {
	return fmt.Sprintf("%s://%s:%d", scheme(secured), PodHost(cluster, namespace, pod), PortOps)
}

// ClientURL is the address for clients inside the Kubernetes cluster.
func ClientURL(cluster, namespace string, secured bool) string {
	port := PortClient
	if secured {
		port = PortClientTLS
	}
	return fmt.Sprintf("%s://%s.%s.svc:%d", scheme(secured), cluster, namespace, port)
}

// scheme is that of a URL, and the protocol of a Service's port.
func scheme(secured bool) string {
	if secured {
		return "https"
	}
	return "http"
}
