package configsync

import (
	"strconv"

	"sigs.k8s.io/controller-runtime/pkg/client"
)

// SyncWaveAnnotation orders the resources of an application of Argo CD.
const SyncWaveAnnotation = "argocd.argoproj.io/sync-wave"

// IsInLaterWave reports whether Argo CD applies a resource only once a ConfigSet is healthy. The wave of a resource in
// another namespace is taken to belong to another application.
func IsInLaterWave(resource, set client.Object) bool {
	return resource.GetNamespace() == set.GetNamespace() && syncWave(resource) > syncWave(set)
}

func syncWave(resource client.Object) int {
	wave, _ := strconv.Atoi(resource.GetAnnotations()[SyncWaveAnnotation]) // Argo CD's default is 0 too.
	return wave
}
