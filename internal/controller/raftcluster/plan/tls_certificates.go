package plan

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/internal/trust/pki"
)

// Certificates holds the Secrets with a cluster's CAs and member certificates. Each is nil if it
// doesn't exist or has another owner.
type Certificates struct {
	// Authorities holds the operator's CAs with their keys. Leaves holds the members' certificates and the CA
	// bundle.
	Authorities, Leaves *corev1.Secret
	// Supplied is the user's Secret of spec.tls.caSecretName, or nil.
	Supplied *corev1.Secret
	// Server is the user's Secret of spec.tls.serverSecretName, or nil.
	Server *corev1.Secret
}

// state returns the content of the two Secrets.
func (c Certificates) state() pki.State { return resources.ReadCertificates(c.Authorities, c.Leaves) }

// Bundle returns the PEM bundle of the CAs that members trust. Clients must trust them too.
func (c Certificates) Bundle() []byte {
	if c.Leaves == nil {
		return nil
	}
	return c.Leaves.Data[pki.FileCABundle]
}

// UsesTLS reports whether the members use TLS. The mode is fixed when the cluster is created, and
// recorded on the StatefulSet and the ConfigMap. The spec counts only if neither exists.
func (o *Observed) UsesTLS() bool {
	set, config := o.StatefulSet(), o.ConfigMap()
	if set == nil && config == nil {
		return o.Cluster.Spec.TLS.Mode == v1.TLSOperator
	}
	return (set != nil && set.Annotations[v1.AnnotationTLS] != "") ||
		(config != nil && config.Annotations[v1.AnnotationTLS] != "")
}

// OpsURL returns the base URL of a member's operations port.
func (o *Observed) OpsURL(pod string) string {
	return resources.OpsURL(o.Cluster.Name, o.Cluster.Namespace, pod, o.UsesTLS())
}

// policyOf returns the default certificate policy, with the renewal times that the spec requests.
func policyOf(cluster *v1.RaftCluster) pki.Policy {
	policy := pki.DefaultPolicy
	if requested := cluster.Spec.TLS.CertificatesRenewedTime; requested != nil {
		policy.RenewLeavesBefore = requested.Time
	}
	if requested := cluster.Spec.TLS.AuthorityReplacedTime; requested != nil {
		policy.RenewCAsBefore = requested.Time
	}
	return policy
}

// nextCertificates returns the CAs and certificates that the cluster should have now. They come from the user's
// CA if spec.tls.caSecretName is set, and otherwise from the operator's own.
func nextCertificates(o *Observed, in resources.Input) (pki.State, error) {
	policy := policyOf(o.Cluster)
	current := o.Certificates.state()
	requests := resources.CertificateRequests(in)
	if o.Cluster.Spec.TLS.CASecretName != "" {
		secret := o.Certificates.Supplied
		if secret == nil {
			return pki.State{}, fmt.Errorf("%w: the Secret doesn't exist", pki.ErrCAUnusable)
		}
		suppliedCA := pki.Pair{Certificate: secret.Data[pki.FileCertificate], Key: secret.Data[pki.FileKey]}
		// Start from the CAs that members trust now, which may be the operator's.
		current.Trust.Bundle = o.Certificates.Bundle()
		return policy.Follow(o.Now, suppliedCA, current, requests)
	}
	if !current.Trust.Since.IsZero() { // The spec no longer names the user's CA, but members still trust it.
		// Rotate back to the operator's CA. That clears Trust.Since once it is complete.
		return policy.Resume(o.Now, current, requests)
	}
	return policy.Next(o.Now, current, requests)
}

// NextSecrets returns the CA Secret (index 0) and the certificates' Secret (index 1) as they should be now, and
// whether each differs from the live one. It ignores entries that others have added.
// A cluster with spec.tls.caSecretName needs no CA Secret of the operator.
func NextSecrets(o *Observed, in resources.Input) (wanted [2]*corev1.Secret, differs [2]bool, err error) {
	current := o.Certificates.state()
	next, err := nextCertificates(o, in)
	if err != nil {
		return wanted, differs, err
	}
	caSecret := resources.CASecret(in, next)
	certificatesSecret := resources.CertificatesSecret(in, next)
	// The return to the operator's CA is complete, so the entry for Trust.Since must go. Server-side apply can't
	// remove an entry that a create request wrote, so empty it instead.
	if !current.Trust.Since.IsZero() && next.Trust.Since.IsZero() {
		certificatesSecret.Data[resources.TrustedSinceKey] = []byte{}
	}

	caDiffers := false
	if o.Cluster.Spec.TLS.CASecretName == "" {
		// hasEntries misses a CA that was dropped. Comparing the number of CAs catches that.
		caDiffers = !hasEntries(o.Certificates.Authorities, caSecret.Data) || len(next.CAs) != len(current.CAs)
	}
	certificatesDiffer := !hasEntries(o.Certificates.Leaves, certificatesSecret.Data)
	return [2]*corev1.Secret{caSecret, certificatesSecret}, [2]bool{caDiffers, certificatesDiffer}, nil
}

// hasEntries reports whether a Secret exists and has all the wanted entries. It may have others too.
func hasEntries(live *corev1.Secret, wanted map[string][]byte) bool {
	if live == nil {
		return false
	}
	for key, value := range wanted {
		if !bytes.Equal(live.Data[key], value) {
			return false
		}
	}
	return true
}

