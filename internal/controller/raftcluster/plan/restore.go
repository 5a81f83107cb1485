package plan

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// A restore starts one member that may not form a cluster. A Job sends it the
// backup. Once that member leads, the cluster exists and scales out as usual. The
// Job's outcome decides nothing, because its last reply may be lost.
//
// The restore is recorded before any pod exists, so a removed field can't produce an empty store.

// FromBackup reports whether the cluster starts, or started, from a backup. spec.bootstrap.restore decides that
// only for a new cluster, which has no ConfigMap or StatefulSet and never had a leader. From then on, an
// annotation and the status record the answer. Removing the field during a restore thus can't make the cluster
// start empty.
func (o *Observed) FromBackup() bool {
	if recordedAnnotation(o, v1.AnnotationRestore) != "" || o.Cluster.Status.Restore != nil {
		return true
	}
	return o.Cluster.Spec.Bootstrap.Restore != nil && len(ownedConfigMapAndSet(o)) == 0 && !wasBootstrapped(o)
}

// AwaitsRestore reports whether the cluster starts from a backup and hasn't recorded a leader yet.
func (o *Observed) AwaitsRestore() bool { return o.FromBackup() && !wasBootstrapped(o) }

// restorePhase returns how far the restore has come, or "" for a cluster that doesn't start from a backup.
func restorePhase(o *Observed, plan Plan) resources.RestorePhase {
	switch {
	case !o.FromBackup():
		return ""
	case !plan.identity.bootstrapped:
		return resources.RestorePending
	case readersMustWait(o, plan):
		return resources.RestoreCatchingUp
	}
	return resources.RestoreDone
}

// RestoreChange returns the change that the restore Job needs. A Job's template is
// immutable, so a changed spec replaces the Job.
func RestoreChange(o *Observed, plan Plan) JobChange {
	if plan.input.Restore != resources.RestorePending || o.Restore.Error != "" {
		return JobChange{}
	}
	var wanted Object
	if o.Cluster.Spec.Bootstrap.Restore != nil {
		wanted = resources.RestoreJob(plan.input)
		setAppliedHash(wanted)
	}
	if len(o.Restore.Jobs) > 0 {
		live := &o.Restore.Jobs[0]
		obsolete := wanted == nil || AppliedHash(live) != AppliedHash(wanted)
		if obsolete && metav1.IsControlledBy(live, o.Cluster) {
			return JobChange{Delete: live}
		}
		return JobChange{}
	}
	// Create the Job only when the objects and the pod are up to date, and the member waits for the backup.
	member := o.Reports[resources.PodName(o.Cluster.Name, 0)].Status
	upToDate := plan.Step == nil && plan.update.done
	awaitsBackup := member != nil && member.State == admin.StateAwaitingRestore
	if !upToDate || !awaitsBackup {
		return JobChange{}
	}
	return JobChange{Apply: wanted}
}

// explainRestore describes a pending restore.
func explainRestore(o *Observed, plan Plan) explanation {
	member := resources.PodName(o.Cluster.Name, 0)
	name := resources.Restore.Name(o.Cluster.Name)
	switch problem := memberProblem(o, member); {
	case o.Cluster.Spec.Bootstrap.Restore == nil:
		return explainf(v1.ReasonRestoreFailed, "spec.bootstrap.restore was removed before the restore finished. Set it again, "+
			"or delete the RaftCluster and claim %s to start empty", resources.ClaimName(o.Cluster.Name, 0))
	case o.Restore.Error != "":
		return explainf(v1.ReasonRestoreFailed, "the operator can't maintain Job %s: %s", name, o.Restore.Error)
	case checkEncryptionKeys(o).Reason != "":
		return explainf(v1.ReasonRestoreFailed, "%s can't start without the keys of spec.encryption. A new key will do, because it doesn't encrypt the backup. %s",
			member, checkEncryptionKeys(o).Message)
	case lastingProblems[problem.Reason]:
		return explainf(v1.ReasonRestoreFailed, "%s can't start, so it can't accept a backup: %s", member, problem.Message)
	case len(o.Restore.Jobs) == 0 || RestoreChange(o, plan).Delete != nil:
		return explainf(v1.ReasonRestoring, "the operator starts Job %s once %s waits for the backup", name, member)
	}
	job := &o.Restore.Jobs[0]
	if !metav1.IsControlledBy(job, o.Cluster) {
		return explainf(v1.ReasonRestoreFailed, "Job %s doesn't belong to this RaftCluster. Delete it", name)
	}
	if why := o.Restore.failure(job); why != "" {
		return explainf(v1.ReasonRestoreFailed, "%s. To retry now, correct the spec or delete the Job", why)
	}
	return explainf(v1.ReasonRestoring, "Job %s is sending the backup to %s", name, member)
}

// awaitRestore returns the plan while the first member waits for the backup.
func (p Plan) awaitRestore(o *Observed) Plan {
	why := explainRestore(o, p)
	if why.Reason == v1.ReasonRestoreFailed {
		return p.stallAndPoll(why, RequeueDegraded)
	}
	return p.wait(why, RequeueStarting)
}

// restoreStatus returns status.restore. It is non-nil from the first reconcile that acts on the restore.
func restoreStatus(o *Observed, plan Plan) *v1.BackupStatus {
	if plan.input.Restore == "" {
		return o.Cluster.Status.Restore.DeepCopy()
	}
	return o.Restore.newestBackup(o, o.Cluster.Status.Restore)
}

// describeIgnoredRestore returns a suffix for the messages of Available and Ready if the spec names a backup
// that was not restored.
func describeIgnoredRestore(o *Observed) string {
	if o.Cluster.Spec.Bootstrap.Restore == nil || o.FromBackup() {
		return ""
	}
	return "; spec.bootstrap.restore is ignored because the cluster or its volumes already existed"
}
