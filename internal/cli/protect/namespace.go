package protect

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// namespace chooses the Kubernetes namespace of the generated resources if the user named none. It returns the
// namespace in which workloads use ConfigMaps of the manifests, or "" if those objects name no namespace, and so
// go to the Helm release's namespace.
func (m *Manifests) namespace(s Settings) (string, error) {
	configMapNamespaces := map[string][]string{}
	for _, c := range m.configMaps {
		configMapNamespaces[c.Metadata.Name] = append(configMapNamespaces[c.Metadata.Name], c.Metadata.Namespace)
	}
	candidates := map[string]bool{}
	isReleaseNamespaceKnown := false
	for _, w := range m.workloads {
		// Skip the workloads that are never protected, such as Jobs and hooks.
		if w.whyCannotTest(s) != "" {
			continue
		}
		workloadNamespace := w.Metadata.Namespace
		for _, name := range w.configMapNames() {
			switch ofConfigMap := configMapNamespaces[name]; {
			case slices.Contains(ofConfigMap, workloadNamespace):
				candidates[workloadNamespace] = true
			case len(ofConfigMap) == 1 && (workloadNamespace == "" || ofConfigMap[0] == ""):
				// Only one of the two objects names a namespace. A pod and its ConfigMap share a namespace, so
				// the named namespace must be the Helm release's namespace.
				candidates[cmp.Or(workloadNamespace, ofConfigMap[0])] = true
				isReleaseNamespaceKnown = true
			}
		}
	}
	if isReleaseNamespaceKnown {
		delete(candidates, "")
	}
	if len(candidates) > 1 {
		delete(candidates, "kube-system") // Charts put node agents there, apart from the application.
	}
	return onlyNamespace(candidates)
}

// onlyNamespace returns the only candidate, or "" if there is none. It never guesses, because pods can't start
// if the exported copies of their ConfigMaps are in another namespace.
func onlyNamespace(candidates map[string]bool) (string, error) {
	names := slices.Sorted(maps.Keys(candidates))
	switch {
	case len(names) == 0:
		return "", nil
	case len(names) == 1:
		return names[0], nil
	case names[0] == "":
		return "", fmt.Errorf("some workloads name no Kubernetes namespace, and others name %s; pass the release's with --namespace",
			strings.Join(names[1:], ", "))
	}
	return "", fmt.Errorf("the manifests span the Kubernetes namespaces %s; protect each by itself, with -n",
		strings.Join(names, ", "))
}