func unusableCA(o *Observed, err error) explanation {
	return explainf(v1.ReasonCASecretUnusable, "Secret %s of spec.tls.caSecretName: %v. Give it a valid CA certificate in %s, and its key in %s",
		o.Cluster.Spec.TLS.CASecretName, err, pki.FileCertificate, pki.FileKey)
}

// awaitsCA reports whether a new cluster lacks the user's CA, so that no pod could start.
func awaitsCA(o *Observed, in resources.Input) (explanation, bool) {
	if !in.Secured || o.Certificates.Leaves != nil || o.StatefulSet() != nil {
		return explanation{}, false
	}
	_, err := nextCertificates(o, in)
	return unusableCA(o, err), errors.Is(err, pki.ErrCAUnusable)
}

// CertificatesDue reports whether the CA or certificate Secret needs a write. It is false while the
// CA is lost, because nothing can be issued. TLSReady reports that, and the existing certificates
// stay in use.
func CertificatesDue(o *Observed, in resources.Input) bool {
	if !in.Secured {
		return false
	}
	_, differs, err := NextSecrets(o, in)
	return err == nil && (differs[0] || differs[1])
}

// checkServerSecret returns an error if spec.tls.serverSecretName names no usable certificate.
func checkServerSecret(o *Observed) error {
	if o.Cluster.Spec.TLS.ServerSecretName == "" {
		return nil
	}
	secret := o.Certificates.Server
	if secret == nil {
		return errors.New("the Secret doesn't exist")
	}
	pair := pki.Pair{Certificate: secret.Data[pki.FileCertificate], Key: secret.Data[pki.FileKey]}
	return pki.CheckServerPair(pair, o.Now)
}

// tlsReady derives [v1.ConditionTLSReady].
func tlsReady(o *Observed, id identity) metav1.Condition {
	conditionf := func(status metav1.ConditionStatus, reason, format string, args ...any) metav1.Condition {
		return withStatus(v1.ConditionTLSReady, explainf(reason, format, args...), status)
	}
	switch wanted := o.Cluster.Spec.TLS.Mode == v1.TLSOperator; {
	case !o.UsesTLS() && wanted:
		return conditionf(metav1.ConditionFalse, v1.ReasonModeUnchangeable,
			"the cluster was created without TLS, and the mode can't change because TLS and plaintext members can't connect. To use TLS, set spec.storage.retention.whenDeleted to Retain, and check that the RaftCluster owns no PVC. Then delete it, and create it again on those volumes. The store is down meanwhile")
	case !o.UsesTLS():
		return conditionf(metav1.ConditionFalse, v1.ReasonTLSDisabled, "spec.tls.mode is Disabled: nothing is encrypted")
	case id.clusterID == "":
		return conditionf(metav1.ConditionUnknown, v1.ReasonCertificatesMissing,
			"the operator can't issue certificates until it knows the cluster ID; see the Reconciling condition")
	}
	current := o.Certificates.state()
	in := resources.Input{Cluster: o.Cluster, ClusterID: id.clusterID, Secured: true}
	_, differs, err := NextSecrets(o, in)
	expiry, ok := current.Expires(resources.CertificateRequests(in))
	serverErr := checkServerSecret(o)
	until := expiry.UTC().Format(time.RFC3339)
	switch {
	case errors.Is(err, pki.ErrCAUnusable):
		return withStatus(v1.ConditionTLSReady, unusableCA(o, err), metav1.ConditionFalse)
	case errors.Is(err, pki.ErrCALost):
		return conditionf(metav1.ConditionFalse, v1.ReasonAuthorityLost,
			"Secret %s lacks the key of the CA that issued the certificates in Secret %s. Restore it, or delete both Secrets to get a new CA",
			resources.CASecretName(o.Cluster.Name), resources.CertificatesSecretName(o.Cluster.Name))
	case err != nil:
		return conditionf(metav1.ConditionFalse, v1.ReasonCertificatesMissing,
			"the operator can't issue certificates: %v", err)
	case !ok:
		return conditionf(metav1.ConditionFalse, v1.ReasonCertificatesMissing, "Secret %s lacks certificates",
			resources.CertificatesSecretName(o.Cluster.Name))
	case o.Now.After(expiry):
		return conditionf(metav1.ConditionFalse, v1.ReasonCertificatesExpired,
			"a certificate in Secret %s expired at %s, so members reject each other. The operator renews it when the RaftCluster is neither Paused nor Stalled",
			resources.CertificatesSecretName(o.Cluster.Name), until)
	case serverErr != nil:
		return conditionf(metav1.ConditionFalse, v1.ReasonServerSecretUnusable,
			"Secret %s of spec.tls.serverSecretName: %v. Give it a valid server certificate in %s, and its key in %s",
			o.Cluster.Spec.TLS.ServerSecretName, serverErr, pki.FileCertificate, pki.FileKey)
	case differs[0] || differs[1]:
		return conditionf(metav1.ConditionTrue, v1.ReasonRenewalDue,
			"all certificates are valid until %s, and a renewal is due", until)
	case current.Trusted() > 1:
		return conditionf(metav1.ConditionTrue, v1.ReasonReplacingAuthority,
			"all certificates are valid until %s, and members trust %d CAs during the CA rotation",
			until, current.Trusted())
	default:
		return conditionf(metav1.ConditionTrue, v1.ReasonCertificatesValid, "all certificates are valid until %s", until)
	}
}
