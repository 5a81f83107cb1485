package plan

import (
	"testing"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// A removed member's machine is permanently off, so its pod stays terminating until the Node is deleted. The
// other members must not wait for that.
func TestStuckCleanupBlocksNothing(t *testing.T) {
	for name, test := range map[string]struct {
		then func(*world)
		want string
	}{
		"the scaling itself": {func(*world) {}, "remove cfg-3, resize to 3, delete data-cfg-3"},
		"a member's replacement": {func(w *world) { w.loseVolume("cfg-1") },
			"remove cfg-1, add cfg-1, promote cfg-1, remove cfg-3, resize to 3, delete data-cfg-3"},
		"a rollout": {func(w *world) { w.outdate() },
			"remove cfg-3, resize to 3, delete data-cfg-3, restart cfg-1, restart cfg-2, transfer to cfg-1, restart cfg-0"},
		"a change of mind, for it": {func(w *world) { w.Cluster.Spec.Replicas = 5; w.stuck = nil; delete(w.Pods, "cfg-4") },
			"delete data-cfg-4, resize to 5, add cfg-4, promote cfg-4"},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledAt(t, 5)
			w.unready("cfg-4")
			w.stuck = map[string]bool{"cfg-4": true}
			w.Cluster.Spec.Replicas = 3
			w.run()
			if got, want := w.memberSteps(), "remove cfg-4, resize to 4"; got != want {
				t.Errorf("at first: %s, want %s", got, want)
			}
			w.steps = nil
			test.then(w)
			w.Now = w.Now.Add(2 * time.Minute)
			plan := w.run()
			if got := w.memberSteps(); got != test.want {
				t.Errorf("later:\n got %s\nwant %s", got, test.want)
			}
			if op := w.Cluster.Status.Operation; w.stuck != nil &&
				(op == nil || op.Target != "cfg-4" || plan.Why.Reason != v1.ReasonScalingIn) {
				t.Errorf("it ends with %v, and status.operation = %+v", plan.Why, op)
			}
			delete(w.Pods, "cfg-4") // somebody has deleted the Node
			if w.Cluster.Spec.Replicas == 3 {
				w.expectMembers(w.run(), 3)
			}
		})
	}
}

func TestReplacementProceedsPastStuckPod(t *testing.T) {
	w := settledAt(t, 5)
	w.silent = map[string]int64{"cfg-1": 600_000}
	w.stuck = map[string]bool{"cfg-1": true}
	w.unready("cfg-1")
	w.run()
	w.loseVolume("cfg-2")
	w.run()
	if got, want := w.memberSteps(), "remove cfg-1, delete data-cfg-1, delete cfg-1, remove cfg-2, add cfg-2, promote cfg-2"; got != want {
		t.Errorf("steps\n got %s\nwant %s", got, want)
	}
}
