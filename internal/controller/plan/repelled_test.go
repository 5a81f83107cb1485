package plan

import (
	"maps"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/fixture"
)

// runWithoutNodeFor is run in a world where the named pods find no node once they are created.
func (w *world) runWithoutNodeFor(names ...string) {
	for range 100 {
		plan := Decide(w.Observed, fixture.Image)
		w.Cluster.Status = Status(w.Observed, plan)
		if plan.Step == nil {
			return
		}
		before := maps.Clone(w.Pods)
		w.take(plan)
		for _, name := range names {
			if pod := w.Pods[name]; pod != before[name] {
				pod.Status = corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse}}}
				delete(w.Reports, name)
				w.elect()
			}
		}
	}
	w.t.Fatalf("no end after 100 steps: %q", w.steps)
}

func TestAnUpdateGoesOnOnlyForANewPodThatOldPodsRepel(t *testing.T) {
	unspread := func(spec *v1.RaftClusterSpec) { spec.Pod.SpreadAcross = nil }
	for name, c := range map[string]struct {
		change   func(*v1.RaftClusterSpec)
		noNode   []string
		restarts int
	}{
		"the rule is dropped":       {unspread, []string{"cfg-3"}, 4},
		"a voter finds no node too": {unspread, []string{"cfg-3", "cfg-0"}, 2},
		"the rule stays":            {func(spec *v1.RaftClusterSpec) { spec.Image.Reference = "other" }, []string{"cfg-3"}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.Cluster.Spec.Pod.SpreadAcross = new(v1.SpreadDomain("Nodes"))
			w.run()
			w.Cluster.Spec.Replicas = 5
			w.runWithoutNodeFor("cfg-3")
			w.steps = nil
			c.change(&w.Cluster.Spec)
			w.runWithoutNodeFor(c.noNode...)
			if got := w.memberSteps(); strings.Count(got, "restart ") != c.restarts {
				t.Errorf("want %d restarts, got: %s", c.restarts, got)
			}
			for _, name := range c.noNode {
				w.startPod(name)
			}
			w.elect()
			w.expectMembers(w.run(), 5)
		})
	}
}
