package plan

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/robfig/cron/v3"
	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// backupGrace is the time that a scheduled backup has before it counts as missed.
const backupGrace = 5 * time.Minute

// UsesBackups reports whether the cluster has or needs a CronJob. Other clusters
// need no permissions for CronJobs and Jobs.
func (o *Observed) UsesBackups() bool {
	return o.Cluster.Spec.Backup != nil || o.Cluster.Status.Backup != nil
}

// cronJob returns the cluster's backup CronJob, or nil. foreign is true if a CronJob with another
// owner has its name.
func (o *Observed) cronJob() (own *batchv1.CronJob, foreign bool) {
	job, _ := o.Owned[OwnedKey(&batchv1.CronJob{}, resources.Backup.Name(o.Cluster.Name))].(*batchv1.CronJob)
	if job != nil && !metav1.IsControlledBy(job, o.Cluster) && !isOrphan(o.Cluster, job) {
		return nil, true
	}
	return job, false
}

// BackupChange returns the change that the CronJob needs.
func BackupChange(o *Observed, plan Plan) JobChange {
	live, foreign := o.cronJob()
	switch {
	// plan.input is zero while the plan is paused or blocked.
	case plan.input.Cluster == nil || foreign || o.Backups.Error != "":
		return JobChange{}
	case o.Cluster.Spec.Backup == nil && live != nil:
		return JobChange{Delete: live}
	case o.Cluster.Spec.Backup == nil:
		return JobChange{}
	case live == nil && !mayCreateCronJob(o, plan):
		return JobChange{}
	}
	if changed := changedObjects(o, []Object{wantedCronJob(o, plan)}); len(changed) > 0 {
		return JobChange{Apply: changed[0]}
	}
	return JobChange{}
}

// mayCreateCronJob reports whether the cluster is ready for its first backup.
func mayCreateCronJob(o *Observed, plan Plan) bool {
	if plan.view.leader == nil || !plan.update.done {
		return false // Members accept the Job's token only after the rolling update that mounts it.
	}
	// If spec.backup is removed later, only status.backup makes the operator look for the CronJob and delete it.
	return o.Cluster.Status.Backup != nil
}

// backupStatus returns status.backup. It keeps the last good backup after that backup's pod is gone. It returns
// nil only once spec.backup is unset and the CronJob is known to be gone, because the operator then stops
// reading CronJobs.
func backupStatus(o *Observed) *v1.BackupStatus {
	live, _ := o.cronJob()
	switch {
	case o.Backups.Error != "" && (live == nil || len(o.Backups.Jobs) == 0):
		// Only the CronJob and the Jobs show where a pod's backup went.
		return cmp.Or(o.Cluster.Status.Backup.DeepCopy(), &v1.BackupStatus{})
	case o.Cluster.Spec.Backup != nil:
		return newestBackupAtDestination(o)
	case live == nil:
		return nil
	}
	return o.Backups.newestBackup(o, o.Cluster.Status.Backup)
}

// backupsCurrent derives [v1.ConditionBackupsCurrent].
func backupsCurrent(o *Observed) metav1.Condition {
	why := backupBlocker(o)
	if why.Reason == "" {
		why = explainBackups(o)
	}
	if why.Reason == v1.ReasonNoBackupYet {
		return withStatus(v1.ConditionBackupsCurrent, why, metav1.ConditionUnknown)
	}
	return trueIfReason(v1.ConditionBackupsCurrent, why, v1.ReasonBackupSucceeded)
}

// backupBlocker explains why no CronJob takes the backups that the spec asks for, or returns the zero value.
func backupBlocker(o *Observed) explanation {
	live, foreign := o.cronJob()
	name := resources.Backup.Name(o.Cluster.Name)
	schedule := o.Cluster.Spec.Backup.Schedule
	switch {
	case o.Backups.Error != "":
		return explainf(v1.ReasonBackupNotScheduled, "the operator can't maintain CronJob %s: %s", name, o.Backups.Error)
	case foreign:
		return explainf(v1.ReasonBackupNotScheduled, "CronJob %s doesn't belong to this RaftCluster. Delete or rename it", name)
	case nextRun(schedule, o.Now).IsZero():
		return explainf(v1.ReasonBackupNotScheduled, "spec.backup.schedule %q never runs. Use a schedule such as \"17 3 * * *\"",
			schedule)
	case o.Backups.Missing != "":
		return explainf(v1.ReasonBackupFailed, "no backup can start: %s", o.Backups.Missing)
	case live == nil:
		return explainf(v1.ReasonBackupPending, "the operator creates CronJob %s once Available and MembersUpdated are True", name)
	case writesElsewhere(o, &live.Spec.JobTemplate.Spec):
		return explainf(v1.ReasonBackupPending, "spec.backup.to has changed, and the operator hasn't updated CronJob %s yet", name)
	}
	return explanation{}
}

// explainBackups returns the reason and message of BackupsCurrent, from the runs of an existing CronJob.
func explainBackups(o *Observed) explanation {
	live, _ := o.cronJob()
	last := backupStatus(o)
	schedule := o.Cluster.Spec.Backup.Schedule
	// since is the time of the last good backup or, if there is no such backup, since which the CronJob has had its
	// destination. Earlier failures don't count.
	since := last.Time
	if since.IsZero() {
		since = metav1.NewTime(latest(live.CreationTimestamp.Time, destinationSince(o)))
	}
	for _, job := range slices.Backward(o.Backups.Jobs) {
		if why := o.Backups.failure(&job); why != "" && !job.CreationTimestamp.Before(&since) {
			return explanation{Reason: v1.ReasonBackupFailed, Message: why}
		}
	}
	timestamp := since.UTC().Format(time.RFC3339)
	// One missed run is tolerated. Backups are overdue once the second run has had its time too.
	switch secondRun := nextRun(schedule, nextRun(schedule, since.Time)); {
	case o.Now.After(secondRun.Add(backupGrace)):
		return explainf(v1.ReasonBackupOverdue, "no backup has succeeded since %s, although two were due. See `kubectl describe cronjob %s`",
			timestamp, live.Name)
	case last.Name == "":
		return explainf(v1.ReasonNoBackupYet, "no backup has run yet since spec.backup.to was last set. To take one now, run `kubectl create job --from=cronjob/%s %[1]s-now`", live.Name)
	case last.Warning != "":
		return explainf(v1.ReasonBackupSucceeded, "the last backup was taken at %s, with a warning: %s",
			timestamp, last.Warning)
	}
	return explainf(v1.ReasonBackupSucceeded, "the last backup was taken at %s", timestamp)
}

// nextRun returns a CronJob schedule's first run after a time, or the zero time if the
// schedule is invalid or never runs. Kubernetes runs the schedule, with the same parser.
// The operator reads it only to notice that backups have stopped. It can't rely on the CronJob for that, because a
// suspended one reports nothing.
func nextRun(schedule string, after time.Time) time.Time {
	if strings.Contains(schedule, "TZ=") { // Kubernetes refuses it, and the parser would read zone files.
		return time.Time{}
	}
	parsed, err := cron.ParseStandard(schedule)
	if err != nil {
		return time.Time{}
	}
	return parsed.Next(after.UTC())
}
