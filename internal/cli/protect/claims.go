package protect

import (
	"slices"

	"github.com/conclave-dev/conclave/internal/contract/trialrule"
)

// pvc is the part of a PersistentVolumeClaim that a plan depends on.
type pvc struct {
	Metadata metadata
	Spec     struct {
		AccessModes []string `yaml:"accessModes"`
	}
}

type pvcSource struct {
	Name     string `yaml:"claimName"`
	ReadOnly bool   `yaml:"readOnly"`
}

type mount struct {
	Name     string
	ReadOnly bool `yaml:"readOnly"`
}

// whyNoTrial says why the operator will run no trial (canary) pod for the workload, or returns "". accessModes is
// indexed by PVC name. The operator also sees the access modes of PVCs that aren't among the manifests.
func (w *workload) whyNoTrial(accessModes map[string][]string) string {
	in := trialrule.Workload{
		Kind:           w.Kind,
		Replicas:       1,
		Strategy:       w.Spec.Strategy.Type,
		MaxSurge:       w.Spec.Strategy.RollingUpdate.MaxSurge,
		MaxUnavailable: w.Spec.Strategy.RollingUpdate.MaxUnavailable,
	}
	if w.Spec.Replicas != nil {
		in.Replicas = *w.Spec.Replicas
	}
	for _, v := range nonNil(w.Spec.Template.Spec.Volumes) {
		if v.Claim.Name == "" {
			continue
		}
		in.PVCs = append(in.PVCs, trialrule.PVC{
			Name:        v.Claim.Name,
			AccessModes: accessModes[v.Claim.Name],
			IsWritten:   !v.Claim.ReadOnly && w.writesTo(v.Name),
		})
	}
	return trialrule.WhyNoTrial(in).String()
}

// writesTo reports whether a container has write access to the volume.
func (w *workload) writesTo(volume string) bool {
	for _, c := range w.containers() {
		for _, m := range slices.Concat(c.Mounts, c.Devices) {
			if m.Name == volume && !m.ReadOnly {
				return true
			}
		}
	}
	return false
}
