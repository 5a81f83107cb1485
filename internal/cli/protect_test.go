package cli

import (
	"os"
	"strings"
	"testing"
)

func TestProtectKeepsEditsAndFindsDrift(t *testing.T) {
	g := &apiFixture{t: t}
	chart := g.load("protect/testdata/chart/templates/all.yaml")
	t.Chdir(t.TempDir())
	const generate, check = "protect --raftcluster platform/cfg --name shop --out out -n pay", "protect --check out"
	g.want(check, chart, exitUsage, "name a folder that protect --out has written")
	g.want(strings.Replace(generate, "shop", "Shop", 1), chart, exitUsage, "lower-case")
	g.want(strings.Replace(generate, "platform", "", 1), chart, exitUsage, "NAMESPACE/NAME")
	g.want(generate, "", exitUsage, "no manifests")
	g.want(generate+" --skip web.files", chart, exitOK, "wait configset/shop -n pay")
	g.want(check, chart, exitOK, "fits")
	g.want(generate, chart, exitOK, "--wait=false\n  kubectl delete configmap web-live web.files-live -n pay\n")
	g.want(generate, chart, exitOK, "Deployment/web: protected with a trial; protect removes checksum/config\n")
	g.want(check, strings.NewReplacer("MODE: ok", "MODE: new, MORE: keys", "abc", "cba").Replace(chart), exitOK, "fits")

	// A new reference changes only the patch, so edited resources stay. Line ends are no edit.
	tuned := strings.Replace(g.load("out/resources.yaml"), "trialPods: 1", "trialPods: 2", 1)
	g.save("out/resources.yaml", tuned)
	g.save("out/kustomization.yaml", strings.ReplaceAll(g.load("out/kustomization.yaml"), "\n", "\r\n"))
	chart += "      - {name: new, configMap: {name: web}}\n"
	g.want(check, chart, exitFailure, "+        - {op: replace, path: /spec/template/spec/volumes/2/configMap/name")
	g.want(generate, chart, exitOK, "")
	g.want(check, chart, exitOK, "aren't checked")

	patch := g.load("out/kustomization.yaml")
	chart = strings.ReplaceAll(chart, "web.files", "renamed")
	g.want(check, chart, exitFailure, generate)
	g.want(generate, chart, exitFailure, "resources.yaml was edited")
	if g.load("out/resources.yaml") != tuned || g.load("out/kustomization.yaml") != patch {
		t.Error("a refused run changed a file")
	}
	g.want(generate+" --force", chart, exitOK, "")
	g.want(check, chart, exitOK, "fits")

	g.save("kustomization.yaml", "resources: [mine.yaml]\n")
	g.want(strings.Replace(generate, "--out out", "--out .", 1), chart, exitFailure, "isn't from this command")
}

// protectFixture returns the test chart's manifests, and changes to an empty directory.
func protectFixture(t *testing.T) (*apiFixture, string) {
	g := &apiFixture{t: t}
	chart := g.load("protect/testdata/chart/templates/all.yaml")
	t.Chdir(t.TempDir())
	return g, chart
}

func (g *apiFixture) wantInFile(path, want string) {
	g.t.Helper()
	if got := g.load(path); !strings.Contains(got, want) {
		g.t.Errorf("%s: got:\n%s\nwant %q in it", path, got, want)
	}
}

func TestProtectKeepsPolicy(t *testing.T) {
	g, chart := protectFixture(t)
	const generate, resources = "protect --raftcluster cfg --name shop --out out", "out/resources.yaml"
	const policy = "bake: 20m # slow\n  checks:\n  - {name: up, query: 'up{pod=~\"$readers\"}'}"
	g.want(generate, chart, exitOK, "")
	g.save(resources, strings.Replace(g.load(resources), "bake: 5m", policy, 1))
	chart = strings.ReplaceAll(chart, "web.files", "renamed")
	g.want(generate, chart, exitOK, "")
	g.wantInFile(resources, policy)
	g.wantInFile(resources, "renamed-live")

	g.want(generate+" --bake 1h", chart, exitOK, "")
	g.want("protect --check out", chart, exitOK, "fits")
	g.save(resources, strings.ReplaceAll(g.load(resources), "\n  ", "\n    "))
	g.want(generate+" --force", chart, exitOK, "")
	g.wantInFile(resources, "\n  bake: 1h\n")
	g.wantInFile(resources, "$readers")
}

