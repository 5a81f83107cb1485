// Package syncwave reads the sync wave of an object, which orders the resources of an application of Argo CD.
//
// It promises one answer to "conclave protect", which reads manifests, and to the operator, which reads live objects.
//
// It never imports Kubernetes, which the command line doesn't link.
//
// internal/cli/protect and internal/controller/configsync call it.
package syncwave

import "strconv"

const (
	// Annotation sets an object's wave.
	Annotation = "argocd.argoproj.io/sync-wave"
	// HelmAnnotation sets the wave of an object without Annotation, even if the object is no hook.
	HelmAnnotation = "helm.sh/hook-weight"
)

// Of returns the wave in which Argo CD applies an object with these annotations.
func Of(annotations map[string]string) int {
	for _, name := range []string{Annotation, HelmAnnotation} {
		wave, err := strconv.Atoi(annotations[name])
		if err == nil {
			return wave
		}
	}
	return 0
}
