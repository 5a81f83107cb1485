package configsync_test

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// forceRollout starts a rollout that the store would refuse, so that the exports have to deal with it.
func (s *fixture) forceRollout(now bool) {
	s.t.Helper()
	_, err := s.store.StartRollout(store.WithForce(s.t.Context()), s.pay, "live", store.StartOptions{Now: now})
	must(s.t, err)
}

// setLayers gives the channel live layers, and forces a rollout.
func (s *fixture) setLayers(now bool, layers ...string) {
	s.t.Helper()
	policy := store.ChannelPolicy{
		Prefix: "app/", Layers: layers, Steps: []string{"1", "100%"}, SilenceMillis: new(int64(10_000)),
	}
	_, err := s.store.SetChannel(s.t.Context(), s.pay, "live", policy, store.ChannelWriteOptions{})
	must(s.t, err)
	s.forceRollout(now)
}

// TestExportOfChannelLayers runs exports that name only their channel, next to two that omit its overlay.
func TestExportOfChannelLayers(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.grant("restart-rules.yaml")
	s.operate(quick, true)
	s.put(s.pay, "app/base/a.json", `{"host": "localhost", "pool": 8}`)
	s.put(s.pay, "app/prod/a.json", `{"host": "db.prod"}`)
	s.setLayers(true, "app/base/", "app/prod/")

	const file = "source: {channel: live, keys: [a.json]}"
	files := s.await(s.export(s.pay, "files", "source: {channel: live}"), "Synced")
	dotenv := s.await(s.export(s.pay, "dotenv", file+", format: Dotenv"), "Synced")
	s.awaitData(files, "db.prod")
	s.awaitData(dotenv, "db.prod")

	s.drop(s.pay, "app/prod/a.json")
	s.forceRollout(true)
	s.awaitData(files, "localhost")
	s.awaitData(dotenv, "localhost")
	s.release(true, "app/prod/a.json", `{"host": "db.prod"}`)
	// awaitIdle counts the writes for all exports, so each must have seen this release by then.
	s.awaitData(files, "db.prod")
	s.awaitData(dotenv, "db.prod")
	s.await(files, "Synced")
	s.await(dotenv, "Synced")
	s.await(s.export(s.pay, "typo", "source: {channel: live, keys: [b.json]}"), "SourceEmpty", "in channel live")
	for name, format := range map[string]string{"base-files": "Files", "base-json": "JSON"} {
		s.await(s.export(s.pay, name, "source: {channel: live, prefix: app/base/}, format: "+format),
			"Synced", "Warning: this render differs from channel live")
	}

	// Another order of the layers changes no key, and still gets a trial.
	s.apply(s.pay, `{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {`+webSpec+`}}`)
	web := s.export(s.pay, "web", file+", format: Env, restart: [{kind: Deployment, name: web}], rollout: {}")
	s.awaitMissingPods(s.await(web, "Synced"))
	s.awaitIdle(web)
	s.setLayers(false, "app/prod/", "app/base/")
	eventually(t, "trials: [map[HOST:localhost POOL:8]]", func() string {
		var sets appsv1.ReplicaSetList
		must(t, s.api.List(t.Context(), &sets, client.InNamespace(s.pay)))
		var found []string
		for _, set := range sets.Items {
			copied := configMapOf(web)
			copied.SetName(set.Spec.Template.Spec.Containers[0].EnvFrom[0].ConfigMapRef.Name)
			found = append(found, s.field(copied, "data"))
		}
		return fmt.Sprint("trials: ", found)
	})
	s.awaitData(web, "HOST:db.prod")
}

// TestChannelRollsOutChangedLayers edits spec.layers of a ConfigChannel, which changes no key but needs a rollout.
func TestChannelRollsOutChangedLayers(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	set := s.set(s.pay, "app", "prefix: app/, data: {base/a: base, eu/a: eu, prod/a: prod}")
	export := s.export(s.pay, "web", "source: {channel: live}, format: Env")
	for _, step := range []struct{ layers, value string }{
		{"app/base/, app/eu/, app/prod/", "prod"},
		{"app/base/, app/prod/, app/eu/", "eu"},
		{"app/base/, app/prod/", "prod"},
	} {
		delivered := s.field(set, "status.deliveredDigest")
		live := s.channel(s.pay, "layers: ["+step.layers+"]")
		eventually(t, "A:"+step.value, func() string {
			_, _ = s.store.PromoteRollout(t.Context(), s.pay, "live", store.RolloutOptions{}) // That saves time.
			return s.field(configMapOf(export), "data")
		})
		// The export records its delivery only after it has read the ConfigMap back.
		stable := s.field(s.await(live, "Synced"), "status.stable")
		eventually(t, stable+" Complete", func() string {
			return s.field(export, "status.delivery.release") + " " + s.field(export, "status.delivery.state")
		})
		// The ConfigSet's generation stays, so only this digest tells the new verdict from the last one. The running
		// rollout had a digest of its own, which a whole reconcile replaces.
		s.awaitPass(set)
		eventually(t, "true", func() string {
			digest := s.field(set, "status.deliveredDigest")
			return fmt.Sprint(digest != delivered && digest != "<nil>")
		})
		s.awaitIdle(live)
	}
}

