package plan

import (
	"testing"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

func TestResizePolicyArrivesOnlyWithARestartThatIsDueAnyway(t *testing.T) {
	w := settledWorld(t, 3)
	if !resources.RestartsOnResize(w.StatefulSet()) {
		t.Fatal("a new cluster lacks the resize policy")
	}
	in := w.plan().input
	in.RestartOnResize = false
	old := resources.StatefulSet(in)
	setAppliedHash(old)
	w.apply(old)
	for name := range w.Pods {
		w.startPod(name)
	}
	w.elect()
	w.steps = nil
	w.run()
	w.expectSteps("apply StatefulSet cfg") // It records the image, and restarts nothing.

	w.Cluster.Spec.Replicas = 5
	if w.run(); len(w.Pods) != 5 || resources.RestartsOnResize(w.StatefulSet()) {
		t.Errorf("scaling changed the pod template: %q", w.steps)
	}
	templates := len(w.templates)
	w.Cluster.Spec.Image.Reference = "newer"
	if plan := w.run(); !plan.Settled || !resources.RestartsOnResize(w.StatefulSet()) || len(w.templates) != templates+1 {
		t.Errorf("a new image didn't bring the policy in one rollout: %q", w.steps)
	}
}
