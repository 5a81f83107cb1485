package cli

import "testing"

func TestCheckAppliesTheAPIServersRuleForNames(t *testing.T) {
	g := newAPIFixture(t)
	check := func(metadata string, status int, says string) {
		t.Helper()
		g.want("check pay - --syntax-only",
			"{apiVersion: conclave.dev/v1, kind: ConfigSet, "+metadata+"spec: {prefix: a/, data: {a: b}}}", status, says)
	}
	check("", exitUsage, "ConfigSet number 1: metadata.name is missing")
	check("metadata: {namespace: shop}, ", exitUsage, "metadata.name is missing")
	check("metadata: {name: Pay_App}, ", exitUsage, "ConfigSet Pay_App: metadata.name is invalid")
	check("metadata: {name: pay.app-1}, ", exitOK, "valid")
	check("metadata: {generateName: pay-}, ", exitOK, "valid")
}

func TestCheckPredictsImportOfABlankedValue(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put shop app/password --value example", "", 0, "")
	g.saveConfig(map[string]string{"password": "\n"})
	g.want("check"+gateFlags, "", exitUsage, "config/password: the value would be empty")
	g.want("import"+gateFlags, "", exitUsage, "an empty file would replace")

	// The operator writes such a value.
	const set = `{apiVersion: conclave.dev/v1, kind: ConfigSet, metadata: {name: app},
  spec: {cluster: {name: cfg}, prefix: app/, data: {password: ""}}}`
	g.want("check shop -", set, exitOK, "the value would be empty")
}

func TestCheckNamesMissingDirectory(t *testing.T) {
	g := newAPIFixture(t)
	g.want("check shop confg --prefix app/ --syntax-only", "", exitUsage, "there is no directory confg")
}
