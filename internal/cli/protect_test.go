package cli

import (
	"strings"
	"testing"
)

func TestProtectKeepsEditsAndFindsDrift(t *testing.T) {
	g := &guarded{t: t}
	chart := g.load("protect/testdata/chart/templates/all.yaml")
	t.Chdir(t.TempDir())
	const generate, check = "protect --raftcluster platform/cfg --name shop --out out -n pay", "protect --check out"
	g.want(check, chart, exitUsage, "name a folder that protect --out has written")
	g.want(generate+" --name Shop", chart, exitUsage, "lower-case")
	g.want(generate+" --raftcluster /cfg", chart, exitUsage, "NAMESPACE/NAME")
	g.want(generate, "", exitUsage, "no manifests")
	g.want(generate+" --skip web.files", chart, exitOK, "wait configset/shop -n pay")
	g.want(check, chart, exitOK, "fits")
	g.want(generate, chart, exitOK, "--wait=false\n  kubectl delete configmap web-live web.files-live -n pay\n")
	g.want(generate, chart, exitOK, "Deployment/web: protected with a trial; the patch removes checksum/config\n")
	g.want(check, strings.NewReplacer("MODE: ok", "MODE: new, MORE: keys", "abc", "cba").Replace(chart), exitOK, "fits")

	// A new reference changes only the patch, so edited resources stay. Line ends are no edit.
	tuned := strings.Replace(g.load("out/resources.yaml"), "bake: 5m", "bake: 1m", 1)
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
	g.want(generate+" --out .", chart, exitFailure, "isn't from this command")
}
