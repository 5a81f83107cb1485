package protect

import "slices"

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

// whyNoSharing explains which PVC a trial (canary) pod must not share with a Deployment's pods, or returns "".
// accessModes is indexed by PVC name. The operator applies the same rule, and also sees PVCs that aren't among
// the manifests.
func (w *workload) whyNoSharing(accessModes map[string][]string) string {
	onePod := w.Spec.Replicas == nil || *w.Spec.Replicas == 1
	for _, v := range nonNil(w.Spec.Template.Spec.Volumes) {
		modes := accessModes[v.Claim.Name]
		oneWriter := slices.Contains(modes, "ReadWriteOnce") && !slices.Contains(modes, "ReadWriteMany")
		switch {
		case slices.Contains(modes, "ReadWriteOncePod"):
			return "its claim " + v.Claim.Name + " is ReadWriteOncePod"
		case oneWriter && onePod && !v.Claim.ReadOnly && w.writesTo(v.Name):
			return "its only pod writes to the ReadWriteOnce claim " + v.Claim.Name
		}
	}
	return ""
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
