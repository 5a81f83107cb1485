package main

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
)

// programsVariable sets the default of `up --programs`, so that a script can run on another version unchanged.
const programsVariable = "CONCLAVE_KUBE_PROGRAMS"

// kubernetesPrograms lists the programs that `up --programs` takes from its folder.
var kubernetesPrograms = []string{
	"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy", "kubectl",
}

// resolvePrograms makes the given folder absolute, and checks that it has all of kubernetesPrograms. A packaged
// program in the place of a missing one would mix two versions.
func (s *settings) resolvePrograms() error {
	if s.Programs == "" {
		return nil
	}
	folder, err := filepath.Abs(s.Programs)
	if err != nil {
		return err
	}
	for _, name := range kubernetesPrograms {
		if _, err := exec.LookPath(filepath.Join(folder, name)); err != nil {
			return fmt.Errorf("--programs %s lacks %s; add it, or give no folder to run the packaged Kubernetes: %w",
				s.Programs, name, err)
		}
	}
	s.Programs = folder
	return nil
}

// program returns the path of one of the cluster's programs.
func (s *settings) program(name string) string {
	switch {
	case name == "containerd" || name == "ctr":
		return filepath.Join(filepath.Dir(s.Containerd), name)
	case s.Programs != "" && slices.Contains(kubernetesPrograms, name):
		return filepath.Join(s.Programs, name)
	}
	return filepath.Join(s.Bin, name)
}
