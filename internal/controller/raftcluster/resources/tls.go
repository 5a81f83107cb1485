package resources

import (
	"fmt"
	"net"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/trust/pki"
)

// This file builds the objects that hold a cluster's certificates:
//
//   - a Secret with the CAs' private keys, which no pod mounts;
//   - a Secret with each member's certificate and key, which all members mount;
//   - a ConfigMap with the CA bundle for clients.

// CASecretName is the name of the Secret with the CAs and their keys.
func CASecretName(cluster string) string { return cluster + "-ca-key" }

// CertificatesSecretName is the name of the Secret with the members' certificates.
func CertificatesSecretName(cluster string) string { return cluster + "-tls" }

// CAConfigMapName is the name of the ConfigMap with the CAs'
// certificates, for clients.
func CAConfigMapName(cluster string) string { return cluster + "-ca" }

// TrustedSinceKey holds pki.Trust.Since in the certificates' Secret, in RFC 3339. It is
// absent or empty while the cluster uses only the operator's CA.
const TrustedSinceKey = "ca-trusted-since"

// Suffixes of the keys of certificates and of their private keys.
const (
	certificateSuffix = ".crt"
	keySuffix         = ".key"
)

// CertificateRequests returns the certificates that a cluster needs, by pod name. It covers every possible pod,
// so scaling changes no certificate. Each is issued to its member, and is valid for the host names of that
// member and of the client Service.
func CertificateRequests(in Input) map[string]pki.Request {
	name := in.Cluster.Name
	namespace := in.Cluster.Namespace
	requests := map[string]pki.Request{}
	for ordinal := range int32(v1.MaxReplicas) {
		pod := PodName(name, ordinal)
		r := pki.Request{Identities: []pki.Identity{{Cluster: in.ClusterID, Role: pki.RoleNode, Name: pod}}}
		hostNames := slices.Concat(
			certificateHosts(name, namespace),
			certificateHosts(pod+"."+PeersServiceName(name), namespace),
			in.Cluster.Spec.Client.Hosts, []string{"localhost"})
		for _, host := range hostNames {
			ip := net.ParseIP(host)
			switch {
			case ip != nil:
				r.IPs = append(r.IPs, ip)
			case !strings.HasSuffix(host, ".*"): // Certificates can't express a trailing wildcard.
				r.DNSNames = append(r.DNSNames, host)
			}
		}
		slices.Sort(r.DNSNames)
		r.DNSNames = slices.Compact(r.DNSNames)
		requests[pod] = r
	}
	return requests
}

// certificateHosts returns the DNS forms of a name, up to the default domain cluster.local. Names in another
// cluster domain must be listed in spec.client.hosts.
func certificateHosts(name, namespace string) []string {
	service := name + "." + namespace + ".svc"
	return []string{name, name + "." + namespace, service, service + ".cluster.local"}
}

// CASecret holds the CAs with their keys, oldest first.
func CASecret(in Input, state pki.State) *corev1.Secret {
	data := map[string][]byte{}
	for i, authority := range state.CAs {
		putPair(data, caEntryName(i), authority)
	}
	return opaqueSecret(in, CASecretName(in.Cluster.Name), data)
}

// CertificatesSecret holds the members' certificates with their keys, and the
// CAs that they trust.
func CertificatesSecret(in Input, state pki.State) *corev1.Secret {
	data := map[string][]byte{pki.FileCABundle: state.Bundle()}
	if since := state.Trust.Since; !since.IsZero() {
		data[TrustedSinceKey] = []byte(since.UTC().Format(rfc3339))
	}
	for name, leaf := range state.Leaves {
		putPair(data, name, leaf)
	}
	return opaqueSecret(in, CertificatesSecretName(in.Cluster.Name), data)
}

// CAConfigMap returns the ConfigMap with the CA bundle that clients must trust.
func CAConfigMap(in Input) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: objectMeta(in, CAConfigMapName(in.Cluster.Name)),
		Data:       map[string]string{pki.FileCABundle: string(in.Authorities)},
	}
}

