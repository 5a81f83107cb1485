package configexport

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

var (
	errStoreDown  = configsync.Reasonf(v1.ReasonStoreUnavailable, "The store is down.")
	errNotAllowed = configsync.Reasonf(v1.ReasonNamespaceNotAllowed, "The namespace isn't allowed.")
	errNoCluster  = configsync.Reasonf(v1.ReasonClusterMissing, "The RaftCluster doesn't exist.")
)

// forEachStoreFailure runs a test with a fixture whose store can't be opened from now on.
func forEachStoreFailure(t *testing.T, test func(*copyFixture)) {
	for _, failure := range []configsync.ConditionReason{errStoreDown, errNotAllowed, errNoCluster} {
		t.Run(failure.Reason, func(t *testing.T) {
			f := newCopyFixture(t)
			f.storeErr = failure
			test(f)
		})
	}
}

// expectBlocked is like expect, for an export that reports its store's failure.
func (f *copyFixture) expectBlocked(history ...string) {
	f.t.Helper()
	f.require(slices.Equal(f.history, history), fmt.Sprintf("the copy got %q, want %q", f.history, history))
	want := configsync.Explain(f.storeErr).Reason
	f.require(strings.HasPrefix(f.ready(), want), "want the reason "+want)
}

func (f *copyFixture) expectCount(event string, want int) {
	f.t.Helper()
	f.require(f.count(event) == want, fmt.Sprintf("got the events %q, want %d of %s", f.events, want, event))
}

// restoreStore ends the store's failure. The channel makes its first release of the live keys.
func (f *copyFixture) restoreStore() {
	f.storeErr = nil
	f.stable = f.keys
	f.advance(6 * bake)
}

func TestSeedWithoutStore(t *testing.T) {
	for _, killAt := range killPoints(4) {
		forEachStoreFailure(t, func(f *copyFixture) {
			f.killAt, f.downtime = killAt, tick
			f.install(noKeys, "added")
			f.sync()
			f.now = f.now.Add(tick)
			f.advance(bake)
			f.expectBlocked("added")
			f.require(f.runsOnly("added"), "want the pods to run without the store")
			f.restoreStore()
			f.expect("added")
			f.expectCount("Restarted", 0)
			f.expectCount("TrialStarted", 0)
		})
	}
}

// A channel's first release has had no rollout, so the export must test it if it differs from the seed.
func TestSeedWithoutStoreThenChange(t *testing.T) {
	for mode, want := range map[string][]string{"better": {"added", "better"}, "crash": {"added"}} {
		forEachStoreFailure(t, func(f *copyFixture) {
			f.install(noKeys, "added")
			f.advance(bake)
			f.commit(mode)
			f.advance(bake)
			f.expectBlocked("added")
			f.restoreStore()
			f.require(slices.Equal(f.history, want), fmt.Sprintf("the copy got %q, want %q", f.history, want))
			f.require(f.count("TrialStarted") > 0, "want a trial")
		})
	}
}

func TestSeedWithoutStoreOnlyAtFirstUse(t *testing.T) {
	for name, prepare := range map[string]func(*copyFixture){
		"the export has delivered":   func(*copyFixture) {},
		"an older pod uses the copy": func(f *copyFixture) { f.recreate() },
		"the original is missing": func(f *copyFixture) {
			f.install(noKeys, "crash")
			delete(f.objects, "ConfigMap/original")
		},
	} {
		t.Run(name, func(t *testing.T) {
			forEachStoreFailure(t, func(f *copyFixture) {
				f.commit("crash")
				delete(f.objects, "ConfigMap/web")
				prepare(f)
				f.sync()
				f.sync()
				f.expectBlocked()
			})
		})
	}
}

func TestSeedWithoutStoreAdoptsNothing(t *testing.T) {
	for name, labels := range map[string]map[string]string{
		"foreign":  nil,
		"offered":  {v1.LabelAdopt: "web"},
		"leftover": {v1.LabelAdopt: "web", v1.LabelExport: "web"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newCopyFixture(t)
			f.storeErr = errNotAllowed
			f.export().Spec.Retention.OwnedByWorkloads = true
			object := f.objects["ConfigMap/web"]
			object.SetLabels(labels)
			object.SetAnnotations(nil)
			object.SetOwnerReferences(nil)
			wantObject, wantTemplate := clone(object), f.deployment().Spec.Template.DeepCopy()
			f.redeploy(noKeys, "added")
			f.advance(bake)
			got := f.objects["ConfigMap/web"]
			f.require(equality.Semantic.DeepEqual(got, wantObject), fmt.Sprintf("got %v, want %v", got, wantObject))
			f.require(equality.Semantic.DeepEqual(&f.deployment().Spec.Template, wantTemplate), "want no restart")
		})
	}
}

