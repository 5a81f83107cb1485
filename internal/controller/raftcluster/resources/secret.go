package resources

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TokenKey is the key of the token in a token Secret.
const TokenKey = "token"

// TokenSecret returns a Secret with a token for the admin endpoints, such as [AdminSecretName] or
// [OperatorSecretName]. The operator writes the token only once, so a user can replace it.
func TokenSecret(in Input, name, token string) *corev1.Secret {
	return opaqueSecret(in, name, map[string][]byte{TokenKey: []byte(token)})
}

// opaqueSecret returns a Secret that the cluster owns.
func opaqueSecret(in Input, name string, data map[string][]byte) *corev1.Secret {
	secret := &corev1.Secret{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
		ObjectMeta: objectMeta(in, name),
		Type:       corev1.SecretTypeOpaque,
		Data:       data,
	}
	Inherit(secret, in.Cluster.Spec.InheritedMetadata)
	return secret
}