// CAConfigMapCopy is CAConfigMap for another namespace. It has no owner, because
// owners can't cross namespaces, so pods there can still start after the cluster is
// gone. It lacks LabelCluster, so a RaftCluster of the same name never adopts it.
func CAConfigMapCopy(in Input, namespace string) *corev1.ConfigMap {
	bundle := CAConfigMap(in)
	bundle.ObjectMeta = metav1.ObjectMeta{
		Name: bundle.Name, Namespace: namespace,
		Labels:      map[string]string{LabelManagedBy: ManagedBy},
		Annotations: map[string]string{v1.AnnotationCAOf: in.Cluster.Namespace + "/" + in.Cluster.Name},
	}
	Inherit(bundle, in.Cluster.Spec.InheritedMetadata)
	return bundle
}

// certificatesProjection mounts each member's certificate, key and CA bundle in a directory named after the
// member, as nodes expect. The parent directory gets another copy of the CA bundle.
func certificatesProjection(in Input) corev1.VolumeProjection {
	items := []corev1.KeyToPath{{Key: pki.FileCABundle, Path: certificatesPath + "/" + pki.FileCABundle}}
	for ordinal := range int32(v1.MaxReplicas) {
		pod := PodName(in.Cluster.Name, ordinal)
		dir := certificatesPath + "/" + pod + "/"
		items = append(items,
			corev1.KeyToPath{Key: pod + certificateSuffix, Path: dir + pki.FileCertificate},
			corev1.KeyToPath{Key: pod + keySuffix, Path: dir + pki.FileKey},
			corev1.KeyToPath{Key: pki.FileCABundle, Path: dir + pki.FileCABundle})
	}
	return corev1.VolumeProjection{Secret: &corev1.SecretProjection{
		LocalObjectReference: corev1.LocalObjectReference{Name: CertificatesSecretName(in.Cluster.Name)}, Items: items,
	}}
}

// ReadCertificates parses the Secrets that CASecret and CertificatesSecret built. Either may be nil. It
// reads the numbered CAs up to the first gap.
func ReadCertificates(authorities, certificates *corev1.Secret) pki.State {
	state := pki.State{Leaves: map[string]pki.Pair{}}
	if authorities != nil {
		for i := 0; ; i++ {
			pair, ok := pairOf(authorities.Data, caEntryName(i))
			if !ok {
				break
			}
			state.CAs = append(state.CAs, pair)
		}
	}
	if certificates != nil {
		// The time parses only while a user's CA is trusted. Otherwise Trust stays zero.
		if state.Trust.Since.UnmarshalText(certificates.Data[TrustedSinceKey]) == nil {
			state.Trust.Bundle = certificates.Data[pki.FileCABundle]
		}
		for key := range certificates.Data {
			name, isKey := strings.CutSuffix(key, keySuffix)
			if pair, ok := pairOf(certificates.Data, name); isKey && ok {
				state.Leaves[name] = pair
			}
		}
	}
	return state
}

func caEntryName(i int) string { return fmt.Sprintf("authority-%d", i) }

func putPair(data map[string][]byte, name string, pair pki.Pair) {
	data[name+certificateSuffix] = pair.Certificate
	data[name+keySuffix] = pair.Key
}

// pairOf returns the named certificate and key, and reports whether the key exists. It validates neither.
func pairOf(data map[string][]byte, name string) (pki.Pair, bool) {
	key, ok := data[name+keySuffix]
	return pki.Pair{Certificate: data[name+certificateSuffix], Key: key}, ok
}

func hasServerCertificate(in Input) bool {
	return in.Secured && in.Cluster.Spec.TLS.ServerSecretName != ""
}

// serverCertificateProjection mounts the user's server certificate. It omits the Secret's ca.crt,
// because members don't trust that CA for anything.
func serverCertificateProjection(in Input) corev1.VolumeProjection {
	return corev1.VolumeProjection{Secret: &corev1.SecretProjection{
		LocalObjectReference: corev1.LocalObjectReference{Name: in.Cluster.Spec.TLS.ServerSecretName},
		Items: []corev1.KeyToPath{
			{Key: pki.FileCertificate, Path: serverTLSPath + "/" + pki.FileCertificate},
			{Key: pki.FileKey, Path: serverTLSPath + "/" + pki.FileKey},
		},
	}}
}
