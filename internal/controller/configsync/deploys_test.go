package configsync_test

import (
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// TestChannelRevertsToEarlierRelease returns to keys that were stable before the previous release. With a bake of an
// hour, only a revert gets beyond its first step.
func TestChannelRevertsToEarlierRelease(t *testing.T) {
	tier.Long(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	live := s.apply(s.pay, s.manifest("ConfigChannel", "live", `prefix: app/, steps: ["50%", "100%"], bake: 1h, silence: 15s`))
	s.commit(live, "one", "Synced")
	s.subscribe(t)
	for _, value := range []string{"two", "three", "four"} {
		s.commit(live, value, "Progressing", "is at step 1")
		_, err := s.store.PromoteRollout(t.Context(), s.pay, "live", store.RolloutOptions{})
		must(t, err)
		s.await(live, "Synced")
	}
	s.commit(live, "one", "Progressing", "is at step 2 of 2")

	// Those keys lose the short trial with their withdrawal.
	_, err := s.store.WithdrawRollout(t.Context(), s.pay, "live", "it fails today", store.RolloutOptions{})
	must(t, err)
	s.await(live, "Withdrawn")
	s.commit(live, "four", "Synced")
	s.commit(live, "one", "Progressing", "is at step 1", "the bake to end")
	s.equal("the bake is whole", s.storedChannel().Rollout.Progress.BakeLeftMillis > store.RevertBake.Milliseconds(), true)
}

// TestVerdictWhileStoreIsDown follows what a deploy tool sees of a delivered change while the store is down.
func TestVerdictWhileStoreIsDown(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newFixture(t, 1)
	s.operate(quick, false)
	deploy := func(value, message string) *unstructured.Unstructured {
		s.apply(s.pay, "{apiVersion: v1, kind: ConfigMap, metadata: {name: files}, data: {a: "+value+"}}")
		return s.set(s.pay, "app", "prefix: app/, waitFor: live, dataFrom: [{configMapName: files}], message: "+message)
	}
	live := s.channel(s.pay, "")
	set := s.await(deploy("one", "first"), "Delivered")
	plain := s.await(s.set(s.pay, "plain", "prefix: plain/, data: {a: b}"), "Synced")
	awaitOutage := func(object *unstructured.Unstructured) {
		t.Helper()
		s.await(object, "Synced", "reason:NoResponse status:True type:StoreUnavailable")
		s.equal("the status of the "+object.GetKind(), s.kstatus(object), kstatus.CurrentStatus)
	}

	s.killNodes()
	awaitOutage(set)
	awaitOutage(live)
	s.await(plain, "StoreUnavailable", "status:False type:Ready")
	s.awaitMetric(s.pay, "configset/app=0 configset/plain=0")
	s.awaitChannelMetric("StoreUnavailable")

	// A new git revision with the same keys is delivered, other keys aren't, and their rollback is again.
	awaitOutage(deploy("one", "image"))
	s.wait("app", 0, "has the keys")
	s.equal("a change", s.kstatus(s.await(deploy("two", "change"), "Delivering")), kstatus.InProgressStatus)
	awaitOutage(deploy("one", "rollback"))
	set = s.await(deploy("two", "rollback"), "Delivering") // Only the ConfigMap changes.

	// The change follows when the store is back. An outage during its rollout leaves nothing Ready.
	s.startNodes()
	s.await(live, "Progressing", "is at step")
	s.await(set, "Delivering", "is at step")
	s.killNodes()
	for _, object := range []*unstructured.Unstructured{set, live} {
		s.await(object, "StoreUnavailable", "reason:StoreUnavailable status:False type:Ready")
	}
}
