package kube

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const installPage = "docs/operate/install.md"

// deployFromPrivateRegistry follows the manual with a registry that needs a password, and then deploys again.
// It leaves a Kubernetes without the operator.
func (s *suite) deployFromPrivateRegistry(t *testing.T) {
	u := s.newUser(t, "private")
	deploy := "make deploy IMAGE=" + privateRegistry + "/conclave"
	u.mustFail(checkout, deploy, "docker login "+privateRegistry)
	if got := s.run(t, "helm", "list", "--namespace", operatorNamespace, "--short"); got != "" {
		t.Fatalf("a refused push has installed %q, want nothing", got)
	}

	u.mustRun(checkout, fmt.Sprintf("helm registry login --registry-config %s/config.json %s --username %s --password %s",
		u.dockerConfig, privateRegistry, registryUser, registryPassword))
	// The suite has created the operator's namespace.
	const createNamespace = "kubectl create namespace conclave-system\n"
	u.mustRun(checkout, u.edit(shellBlock(t, installPage, createNamespace), createNamespace, "",
		"registry.example", privateRegistry, "=USER", "="+registryUser, "=PASSWORD", "="+registryPassword,
		"default", u.namespace))
	u.readKeyFromPod("  replicas: 3\n", "  replicas: 3\n  image: {pullSecrets: [{name: registry}]}\n")
	u.expectPulledByDigest(privateRegistry)

	// The same source has the same digest, so only the changed value changes the operator.
	image := u.operatorField(".containers[0].image")
	if got := u.operatorField(".containers[0].args"); !strings.Contains(got, "--restart-workloads") {
		t.Errorf("a first make deploy gives the operator the arguments %s, want --restart-workloads", got)
	}
	u.mustRun(checkout, deploy+" HELM_FLAGS='--set rbac.restartWorkloads=false'")
	u.mustRun(checkout, deploy)
	if got := u.operatorField(".containers[0].image"); got != image {
		t.Errorf("a second make deploy installs %s, want %s", got, image)
	}
	if got := u.operatorField(".imagePullSecrets[0].name"); got != "registry" {
		t.Errorf("a second make deploy leaves the pull secret %q, want registry", got)
	}
	if got := u.operatorField(".containers[0].args"); strings.Contains(got, "--restart-workloads") {
		t.Errorf("make deploy has turned rbac.restartWorkloads on again: %s", got)
	}
	u.removeInstallation()

	// On a first installation, a values file overrides the default of make deploy.
	values := filepath.Join(t.TempDir(), "values.yaml")
	u.must(os.WriteFile(values, []byte("{rbac: {restartWorkloads: false}, image: {pullSecrets: [registry]}}"), 0o600))
	// The nodes may know the registry under another name.
	u.mustRun(checkout, "make image-push IMAGE="+openRegistry+"/conclave")
	u.mustRun(checkout, deploy+" HELM_FLAGS='--values "+values+" --set image.repository="+openRegistry+"/conclave'")
	if got := u.operatorField(".containers[0].image"); !strings.HasPrefix(got, openRegistry+"/conclave:") {
		t.Errorf("make deploy with image.repository installs %s, want an image of %s", got, openRegistry)
	}
	if got := u.operatorField(".containers[0].args"); strings.Contains(got, "--restart-workloads") {
		t.Errorf("make deploy has overridden rbac.restartWorkloads of the values file: %s", got)
	}
	u.uninstallChart(t)
}

