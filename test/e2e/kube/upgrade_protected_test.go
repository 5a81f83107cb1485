package kube

import (
	"context"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// goBackAfterOpenBake follows the changelog's checklist and its way back, with ConfigSets, exports, an import and a
// protected Deployment. That Deployment bakes during the upgrade. It uses the release's command line throughout.
func (s *suite) goBackAfterOpenBake(t *testing.T) {
	s.loadWeb(t)
	u := s.installRelease(t)
	u.deployProtected("v1", "good")
	u.installImporter()
	u.followChecklist()
	u.applyProtected("v2", "better", "6m")
	u.awaitProtectedMode("better")
	u.awaitField("configset/web", ".status.conditions", "Baking")
	var before string
	u.await(t, "the old pod to end", commandTimeout, func(context.Context) (bool, any) {
		before = u.protectedContainers()
		return len(strings.Fields(before)) == 1, before
	})
	w := u.upgradeUnderLoad()
	conditions := u.ctl("get", "configset/web", "--output=jsonpath={.status.conditions}")
	if !strings.Contains(conditions, "Baking") {
		t.Fatalf("after the upgrade, the ConfigSet has the conditions %s, want an open bake", conditions)
	}
	s.expectNoFailedRequest(t, "upgrade from "+u.from.Version, w.stop(t))
	u.expectChecklistSufficed()
	u.useNewFields()
	u.share("second")
	u.awaitVerdict("web")
	if after := u.protectedContainers(); after != before {
		t.Errorf("the upgrade changed the protected containers from %q to %q", before, after)
	}
	u.put("/v1/kv/pay/db/url", "1")
	u.patch(`{"store": {"namespaces": [{"name": "pay", "rules": [{"who": ["anonymous"], "may": ["read"], "keys": ["db/"]}]}]}}`)
	u.awaitReason(v1.ConditionStoreConfigured, v1.ReasonSettingsApplied, "")

	u.prepareWayBack()
	u.expectDeployStaysFinished("the rollback", u.goBack)
	u.awaitResourcesReady()
	// The release's operator must remove this finalizer, or it would block the resource's deletion after an uninstall.
	u.awaitFieldWithout("configchannel/shared", ".metadata.finalizers", v1.FinalizerChannel)
	u.share("third")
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
	output, err := u.try(u.t.Context(), stdin, u.releasedProgram(), args...)
	u.must(err)
	return output
}

func (u *installation) releasedProgram() string {
	return filepath.Join(filepath.Dir(u.chart), "conclave")
}

// awaitVerdict runs the release's conclave wait for a ConfigSet. That may take longer than commandTimeout.
func (u *installation) awaitVerdict(set string) {
	u.t.Helper()
	wait := exec.CommandContext(u.t.Context(), u.releasedProgram(),
		"wait", "configset/"+set, "-n", u.namespace, "--timeout", exportTimeout.String())
	if output, err := wait.CombinedOutput(); err != nil {
		u.t.Fatalf("%s: %v\n%s", wait, err, output)
	}
}

// deployProtected deploys an image of the web program with a mode, and waits until its pod answers with that mode.
func (u *installation) deployProtected(tag, mode string) {
	u.t.Helper()
	u.applyProtected(tag, mode, "10s")
	u.awaitVerdict("web")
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
	u.awaitVerdict("web")
}
