package raftcluster

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/internal/trust/diskkey"
)

// observeKeySecret reads the user's Secret of disk encryption keys into o.KeySecret, and keeps only their
// fingerprints. A missing or invalid Secret is not an error: it is recorded as a problem for the status.
func (r *Reconciler) observeKeySecret(ctx context.Context, o *plan.Observed) error {
	spec := o.Cluster.Spec.Encryption
	if spec == nil {
		return nil
	}
	secret := named(&corev1.Secret{}, o.Cluster, spec.SecretName)
	switch err := r.Live.Get(ctx, client.ObjectKeyFromObject(secret), secret); {
	case apierrors.IsNotFound(err):
		o.KeySecret.Problem = "it doesn't exist; create it, or restore it from your copy"
		return nil
	case err != nil:
		return fmt.Errorf("read Secret %s: %w", secret.Name, err)
	}
	keys, err := diskkey.Parse(secret.Data[resources.EncryptionKeysKey])
	if err != nil {
		o.KeySecret.Problem = fmt.Sprintf("entry %q: %v", resources.EncryptionKeysKey, err)
	}
	o.KeySecret.Fingerprints = diskkey.Fingerprints(keys)
	return nil
}