// publishRelease publishes the last commit under a tag. A user without the checkout then verifies and installs it.
// It leaves a Kubernetes without the operator.
func (s *suite) publishRelease(t *testing.T) {
	u := s.newUser(t, "publish")
	for _, program := range []string{"cosign", "syft"} {
		tier.Program(t, program, "make bin/signing-tools, which needs micromamba")
	}
	home, clone := t.TempDir(), t.TempDir()
	const registry = openRegistry + "/release"
	u.env = append(u.env, "COSIGN_PASSWORD=test", "TUF_ROOT="+t.TempDir())
	u.useOfflinePip()
	u.mustRun(home, "cosign generate-key-pair")
	u.mustRun(checkout, "git clone --quiet --no-tags . "+clone)
	// The clone uses the checkout's cosign and syft, because it can't download them.
	u.mustRun(clone, "mkdir -p bin/signing-tools")
	publish := fmt.Sprintf("make publish IMAGE=%s/conclave COSIGN_KEY=%s/cosign.key PLATFORMS=linux/%s GH_REPO=",
		registry, home, runtime.GOARCH)
	u.mustFail(clone, publish, "tag the commit")
	u.mustFail(clone, publish+" VERSION=v1.2.3", "doesn't have the tag")
	u.mustRun(clone, "git tag v1.2.3 && "+publish+" && cd dist && sha256sum --check --quiet SHA256SUMS")

	install := u.edit(shellBlock(t, installPage, "cosign verify"), "registry.example", registry)
	u.mustRun(home, install)
	u.readKeyFromPod()
	u.expectPulledByDigest(registry)
	u.expectSBOMs(home, install)
	u.removeInstallation()

	// Other programs take the image's tag, and then another chart takes the chart's.
	verifyImage, rest, _ := strings.Cut(install, " &&\n")
	verifyChart, _, _ := strings.Cut(rest, " &&\n")
	u.mustRun(checkout, "make image-push IMAGE="+registry+"/conclave:v1.2.3")
	u.mustFail(home, verifyImage, "no signatures found")
	u.mustRun(home, verifyChart)
	u.mustRun(clone, "helm package charts/conclave --version 1.2.3 && helm push conclave-1.2.3.tgz oci://"+registry+"/charts")
	u.mustFail(home, verifyChart, "no signatures found")
}

// expectSBOMs checks that the image has a signed SBOM for each architecture, which lists a Go module.
func (u *user) expectSBOMs(home, install string) {
	verifyImage, _, _ := strings.Cut(install, " &&\n")
	u.mustRun(home, u.edit(verifyImage, "verify", "verify-attestation --type spdxjson")+" >sboms")
	text, err := os.ReadFile(filepath.Join(home, "sboms"))
	u.must(err)
	count := 0
	for line := range strings.Lines(string(text)) {
		_, payload, _ := strings.Cut(line, `"payload":"`)
		payload, _, _ = strings.Cut(payload, `"`)
		statement, err := base64.StdEncoding.DecodeString(payload)
		u.must(err)
		if strings.Contains(string(statement), "github.com/dgraph-io/badger") {
			count++
		}
	}
	if count != 2 {
		u.t.Errorf("the image has %d SBOMs that list Badger, want 2", count)
	}
}

// useOfflinePip lets make dist build the Python reader without a package index.
func (u *user) useOfflinePip() {
	python := harness.ExternalProgram(u.t, "Debian: python3-hatchling python3-venv",
		"/usr/bin/python3", "-c", "import ensurepip, hatchling")
	venv := u.t.TempDir()
	u.run(u.t, python, "-m", "venv", "--system-site-packages", venv)
	// pip inverts the last variable: 0 builds with the installed hatchling.
	u.env = append(u.env, "PATH="+venv+"/bin:"+os.Getenv("PATH"), "PIP_NO_INDEX=1", "PIP_NO_BUILD_ISOLATION=0")
}

// readKeyFromPod runs the README's commands after the installation, outside the checkout.
func (u *user) readKeyFromPod(edits ...string) {
	commands := u.edit(shellBlock(u.t, "README.md", "kubectl apply"),
		"default", u.namespace, "curlimages/curl:8.17.0", "conclave-curl:e2e")
	if output := u.mustRun(u.t.TempDir(), u.edit(commands, edits...)); !strings.Contains(output, "\nHello\n") {
		u.t.Error("curl didn't print Hello")
	}
}

// operatorField returns a field of the operator's pod template.
func (u *user) operatorField(path string) string {
	return u.run(u.t, "kubectl", "--namespace", operatorNamespace, "get", "deployment/"+release,
		"--output=jsonpath={.spec.template.spec"+path+"}")
}

// removeInstallation deletes the README's resources, and uninstalls the chart.
func (u *user) removeInstallation() {
	u.ctl("delete", "configset", "demo")
	u.ctl("delete", "raftcluster", sampleCluster)
	u.uninstallChart(u.t)
}
