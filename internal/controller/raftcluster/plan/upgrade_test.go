package plan

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/test/compat/release"
)

const oldImage = "example.test/conclave:old"

// outdatedWorld holds a cluster on oldImage that follows the default image, with one upgrade slot.
func outdatedWorld(t *testing.T, holders ...string) *world {
	w := newWorld(t, 3)
	w.Cluster.Spec.Image.Reference = oldImage
	w.run()
	w.Cluster.Spec.Image.Reference = ""
	w.UpgradeSlots = UpgradeSlots{Limit: 1, Holders: holders}
	w.steps = nil
	return w
}

// expectImage checks the StatefulSet's record and template, and the number of restarts so far.
func (w *world) expectImage(want imageState, restarts int) {
	w.t.Helper()
	got, image := recordedImage(w.Observed), nodeImage(&w.StatefulSet().Spec.Template.Spec)
	if got != want || image != want.current {
		w.t.Errorf("got %+v and a template with %s, want %+v", got, image, want)
	}
	if got := w.memberSteps(); strings.Count(got, "restart ") != restarts {
		w.t.Errorf("got steps %q, want %d restarts", got, restarts)
	}
}

func TestUpgradeWaitsForSlot(t *testing.T) {
	w := outdatedWorld(t, "prod/first")
	w.run()
	w.expectSteps()
	w.expectCondition(v1.ConditionMembersUpdated, metav1.ConditionFalse, v1.ReasonUpgradePending)
	w.expectCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonUpgradePending)
	w.expectMessage(v1.ConditionReady, "prod/first")

	w.UpgradeSlots.Holders = nil
	w.run()
	w.expectImage(imageState{current: fixture.Image}, 3)
	w.expectCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
}

func TestUpgradeWhileSlotsAreTaken(t *testing.T) {
	for name, test := range map[string]struct {
		change   func(*world)
		image    string
		restarts int
	}{
		"a StatefulSet without a recorded image": {func(w *world) {
			delete(w.StatefulSet().Annotations, annotationImage)
		}, oldImage, 0},
		"a deleted StatefulSet": {func(w *world) {
			delete(w.Owned, OwnedKey(w.StatefulSet(), "cfg"))
		}, oldImage, 0},
		"a scale-out":          {func(w *world) { w.Cluster.Spec.Replicas = 5 }, oldImage, 0},
		"an edit of the pods":  {func(w *world) { w.Cluster.Spec.Pod.PriorityClassName = "high" }, oldImage, 3},
		"an image in the spec": {func(w *world) { w.Cluster.Spec.Image.Reference = "own" }, "own", 3},
		"a higher limit":       {func(w *world) { w.UpgradeSlots.Limit = 2 }, fixture.Image, 3},
		"no limit":             {func(w *world) { w.UpgradeSlots.Limit = 0 }, fixture.Image, 3},
		"a revert of an unrecorded update": {func(w *world) {
			w.Pods["cfg-0"].Spec.Containers[0].Image = fixture.Image
		}, fixture.Image, 3},
	} {
		t.Run(name, func(t *testing.T) {
			w := outdatedWorld(t, "prod/first")
			test.change(w)
			w.run()
			w.expectImage(imageState{current: test.image}, test.restarts)
		})
	}
}

func TestUpgradeSkipsPausedAndUnhealthy(t *testing.T) {
	for name, change := range map[string]func(*world){
		"paused":    func(w *world) { w.Cluster.Spec.ReconcilePolicy = v1.ReconcilePaused },
		"unhealthy": func(w *world) { w.unready("cfg-2") },
	} {
		t.Run(name, func(t *testing.T) {
			w := outdatedWorld(t)
			change(w)
			w.run()
			w.expectImage(imageState{current: oldImage}, 0)
		})
	}
}

