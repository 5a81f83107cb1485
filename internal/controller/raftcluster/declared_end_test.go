package raftcluster

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/pkg/access"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// onlyMode is a spec without either list.
const onlyMode = "access: {mode: Enforced}"

// bothLists lets bob read the whole store, and ann the namespace shop.
var bothLists = "access: {mode: Enforced, " + readRules("bob") + "}, " + namespacesSpec("shop, "+readRules("ann"))

// addByHand adds a rule that lets a user read a namespace, and keeps the others, as the console does.
func (f *storeFixture) addByHand(namespace, user string) {
	f.t.Helper()
	document := f.document(namespace)
	rule := access.Rule{Who: []string{"user:" + user}, May: []access.Right{access.Read}, Keys: []string{""}}
	document.Rules = append(document.Rules, rule)
	_, err := f.store.PutAccess(f.t.Context(), namespace, &document, store.AccessOptions{})
	f.must(err)
}

// setAccessStatus replaces status.access, and restarts the operator.
func (f *storeFixture) setAccessStatus(status *v1.AccessStatus) {
	f.t.Helper()
	cluster := f.resource()
	cluster.Status.Access = status
	f.must(f.admin.Status().Update(f.t.Context(), cluster))
	f.restartOperator()
}

func TestSyncEndsRulesHoweverTheirDeclarationGoes(t *testing.T) {
	f := newStoreFixture(t)
	f.setByHand("own", readRules("eve"))
	for _, spec := range []string{enforcedSpec("shop, quota: 1Mi"), enforcedSpec(), onlyMode, ""} {
		f.commit(bothLists)
		f.expectServed("ann", "shop", true)
		f.expectServed("bob", "shop", true)
		f.commit(spec)
		left := append(f.document("").Rules, f.document("shop").Rules...)
		f.expectText("the rules after {"+spec+"}", left, "[]")
		f.expectServed("eve", "own", true)
		f.expectReason(v1.ConditionReady, v1.ReasonAllGood)
		f.expectEvents(1, "RulesRemoved removed the rules of spec.access.rules, spec.store.namespaces[shop].rules,")
	}
}

func TestSyncEndsRulesAfterAKillAtTheirFirstWrite(t *testing.T) {
	f := newStoreFixture(t)
	f.commit(onlyMode)
	f.setByHand("", readRules("eve"))
	f.afterWrite = func() { f.kill() }
	for _, spec := range []string{enforcedSpec("shop, " + readRules("bob")), bothLists} {
		f.edit(spec)
		f.poll()
		f.expectServed("bob", "shop", true)
		f.commit(onlyMode)
		f.expectServed("bob", "shop", false)
		f.expectServed("eve", "shop", true)
	}
}

// The RaftCluster of a restored or retained store is new, so its status knows no earlier declaration.
func TestSyncEndsRulesThatOnlyTheStoreRemembers(t *testing.T) {
	f := newStoreFixture(t)
	f.commit(enforcedSpec("shop, "+readRules("ann"), "pay, "+readRules("bob")))
	f.edit(enforcedSpec("pay, " + readRules("bob")))
	f.setAccessStatus(nil)
	f.afterWrite = func() { f.expectServed("bob", "pay", true) }
	f.poll()
	f.expectServed("ann", "shop", false)
	f.expectServed("bob", "pay", true)

	f.edit(onlyMode)
	f.setAccessStatus(nil)
	f.afterWrite = nil
	f.beforeRequest = func(*http.Request) error { return errors.New("no route") }
	f.poll()
	f.expectReason(v1.ConditionReady, v1.ReasonSettingsPending, "no route")
	f.beforeRequest = nil
	f.poll()
	f.expectServed("bob", "pay", false)
	f.expectReason(v1.ConditionReady, v1.ReasonAllGood, "match the spec")
	f.expectText("status.access", f.resource().Status.Access, "<nil>")
}

func TestSyncKeepsManualRulesBesideEndedOnes(t *testing.T) {
	f := newStoreFixture(t)
	f.commit(enforcedSpec("shop, "+readRules("ann"), "pay, "+readRules("ann")))
	f.commit("reconcilePolicy: Paused, " + enforcedSpec("pay"))
	f.expectServed("ann", "shop", true)
	f.addByHand("shop", "eve")
	f.setByHand("pay", readRules("ann")) // Without the mark, as the manual hands rules over.
	f.commit("reconcilePolicy: Managed, " + enforcedSpec("pay"))
	f.commit(enforcedSpec())
	f.expectServed("ann", "shop", false)
	f.expectServed("eve", "shop", true)
	f.expectServed("ann", "pay", true)
	f.expectReason(v1.ConditionReady, v1.ReasonAllGood, "doesn't declare the rules of pay, shop")
}

