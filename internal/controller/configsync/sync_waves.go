package configsync

import (
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/contract/syncwave"
)

// IsInLaterWave reports whether Argo CD applies a resource only once a ConfigSet is healthy. The wave of a resource in
// another namespace is taken to belong to another application.
func IsInLaterWave(resource, set client.Object) bool {
	return resource.GetNamespace() == set.GetNamespace() &&
		syncwave.Of(resource.GetAnnotations()) > syncwave.Of(set.GetAnnotations())
}
