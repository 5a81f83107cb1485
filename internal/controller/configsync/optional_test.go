package configsync_test

import (
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// TestCopyOfOptionalSource follows a ConfigMap that comes and goes, while no workload refers to its copy.
func TestCopyOfOptionalSource(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newFixture(t, 1)
	s.grant("restart-rules.yaml")
	s.operate(quick, true)
	const spec = "prefix: app/, waitFor: live, data: {own: key}, dataFrom: [{configMapName: env, prefix: env/, optional: true}]"
	set := s.await(s.set(s.pay, "app", spec), "Synced")
	export := s.export(s.pay, "env-live",
		"copyOf: env, source: {prefix: app/env/, channel: live}, restart: [{kind: Deployment, name: web}], rollout: {}")
	s.await(export, "SourceEmpty", "ConfigMap env doesn't exist")

	original := s.apply(s.pay, "{apiVersion: v1, kind: ConfigMap, metadata: {name: env}, data: {a: one}}")
	s.awaitData(export, "map[a:one]") // No channel exists yet.
	s.channel(s.pay, "")
	s.await(set, "Delivered")
	eventually(t, "[env-live]", func() string { return s.field(set, "status.unusedCopies") })
	s.apply(s.pay, `{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 0, selector: {matchLabels: {a: b}},
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a, envFrom: [{configMapRef: {name: env-live}}]}]}}}}`)
	eventually(t, "<nil>", func() string { return s.field(set, "status.unusedCopies") })

	s.remove(original)
	s.await(export, "Synced", "keeps its content")
	s.await(set, "Delivered")
	s.awaitData(export, "map[a:one]")
}

func TestVerdictStallsChannel(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	live := s.channel(s.pay, "")
	s.await(s.set(s.pay, "app", "prefix: app/web/, waitFor: live, data: {a: one}"), "Delivered")
	s.subscribe(t)
	eventually(t, "1", func() string { return s.field(live, "status.readers") })
	for _, step := range []struct {
		spec, verdict string
		want          kstatus.Status
	}{
		{"data: {a: bad}, stallChannel: true", "KeysWithdrawn", kstatus.FailedStatus},
		{"data: {a: bad}", "KeysWithdrawn", kstatus.InProgressStatus},
		{"data: {a: bad}, stallChannel: true", "KeysWithdrawn", kstatus.FailedStatus},
		{"data: {a: one}, stallChannel: true", "Delivered", kstatus.CurrentStatus},
	} {
		s.await(s.set(s.pay, "app", "prefix: app/web/, waitFor: live, "+step.spec), step.verdict)
		eventually(t, step.want.String(), func() string {
			must(t, s.api.Get(t.Context(), client.ObjectKeyFromObject(live), live))
			return s.kstatus(live).String()
		})
	}
}