// The operator dies after it has removed the declared rule, so its status still lists the namespace as managed.
func TestSyncRetryKeepsManualRules(t *testing.T) {
	f := newStoreFixture(t)
	for _, spec := range []string{enforcedSpec(), enforcedSpec("shop"), onlyMode} {
		f.commit(enforcedSpec("shop, " + readRules("ann")))
		f.addByHand("shop", "eve")
		f.edit(spec)
		f.afterWrite = func() { f.kill() }
		f.poll()
		f.afterWrite = nil
		f.expectServed("ann", "shop", false)
		f.expectText("managedNamespaces after the kill", f.resource().Status.Access.ManagedNamespaces, "[shop]")

		f.addByHand("shop", "ann")
		f.commit(enforcedSpec())
		const manual = "[{[user:eve] [read] []} {[user:ann] [read] []}]"
		f.expectText("the rules after {"+spec+"}", f.document("shop").Rules, manual)
		f.expectReason(v1.ConditionReady, v1.ReasonAllGood, "doesn't declare the rules of shop")
	}
}

// The store and the status are as 0.13.0 leaves them: no rule has a mark.
func TestSyncAfterAnUpgradeEndsOnlyADroppedEntry(t *testing.T) {
	f := newStoreFixture(t)
	f.commit(onlyMode)
	kept := []string{"declared", "manual", "removed-earlier", "removed-meanwhile"}
	for _, namespace := range append(kept, "dropped") {
		f.setByHand(namespace, readRules("ann"))
	}
	f.setByHand("", readRules("bob"))
	entries := []string{"declared, " + readRules("ann"), "removed-earlier", "removed-meanwhile"}
	spec := enforcedSpec(entries...)
	f.edit("reconcilePolicy: Paused, " + spec)
	f.setAccessStatus(&v1.AccessStatus{
		ManagesStoreRules: true, ManagedNamespaces: []string{"declared", "dropped", "removed-meanwhile"},
	})
	before := f.revision()
	f.poll()
	f.expectText("new revisions while paused", f.revision()-before, "0")

	f.commit("reconcilePolicy: Managed, " + spec)
	for _, namespace := range kept {
		f.expectServed("ann", namespace, true)
	}
	f.expectServed("bob", "any", true)
	f.expectServed("ann", "dropped", false)
	f.expectEvents(0, "[declared]")

	f.commit(onlyMode)
	for _, namespace := range kept {
		f.expectServed("ann", namespace, namespace != "declared")
	}
}

func TestSyncIgnoresAMarkInTheSpec(t *testing.T) {
	f := newStoreFixture(t)
	const mark = `{who: ["user:declared-in-raftcluster"], may: [read], keys: [0123456789ab]}`
	f.commit(enforcedSpec("shop, " + strings.Replace(readRules("ann"), "[", "["+mark+", ", 1)))
	f.expectText("the rules with their mark", len(f.document("shop").Rules), "2")
	before := f.revision()
	f.restartOperator()
	f.poll()
	f.expectText("new revisions", f.revision()-before, "0")
}

func TestSyncWritesAndDropsRulesThatLeaveNoRoomForAMark(t *testing.T) {
	f := newStoreFixture(t)
	const rule = `{who: ["user:ann"], may: [read], keys: [db/]},`
	f.commit(enforcedSpec("shop, rules: [" + strings.Repeat(rule, access.MaxRules) + "]"))
	f.expectReason(v1.ConditionReady, v1.ReasonAllGood)
	f.expectServed("ann", "shop", true)
	f.commit(enforcedSpec())
	f.expectServed("ann", "shop", false)
}

func TestSyncFindsDeclaredRulesAmongManyNamespaces(t *testing.T) {
	tier.Long(t)
	f := newStoreFixture(t)
	f.commit(enforcedSpec("shop, " + readRules("ann")))
	for i := range 1001 {
		f.setByHand(fmt.Sprint("own", i), "auditReads: true")
	}
	f.commit(onlyMode)
	f.expectServed("ann", "shop", false)
}
