package kube

import (
	"context"
	"fmt"
	"strings"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// This file takes the changelog's steps for the upgrade and for the way back, as far as they concern resources.

// quickRollout is the policy of the channels that deliver the shared file.
const quickRollout = `steps: ["1", "100%"], bake: 2s`

// Fields of resources that the checklist changes. The overlay host/ is empty at first.
const (
	spareSource = "fallback: true, format: YAML, source: {prefix: app/, overlays: [host/]"
	heldSource  = "source: {prefix: held/base/, overlays: [held/prod/], keys: [app.json]}"
)

// configResource returns a resource of the sample cluster.
func configResource(kind, name, spec string) string {
	return fmt.Sprintf("apiVersion: conclave.dev/v1\nkind: %s\nmetadata: {name: %s}\nspec: {cluster: {name: %s}, %s}",
		kind, name, sampleCluster, spec)
}

// sharedFile returns the ConfigSet whose file the service cart imports.
func sharedFile(greeting string) string {
	return configResource("ConfigSet", "shared", "prefix: shared/, data: {prod/app.yaml: 'greeting: "+greeting+"'}")
}

// cartKeys returns the importer's ConfigSet, with further fields of its spec.
func (u *installation) cartKeys(fields string) string {
	return configResource("ConfigSet", "cart", "prefix: cart/, data: {prod/app.yaml: 'pool: 8'}, "+
		"imports: [{namespace: "+u.namespace+", channel: shared, keys: [app.yaml], prefix: base/}]"+fields)
}

// applyCart applies the importer with a hand-written channel and export, and its Deployment.
func (u *installation) applyCart() {
	u.applyAll(u.cartKeys(""),
		configResource("ConfigChannel", "cart", "prefix: cart/, layers: [cart/base/, cart/prod/], "+quickRollout),
		u.sampleFrom(u.source, "configexport.yaml", "{prefix: app/}", "{channel: cart, keys: [app.yaml]}",
			"format: Env", "format: Env\n  rollout: {trialPods: 1}", "$DB_POOL_JSON", "$POOL",
			"name: app", "name: cart", "- name: cart", "- name: app"))
}

// installImporter publishes the shared file, and starts the service that imports it.
func (u *installation) installImporter() {
	u.applyAll(sharedFile("first"),
		configResource("ConfigChannel", "shared", "prefix: shared/, layers: [shared/prod/], "+quickRollout))
	u.awaitVerdict("shared")
	u.applyCart()
	u.awaitVerdict("cart")
	u.awaitPods("cart", "true first 8")
}

// share changes the shared file, and waits until the importer's only pod runs it.
func (u *installation) share(greeting string) {
	u.t.Helper()
	u.applyAll(sharedFile(greeting))
	u.awaitVerdict("shared")
	u.awaitVerdict("cart")
	u.awaitPods("cart", "true "+greeting+" 8")
}

// followChecklist creates what three steps of the checklist look for, and takes those steps on the last release.
func (u *installation) followChecklist() {
	// An export with a fallback has an empty overlay.
	u.applyAll(configResource("ConfigExport", "spare", spareSource+"}"))
	u.awaitField("configexport/spare", ".status.conditions", "have no keys")
	u.fillOverlay()

	// An export isn't Ready, because it holds back a deleted override. The next version would deliver that deletion.
	held := "/v1/kv/" + u.namespace + "/held/"
	u.put(held+"base/app.json", `{"host": "from-base"}`)
	u.put(held+"prod/app.json", `{"host": "from-prod"}`)
	u.put(held+"prod/other.json", `{"pool": 8}`)
	u.applyAll(configResource("ConfigExport", "held", heldSource))
	u.ctl("wait", "--for=condition=Ready", "--timeout=100s", "configexport/held")
	u.expect(0, u.adminToken, "DELETE "+held+"prod/app.json", "", "20")
	u.awaitField("configexport/held", ".status.conditions", v1.ReasonSourceEmpty)
	u.put(held+"prod/app.json", `{"host": "from-prod"}`)

	// A channel must outlive its ConfigChannel.
	u.applyAll(configResource("ConfigChannel", "kept", "prefix: held/, retention: {whenDeleted: Retain}"))
	u.awaitResourcesReady()
}

// expectChecklistSufficed checks the resources of followChecklist after the upgrade.
func (u *installation) expectChecklistSufficed() {
	u.t.Helper()
	u.awaitResourcesReady()
	u.awaitField("configmap/held", ".data", "from-prod")
	u.awaitField("configchannel/shared", ".metadata.finalizers", v1.FinalizerChannel)
	u.awaitFieldWithout("configchannel/kept", ".metadata.finalizers", v1.FinalizerChannel)
}

// useNewFields gives the importer spec.environments, and an export source.optional. The last release lacks both.
func (u *installation) useNewFields() {
	before := u.applications()
	u.applyAll(configResource("ConfigExport", "spare", spareSource+", optional: [host/]}"),
		u.cartKeys(", environments: [{name: prod, restart: [{kind: Deployment, name: cart}], "+
			"channel: {name: cart, "+quickRollout+"}, export: {name: cart, keys: [app.yaml], format: Env}}]"))
	u.expect(0, u.adminToken, "DELETE /v1/kv/"+u.namespace+"/host/zone", "", "20")
	u.awaitFieldWithout("configmap/spare", ".data", "zone-a")
	u.awaitField("configchannel/cart", ".metadata.ownerReferences", v1.KindConfigSet)
	u.awaitField("configexport/cart", ".metadata.ownerReferences", v1.KindConfigSet)
	u.awaitVerdict("cart")
	u.expectUndisturbed("the new fields", before)
}

// prepareWayBack takes the steps that precede the downgrade. They remove what useNewFields has added.
func (u *installation) prepareWayBack() {
	before := u.applications()
	u.applyCart()
	u.awaitFieldWithout("configchannel/cart", ".metadata.ownerReferences", v1.KindConfigSet)
	u.awaitFieldWithout("configexport/cart", ".metadata.ownerReferences", v1.KindConfigSet)
	u.awaitVerdict("cart")
	u.awaitFieldWithout("configset/cart", ".metadata.finalizers", "conclave.dev/")
	u.fillOverlay()
	u.applyAll(configResource("ConfigExport", "spare", spareSource+"}"))
	u.awaitResourcesReady()
	u.expectUndisturbed("the steps before the downgrade", before)
}

// fillOverlay writes a key into the overlay of the export spare, and waits until its ConfigMap has it.
func (u *installation) fillOverlay() {
	u.t.Helper()
	u.put("/v1/kv/"+u.namespace+"/host/zone", `"zone-a"`)
	u.awaitField("configmap/spare", ".data", "zone-a")
}

// awaitResourcesReady waits for the resources that this file creates.
func (u *installation) awaitResourcesReady() {
	u.t.Helper()
	u.ctl("wait", "--for=condition=Ready", "--timeout=100s", "configset/shared", "configset/cart", "configchannel/shared",
		"configchannel/cart", "configchannel/kept", "configexport/cart", "configexport/spare", "configexport/held")
}

// awaitFieldWithout waits until an object exists, and one of its fields lacks a text.
func (u *installation) awaitFieldWithout(object, path, unwanted string) {
	u.t.Helper()
	u.await(u.t, object+path+" to lack "+unwanted, commandTimeout, func(ctx context.Context) (bool, any) {
		time.Sleep(5 * pollInterval)
		got, err := u.try(ctx, "", "kubectl", "--namespace", u.namespace, "get", object, "--output=jsonpath={"+path+"}")
		return err == nil && !strings.Contains(got, unwanted), fmt.Sprint(got, err)
	})
}