func TestUpgradeBrokenClusterKeepsSlot(t *testing.T) {
	for broken, restarts := range map[string]int{"cfg-1": 1, "cfg-0": 3} {
		t.Run(broken, func(t *testing.T) {
			w := outdatedWorld(t)
			w.runBreaking(startFailures["OOMKilled"], broken)
			w.expectImage(imageState{current: fixture.Image, previous: oldImage, hasSlot: true}, restarts)

			w.UpgradeSlots.Holders = []string{"prod/cfg"}
			w.take(Decide(w.Observed, "corrected"))
			w.expectImage(imageState{current: "corrected", previous: oldImage, hasSlot: true}, restarts)
		})
	}
}

// worldAtLevel9 holds a settled cluster whose store has feature level 9.
func worldAtLevel9(t *testing.T, replicas int32) *world {
	w := settledWorld(t, replicas)
	for _, report := range w.Reports {
		report.Status.Store = &admin.Store{FeatureLevel: 9, MaxFeatureLevel: 9}
	}
	w.run()
	return w
}

func TestDowngradeHeldByTag(t *testing.T) {
	w := worldAtLevel9(t, 3)
	w.Cluster.Spec.Image.Reference = "conclave:0.5.0"
	w.run()
	w.expectSteps()
	w.expectCondition(v1.ConditionStalled, metav1.ConditionTrue, v1.ReasonDowngradeHeld)
	w.expectMessage(v1.ConditionReady, "conclave:0.5.0 doesn't support the store's feature level 9")

	w.loseVolume("cfg-2")
	w.run()
	w.expectCondition(v1.ConditionMembershipStable, metav1.ConditionTrue, v1.ReasonMembershipComplete)
	w.expectImage(imageState{current: fixture.Image}, 0)
}

func TestDowngradeRevertedAfterFirstMember(t *testing.T) {
	parkOnOldImage := func(w *world, name string) {
		status := w.Reports[name].Status
		status.Store = &admin.Store{FeatureLevel: 9, MaxFeatureLevel: 9}
		if podImage(w.Pods[name]) == oldImage {
			status.Store = &admin.Store{FeatureLevel: 1, MaxFeatureLevel: 7}
			status.Parked = "it can't apply the log"
		}
	}
	for _, replicas := range []int32{1, 3} {
		w := worldAtLevel9(t, replicas)
		w.Cluster.Spec.Image.Reference = oldImage
		w.runBreaking(parkOnOldImage, "cfg-0", "cfg-1", "cfg-2")
		w.expectImage(imageState{current: fixture.Image, rejected: oldImage}, 2)
		w.expectCondition(v1.ConditionReady, metav1.ConditionFalse, v1.ReasonDowngradeHeld)

		w.Cluster.Spec.Image.Reference = ""
		w.expectMembers(w.run(), replicas)
		w.expectImage(imageState{current: fixture.Image}, 2)
	}
}

func TestOperatorKnowsEachReleasesLevel(t *testing.T) {
	for _, r := range release.All {
		image := "c:" + r.Version
		if isReleaseBelow(image, r.Level) || !isReleaseBelow(image, r.Level+1) {
			t.Errorf("releaseLevels = %v, want that %s has level %d", releaseLevels, r.Version, r.Level)
		}
	}
}

func TestTagLacksLevel(t *testing.T) {
	for _, test := range []struct {
		wanted, current string
		level           uint64
		want            bool
	}{
		{"c:0.5.0", "c:0.6.0", 8, true},
		{"host:5000/c:v0.4.1@sha256:ab", "c:dev", 7, true},
		{"c:0.9.0", "c:0.10.0", 9, true},
		{"c:0.10.0", "c:0.9.0", 8, false},
		{"c:0.5.0", "c:0.6.0", 7, false},
		{"c:0.5.0-12-gabc", "c:0.6.0", 8, false},
		{"c:0.1.8", "c:0.1.7", 8, false},
		{"c:1.5.0", "c:0.6.0", 8, false},
		{"host:5000/c", "c:0.6.0", 8, false},
	} {
		if got := tagLacksLevel(test.wanted, test.current, test.level); got != test.want {
			t.Errorf("tagLacksLevel(%q, %q, %d) = %v, want %v", test.wanted, test.current, test.level, got, test.want)
		}
	}
}