func TestProtectPluginName(t *testing.T) {
	g, chart := protectFixture(t)
	const generate = "protect --raftcluster cfg --name web --out out"
	g.want(generate, chart, exitOK, "--post-renderer conclave-web\n")
	g.want(generate+" -n staging", chart, exitOK, "--post-renderer conclave-web\n")
	g.want(generate+" -n prod", chart, exitOK, "--post-renderer conclave-web-prod\n")
	g.wantInFile("out/plugin.yaml", "name: conclave-web-prod\n")
}

func TestProtectCheckPatched(t *testing.T) {
	g, chart := protectFixture(t)
	const flags, check = "protect --raftcluster cfg --name web -n shop ", "protect --check out --patched"
	g.want(flags+"--out out", chart, exitOK, "")
	patched := g.want(flags+"--post-render --copy-per-template=false", chart, exitOK, "").out
	g.want(check, patched, exitOK, "have the patch")
	g.want(check, chart, exitFailure, "Deployment/web refers to web instead of web-live")
	g.want(check, "", exitFailure, "isn't among the manifests")
	g.want(check, strings.ReplaceAll(patched, "metadata: {name: web", "metadata: {namespace: prod, name: web"),
		exitFailure, "its copies are in shop")
}

func TestProtectPostRenderFlags(t *testing.T) {
	g, chart := protectFixture(t)
	const render = "protect --post-render --raftcluster cfg --name web --report report "
	g.save("policy.yaml", "bake: 1h\nretries: 0\n")
	g.want(render+"--policy policy.yaml --bake 10s", chart, exitOK,
		"  bake: 10s\n  retention: {whenDeleted: Delete}\n  retries: 0\n---")
	g.wantInFile("report", "Deployment/web: protected with a trial")
	for flag, want := range map[string]bool{"": true, "--copy-per-template": true, "--copy-per-template=false": false} {
		if got := strings.Contains(g.want(render+flag, chart, exitOK, "").out, "templateHash"); got != want {
			t.Errorf("with %q, the output has a templateHash: %t, want %t", flag, got, want)
		}
	}

	g.save("policy.yaml", "prefix: other/\n")
	for flags, want := range map[string]string{
		"--policy policy.yaml":                  `line 1: a policy can't set "prefix"`,
		"--bake 5":                              "--bake is",
		"--skip web,web.files":                  "nothing to protect",
		"--keep-checksum a --remove-checksum a": "remove it from one",
	} {
		if got := g.want(render+flags, chart, exitUsage, want); got.out != "" {
			t.Errorf("%s: got the output %q, want none", flags, got.out)
		}
		g.wantInFile("report", want)
	}
}

func TestProtectInputs(t *testing.T) {
	g, chart := protectFixture(t)
	const generate = "protect --raftcluster cfg --name web --out out "
	g.check(os.Mkdir("k8s", 0o700))
	g.want(generate+"k8s", "", exitUsage, "has no .yaml")
	first, rest, _ := strings.Cut(chart, "---\n")
	g.save("k8s/a.yaml", first)
	g.save("k8s/b.yml", rest)
	g.save("k8s/README.md", "No manifest.")
	g.want(generate+"k8s", "", exitOK, "web-live web.files-live")
	g.want(generate+"k8s/a.yaml -", rest, exitOK, "web-live web.files-live")
	g.save("k8s/Chart.yaml", "")
	g.want(generate+"k8s", "", exitUsage, "helm template")
	g.want(generate, strings.Replace(chart, "app: web", "app: web, app: web", 1), exitFailure, `repeats the key "app"`)
}
