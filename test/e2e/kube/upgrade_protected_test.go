package kube

import (
	"path/filepath"
	"testing"

	releases "github.com/conclave-dev/conclave/test/compat/release"
)

// goBackTo080 takes a protected Deployment through the upgrade and back, with the command line of 0.8.0 throughout.
func (s *suite) goBackTo080(t *testing.T) {
	s.loadWeb(t)
	u := s.installRelease(t, releases.V080)
	u.deployProtected("v1", "good")
	u.expectDeployStaysFinished("the upgrade", u.upgradeChart)
	u.deployProtected("v2", "better") // The old conclave wait meets the reason Baking.
	u.expectDeployStaysFinished("the rollback", u.goBack)
	u.deployProtected("v2", "good")
	// Their finalizers need the operator, which the cleanup removes first.
	u.ctl("delete", "deployment/web")
	u.ctl("delete", "configexports", "--all")
	u.ctl("delete", "configset/web", "configchannel/web")
}

// releasedCLI runs the release's command line, and returns its output.
func (u *installation) releasedCLI(stdin string, args ...string) string {
	u.t.Helper()
	output, err := u.try(u.t.Context(), stdin, filepath.Join(filepath.Dir(u.chart), "conclave"), args...)
	u.must(err)
	return output
}

// deployProtected deploys an image of the web program with a mode, and waits until its pod answers with that mode.
func (u *installation) deployProtected(tag, mode string) {
	u.t.Helper()
	config := "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\ndata: {MODE: " + mode + "}"
	workload := u.edit(webWorkload("Deployment", "web", 1, ""), "conclave-web:v1", "conclave-web:"+tag)
	protected := u.releasedCLI(config+"\n---\n"+workload, "protect", "--post-render", "--copy-per-template",
		"--raftcluster", sampleCluster, "--name", "web", "--bake", "10s")
	_, err := u.try(u.t.Context(), protected, "kubectl", "--namespace", u.namespace, "apply", "--filename=-")
	u.must(err)
	u.releasedCLI("", "wait", "configset/web", "-n", u.namespace)
	web := &webFixture{fixture: u.fixture}
	web.watchPods()
	web.awaitModes(mode, 1)
}

// expectDeployStaysFinished checks that a step neither restarts the protected pod, nor reopens its verdict.
func (u *installation) expectDeployStaysFinished(name string, step func()) {
	u.t.Helper()
	describe := func() string {
		pods := u.ctl("get", "pods", "--selector=app=web", "--output=jsonpath={..containerID}")
		return pods + " " + u.ctl("get", "configset/web",
			`--output=jsonpath={.status.conditions[?(@.type=="Reconciling")]['reason', 'lastTransitionTime']}`)
	}
	before := describe()
	step()
	if after := describe(); after != before {
		u.t.Errorf("%s changed the protected deploy from %q to %q", name, before, after)
	}
	u.releasedCLI("", "wait", "configset/web", "-n", u.namespace)
}
