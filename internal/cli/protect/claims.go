package protect

import "slices"

// claim is a PersistentVolumeClaim.
type claim struct {
	Metadata metadata
	Spec     struct {
		AccessModes []string `yaml:"accessModes"`
	}
}

type claimSource struct {
	Name     string `yaml:"claimName"`
	ReadOnly bool   `yaml:"readOnly"`
}

type mount struct {
	Name     string
	ReadOnly bool `yaml:"readOnly"`
}

// whyNoSharing names a claim that a trial pod must not share with a Deployment's pods, or returns "".
// The operator has the same rule, and also sees claims that aren't among the manifests.
func (w *workload) whyNoSharing(accessModes map[string][]string) string {
	onePod := w.Spec.Replicas == nil || *w.Spec.Replicas == 1
	for _, v := range present(w.Spec.Template.Spec.Volumes) {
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

func (w *workload) writesTo(volume string) bool {
	for _, c := range w.containers() {
		if slices.Contains(slices.Concat(c.Mounts, c.Devices), mount{Name: volume}) {
			return true
		}
	}
	return false
}
