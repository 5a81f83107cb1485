package configsync_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// environments is a fixture with the ConfigChannels staging and prod, and one ConfigSet that waits for prod.
// Without readers, a rollout runs until the test ends it.
type environments struct {
	*fixture
	staging, prod *unstructured.Unstructured
}

const firstKeys = "base/a: one, staging/s: one, prod/p: one"

func (k *kube) newEnvironments(t *testing.T, data string) *environments {
	e := &environments{fixture: k.newFixture(t, 1)}
	e.operate(quick, false)
	e.await(e.push(data), "Synced")
	e.staging = e.await(e.environment("staging", ""), "Synced")
	e.prod = e.await(e.environment("prod", "after: staging"), "Synced")
	return e
}

// environment applies a ConfigChannel with the layers base/ and its own.
func (e *environments) environment(name, spec string) *unstructured.Unstructured {
	e.t.Helper()
	policy := fmt.Sprintf(`prefix: app/, layers: [app/base/, app/%s/], steps: ["1"], bake: 0s, silence: 15s, `, name)
	return e.apply(e.pay, e.manifest("ConfigChannel", name, policy+spec))
}

func (e *environments) push(data string) *unstructured.Unstructured {
	e.t.Helper()
	return e.set(e.pay, "app", "prefix: app/, waitFor: prod, data: {"+data+"}")
}

func (e *environments) inStore(name string) *store.Channel {
	e.t.Helper()
	channel, err := e.store.Channel(e.t.Context(), e.pay, name, store.ChannelOptions{})
	must(e.t, err)
	return channel
}

// awaitRollout waits until a channel has a running rollout.
func (e *environments) awaitRollout(name string) {
	e.t.Helper()
	eventually(e.t, "running", func() string { return string(e.inStore(name).Rollout.State) })
}

func (e *environments) promote(name string) {
	e.t.Helper()
	e.awaitRollout(name)
	_, err := e.store.PromoteRollout(e.t.Context(), e.pay, name, store.RolloutOptions{})
	must(e.t, err)
}

func (e *environments) withdraw(name string, cause store.WithdrawalCause) {
	e.t.Helper()
	e.awaitRollout(name)
	_, err := e.store.WithdrawRollout(e.t.Context(), e.pay, name, "a pod crashed", store.RolloutOptions{Cause: cause})
	must(e.t, err)
}

// startByHand does what conclave rollout start does.
func (e *environments) startByHand(name string) {
	e.t.Helper()
	_, err := e.store.StartRollout(e.t.Context(), e.pay, name, store.StartOptions{})
	must(e.t, err)
}

// deliveries records which values of base/a the environments' readers got, in order.
type deliveries struct {
	mu     sync.Mutex
	events []string
}

func (d *deliveries) String() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return strings.Join(d.events, ", ")
}

// read runs a reader of an environment, which rejects the value "bad".
func (e *environments) read(t *testing.T, name string, log *deliveries) {
	options := store.FollowOptions{RenderOptions: store.RenderOptions{
		Prefix: "app/base/", Overlays: store.Overlay("app/" + name + "/"), Format: store.FormatEnvFile,
		Channel: name, Reader: name + ".1",
	}}
	var following sync.WaitGroup
	t.Cleanup(following.Wait)
	following.Go(func() {
		_ = e.store.Follow(t.Context(), e.pay, options, func(_ context.Context, d *store.Document) error {
			firstLine, _, _ := strings.Cut(string(d.Bytes), "\n")
			log.mu.Lock()
			defer log.mu.Unlock()
			log.events = append(log.events, name+" "+firstLine)
			if firstLine == "A=bad" {
				return errors.New("a bad value")
			}
			return nil
		})
	})
}

// TestAfterWaitsForStaging follows a good and a bad change of base/, with a reader in each environment.
func TestAfterWaitsForStaging(t *testing.T) {
	tier.Long(t)
	e := sharedKube(t).newEnvironments(t, firstKeys)
	log := new(deliveries)
	for _, name := range []string{"staging", "prod"} {
		e.read(t, name, log)
		eventually(t, name+" A=one", log.String)
	}
	e.push("base/a: two, staging/s: one, prod/p: one")
	e.wait("app", 0, "has the keys")
	e.equal("the deliveries", log, "staging A=one, prod A=one, staging A=two, prod A=two")
	started := e.inStore("prod").Rollout
	e.equal("prod began after staging's end", started.ID > e.inStore("staging").StableSince, true)

	set := e.push("base/a: bad, staging/s: one, prod/p: one")
	e.wait("app", 8, "withdrawn in channel staging")
	e.equal("the bad change", e.awaitFinalStatus(set), kstatus.FailedStatus)
	e.await(e.prod, "AfterWithdrawn", "app/base/a", "reader staging.1 rejected")
	e.equal("its revert", e.awaitFinalStatus(e.push("base/a: two, staging/s: one, prod/p: one")), kstatus.CurrentStatus)
	e.equal("prod's last rollout", e.inStore("prod").Rollout.ID, started.ID)
	e.equal("prod got the bad value", strings.Contains(log.String(), "prod A=bad"), false)
}

