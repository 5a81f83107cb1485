package kube

import (
	"slices"
	"strings"
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// Each rule of the row lets anybody read one of these folders. A folder's namespace is named for its rule's history.
var (
	declaredThroughout = []string{"declared/db/"}
	// removedAfterUpgrade begins with the folder of the store-wide rule.
	removedAfterUpgrade = []string{"any/wide/", "loses-entry/db/", "loses-field/db/"}
	// removedBeforeUpgrade have lost their declaration under the last release, which kept their rules in force.
	removedBeforeUpgrade = []string{"lost-field/db/", "lost-list/db/"}
	writtenByHand        = []string{"listed/db/", "unlisted/db/"}

	allFolders = slices.Concat(declaredThroughout, removedAfterUpgrade, removedBeforeUpgrade, writtenByHand)
)

// upgradeAccessRules lets the last release's operator declare rules, beside rules that an admin writes. It then
// upgrades, restores that release's backup, and rebuilds the cluster.
func (s *suite) upgradeAccessRules(t *testing.T) {
	const (
		storeRules = "access: {mode: Enforced, rules: [{who: [anonymous], may: [read], keys: [wide/]}]}"
		onlyMode   = "access: {mode: Enforced}"
		restore    = ", bootstrap: {restore: {from: {claimName: backups}}}"
	)
	declare := func(name string) string {
		return "{name: " + name + ", rules: [{who: [anonymous], may: [read], keys: [db/]}]}"
	}
	list := func(entries ...string) string { return ", store: {namespaces: [" + strings.Join(entries, ", ") + "]}" }
	entries := strings.Join([]string{
		declare("declared"), declare("loses-entry"), declare("loses-field"), "{name: listed, quota: 1Mi}",
	}, ", ")
	fullSpec := storeRules + list(entries, "{name: lost-field}")
	reducedSpec := onlyMode + list(declare("declared"), "{name: loses-field}")
	remaining := slices.Concat(declaredThroughout, removedBeforeUpgrade, writtenByHand)

	u := s.prepareRelease(t)
	u.helm("install", release, u.chart)
	u.applyAll(backupPVC)
	u.applyCluster(u.oldImage(), storeRules+list(declare("lost-list")))
	u.applyCluster(u.oldImage(), storeRules)
	u.applyCluster(u.oldImage(), storeRules+list(entries, declare("lost-field")))
	for _, namespace := range []string{"listed", "unlisted"} {
		u.put("/v1/access/"+namespace, `{"rules": [{"who": ["anonymous"], "may": ["read"], "keys": ["db/"]}]}`)
	}
	u.applyCluster(u.oldImage(), fullSpec)
	u.expectReadable("before the upgrade", allFolders)
	u.backUpNow("before-upgrade")
	u.awaitReason(v1.ConditionBackupsCurrent, v1.ReasonBackupSucceeded, "")

	u.upgradeOperator()
	u.awaitImage(sampleCluster, u.image, v1.ReasonAllGood)
	u.connect()
	u.expectReadable("after the upgrade", allFolders)
	u.applyCluster(u.image, reducedSpec)
	u.expectReadable("after the upgrade and the removal", remaining)

	u.loseCluster()
	u.applyCluster(u.image, fullSpec+restore)
	u.expectReadable("after the restore", allFolders)
	u.applyCluster(u.image, reducedSpec+restore)
	u.expectReadable("after the restore and the removal", remaining)

	u.loseCluster()
	u.applyCluster(u.image, fullSpec)
	u.expectReadable("after the rebuild", slices.Concat(declaredThroughout, removedAfterUpgrade))
}

// applyCluster applies a cluster with backups and further fields of its spec. It waits until the members run an image,
// and the fields are in force.
func (u *installation) applyCluster(image, fields string) {
	u.t.Helper()
	const common = `replicas: 3, backup: {schedule: "17 3 29 2 *", to: {claimName: backups}}, `
	u.applyAll(smallCluster(sampleCluster, common+fields))
	u.connect()
	u.awaitReason(v1.ConditionStoreConfigured, v1.ReasonSettingsApplied, "")
	u.awaitImage(sampleCluster, image, v1.ReasonAllGood)
}

// expectReadable checks that a client without credentials may read exactly the given folders of allFolders.
func (u *installation) expectReadable(when string, readable []string) {
	u.t.Helper()
	u.t.Log(when)
	for member := range u.members {
		// This read is linearizable, so the member then has the current rules.
		u.expect(member, u.adminToken, "GET /v1/access", "", "200")
		u.expect(member, "", "GET /v1/kv/declared/other/key", "", "401")
		for _, folder := range allFolders {
			status := "401"
			if slices.Contains(readable, folder) {
				status = "404" // The read is allowed, and finds no key.
			}
			u.expect(member, "", "GET /v1/kv/"+folder+"key", "", status)
		}
	}
}
