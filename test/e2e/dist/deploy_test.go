//go:build linux

package dist

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// In each case, make deploy must stop before it builds. `false` stands in for a Helm that can't reach its cluster.
func TestDeployChecksItsInputFirst(t *testing.T) {
	tier.Program(t, "make", "Debian: make")
	dir := t.TempDir()
	for name, text := range map[string]string{
		"none": "current-context: \"\"\n",
		"yaml": "kind: Config\r\ncurrent-context: 'arn:aws:eks/prod'\r\n",
		"json": "{\n    \"current-context\": \"staging\",\n    \"kind\": \"Config\"\n}\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	const image = "IMAGE=registry.example/conclave"
	for _, test := range []struct {
		kubeconfig string
		args       []string
		want       string
	}{
		{"yaml", []string{"IMAGE=conclave"}, "names no registry"},
		{"yaml", []string{"IMAGE=team/conclave:1.2"}, "names no registry"},
		{"yaml", []string{image + "@sha256:0"}, "has a digest"},
		{"yaml", []string{image, "HELM=no-such-helm"}, "needs no-such-helm"},
		{"yaml", []string{image, "HELM_FLAGS=--kube-context=other"}, "set HELM_KUBECONTEXT"},
		{"yaml", []string{image, "HELM_FLAGS=-n other"}, "another namespace"},
		{"yaml", []string{image, "HELM_KUBEAPISERVER=https://127.0.0.1:1"}, "override the context's server"},
		{"yaml", []string{image, "HELM=echo"}, "was killed"}, // echo lists a pending release.
		{"missing:none", []string{image}, "no current context"},
		{"yaml", []string{image}, "context arn:aws:eks/prod. Nothing was pushed"},
		{"missing:none:json:yaml", []string{image}, "context staging. Nothing was pushed"},
		{"yaml", []string{image, "HELM_KUBECONTEXT=other"}, "context other. Nothing was pushed"},
	} {
		cmd := exec.Command("make", append([]string{"-C", checkout, "deploy", "VERSION=1", "HELM=false"}, test.args...)...)
		kubeconfig := dir + "/" + strings.ReplaceAll(test.kubeconfig, ":", ":"+dir+"/")
		cmd.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig, "HELM_KUBECONTEXT=", "MAKEFLAGS=")
		output, err := cmd.CombinedOutput()
		if err == nil || !strings.Contains(string(output), test.want) {
			t.Errorf("make deploy %q with %s: %v, %s\nwant a failure with %q",
				test.args, test.kubeconfig, err, output, test.want)
		}
	}
}

func TestOldestTestedKubernetesIsTheCharts(t *testing.T) {
	tested := run(t, checkout, "sed", "-n", "s/^OLDEST_KUBERNETES := //p", "test/tiers.mk")
	got := run(t, checkout, "sed", "-n", "s/^kubeVersion: //p", "charts/conclave/Chart.yaml")
	if want := `">= ` + tested + `.0-0"`; got != want {
		t.Errorf("the chart has the kubeVersion %s, want %s as in test/tiers.mk", got, want)
	}
}
