package configsync_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// TestGitPagePipeline runs the page's pipeline against two stores. Each has its own operator
// and Kubernetes namespace, which a kubeconfig context selects.
func TestGitPagePipeline(t *testing.T) {
	tier.Long(t)
	k := startKube(t)
	k.installCRDs(t)
	harness.Program(t, "conclave")
	dir := t.TempDir()
	kubeconfig, err := clientcmd.Load(k.env.KubeConfig)
	must(t, err)
	eu, us := k.newFixture(t, 1), k.newFixture(t, 1)
	for name, s := range map[string]*fixture{"eu": eu, "us": us} {
		s.grant("restart-rules.yaml")
		s.operate(quick, true)
		s.in(t, s.home).program("app-staging")
		s.in(t, s.home).program("app-prod")
		kubeconfig.Contexts[name] = kubeconfig.Contexts[kubeconfig.CurrentContext].DeepCopy()
		kubeconfig.Contexts[name].Namespace = s.home
	}
	eu.runKubelet() // It serves all namespaces.
	must(t, clientcmd.WriteToFile(*kubeconfig, filepath.Join(dir, ".kube/config")))
	run := func(script string, wantStatus int, wantText string) {
		t.Helper()
		shell := exec.CommandContext(t.Context(), "sh", "-ec", strings.ReplaceAll(script, "30m", "2m"))
		shell.Dir = dir
		path := strings.Join([]string{k.bin, os.Getenv("KUBEBUILDER_ASSETS"), os.Getenv("PATH")}, ":")
		shell.Env = []string{"PATH=" + path, "HOME=" + dir, "CONCLAVE_ENDPOINT=http://" + eu.address}
		out, err := shell.CombinedOutput()
		if shell.ProcessState.ExitCode() != wantStatus || !strings.Contains(string(out), wantText) {
			t.Fatalf("%s: got %v, want status %d and %q:\n%s", script, err, wantStatus, wantText, out)
		}
	}
	writeManifests(t, dir)
	// The stores have no pods, so kubectl conclave couldn't reach them.
	const checkPage = "docs/use/pull-requests.md"
	inEU := strings.NewReplacer("kubectl conclave", "conclave", " default ", " "+eu.home+" ")
	setSchema := inEU.Replace(pageScript(t, checkPage, "schema set default"))
	check := inEU.Replace(pageScript(t, checkPage, "conclave check default"))
	deploy := pageScript(t, "docs/reference/configsets.md", "for cluster in")
	run(pageScript(t, "docs/use/git.md", "mkdir"), 0, "")
	run(setSchema, 0, "")
	run(check, 0, "valid; keys: 3")
	run(deploy, 0, "")

	run("echo 'db: {pool: 0}' > config/prod/app.yaml", 0, "")
	run(check, 2, "/db/pool")
	run(deploy, 1, "/db/pool")
	run("conclave get "+us.home+" app/prod/app.yaml --endpoint http://"+us.address, 0, "db.prod")
}

// writeManifests writes the manifests of the page on git to dir. Each names its file in its first line.
func writeManifests(t *testing.T, dir string) {
	page, err := os.ReadFile(root + "docs/use/git.md")
	must(t, err)
	must(t, os.Mkdir(filepath.Join(dir, "config"), 0o700))
	for _, file := range regexp.MustCompile("(?s)```yaml\n# (config/\\S+)\n(.*?)```").FindAllSubmatch(page, -1) {
		must(t, os.WriteFile(filepath.Join(dir, string(file[1])), file[2], 0o600))
	}
}

// pageScript returns the first shell block of a page that contains a text.
func pageScript(t *testing.T, page, text string) string {
	t.Helper()
	content, err := os.ReadFile(root + page)
	must(t, err)
	for _, block := range regexp.MustCompile("(?s)```sh(?:ell)?\n(.*?)```").FindAllStringSubmatch(string(content), -1) {
		if strings.Contains(block[1], text) {
			return block[1]
		}
	}
	t.Fatalf("%s has no shell block with %q", page, text)
	return ""
}
