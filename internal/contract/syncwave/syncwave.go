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
