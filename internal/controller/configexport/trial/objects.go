package trial

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// A trial is a ReplicaSet of extra (canary) pods for a Deployment. They read the candidate, an export's new
// content, from a copy of the export's ConfigMap or Secret. This file builds that ReplicaSet, and finds the
// references in a pod spec that must point to the copy.

// ReplicaSet returns the ReplicaSet of a trial, scaled to zero. Its template is the Deployment's template, with two
// more labels, and refers to a copy instead of each changed export's ConfigMap or Secret.
//
// Like the Deployment's own ReplicaSets, it has the template's labels, which an admission policy may require. It
// has none of the Deployment's own labels and annotations, because GitOps tools would then prune it.
func ReplicaSet(
	name string, deployment *appsv1.Deployment, owner *v1.ConfigExport, changed []*v1.ConfigExport,
) *appsv1.ReplicaSet {
	template := deployment.Spec.Template.DeepCopy()
	selector := deployment.Spec.Selector.DeepCopy()
	for _, export := range changed {
		for _, r := range references(&template.Spec, export) {
			*r.name = CopyName(name, owner, export)
		}
	}
	metav1.SetMetaDataLabel(&template.ObjectMeta, v1.LabelTrial, owner.Name)
	// Affinity rules with matchLabelKeys must treat the trial as a separate revision.
	metav1.SetMetaDataLabel(&template.ObjectMeta, appsv1.DefaultDeploymentUniqueLabelKey, "trial-"+hash(name))
	return &appsv1.ReplicaSet{
		ObjectMeta: metav1.ObjectMeta{Name: name, Namespace: owner.Namespace, Labels: maps.Clone(template.Labels)},
		Spec: appsv1.ReplicaSetSpec{
			Replicas: new(int32(0)), Selector: metav1.AddLabelToSelector(selector, v1.LabelTrial, owner.Name),
			Template: *template,
		},
	}
}

// CopyName returns the name of the ConfigMap or Secret that holds an export's candidate for a trial. Several
// exports can share a trial. The copy for its owner has the trial's name, and the others add the export's name.
func CopyName(trial string, owner, export *v1.ConfigExport) string {
	if export.Name == owner.Name {
		return trial
	}
	return trial + "-" + export.Name
}

// replicaSetName returns a trial's name, such as web-trial-1a2b3c4d, which ends in a hash of the arguments. It
// cuts the Deployment's name so that the pods' names fit in 63 characters.
func replicaSetName(deployment string, identity ...any) string {
	return strings.TrimRight(fmt.Sprintf("%.40s", deployment), ".-") + "-trial-" + hash(deployment, identity)
}

// hash returns eight hex digits that identify parts.
func hash(parts ...any) string {
	return fmt.Sprintf("%.4x", sha256.Sum256(fmt.Appendln(nil, parts...)))
}

// reference is a field of a pod spec that names a ConfigMap or Secret.
type reference struct {
	kind v1.ExportTarget
	// name points into the pod spec, so that ReplicaSet can rewrite it.
	name *string
	// key is set only for a single variable.
	key string
	// volume and items are set only for a volume.
	volume   string
	items    []corev1.KeyToPath
	optional *bool
}

// references returns a pod's references to an export's ConfigMap or Secret.
func references(pod *corev1.PodSpec, export *v1.ConfigExport) []reference {
	return referencesTo(pod, targetOf(export), ObjectName(export))
}

func referencesTo(pod *corev1.PodSpec, kind v1.ExportTarget, name string) []reference {
	all := append(variableReferences(pod), volumeReferences(pod)...)
	return slices.DeleteFunc(all, func(r reference) bool { return r.kind != kind || *r.name != name })
}

func variableReferences(pod *corev1.PodSpec) (all []reference) {
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, from := range c.EnvFrom {
			switch {
			case from.ConfigMapRef != nil:
				all = append(all, reference{
					kind:     v1.TargetConfigMap,
					name:     &from.ConfigMapRef.Name,
					optional: from.ConfigMapRef.Optional,
				})
			case from.SecretRef != nil:
				all = append(all, reference{kind: v1.TargetSecret, name: &from.SecretRef.Name, optional: from.SecretRef.Optional})
			}
		}
		for _, variable := range c.Env {
			from := ptr.Deref(variable.ValueFrom, corev1.EnvVarSource{})
			switch {
			case from.ConfigMapKeyRef != nil:
				all = append(all, reference{
					kind:     v1.TargetConfigMap,
					name:     &from.ConfigMapKeyRef.Name,
					key:      from.ConfigMapKeyRef.Key,
					optional: from.ConfigMapKeyRef.Optional,
				})
			case from.SecretKeyRef != nil:
				all = append(all, reference{
					kind:     v1.TargetSecret,
					name:     &from.SecretKeyRef.Name,
					key:      from.SecretKeyRef.Key,
					optional: from.SecretKeyRef.Optional,
				})
			}
		}
	}
	return all
}

func volumeReferences(pod *corev1.PodSpec) (all []reference) {
	for _, v := range pod.Volumes {
		add := func(kind v1.ExportTarget, name *string, items []corev1.KeyToPath, optional *bool) {
			all = append(all, reference{kind: kind, name: name, volume: v.Name, items: items, optional: optional})
		}
		switch {
		case v.ConfigMap != nil:
			add(v1.TargetConfigMap, &v.ConfigMap.Name, v.ConfigMap.Items, v.ConfigMap.Optional)
		case v.Secret != nil:
			add(v1.TargetSecret, &v.Secret.SecretName, v.Secret.Items, v.Secret.Optional)
		}
		for _, s := range ptr.Deref(v.Projected, corev1.ProjectedVolumeSource{}).Sources {
			switch {
			case s.ConfigMap != nil:
				add(v1.TargetConfigMap, &s.ConfigMap.Name, s.ConfigMap.Items, s.ConfigMap.Optional)
			case s.Secret != nil:
				add(v1.TargetSecret, &s.Secret.Name, s.Secret.Items, s.Secret.Optional)
			}
		}
	}
	return all
}

// mountedKeys returns the keys of an export's object that a pod's volumes require.
func mountedKeys(pod *corev1.PodSpec, export *v1.ConfigExport) (keys []string) {
	for _, r := range references(pod, export) {
		if ptr.Deref(r.optional, false) {
			continue
		}
		for _, item := range r.items {
			keys = append(keys, item.Key)
		}
	}
	return keys
}

// NeededKeys returns the keys of an export's object that a pod names in a reference that isn't optional: in a
// variable, in a volume's items, or in a mount's subPath. Without the key of a subPath, the pod starts, but finds
// an empty directory in place of its file.
func NeededKeys(pod *corev1.PodSpec, export *v1.ConfigExport) []string {
	keys := mountedKeys(pod, export)
	for _, r := range references(pod, export) {
		switch {
		case ptr.Deref(r.optional, false):
		case r.key != "":
			keys = append(keys, r.key)
		case r.volume != "" && len(r.items) == 0: // With items, a subPath names an item's path instead of a key.
			keys = append(keys, subPaths(pod, r.volume)...)
		}
	}
	return keys
}

// subPaths returns the paths in a volume that a pod's containers mount by themselves.
func subPaths(pod *corev1.PodSpec, volume string) (paths []string) {
	for _, c := range slices.Concat(pod.InitContainers, pod.Containers) {
		for _, mount := range c.VolumeMounts {
			if mount.Name == volume && mount.SubPath != "" {
				paths = append(paths, strings.TrimPrefix(mount.SubPath, "./"))
			}
		}
	}
	return paths
}
