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

// InitialState says what a node with an empty volume may do.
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

// Input holds everything that a cluster's objects are built from.
type Input struct {
	// Cluster is the resource, valid and with its defaults filled in.
	Cluster *v1.RaftCluster
	// ClusterID is 32 hexadecimal digits.
	ClusterID string
	// InitialState says whether nodes with empty volumes may bootstrap the cluster.
	InitialState InitialState
	// Members is the number of pods that the StatefulSet runs.
	Members int32
	// Voters is the number of voters that the PDB protects. It may differ from the number of pods.
	Voters int32
	// Guard restricts the PDB while voters are unhealthy.
	Guard EvictionGuard
	// DefaultImage is used where the resource names no image.
	DefaultImage string
	// Recovery is the quorum recovery in progress, or the zero value.
	Recovery Recovery
	// ClaimTemplate is the existing StatefulSet's immutable PVC template, or nil. If set, it determines the
	// size, the class and the inherited metadata.
	ClaimTemplate *corev1.PersistentVolumeClaim
	// Operator selects the operator's own pods.
	Operator OperatorPods
	// Proxy is the outbound proxy of the members and Jobs.
	Proxy Proxy
	// Secured is set if the members use TLS.
	Secured bool
	// Authorities is the PEM bundle of the CAs that clients must trust. It is empty until a CA exists.
	Authorities []byte
	// RestartOnResize makes an in-place change of memory restart the container.
	RestartOnResize bool
	// WithholdKeys leaves the keys of spec.encryption out of the pod template.
	WithholdKeys bool
	// Identity is set when members verify ServiceAccount tokens.
	Identity bool
	// InitialAccessMode is the minimum access mode until the store has its own, or empty.
	InitialAccessMode string
	// Restore is empty unless the cluster starts, or started, from a backup.
	Restore RestorePhase
	// HoldsForRules is set while a new or restored cluster with declared rules holds its readers.
	HoldsForRules bool
}

// AnnotationHoldsForRules records Input.HoldsForRules on the ConfigMap and the StatefulSet.
const AnnotationHoldsForRules = "conclave.dev/holds-for-rules"

// HoldsReaders reports whether a member that starts now refuses readers until the operator releases them.
func (in Input) HoldsReaders() bool {
	return in.HoldsForRules || in.Restore == RestorePending || in.Restore == RestoreCatchingUp
}

// Plaintext reports whether clients are served over HTTP.
func (in Input) Plaintext() bool {
	return !in.Secured || in.Cluster.Spec.Client.Plaintext != v1.PlaintextDisabled
}

// Recovery describes a quorum recovery: the cluster with ID From is rebuilt from the data of member Survivor.
// The zero value means that there is no recovery.
type Recovery struct{ From, Survivor string }

// OperatorPods selects the operator's own pods. It is zero if the operator runs outside the Kubernetes cluster,
// or doesn't know its namespace.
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
// PVC's name.
const claimTemplateName = "data"

// PeersServiceName is the name of the headless Service of a cluster.
func PeersServiceName(cluster string) string { return cluster + "-peers" }

// ConfigMapName is the name of the ConfigMap with the nodes' configuration file.
func ConfigMapName(cluster string) string { return cluster + "-config" }

// AdminSecretName is the name of the Secret with the admin token.
func AdminSecretName(cluster string) string { return cluster + "-admin" }

// OperatorSecretName is the name of the Secret with the operator's token.
func OperatorSecretName(cluster string) string { return cluster + "-operator" }

// PodName is the name of the pod, and of the member, with an ordinal.
func PodName(cluster string, ordinal int32) string { return fmt.Sprintf("%s-%d", cluster, ordinal) }

// ClaimName is the name of the PVC of the member with an ordinal.
func ClaimName(cluster string, ordinal int32) string {
	return claimTemplateName + "-" + PodName(cluster, ordinal)
}

// ClaimOrdinal is the inverse of ClaimName. It returns false if the name belongs to no member's PVC.
func ClaimOrdinal(cluster, claim string) (int32, bool) {
	pod, ok := strings.CutPrefix(claim, claimTemplateName+"-")
	if !ok {
		return 0, false
	}
	return PodOrdinal(cluster, pod)
}

// PodOrdinal is the inverse of PodName. It returns false if the name belongs to no member's pod.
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
	return fmt.Sprintf("%s://%s.%s.svc:%d", scheme(secured), cluster, namespace, clientPort(secured))
}

// MemberClientURL is the address of one member's client port.
func MemberClientURL(cluster, namespace, pod string, secured bool) string {
	return fmt.Sprintf("%s://%s:%d", scheme(secured), PodHost(cluster, namespace, pod), clientPort(secured))
}

func clientPort(secured bool) int {
	if secured {
		return PortClientTLS
	}
	return PortClient
}

// scheme returns the URL scheme, which is also the appProtocol of a Service port.
func scheme(secured bool) string {
	if secured {
		return "https"
	}
	return "http"
}
