package configsync_test

import (
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestRebuildFromGitKeepsTemplateAndForcedChange(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	spec := func(prod string) string {
		return `prefix: app/, skipSyntax: [t.yaml], ` +
			`data: {t.yaml: "a: {{ .B }", base/a.yaml: "db: {host: a}", prod/a.yaml: "` + prod + `"}`
	}
	const keys = "app/base/a.yaml=db: {host: a} app/prod/a.yaml=db: app/t.yaml=a: {{ .B }"
	s.await(s.set(s.pay, "app", spec("db: {host: b}")), "Synced")
	set := s.await(s.set(s.pay, "app", spec("db:")), "HarmfulChange", "/db")
	digest := advisedDigest.FindStringSubmatch(s.field(set, "status.conditions"))[1]
	s.annotateForce(set, digest)
	s.awaitKeys(s.pay, keys)

	// The namespace shop stands for an empty store, and its ConfigSet has no status.
	rebuilt := s.await(s.set(s.shop, "app", spec("db:")), "HarmfulChange", digest)
	s.annotateForce(rebuilt, digest)
	s.await(rebuilt, "Synced")
	s.awaitKeys(s.shop, keys)

	// A restored store lacks a change that was forced earlier, and whose annotation is gone.
	s.annotateForce(set, "")
	s.patchStatus(s.cluster, `{"clusterID": null}`)
	s.await(set, "StoreUnavailable")
	s.put(s.pay, "app/prod/a.yaml", "db: {host: b}")
	s.drop(s.pay, "app/t.yaml")
	s.patchStatus(s.cluster, `{"clusterID": "2"}`)
	s.await(set, "Synced")
	s.awaitKeys(s.pay, keys)
}

func TestProtectedKeysAreNeverRefused(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	declare := func(text string) {
		s.await(s.set(s.pay, "app", `prefix: app/, data: {`+remedy.ProtectKey+`: x, a.json: "`+text+`"}`), "Synced")
	}
	declare("{}")
	declare("{")
	s.awaitKeys(s.pay, "app/.protect=x app/a.json={")
}
