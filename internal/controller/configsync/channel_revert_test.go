package configsync_test

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// These tests make commits that drop a layer, a channel or an environment, and revert them.

func (s *fixture) awaitLayers(want string) {
	s.t.Helper()
	eventually(s.t, "["+want+"]", func() string { return fmt.Sprint(s.storedChannel().Policy.Layers) })
}

// TestChannelAddsLayers has only an export without a workload, so each rollout completes untried.
func TestChannelAddsLayers(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	export := s.export(s.pay, "web", "source: {channel: live}")
	commit := func(data, layers, want string) *unstructured.Unstructured {
		t.Helper()
		s.set(s.pay, "app", "prefix: app/, data: {"+data+"}")
		live := s.channel(s.pay, "layers: ["+strings.ReplaceAll(layers, " ", ", ")+"]")
		s.awaitData(export, want)
		s.wait("app", 0, "has the keys")
		s.awaitLayers(layers)
		return s.await(live, "Synced")
	}
	commit("base/a: base, qa/a: qa", "app/base/ app/qa/", "a:qa")
	commit("base/a: base", "app/base/", "a:base")
	commit("base/a: base, qa/a: qa", "app/base/ app/qa/", "a:qa")
	s.equal("the rollout was untried", s.storedChannel().Rollout.NoReplicas, true)

	live := commit("base/a: base, test/a: renamed", "app/base/ app/test/", "a:renamed")
	_, err := s.store.UndoRollout(t.Context(), s.pay, "live", store.RolloutOptions{})
	must(t, err)
	s.awaitData(export, "a:qa")
	s.wait("app", 8, "withdrawn")
	s.awaitPass(s.await(live, "Undone"))
	s.equal("the rollout after the undo", s.storedChannel().Rollout.State, store.RolloutUndone)
	commit("base/a: base, qa/a: qa", "app/base/ app/qa/", "a:qa")
}

// TestChannelAddsLayerWithApprovers adds a layer and reverts that. Each commit needs an approval, and no admin.
func TestChannelAddsLayerWithApprovers(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	reviewer := s.enforceWithReviewer()
	s.operate(quick, false)
	s.put(s.pay, "app/base/a", "base")
	s.put(s.pay, "app/qa/a", "qa")
	s.await(s.channel(s.pay, "layers: [app/base/]"), "Synced")
	export := s.export(s.pay, "web", "source: {channel: live}")
	s.awaitData(export, "a:base")
	s.addReviewer()
	for _, commit := range []struct{ layers, before, after string }{
		{"app/base/ app/qa/", "a:base", "a:qa"},
		{"app/base/", "a:qa", "a:base"},
	} {
		live := s.await(s.channel(s.pay, "layers: ["+strings.ReplaceAll(commit.layers, " ", ", ")+"]"), "AwaitingApproval")
		s.equal("the content before the approval", s.field(configMapOf(export), "data"), "map["+commit.before+"]")
		unchanged := store.ChannelWriteOptions{IfRevision: s.storedChannel().Revision}
		_, err := reviewer.ApproveRollout(t.Context(), s.pay, "live", unchanged)
		must(t, err)
		s.awaitData(export, commit.after)
		s.awaitLayers(commit.layers)
		s.await(live, "Synced")
	}
}

// TestAddedLayerGetsTrial adds a layer whose value crashes the pods, and then a layer that works.
func TestAddedLayerGetsTrial(t *testing.T) {
	tier.Long(t)
	for name, sources := range map[string][2]string{
		"only the channel": {"channel: live", "channel: live"},
		"its own layers":   {"channel: live, prefix: app/base/", "channel: live, prefix: app/base/, overlays: [app/qa/]"},
	} {
		t.Run(name, func(t *testing.T) {
			s := fixtureWithPods(t)
			s.operate(quick, true)
			s.apply(s.pay, `{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {`+webSpec+`}}`)
			commit := func(overlay string) (set, export *unstructured.Unstructured) {
				data, layers, source := "base/MODE: base", "app/base/", sources[0]
				if overlay != "" {
					data, layers, source = data+", qa/MODE: "+overlay, layers+", app/qa/", sources[1]
				}
				set = s.set(s.pay, "app", "prefix: app/, data: {"+data+"}")
				s.channel(s.pay, "retries: 0, layers: ["+layers+"]")
				return set, s.export(s.pay, "web", "source: {"+source+"}, restart: [{kind: Deployment, name: web}], rollout: {}")
			}
			set, _ := commit("")
			s.await(set, "Delivered")

			_, export := commit("crash")
			eventually(t, "Rejected", func() string { return s.field(export, "status.rollout.phase") })
			s.equal("the content after the trial", s.field(configMapOf(export), "data"), "map[MODE:base]")

			set, export = commit("own")
			s.awaitData(export, "MODE:own")
			s.await(set, "Delivered")
			s.awaitLayers("app/base/ app/qa/")
		})
	}
}

