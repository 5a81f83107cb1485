package configsync_test

import (
	"strings"
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/argocd"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// trackedMetadata has the marks by which Helm, Flux and Argo CD find their objects, and an early sync wave.
const trackedMetadata = `metadata: {name: web,
	labels: {team: pay, app.kubernetes.io/instance: web, kustomize.toolkit.fluxcd.io/name: web},
	annotations: {meta.helm.sh/release-name: web, argocd.argoproj.io/tracking-id: web,
		argocd.argoproj.io/sync-wave: "-1"}}`

// TestEnvironmentsUnderDeployTools reads each verdict as Helm and Flux do with kstatus, and as Argo CD does.
func TestEnvironmentsUnderDeployTools(t *testing.T) {
	tier.Long(t)
	harness.Program(t, "conclave")
	s := fixtureWithKubelet(t, quick)
	s.program("web-prod")
	deploy := func(spec string, want kstatus.Status, wantHealth string) {
		t.Helper()
		manifest := strings.Replace(s.manifest(v1.KindConfigSet, "web", spec), "metadata: {name: web}", trackedMetadata, 1)
		set := s.apply(s.pay, manifest)
		s.equal("kstatus of "+spec, s.awaitFinalStatus(set), want)
		eventually(t, wantHealth, func() string {
			s.field(set, "status")
			return argocd.Health(t, root, v1.KindConfigSet, set.Object)
		})
	}
	deploy(service("web", "base/MODE: v1, prod/DB: own", "prod"), kstatus.CurrentStatus, "Healthy")
	s.equal("the pod after the install", s.runs("web-prod"), "DB own\nMODE v1")

	// No tool may prune the generated objects. Argo CD ignores its label only on an object with an owner.
	export := s.resource(v1.KindConfigExport, "web-prod")
	for _, kind := range []string{v1.KindConfigChannel, v1.KindConfigExport} {
		child := s.resource(kind, "web-prod")
		s.equal("the labels of the "+kind, s.field(child, "metadata.labels"), "map[app.kubernetes.io/instance:web team:pay]")
		s.equal("the annotations of the "+kind, len(child.GetAnnotations()), 0)
		s.equal("the owners of the "+kind, len(child.GetOwnerReferences()), 1)
	}
	s.equal("the labels of the ConfigMap", s.field(configMapOf(export), "metadata.labels"),
		"map["+v1.LabelAdopt+":web-prod "+v1.LabelExport+":web-prod team:pay]")

	deploy(service("web", "base/MODE: crash, prod/DB: own", "prod"), kstatus.FailedStatus, "Degraded")
	deploy(service("web", "base/MODE: v2, prod/DB: own", "prod"), kstatus.CurrentStatus, "Healthy")
	s.equal("the pod after the fix", s.runs("web-prod"), "DB own\nMODE v2")

	const retired = "prefix: web/, data: {base/MODE: v2}"
	if status, output := s.check("web", retired); status != 0 {
		t.Errorf("check of the last environment's retirement: got status %d, want 0:\n%s", status, output)
	}
	deploy(retired, kstatus.CurrentStatus, "Healthy")
	s.wait("web", 0, "No ConfigChannel rolls them out")
	eventually(t, "no_channel", func() string { return s.lastRollout("web-prod") })
	s.awaitData(export, "map[DB:own MODE:v2]")
}
