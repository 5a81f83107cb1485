package plan

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

// storeWorld is a settled cluster whose members all report the returned store.
func storeWorld(t *testing.T) (*world, *admin.Store) {
	w, store := settledWorld(t, 3), fixture.Store()
	for _, report := range w.Reports {
		report.Status.Store, report.Status.Capacity = store, &admin.Capacity{}
	}
	return w, store
}

func TestSpecStoreChangesOnlyItsFieldsAndRestartsNothing(t *testing.T) {
	for name, test := range map[string]struct {
		spec v1.StoreSpec
		want []string
	}{
		"empty, with a newer level known": {},
		"already in effect": {
			spec: v1.StoreSpec{History: v1.HistorySpec{Size: fixture.Quantity("32Mi")}, FeatureLevel: ptr.To[int64](9)},
		},
		"a level below the store's": {spec: v1.StoreSpec{FeatureLevel: ptr.To[int64](5)}},
		"quota":                     {v1.StoreSpec{Quota: fixture.Quantity("64Mi")}, []string{"quota to 64Mi"}},
		"history": {v1.StoreSpec{
			History: v1.HistorySpec{Size: fixture.Quantity("1Mi"), AgeSeconds: ptr.To[int64](5), Revisions: ptr.To[int64](7)},
		},
			[]string{"history.size to 1Mi, history.ageSeconds to 5, history.revisions to 7"}},
		"level last": {
			v1.StoreSpec{Quota: fixture.Quantity("8Mi"), FeatureLevel: ptr.To[int64](10)},
			[]string{"quota to 8Mi", "featureLevel to 10"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w, _ := storeWorld(t)
			w.Cluster.Spec.Store = test.spec
			if len(test.want) > 0 {
				w.expectCondition(v1.ConditionReady, "False", v1.ReasonSettingsPending)
			}
			w.run()
			w.expectSteps(test.want...)
			w.expectCondition(v1.ConditionReady, "True", v1.ReasonAllGood)
		})
	}
}

func TestFeatureLevelIsNotSent(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*world, *admin.Store)
		status metav1.ConditionStatus
		reason string
	}{
		"to lower it": {func(_ *world, store *admin.Store) { store.FeatureLevel = 11 }, "True", v1.ReasonSettingsApplied},
		"without a leader": {func(w *world, _ *admin.Store) { w.isolate("cfg-1", "cfg-2") },
			"Unknown", v1.ReasonSettingsUnknown},
		"during a rollout": {func(w *world, _ *admin.Store) { w.StatefulSet().Generation++ },
			"False", v1.ReasonSettingsPending},
		"while paused": {func(w *world, _ *admin.Store) { w.Cluster.Spec.ReconcilePolicy = v1.ReconcilePaused },
			"False", v1.ReasonSettingsPending},
	} {
		t.Run(name, func(t *testing.T) {
			w, store := storeWorld(t)
			w.Cluster.Spec.Store.FeatureLevel = ptr.To[int64](10)
			test.change(w, store)
			w.run()
			w.expectSteps()
			w.expectCondition(v1.ConditionStoreConfigured, test.status, test.reason)
		})
	}
}

func TestRefusedLevelIsRetriedAndDelaysNoOtherSetting(t *testing.T) {
	w, _ := storeWorld(t)
	w.Cluster.Spec.Store = v1.StoreSpec{Quota: fixture.Quantity("8Mi"), FeatureLevel: ptr.To[int64](10)}
	w.StoreFailure = StoreFailure{admin.StoreChange{FeatureLevel: 10}, "cfg-2 is too old", w.Now}
	w.run()
	w.expectSteps("quota to 8Mi")
	w.expectMessage(v1.ConditionStoreConfigured, "featureLevel to 10", "cfg-2 is too old")
	w.Now = w.Now.Add(storeRetryAfter)
	w.run()
	w.expectSteps("quota to 8Mi", "featureLevel to 10")
}
