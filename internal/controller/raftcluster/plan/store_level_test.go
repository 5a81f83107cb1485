package plan

import (
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

// reportLevel5 makes all members report a store at feature level 5, and support for level 9.
func (w *world) reportLevel5() {
	store := fixture.Store()
	store.FeatureLevel, store.MaxFeatureLevel = 5, 9
	for _, report := range w.Reports {
		report.Status.Store = store
	}
}

func TestStoreBelowMinLevelIsRaised(t *testing.T) {
	const raise = "featureLevel to 9"
	for name, test := range map[string]struct {
		spec v1.StoreSpec
		want []string
	}{
		"empty spec":   {v1.StoreSpec{}, []string{raise}},
		"spec says 5":  {v1.StoreSpec{FeatureLevel: new(int64(5))}, []string{raise}},
		"with a quota": {v1.StoreSpec{Quota: fixture.Quantity("8Mi")}, []string{raise, "quota to 8Mi"}},
		"with versions": {v1.StoreSpec{History: v1.HistorySpec{Versions: new(int64(0))}},
			[]string{raise, "history.versions to 0"}},
	} {
		t.Run(name+", pinned", func(t *testing.T) {
			w := newWorld(t, 3)
			w.Cluster.Spec.Image.Reference = oldImage
			w.run()
			w.reportLevel5()
			w.Cluster.Spec.Store, w.steps = test.spec, nil
			w.run()
			w.expectSteps(test.want...)
			w.expectCondition(v1.ConditionReady, "True", v1.ReasonAllGood)
		})
		t.Run(name+", waiting for a slot", func(t *testing.T) {
			w := outdatedWorld(t, "prod/first")
			w.reportLevel5()
			w.Cluster.Spec.Store = test.spec
			w.run()
			w.expectSteps(test.want...)
			w.expectCondition(v1.ConditionReady, "True", v1.ReasonUpgradePending)
		})
	}
}

func TestRaiseToMinLevelWaits(t *testing.T) {
	for name, test := range map[string]struct {
		change  func(*world)
		message string
	}{
		"for a silent member": {func(w *world) { w.unready("cfg-2") }, "Repair or upgrade cfg-2"},
		"for a member without the level": {func(w *world) {
			w.Reports["cfg-1"].Status.Store = &admin.Store{FeatureLevel: 5, MaxFeatureLevel: 8}
		}, "Repair or upgrade cfg-1"},
		"while paused": {func(w *world) { w.Cluster.Spec.ReconcilePolicy = v1.ReconcilePaused }, "Paused"},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.reportLevel5()
			test.change(w)
			w.run()
			w.expectSteps()
			w.expectCondition(v1.ConditionStoreConfigured, "False", v1.ReasonSettingsPending)
			w.expectMessage(v1.ConditionStoreConfigured, test.message)
		})
	}
}

func TestWaitingRaiseDelaysOnlyVersions(t *testing.T) {
	w := settledWorld(t, 3)
	w.reportLevel5()
	w.unready("cfg-2")
	w.Cluster.Spec.Store.History = v1.HistorySpec{Size: fixture.Quantity("1Mi"), Versions: new(int64(3))}
	w.run()
	w.expectSteps("history.size to 1Mi")
}
