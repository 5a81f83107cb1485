package kube

import (
	"context"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// goBackAfterOpenBake upgrades while a protected Deployment bakes, and goes back. It uses the release's command line
// throughout.
func (s *suite) goBackAfterOpenBake(t *testing.T) {
	s.loadWeb(t)
	u := s.installRelease(t)
	u.deployProtected("v1", "good")
	u.applyProtected("v2", "better", "150s")
	u.awaitProtectedMode("better")
	u.awaitField("configset/web", ".status.conditions", "Baking")
	var before string
	u.await(t, "the old pod to end", commandTimeout, func(context.Context) (bool, any) {
		before = u.protectedContainers()
		return len(strings.Fields(before)) == 1, before
	})
	u.upgradeChart()
	conditions := u.ctl("get", "configset/web", "--output=jsonpath={.status.conditions}")
	if !strings.Contains(conditions, "Baking") {
		t.Fatalf("after the upgrade, the ConfigSet has the conditions %s, want an open bake", conditions)
	}
	u.releasedCLI("", "wait", "configset/web", "-n", u.namespace)
	if after := u.protectedContainers(); after != before {
		t.Errorf("the upgrade changed the protected containers from %q to %q", before, after)
	}
	u.put("/v1/kv/pay/db/url", "1")
	u.patch(`{"store": {"namespaces": [{"name": "pay", "rules": [{"who": ["anonymous"], "may": ["read"], "keys": ["db/"]}]}]}}`)
	u.awaitReason(v1.ConditionStoreConfigured, v1.ReasonSettingsApplied, "")

	u.expectDeployStaysFinished("the rollback", u.goBack)
	u.expect(0, "", "GET /v1/kv/pay/db/url", "", "200")
	u.expect(1, "", "GET /v1/kv/pay/other", "", "401")
	u.deployProtected("v2", "good")
	u.deleteProtected()
}

// deleteProtected deletes the protected resources. Their finalizers need the operator, which the cleanup removes first.
func (u *installation) deleteProtected() {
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
	u.applyProtected(tag, mode, "10s")
	u.releasedCLI("", "wait", "configset/web", "-n", u.namespace)
	u.awaitProtectedMode(mode)
}

func (u *installation) applyProtected(tag, mode, bake string) {
	u.t.Helper()
	config := "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: web}\ndata: {MODE: " + mode + "}"
	workload := u.edit(webWorkload("Deployment", "web", 1, ""), "conclave-web:v1", "conclave-web:"+tag)
	protected := u.releasedCLI(config+"\n---\n"+workload, "protect", "--post-render", "--copy-per-template",
		"--raftcluster", sampleCluster, "--name", "web", "--bake", bake)
	_, err := u.try(u.t.Context(), protected, "kubectl", "--namespace", u.namespace, "apply", "--filename=-")
	u.must(err)
}

func (u *installation) awaitProtectedMode(mode string) {
	u.t.Helper()
	web := &webFixture{fixture: u.fixture}
	web.watchPods()
	web.awaitModes(mode, 1)
}

func (u *installation) protectedContainers() string {
	return u.ctl("get", "pods", "--selector=app=web", "--output=jsonpath={..containerID}")
}

// expectDeployStaysFinished checks that a step neither restarts the protected pod, nor reopens its verdict.
func (u *installation) expectDeployStaysFinished(name string, step func()) {
	u.t.Helper()
	describe := func() string {
		return u.protectedContainers() + " " + u.ctl("get", "configset/web",
			`--output=jsonpath={.status.conditions[?(@.type=="Reconciling")]['reason', 'lastTransitionTime']}`)
	}
	before := describe()
	step()
	if after := describe(); after != before {
		u.t.Errorf("%s changed the protected deploy from %q to %q", name, before, after)
	}
	u.releasedCLI("", "wait", "configset/web", "-n", u.namespace)
}
