package plan

import (
	"slices"
	"testing"

	batchv1 "k8s.io/api/batch/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

func (w *world) askForRestore() {
	w.Cluster.Spec.Bootstrap.Restore = &v1.RestoreSpec{From: v1.BackupLocation{ClaimName: "backups"}}
}

// restoreWorld has one waiting member and its Job.
func restoreWorld(t *testing.T) *world {
	w := newWorld(t, 3)
	w.askForRestore()
	w.react = false
	w.run()
	member := w.Reports["cfg-0"].Status
	member.State, member.ClusterID = admin.StateAwaitingRestore, fixture.ClusterID
	w.Restore.Jobs = []batchv1.Job{*RestoreChange(w.Observed, w.run()).Apply.(*batchv1.Job)}
	w.expectPendingRestore(v1.ReasonRestoring)
	return w
}

func (w *world) expectPendingRestore(reason string) {
	w.t.Helper()
	w.run()
	w.expectCondition(v1.ConditionAvailable, "False", reason)
	w.expectSetting("initial-state", "existing")
	w.expectSetting("restore-member", "cfg-0")
	if len(w.Pods) != 1 || slices.Contains(w.steps, "stamp") {
		w.t.Errorf("%d pods after %q", len(w.Pods), w.steps)
	}
}

func TestARestoreScalesOutOnceItsMemberLeads(t *testing.T) {
	w := restoreWorld(t)
	w.Restore.attempt(exited(1, `{"error":"not_empty"}`)) // The member's state counts, not the Job's.
	w.Reports["cfg-0"].Status.State, w.react = admin.StateRunning, true
	w.elect()
	w.take(w.plan())
	w.expectSetting("restore-member", "")
	w.Restore.attempt(w.saved("id/one"))
	w.run()
	w.Cluster.Spec.Bootstrap.Restore, w.Restore = nil, Jobs{}
	if plan, status := w.run(), &w.Cluster.Status; !plan.Settled || status.Voters != 3 ||
		status.Restore.Name != "id/one" || len(w.templates) != 1 {
		t.Errorf("%v with %d voters and %+v after %q", plan.Why, status.Voters, status.Restore, w.steps)
	}
}

func TestAFailedRestoreNeverFormsAnEmptyCluster(t *testing.T) {
	for want, breakIt := range map[string]func(*world){
		"no such backup":  func(w *world) { w.Restore.attempt(exited(3, `{"error":"no such backup"}`)) },
		"unknown setting": func(w *world) { w.crashWithMessage("cfg-0", "Error", "node: unknown setting restore-member") },
		"forbidden":       func(w *world) { w.Restore.Error = "forbidden" },
		"doesn't belong":  func(w *world) { w.Restore.Jobs[0].OwnerReferences = nil },
		"was removed": func(w *world) {
			w.Cluster.Spec.Bootstrap.Restore, w.Cluster.Status = nil, v1.RaftClusterStatus{}
		},
		"Set it again": func(w *world) { w.Cluster.Spec.Bootstrap.Restore = nil; clear(w.Owned) },
	} {
		t.Run(want, func(t *testing.T) {
			w := restoreWorld(t)
			breakIt(w)
			w.expectPendingRestore(v1.ReasonRestoreFailed)
			w.expectMessage(v1.ConditionStalled, want)
		})
	}
}

func TestAnEditRetriesAFailedRestore(t *testing.T) {
	w := restoreWorld(t)
	w.Restore.attempt(exited(1, `{"error":"too large"}`))
	if change := RestoreChange(w.Observed, w.plan()); change != (JobChange{}) {
		t.Errorf("without an edit: %+v", change)
	}
	w.Cluster.Generation++
	if change := RestoreChange(w.Observed, w.plan()); change.Delete == nil {
		t.Errorf("after an edit: %+v", change)
	}
	w.expectPendingRestore(v1.ReasonRestoring)
}

func TestARestoreIsIgnoredOnceTheClusterOrItsVolumesExist(t *testing.T) {
	w := settledWorld(t, 3)
	w.askForRestore()
	w.run()
	w.expectSteps()
	w.forget()
	w.askForRestore()
	if plan := w.run(); !plan.Settled || w.Cluster.Status.ClusterID != fixture.ClusterID ||
		w.Cluster.Status.Restore != nil {
		t.Errorf("with retained volumes: %v, %+v", plan.Why, w.Cluster.Status)
	}
	w.expectMessage(v1.ConditionAvailable, "restore is ignored")
	w.expectMessage(v1.ConditionReady, "restore is ignored")
}
