package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// mockMicromamba puts a micromamba into the PATH that installs only bin/etcd. It returns a function that counts
// the calls.
func mockMicromamba(t *testing.T) (calls func() int) {
	dir := t.TempDir()
	log := filepath.Join(dir, "calls")
	script := "#!/bin/sh\necho >>'" + log + "'\nmkdir -p \"$5/bin\" && cp \"$0\" \"$5/bin/etcd\"\n"
	if err := os.WriteFile(filepath.Join(dir, "micromamba"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return func() int {
		lines, _ := os.ReadFile(log)
		return len(lines)
	}
}

func TestInstallRunsOnceForEachSetOfVersions(t *testing.T) {
	calls := mockMicromamba(t)
	t.Setenv("CONCLAVE_KUBE_CACHE", t.TempDir())
	for i, step := range []struct {
		spec, program string
		wantErr       string
		wantCalls     int
	}{
		{"etcd=1", "bin/etcd", "", 1},
		{"etcd=2", "bin/etcd", "", 2},
		{"etcd=1", "bin/etcd", "", 2},
		{"etcd=3", "bin/other", "package etcd=3 lacks bin/other", 3},
		{"etcd=3", "bin/other", "package etcd=3 lacks bin/other", 4},
	} {
		c, err := findCache([]condaPackage{{step.spec, []string{step.program}}})
		if err != nil {
			t.Fatal(err)
		}
		err = c.install(t.Context())
		if got := calls(); got != step.wantCalls {
			t.Errorf("step %d: micromamba has run %d times, want %d", i, got, step.wantCalls)
		}
		if step.wantErr != "" {
			if err == nil || !strings.Contains(err.Error(), step.wantErr) {
				t.Errorf("step %d: install() = %v, want the error %q", i, err, step.wantErr)
			}
			continue
		}
		for _, program := range []string{"etcd", "pause"} {
			if _, missing := os.Stat(filepath.Join(c.bin(), program)); err != nil || missing != nil {
				t.Errorf("step %d: install() = %v, and %s gives %v, want no error", i, err, program, missing)
			}
		}
	}
}

func TestInstallNamesAMissingMicromamba(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	err := cache{t.TempDir(), condaPackages}.install(t.Context())
	if err == nil || !strings.Contains(err.Error(), "install micromamba") {
		t.Errorf("install() = %v, want an error that says to install micromamba", err)
	}
}

func TestGivenAssetsArePrintedAsTheyAre(t *testing.T) {
	c := &cluster{name: "ccl", settings: settings{Bin: "/cache/bin"}}
	for given, want := range map[string]string{"": "/cache/bin", "/assets": "/assets"} {
		t.Setenv(assetVariable, given)
		env := c.userEnv()
		if env[assetVariable] != want || env[helmVariable] != "/cache/bin/helm" {
			t.Errorf("with the assets %q, the environment is %v", given, env)
		}
	}
}
