package trial

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// ObjectName returns the name of an export's ConfigMap or Secret.
func ObjectName(export *v1.ConfigExport) string {
	if export.Spec.TemplateHash == "" {
		return export.Name
	}
	return export.Name + "-" + export.Spec.TemplateHash
}

// UsesConfigMap reports whether a pod takes variables or files from the named ConfigMap.
func UsesConfigMap(pod *corev1.PodSpec, name string) bool {
	return len(referencesTo(pod, v1.TargetConfigMap, name)) > 0
}

// Uses reports whether a pod takes variables or files from an export's object: its ConfigMap or Secret.
func Uses(pod *corev1.PodSpec, export *v1.ConfigExport) bool { return len(references(pod, export)) > 0 }

// UsesAnyCopy reports whether a pod uses an export's original, or the export's copy for any pod template.
func UsesAnyCopy(pod *corev1.PodSpec, export *v1.ConfigExport) bool {
	return slices.ContainsFunc(slices.Concat(variableReferences(pod), volumeReferences(pod)), func(r reference) bool {
		return *r.name == export.Spec.CopyOf || strings.HasPrefix(*r.name, export.Name)
	})
}

// InitContainerUses reports whether a pod's named init container takes variables or files from an export's object.
func InitContainerUses(pod *corev1.PodSpec, name string, export *v1.ConfigExport) bool {
	index := slices.IndexFunc(pod.InitContainers, func(c corev1.Container) bool { return c.Name == name })
	if index < 0 {
		return false
	}
	container := pod.InitContainers[index]
	alone := &corev1.PodSpec{InitContainers: []corev1.Container{container}}
	for _, volume := range pod.Volumes {
		if slices.ContainsFunc(container.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == volume.Name }) {
			alone.Volumes = append(alone.Volumes, volume)
		}
	}
	return Uses(alone, export)
}

// UsesOptionally reports whether a pod has an optional reference to an export's object.
func UsesOptionally(pod *corev1.PodSpec, export *v1.ConfigExport) bool {
	return slices.ContainsFunc(references(pod, export), func(r reference) bool { return ptr.Deref(r.optional, false) })
}

// Requires reports whether a pod can't start without an export's object.
func Requires(pod *corev1.PodSpec, export *v1.ConfigExport) bool {
	return slices.ContainsFunc(references(pod, export), func(r reference) bool { return !ptr.Deref(r.optional, false) })
}
