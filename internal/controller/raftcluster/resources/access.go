package resources

import (
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// These are the entries of the identity Secret, with which nodes verify clients' tokens. Pods mount only
// IdentityFileKey. IdentityStateKey holds the operator's own state.
const (
	IdentityFileKey  = "identity.json"
	IdentityStateKey = "state.json"
)

// IdentitySecretName names the Secret with the token issuer and its public keys.
func IdentitySecretName(cluster string) string { return cluster + "-issuer" }

// IdentitySecret returns the Secret with the nodes' identity file and the operator's record of signing keys that
// the issuer no longer lists. It is a Secret because anyone who can edit it can impersonate any pod.
func IdentitySecret(in Input, file, state []byte) *corev1.Secret {
	return opaqueSecret(in, IdentitySecretName(in.Cluster.Name), map[string][]byte{
		IdentityFileKey:  file,
		IdentityStateKey: state,
	})
}

func consoleDisabled(in Input) bool {
	return ptr.Deref(in.Cluster.Spec.Client.Console, "") == v1.ConsoleDisabled
}