// TestVerdictCoversChangedLayers deploys commits that change only spec.layers, so each release has the same keys.
func TestVerdictCoversChangedLayers(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	set := s.set(s.pay, "app", "prefix: app/, data: {base/a: base, eu/a: eu, prod/a: prod}")
	deploy := func(layers, ready, verdict string) {
		t.Helper()
		live := s.await(s.channel(s.pay, "layers: ["+layers+"]"), ready)
		if ready == "Progressing" {
			eventually(t, "running", func() string { return s.field(live, "status.rollout.state") })
		}
		s.await(set, verdict)
	}
	const first = "app/base/, app/eu/, app/prod/"
	deploy(first, "Synced", "Delivered")

	deploy("app/base/, app/prod/, app/eu/", "Progressing", "Delivering")
	_, err := s.store.WithdrawRollout(t.Context(), s.pay, "live", "wrong order", store.RolloutOptions{})
	must(t, err)
	s.wait("app", 8, "wrong order")
	// The revert doesn't change the ConfigSet, so a deploy tool would read Stalled as the revert's result.
	s.equal("the status for deploy tools", s.kstatus(s.await(set, "KeysWithdrawn")), "InProgress")
	deploy(first, "Synced", "Delivered")

	deploy("app/eu/, app/prod/, app/base/", "RolloutRefused", "KeysRefused")
	s.wait("app", 1, "name the base first")
	deploy(first, "Synced", "Delivered")

	deploy("app/base/, app/prod/", "Progressing", "Delivering")
	_, err = s.store.PromoteRollout(t.Context(), s.pay, "live", store.RolloutOptions{})
	must(t, err)
	s.wait("app", 0, "has the keys")

	s.await(s.channel(s.pay, "reconcilePolicy: Paused, layers: [app/prod/, app/base/]"), "SyncPaused")
	s.await(s.set(s.pay, "app", "prefix: app/, waitFor: live, data: {base/a: new, prod/a: prod}"), "Synced")
	s.forceRollout(true)
	s.wait("app", 0, "has the keys")
}

// TestVerdictIgnoresOtherTeamsLayers gives a team one layer of a channel, whose owner then reorders the layers.
func TestVerdictIgnoresOtherTeamsLayers(t *testing.T) {
	tier.Long(t)
	for name, c := range map[string]struct {
		hasOwnChannel bool
		mayRead       string
	}{
		"a channel of another namespace": {false, "app/"},
		"unreadable layers":              {true, "app/eu/"},
	} {
		t.Run(name, func(t *testing.T) {
			s := sharedKube(t).newFixture(t, 1)
			s.operate(quick, false)
			owner := s.pay
			if c.hasOwnChannel {
				owner = s.shop
			}
			rights := []access.Right{access.Read, access.Write}
			_, err := s.store.PutAccess(t.Context(), s.pay, &access.Document{Mode: access.Enforced, Rules: []access.Rule{
				{Who: []string{"configsets:" + s.shop}, May: rights, Keys: []string{c.mayRead}},
				{Who: []string{"configchannels:" + owner}, May: rights, Keys: []string{"app/"}},
			}}, store.AccessOptions{})
			must(t, err)
			s.put(s.pay, "app/prod/a", "prod")
			set := s.await(s.set(s.shop, "eu", "namespace: "+s.pay+", prefix: app/eu/, data: {a: eu}"), "Synced")
			s.channel(owner, "namespace: "+s.pay+", layers: [app/eu/, app/prod/]")
			s.await(set, "Delivered")

			live := s.channel(owner, "namespace: "+s.pay+", layers: [app/prod/, app/eu/]")
			eventually(t, "running", func() string { return s.field(live, "status.rollout.state") })
			s.awaitPass(set)
			s.await(set, "Delivered")
		})
	}
}
