package resources

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

// ServiceAccount returns the pods' ServiceAccount. Nodes never call the API server, so no token is mounted. The
// account exists for policies that identify pods by it.
func ServiceAccount(in Input) *corev1.ServiceAccount {
	return &corev1.ServiceAccount{
		TypeMeta:                     metav1.TypeMeta{APIVersion: "v1", Kind: "ServiceAccount"},
		ObjectMeta:                   objectMeta(in, in.Cluster.Name),
		AutomountServiceAccountToken: ptr.To(false),
	}
}
