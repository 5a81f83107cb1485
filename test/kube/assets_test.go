package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestGivenAssetsAreNotBuilt(t *testing.T) {
	own, given := cache{t.TempDir()}, t.TempDir()
	for _, program := range envtestPrograms {
		if err := os.WriteFile(filepath.Join(given, program), nil, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	for _, test := range []struct {
		assets    string
		ask, want []string
	}{
		{given, []string{"envtest"}, nil},
		{given, []string{"envtest", "helm"}, []string{"helm"}},
		{given, []string{"etcd"}, []string{"etcd"}},
		{given, nil, componentNames()[1:]},
		{"", []string{"envtest"}, envtestComponents},
		{own.bin() + "/", []string{"envtest"}, envtestComponents},
	} {
		built, err := own.componentsToBuild(test.ask, test.assets)
		var got []string
		for _, c := range built {
			got = append(got, c.name)
		}
		if err != nil || !slices.Equal(got, test.want) {
			t.Errorf("%v with the assets %q: %v, %v; want %v", test.ask, test.assets, got, err, test.want)
		}
	}
	_, err := own.componentsToBuild([]string{"envtest"}, t.TempDir())
	if err == nil || !strings.Contains(err.Error(), "lacks etcd") {
		t.Errorf("an empty folder of assets gives %v", err)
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
