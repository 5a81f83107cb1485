package plan

import (
	"testing"

	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

// reportAccess makes all members report an open store, and returns their shared report.
func (w *world) reportAccess() *admin.Access {
	access, store := &admin.Access{DefaultMode: "open"}, fixture.Store()
	for _, report := range w.Reports {
		report.Status.Access, report.Status.Store = access, store
	}
	return access
}

func (w *world) plan() Plan { return Decide(w.Observed, fixture.Image) }

func (w *world) expectSetting(name, want string) {
	w.t.Helper()
	if got := fixture.Setting(w.ConfigMap().Data["node.yaml"], name); got != want {
		w.t.Errorf("setting %s is %q, want %q", name, got, want)
	}
}

func TestExistingClusterGetsMinimumModeThroughStore(t *testing.T) {
	w := openWorld(t)
	w.Cluster.Spec.Access = &v1.AccessSpec{Mode: ptr.To(v1.AccessEnforced)}
	w.expectMessage(v1.ConditionAccessGuarded, "waits for the rollout")
	w.run()
	w.expectSetting("initial-access-mode", "")

	access, want := w.reportAccess(), admin.StoreChange{AccessMode: "enforced"}
	w.AccessFailure = StoreFailure{Change: want, Refusal: "disk full", At: w.Now}
	w.expectCondition(v1.ConditionAccessGuarded, "False", v1.ReasonAccessRefused)
	if step := w.plan().Step; step != nil {
		t.Errorf("right after a refusal the step is %+v", step)
	}
	w.Now = w.Now.Add(storeRetryAfter)
	if step, _ := w.plan().Step.(ChangeStore); step.StoreChange != want {
		t.Errorf("the step is %+v", step)
	}
	access.MinimumMode, access.DefaultMode = "enforced", "enforced"
	w.expectCondition(v1.ConditionAccessGuarded, "True", v1.ReasonAccessEnforced)

	// Removing the field keeps the floor, the keys and the pods.
	w.Cluster.Spec.Access, w.steps = nil, nil
	w.run()
	w.expectSteps()
	w.Cluster.Spec.Access = &v1.AccessSpec{Mode: ptr.To(v1.AccessOpen), Audience: "other"}
	if step, _ := w.plan().Step.(ChangeStore); step.AccessMode != "open" {
		t.Errorf("an explicit Open gives %+v", w.plan().Step)
	}
}

func TestANewClusterEnforcesFromItsFirstStart(t *testing.T) {
	w := newWorld(t, 3)
	w.Cluster.Spec.Access = &v1.AccessSpec{Mode: ptr.To(v1.AccessEnforced)}
	for w.ConfigMap() == nil {
		w.take(w.plan())
	}
	w.expectSetting("initial-access-mode", "enforced")
	w.run()
	w.Cluster.Spec.Access = nil
	w.run()
	w.expectSetting("initial-access-mode", "enforced")
	if len(w.templates) != 1 {
		t.Errorf("the pods were restarted: %q", w.steps)
	}
}

func TestAccessGuardedReportsTheWeakestMode(t *testing.T) {
	w := settledWorld(t, 1)
	access := w.reportAccess()
	access.DefaultMode = "report"
	w.expectCondition(v1.ConditionAccessGuarded, "False", v1.ReasonAccessReported)
	access.DefaultMode, access.ReportNamespaces = "enforced", []string{"pay"}
	w.expectMessage(v1.ConditionAccessGuarded, "report mode include pay")
	access.OpenNamespaces = []string{"web"}
	w.expectCondition(v1.ConditionAccessGuarded, "False", v1.ReasonAccessOpen)
	w.unready("cfg-0")
	w.expectCondition(v1.ConditionAccessGuarded, "Unknown", v1.ReasonAccessUnknown)
}