func TestVerdictOnRenamedChannel(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	const spec = "layers: [app/base/], " + retains
	const stranded = "ConfigExport web follows channel live, whose ConfigChannel was renamed or deleted"
	set := s.set(s.pay, "app", "prefix: app/, data: {base/a: one}")
	live := s.channel(s.pay, spec)
	s.export(s.pay, "web", "source: {channel: live}")
	s.await(set, "Delivered")

	s.remove(live)
	s.await(set, "DeliveryBlocked", stranded)
	s.syncedChannel("renamed", spec)
	s.awaitPass(set)
	s.await(set, "DeliveryBlocked", stranded)
	s.export(s.pay, "web", "source: {channel: renamed}")
	s.await(set, "Delivered")

	export := s.export(s.pay, "web", "source: {channel: live, prefix: app/base/}")
	s.await(set, "DeliveryBlocked", stranded)
	s.remove(export)
	s.await(set, "Delivered")

	// A person who starts a rollout takes the channel over.
	s.forceRollout(true)
	s.await(s.export(s.pay, "web", "source: {channel: live, prefix: app/base/}"), "Synced")
	s.awaitPass(set)
	s.wait("app", 0, "has the keys")
}

func TestWaitWithoutChannel(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	s.set(s.pay, "app", "prefix: flags/, dataFrom: [{configMapName: files}]")
	for _, value := range []string{"one", "two"} {
		s.apply(s.pay, "{apiVersion: v1, kind: ConfigMap, metadata: {name: files}, data: {a: "+value+"}}")
		s.wait("app", 0, "No ConfigChannel rolls them out")
		entry, err := s.store.Get(t.Context(), s.pay, "flags/a", store.ReadOptions{})
		must(t, err)
		s.equal("the value after the wait", string(entry.Value), value)
		s.channel(s.pay, "") // It has another prefix.
	}
}

func TestCheckOfRetiredChannel(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	const schema = `schemas: {base/: '{"properties": {"db": {"required": ["pool"]}}}'}, `
	const base = `base/app.yaml: "mode: good"`
	const withProd = base + `, prod/app.yaml: "db: {pool: 1}"`
	kept := withProd
	s.await(s.set(s.pay, "app", "prefix: app/, "+schema+`data: {`+kept+`, qa/app.yaml: "db: {pool: 2}"}`), "Synced")
	s.syncedChannel("prod", "layers: [app/base/, app/prod/]")
	s.syncedChannel("qa", "layers: [app/base/, app/qa/]")

	prod := s.manifest("ConfigChannel", "prod", "prefix: app/, layers: [app/base/, app/prod/]")
	check := func(name string, status int, says string, others ...string) {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), s.bin+"/conclave", "--endpoint=http://"+s.address, "check", s.pay, "-")
		set := s.manifest("ConfigSet", "app", "prefix: app/, "+schema+"data: {"+kept+"}")
		cmd.Stdin = strings.NewReader(strings.Join(append(others, set), "\n---\n"))
		out, err := cmd.CombinedOutput()
		if cmd.ProcessState.ExitCode() != status || !strings.Contains(string(out), says) {
			t.Errorf("check with %s: got %v and %s, want status %d and %q", name, err, out, status, says)
		}
	}
	const emptied = "would lose all its keys"
	check("only prod", 0, "the manifests retire channel qa", prod)
	check("no ConfigChannel", 2, emptied)
	check("both", 2, emptied, prod, s.manifest("ConfigChannel", "qa", "prefix: app/, layers: [app/base/, app/qa/]"))
	check("an export of qa", 2, emptied, prod, s.manifest("ConfigExport", "web", "source: {channel: qa}"))
	kept = base
	check("the last channels", 0, "the manifests retire channel prod")
	kept = base + `, production/app.yaml: "db: {pool: 1}"`
	check("a renamed folder", 2, emptied)
	kept = withProd

	_, err := s.store.StartRollout(t.Context(), s.pay, "qa", store.StartOptions{})
	must(t, err)
	check("a channel that a person runs", 2, emptied, prod)
}
