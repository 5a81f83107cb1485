package raftcluster

import (
	"context"
	"crypto/x509"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/internal/trust/pki"
)

// This file maintains the identity Secret. Members mount it to verify clients' tokens. It holds the issuer and
// the public signing keys of ServiceAccount tokens, and the settings of the OIDC provider at which people sign
// in.

// providerCABytesMax limits the OIDC provider's CA bundle, so that the signing keys still fit in the identity
// Secret.
const providerCABytesMax = 512 << 10

// observeIdentitySecret reads the OIDC provider's CA bundle and the identity Secret into o.Issuer.
func (r *Reconciler) observeIdentitySecret(ctx context.Context, o *plan.Observed) (err error) {
	if access := o.Cluster.Spec.Access; access != nil && access.OIDC != nil && access.OIDC.CAConfigMap != "" {
		o.Issuer.ProviderCA, o.Issuer.CAProblem = r.readProviderCA(ctx, client.ObjectKey{
			Namespace: o.Cluster.Namespace,
			Name:      access.OIDC.CAConfigMap,
		})
	}
	if o.UsesIdentity() {
		o.Issuer.Secret, err = r.observeSecret(ctx, o, resources.IdentitySecretName(o.Cluster.Name))
	}
	return err
}

// readProviderCA returns the CA bundle of a user's ConfigMap, or why there is none.
func (r *Reconciler) readProviderCA(ctx context.Context, key client.ObjectKey) (bundle, problem string) {
	var configMap corev1.ConfigMap
	err := r.Live.Get(ctx, key, &configMap)
	bundle = configMap.Data[pki.FileCABundle]
	switch {
	case apierrors.IsNotFound(err):
		return "", "it doesn't exist; create it with the entry " + pki.FileCABundle
	case err != nil:
		return "", err.Error()
	case len(bundle) > providerCABytesMax || !x509.NewCertPool().AppendCertsFromPEM([]byte(bundle)):
		return "", fmt.Sprintf("put the provider's CAs into its entry %s, as PEM of up to %d KiB",
			pki.FileCABundle, providerCABytesMax>>10)
	}
	return bundle, ""
}

// deliverKeys updates the identity Secret and reports whether it changed something.
// It is independent of the plan's step, so keys arrive while the operator is stalled.
func (r *Reconciler) deliverKeys(ctx context.Context, o *plan.Observed, next plan.Plan) bool {
	secret, stalePods, secretHash := plan.IdentityUpdate(o, next)
	if secret != nil {
		err := r.apply(ctx, o, secret, o.Owned[plan.OwnedKey(secret, secret.Name)])
		o.Issuer.WriteError = persistentErrorText(err)
		if err == nil {
			ctrl.LoggerFrom(ctx).Info("Updated the token issuer and its keys", "secret", secret.Name)
		}
		return o.Issuer.WriteError == ""
	}
	// Changing a pod's annotation makes the kubelet refresh the mounted Secret before its periodic sync.
	for _, name := range stalePods {
		marked := o.Pods[name].DeepCopy()
		metav1.SetMetaDataAnnotation(&marked.ObjectMeta, v1.AnnotationIdentity, secretHash)
		if err := r.Client.Patch(ctx, marked, client.MergeFrom(o.Pods[name]), client.FieldOwner(FieldManager)); err != nil {
			ctrl.LoggerFrom(ctx).V(1).Info("The pod gets its keys at the kubelet's next sync", "pod", name, "error", err.Error())
			return false
		}
	}
	return len(stalePods) > 0
}

// persistentErrorText returns the text of err, or "" if err is nil or only due to a stale observation.
func persistentErrorText(err error) string {
	if err == nil || onlyOutdated(err) {
		return ""
	}
	return err.Error()
}