func TestAfterWithEachKindOfChange(t *testing.T) {
	tier.Long(t)
	e := sharedKube(t).newEnvironments(t, firstKeys+", canary/c: one")
	// A change of prod's own layer doesn't wait.
	set := e.push("base/a: one, staging/s: one, prod/p: two, canary/c: one")
	e.promote("prod")
	e.await(set, "Delivered")

	// A shared change does, and so does a fix that comes after it.
	set = e.push("base/a: two, staging/s: one, prod/p: two, canary/c: one")
	e.await(e.prod, "AwaitingChannel", "app/base/a", "channel staging, which is trying it")
	e.await(set, "Delivering", "waits for channel staging")
	set = e.push("base/a: two, staging/s: one, prod/p: fix, canary/c: one")
	e.await(e.prod, "AwaitingChannel", "app/prod/p", "Revert the shared change", "conclave rollout start")

	// The ConfigSet waits for staging's first retry, and fails once none is left.
	e.withdraw("staging", store.CauseNeverWorked)
	e.await(e.staging, "Withdrawn", "Retry 1 of 3")
	e.await(e.prod, "AfterWithdrawn")
	e.await(set, "Delivering", "failed in channel staging")
	e.environment("staging", "retries: 0")
	e.await(set, "KeysWithdrawn")

	// A new environment doesn't begin with that content either.
	canary := e.await(e.environment("canary", "after: staging"), "AfterWithdrawn")

	// A correction in staging's own layer isn't judged by the old withdrawal.
	e.await(e.push("base/a: two, staging/s: fix, prod/p: fix, canary/c: one"), "Delivering")
	e.await(canary, "Synced")
	e.promote("staging")

	// The next shared change comes while prod rolls out. Prod's release has only what staging made stable.
	e.awaitRollout("prod")
	e.push("base/a: three, staging/s: fix, prod/p: fix, canary/c: one")
	e.await(e.prod, "AwaitingChannel", "Earlier keys are rolling out")
	e.promote("prod")
	entry, err := e.store.Get(t.Context(), e.pay, "app/base/a", store.ReadOptions{Release: e.inStore("prod").Stable})
	must(t, err)
	e.equal("the value in prod's release", string(entry.Value), "two")

	// The shared keys of prod's previous release don't wait, although staging's rollout of them still runs.
	set = e.push("base/a: one, staging/s: fix, prod/p: new, canary/c: one")
	e.promote("prod")
	e.await(set, "Delivered")
	e.equal("staging's rollout", e.inStore("staging").Rollout.State, store.RolloutRunning)

	// A person can go ahead of staging.
	set = e.push("base/a: four, staging/s: fix, prod/p: new, canary/c: one")
	e.await(e.prod, "AwaitingChannel")
	e.startByHand("prod")
	e.promote("prod")
	e.await(set, "Delivered")
}

func TestAfterReportsMistakes(t *testing.T) {
	tier.Long(t)
	e := sharedKube(t).newEnvironments(t, firstKeys)
	e.prod = e.await(e.environment("prod", "after: preview"), "Synced", "preview")
	set := e.push("base/a: two, staging/s: one, prod/p: one")
	e.await(e.prod, "AfterInvalid", "preview", "doesn't have")
	e.await(set, "DeliveryBlocked", "preview")

	e.apply(e.pay, e.manifest("ConfigChannel", "other", "prefix: other/"))
	e.await(e.environment("prod", "after: other"), "AfterInvalid", "shares no layer")
	e.environment("staging", "after: prod")
	e.await(e.environment("prod", "after: staging"), "AfterInvalid", "prod after staging after prod")

	// A channel that the ConfigChannel may not read stays hidden.
	rule := access.Rule{
		Who: []string{"configchannels:" + e.shop}, May: []access.Right{access.Read, access.Write}, Keys: []string{"app/"},
	}
	_, err := e.store.PutAccess(t.Context(), e.pay, &access.Document{Mode: access.Enforced, Rules: []access.Rule{rule}},
		store.AccessOptions{})
	must(t, err)
	outsider := e.apply(e.shop, e.manifest("ConfigChannel", "eu", "prefix: app/, after: other, namespace: "+e.pay))
	e.await(outsider, "Synced", "may not read")
}

