package plan

import (
	"maps"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// A restore from spec.backup.to finds only the backups at that destination. So this file leaves all others out of
// the status.

// annotationDestinationChanged is the time at which a CronJob's destination last changed. It is on the CronJob, so
// that one write changes both.
const annotationDestinationChanged = "conclave.dev/destination-changed"

// writesElsewhere reports whether a Job's destination differs from spec.backup.to, which must be set.
func writesElsewhere(o *Observed, job *batchv1.JobSpec) bool {
	wanted := resources.BackupCronJob(resources.Input{Cluster: o.Cluster})
	return resources.BackupDestination(job) != resources.BackupDestination(&wanted.Spec.JobTemplate.Spec)
}

// destinationChangeTime returns when the CronJob's destination last changed, or the zero time. A change that the
// operator has yet to apply happens now.
func destinationChangeTime(o *Observed) time.Time {
	live, _ := o.cronJob()
	if live == nil {
		return time.Time{}
	}
	if writesElsewhere(o, &live.Spec.JobTemplate.Spec) {
		return o.Now
	}
	changed, _ := time.Parse(time.RFC3339, live.Annotations[annotationDestinationChanged])
	return changed
}

// wantedCronJob returns the backup CronJob, with the time of its destination's last change.
func wantedCronJob(o *Observed, plan Plan) *batchv1.CronJob {
	cronJob := resources.BackupCronJob(plan.input)
	changed := destinationChangeTime(o)
	if !changed.IsZero() {
		cronJob.Annotations = maps.Clone(cronJob.Annotations)
		metav1.SetMetaDataAnnotation(&cronJob.ObjectMeta, annotationDestinationChanged, changed.UTC().Format(time.RFC3339))
	}
	return cronJob
}

// destinationSince returns the time before which no backup went to the current destination, or the zero time. A PVC
// that was created again under its old name is a new destination too.
func destinationSince(o *Observed) time.Time {
	return latest(destinationChangeTime(o), o.Backups.ClaimCreated)
}

// newestBackupAtDestination returns the newest known backup at spec.backup.to. The result is empty if there is none.
func newestBackupAtDestination(o *Observed) *v1.BackupStatus {
	// A Job from before the change may finish after it.
	pods := slices.Clone(o.Backups.Pods)
	for _, job := range o.Backups.Jobs {
		if writesElsewhere(o, &job.Spec) {
			pods = slices.DeleteFunc(pods, func(pod corev1.Pod) bool { return metav1.IsControlledBy(&pod, &job) })
		}
	}
	newest := Jobs{Pods: pods}.newestBackup(o, o.Cluster.Status.Backup)
	if !newest.Time.After(destinationSince(o)) {
		return &v1.BackupStatus{}
	}
	return newest
}
