package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
)

// envtestPrograms lists the programs that controller-runtime's envtest needs in KUBEBUILDER_ASSETS.
var envtestPrograms = []string{"etcd", "kube-apiserver", "kubectl"}

// componentsToBuild is like selectComponents, but omits "envtest" if the user supplies its programs in the
// folder assets. The cache's own folder doesn't count as supplied, because its programs may be missing or out of
// date.
func (c cache) componentsToBuild(names []string, assets string) ([]component, error) {
	given := assets != "" && filepath.Clean(assets) != c.bin()
	if !given || !slices.Contains(names, envtest) {
		return selectComponents(names)
	}
	for _, program := range envtestPrograms {
		if _, err := exec.LookPath(filepath.Join(assets, program)); err != nil {
			return nil, fmt.Errorf("%s=%s lacks %s; add it, or unset the variable to have it built: %w",
				assetVariable, assets, program, err)
		}
	}
	others := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == envtest })
	if len(others) == 0 {
		return nil, nil // For selectComponents, no name means all.
	}
	return selectComponents(others)
}