func TestAfterInChainOfThree(t *testing.T) {
	tier.Long(t)
	e := sharedKube(t).newEnvironments(t, firstKeys+", dev/d: one")
	e.await(e.environment("dev", ""), "Synced")
	e.await(e.environment("staging", "after: dev"), "Synced")
	set := e.push("base/a: bad, staging/s: one, prod/p: one, dev/d: one")
	e.withdraw("dev", store.CausePerson)
	e.await(set, "KeysWithdrawn", "withdrawn in channel dev")

	set = e.push("base/a: two, staging/s: one, prod/p: one, dev/d: one")
	for _, name := range []string{"dev", "staging", "prod"} {
		e.promote(name)
	}
	e.await(set, "Delivered")
}

func TestAfterReportsOverriddenFields(t *testing.T) {
	tier.Long(t)
	const overlays = `staging/app.yaml: "db: {pool: 4, tls: null, retries: 5}", staging/app.properties: "log.level=debug",
		staging/web.staging.yaml: "port: 1", staging/web.stagings.yaml: "host: x",
		staging/motd: staging, staging/secret/db.json: '{"name": 1}', prod/p: one, `
	e := sharedKube(t).newEnvironments(t, overlays+`base/app.yaml: "db: {pool: 8, host: a, tls: {version: 2}, retries: 1}",
		base/app.properties: "log.level=info", base/motd: hello, base/secret/db.json: '{"name": 2}',
		base/web.yaml: "{port: 2, host: a}"`)
	_, err := e.store.PutAccess(t.Context(), e.pay, &access.Document{Sensitive: []string{"app/base/secret/"}},
		store.AccessOptions{})
	must(t, err)
	// Staging runs the new host, and has had the new number of retries all along.
	set := e.push(overlays + `base/app.yaml: "db: {pool: 9, host: b, tls: {version: 3}, retries: 5}",
		base/app.properties: "log.level=warn", base/motd: bye, base/secret/db.json: '{"name": 3}',
		base/web.yaml: "{port: 3, host: b}"`)
	const want = "[app/base/app.properties /log/level app/base/app.yaml /db/pool app/base/app.yaml /db/tls/version " +
		"app/base/motd app/base/secret/db.json app/base/web.yaml /port]"
	fields := func() string { return e.field(e.prod, "status.overriddenFields") }
	eventually(t, want, fields)
	e.await(e.prod, "AwaitingChannel", "Channel staging overrides", "/db/pool")
	e.promote("staging")
	e.promote("prod")
	e.await(set, "Delivered")
	e.equal("the fields after the rollout", fields(), want)

	e.put(e.pay, "unrelated", "")
	e.push(overlays + "base/new: one")
	eventually(t, "app/base/app.yaml /db/retries", fields)
}

func TestChannelRefusesEmptiedLayer(t *testing.T) {
	tier.Long(t)
	e := sharedKube(t).newEnvironments(t, firstKeys)
	first := e.inStore("prod").Rollout.ID
	for _, data := range []string{"base/a: one, staging/s: one, production/p: one", "staging/s: one, prod/p: one"} {
		set := e.push(data)
		e.equal("the status at first", e.kstatus(e.await(set, "DeliveryBlocked")), kstatus.InProgressStatus)
		e.wait("app", 1, "would lose all its keys")
		e.equal("the status with "+data, e.awaitFinalStatus(set), kstatus.FailedStatus)
		e.await(e.prod, "LayerEmptied", "keep a file with a comment", "add the annotation")
		e.await(e.push(firstKeys), "Delivered")
	}
	e.equal("prod's last rollout", e.inStore("prod").Rollout.ID, first)

	// Staging can't try a shared change either, while its own layer is emptied.
	e.await(e.push("base/a: two, prod/p: one"), "DeliveryBlocked", "ConfigChannel staging", "app/staging/")

	// A person empties the layer on purpose.
	const withoutProd = "base/a: one, staging/s: one"
	set := e.await(e.push(withoutProd), "DeliveryBlocked", "app/prod/")
	e.force(e.await(e.prod, "LayerEmptied", "app/prod/"))
	e.promote("prod")
	e.await(set, "Delivered")

	// The revert of the layer's first key is a return to the previous release.
	for _, data := range []string{withoutProd + ", prod/q: one", withoutProd} {
		set = e.push(data)
		e.promote("prod")
		e.await(set, "Delivered")
	}
}
