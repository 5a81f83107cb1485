package trial

import (
	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// Uses reports whether a pod takes variables or files from an export's object.
func Uses(pod *corev1.PodSpec, export *v1.ConfigExport) bool { return len(references(pod, export)) > 0 }
