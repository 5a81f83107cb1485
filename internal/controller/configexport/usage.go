package configexport

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// existingWorkloads returns the entries of spec.restart that were read, and aren't being deleted.
func (o *observed) existingWorkloads() []v1.Workload {
	return slices.DeleteFunc(slices.Clone(o.export.Spec.Restart), func(name v1.Workload) bool {
		w := o.workloads[name]
		return !w.canRestart() || w.object.GetDeletionTimestamp() != nil
	})
}

// workloadsThat returns the existing workloads whose pod template uses the export's ConfigMap or Secret in the
// given way, such as trial.UsesOptionally.
func (o *observed) workloadsThat(use func(*corev1.PodSpec, *v1.ConfigExport) bool) (names []v1.Workload) {
	for _, name := range o.existingWorkloads() {
		_, template := o.workloads[name].selectorAndTemplate()
		if template != nil && use(&template.Spec, o.export) {
			names = append(names, name)
		}
	}
	return names
}

// lacksNeededKey reports whether a workload's pod template needs a key that the export's object doesn't have.
func (o *observed) lacksNeededKey() bool {
	current := filesOf(o.object)
	isMissing := func(key string) bool {
		_, exists := current[key]
		return !exists
	}
	needsMissingKey := func(pod *corev1.PodSpec, export *v1.ConfigExport) bool {
		return slices.ContainsFunc(trial.NeededKeys(pod, export), isMissing)
	}
	return len(o.workloadsThat(needsMissingKey)) > 0
}

// isUnused reports whether an export has spec.rollout, but none of its workloads uses its object. A workload
// whose template is unknown counts as a user.
func (o *observed) isUnused() bool {
	if o.export.Spec.Rollout == nil {
		return false
	}
	for _, name := range o.export.Spec.Restart {
		w := o.workloads[name]
		_, template := w.selectorAndTemplate()
		if !w.missing && (template == nil || w.readFailed) {
			return false
		}
	}
	return len(o.workloadsThat(trial.Uses)) == 0
}

// workloadsIgnoreCopy reports whether the export has workloads, and none of them uses its object.
func (o *observed) workloadsIgnoreCopy() bool { return o.isUnused() && len(o.existingWorkloads()) > 0 }

// mayRunThirdCopy reports whether a workload or its pod uses neither the recorded template's copy nor the deployed
// template's copy, as after a kubectl rollout undo that the export hasn't seen.
func (o *observed) mayRunThirdCopy() bool {
	recorded := *o.export
	recorded.Spec.TemplateHash = recorded.Status.TemplateHash
	usesNeither := func(pod *corev1.PodSpec, deployed *v1.ConfigExport) bool {
		return !trial.Uses(pod, deployed) && !trial.Uses(pod, &recorded)
	}
	for _, listed := range o.pods {
		for _, pod := range listed.ownPods() {
			if usesNeither(&pod.Spec, o.export) {
				return true
			}
		}
	}
	return len(o.workloadsThat(usesNeither)) > 0
}

// copyLacksWorkload reports whether a workload of an export with spec.copyOf is missing, as during a restore.
func (o *observed) copyLacksWorkload() bool {
	isMissing := func(name v1.Workload) bool { return o.workloads[name].missing }
	return o.export.Spec.CopyOf != "" && slices.ContainsFunc(o.export.Spec.Restart, isMissing)
}