func TestSeedWithoutStoreReplacesLeftover(t *testing.T) {
	for name, c := range map[string]struct {
		failure         error
		ownedByWorkload bool
		want            []string
	}{
		"in an outage":               {errStoreDown, true, []string{"better"}},
		"not in a refused namespace": {errNotAllowed, true, nil},
		"not without a RaftCluster":  {errNoCluster, true, nil},
		"not after a restore":        {errStoreDown, false, nil},
	} {
		t.Run(name, func(t *testing.T) {
			for _, killAt := range killPoints(5) {
				f := newCopyFixture(t)
				retain(f.fixture)
				f.export().Spec.Retention.OwnedByWorkloads = c.ownedByWorkload
				f.advance(tick)
				f.redeploy(noKeys, "better")
				f.step() // The new pods start on the leftover.
				f.storeErr = c.failure
				f.writes, f.killAt, f.downtime = 0, killAt, tick
				f.advance(2 * bake)
				f.expectBlocked(c.want...)
				f.require(f.runsOnly(f.shared()), "want all pods on the copy's content")
			}
		})
	}
}

func TestSeedWithoutStoreKeepsCopyOfRecreatedExport(t *testing.T) {
	f := newCopyFixture(t)
	retain(f.fixture)
	f.export().Spec.Retention.OwnedByWorkloads = true
	f.rollOut("crash")
	f.storeErr = errStoreDown
	f.export().Status = v1.ConfigExportStatus{}
	f.export().CreationTimestamp.Time = f.now
	f.advance(bake)
	f.setImage("next") // No pod from before the export remains.
	f.advance(2 * bake)
	f.expectBlocked()
}

func TestSeedWithoutStoreRestartsOnlyEarlyPods(t *testing.T) {
	for podsAreEarly, wantRestarts := range map[bool]int{true: 1, false: 0} {
		forEachStoreFailure(t, func(f *copyFixture) {
			f.makeReferenceOptional()
			for _, set := range all[*appsv1.ReplicaSet](f.cluster) {
				set.Spec.Template = *f.deployment().Spec.Template.DeepCopy()
			}
			f.install(noKeys, "added")
			if podsAreEarly {
				f.step()
				for _, pod := range all[*corev1.Pod](f.cluster) {
					f.runs[pod.UID] = noKeys
				}
			}
			f.sync()
			f.now = f.now.Add(tick)
			f.advance(bake)
			f.require(f.runsOnly("added"), "want all pods on the copy's content")
			f.restoreStore()
			f.expect("added")
			f.expectCount("Restarted", wantRestarts)
		})
	}
}

func TestCopyInOutage(t *testing.T) {
	startRollout := func(f *copyFixture) {
		f.start("better")
		f.advance(4 * tick)
	}
	for name, c := range map[string]struct {
		before, during func(*copyFixture)
		wantReady      bool
	}{
		"at rest":        {wantReady: true},
		"a new image":    {during: func(f *copyFixture) { f.setImage("next") }, wantReady: true},
		"after a change": {before: func(f *copyFixture) { f.rollOut("better") }, wantReady: true},
		"a change and its revert": {wantReady: true, during: func(f *copyFixture) {
			f.commit("better")
			f.advance(bake)
			f.commit("good")
		}},
		"a changed original":  {during: func(f *copyFixture) { f.commit("better") }},
		"a withdrawn change":  {before: func(f *copyFixture) { f.rollOut("crash") }},
		"a trial":             {before: startRollout},
		"an edited source":    {during: func(f *copyFixture) { f.export().Spec.Source.Prefix = "other/" }},
		"a repaired copy":     {during: func(f *copyFixture) { delete(f.objects, "ConfigMap/web") }, wantReady: true},
		"failing workloads":   {during: func(f *copyFixture) { f.export().Status.Rollout.FailsOnStable = true }},
		"no copyOf":           {during: func(f *copyFixture) { f.export().Spec.CopyOf = "" }},
		"a refused namespace": {during: func(f *copyFixture) { f.storeErr = errNotAllowed }},
	} {
		t.Run(name, func(t *testing.T) {
			f := newCopyFixture(t)
			if c.before != nil {
				c.before(f)
			}
			f.storeErr = errStoreDown
			f.advance(tick)
			if c.during != nil {
				c.during(f)
			}
			f.advance(bake)
			for _, condition := range []string{v1.ConditionReady, v1.ConditionStoreUnavailable} {
				got := meta.IsStatusConditionTrue(f.export().Status.Conditions, condition)
				f.require(got == c.wantReady, fmt.Sprintf("%s is %t, want %t", condition, got, c.wantReady))
			}
			got, want := recordedReason(f.export()), configsync.Explain(f.storeErr).Reason
			f.require(got == want, fmt.Sprintf("recordedReason() = %s, want %s for the metrics", got, want))
		})
	}
}
