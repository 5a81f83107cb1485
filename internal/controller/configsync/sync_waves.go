package configsync

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/contract/syncwave"
)

// IsInLaterWave reports whether Argo CD applies a resource only once a ConfigSet is healthy. The wave of a resource in
// another namespace is taken to belong to another application. The resources of the ConfigSet's own
// environments are in its wave, although they have no annotation.
func IsInLaterWave(resource, set client.Object) bool {
	return resource.GetNamespace() == set.GetNamespace() && !metav1.IsControlledBy(resource, set) &&
		syncwave.Of(resource.GetAnnotations()) > syncwave.Of(set.GetAnnotations())
}
