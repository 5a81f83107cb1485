package main

import (
	"fmt"
	"slices"
	"strings"
)

// kubernetesVersion is the version that the servers report. It must be set through linker flags. Otherwise they
// report v0.0.0-master, and charts that require a Kubernetes version can't be installed.
const kubernetesVersion = "v1.37.2"

// component is a set of programs that are built from one module.
type component struct {
	name     string
	folder   string // the module's folder, below components/
	ldflags  string // in addition to baseLdflags
	programs []program
	links    []string // symbolic links to the first program
}

// program is one binary: its path below the cache's bin directory and its package.
type program struct{ file, pkg string }

// components returns all components. Quick builds come first, so that a failure shows early.
func components() []component {
	kubernetes := kubernetesLdflags()
	containerd := func(name string) program {
		return program{name, "github.com/containerd/containerd/v2/cmd/" + name}
	}
	plugin := func(kind, name string) program {
		return program{"cni/" + name, "github.com/containernetworking/plugins/plugins/" + kind + "/" + name}
	}
	return []component{
		{name: "pause", folder: "pause", programs: []program{{"pause", "."}}},
		{
			name:     "cni",
			folder:   "cni",
			programs: []program{plugin("main", "ptp"), plugin("main", "loopback"), plugin("ipam", "host-local")},
		},
		{name: "etcd", folder: "etcd", programs: []program{{"etcd", "go.etcd.io/etcd/server/v3"}}},
		{name: "containerd", folder: "containerd", programs: []program{
			containerd("containerd"), containerd("containerd-shim-runc-v2"), containerd("ctr"),
		}},
		{name: "coredns", folder: "coredns", programs: []program{{"coredns", "github.com/coredns/coredns"}}},
		{
			name: "hyperkube", folder: "hyperkube", ldflags: kubernetes, programs: []program{{"hyperkube", "."}},
			links: []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy"},
		},
		{name: "kubectl", folder: "hyperkube", ldflags: kubernetes, programs: []program{{"kubectl", "./kubectl"}}},
		{name: "helm", folder: "helm", programs: []program{{"helm", "helm.sh/helm/v4/cmd/helm"}}},
	}
}

// envtest is an alias for envtestComponents, which provide the three programs that controller tests need.
const envtest = "envtest"

var envtestComponents = []string{"etcd", "hyperkube", "kubectl"}

// selectComponents returns the named components in build order, or all components if names is empty.
func selectComponents(names []string) ([]component, error) {
	all := components()
	if len(names) == 0 {
		return all, nil
	}
	var wanted []string
	for _, name := range names {
		if name == envtest {
			wanted = append(wanted, envtestComponents...)
			continue
		}
		if !slices.ContainsFunc(all, func(c component) bool { return c.name == name }) {
			return nil, fmt.Errorf("unknown component %q; there are %s", name, strings.Join(componentNames(), ", "))
		}
		wanted = append(wanted, name)
	}
	return slices.DeleteFunc(all, func(c component) bool { return !slices.Contains(wanted, c.name) }), nil
}

// componentNames returns the valid arguments of `build`.
func componentNames() []string {
	names := []string{envtest}
	for _, c := range components() {
		names = append(names, c.name)
	}
	return names
}

// kubernetesLdflags returns the linker flags that set kubernetesVersion.
func kubernetesLdflags() string {
	numbers := strings.Split(strings.TrimPrefix(kubernetesVersion, "v"), ".")
	const variable = "k8s.io/component-base/version."
	return strings.Join([]string{
		"-X " + variable + "gitVersion=" + kubernetesVersion,
		"-X " + variable + "gitMajor=" + numbers[0],
		"-X " + variable + "gitMinor=" + numbers[1],
		"-X " + variable + "gitTreeState=clean",
	}, " ")
}
