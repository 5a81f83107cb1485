package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestGivenProgramsReplaceOnlyKubernetes(t *testing.T) {
	s := settings{Bin: "/cache", Containerd: "/usr/bin/containerd", Programs: t.TempDir()}
	for _, name := range kubernetesPrograms {
		if err := s.resolvePrograms(); err == nil || !strings.Contains(err.Error(), "lacks "+name) {
			t.Errorf("resolvePrograms() = %v, want an error that names %s", err, name)
		}
		if err := os.WriteFile(filepath.Join(s.Programs, name), nil, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.resolvePrograms(); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{
		"kubelet": s.Programs + "/kubelet", "etcd": "/cache/etcd", "ctr": "/usr/bin/ctr",
	} {
		if got := s.program(name); got != want {
			t.Errorf("program(%q) = %s, want %s", name, got, want)
		}
	}
}
