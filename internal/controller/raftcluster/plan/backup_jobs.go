package plan

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// Jobs holds the observed state of the backup Jobs or the restore Job.
type Jobs struct {
	// Jobs and Pods are sorted oldest first.
	Jobs []batchv1.Job
	Pods []corev1.Pod
	// Warnings holds the last warning event of Jobs and pods that don't start, by name.
	Warnings map[string]string
	// Error says why this reconcile could not read or write the CronJob or Job.
	Error string
	// Missing describes an object of spec.backup.to that doesn't exist, with the remedy. It is empty for a restore.
	Missing string
	// ClaimCreated is when the PVC of spec.backup.to was created, or the zero time.
	ClaimCreated time.Time
}

// JobChange applies or deletes a CronJob or Job. Both are nil if nothing is due. It
// is not a Step, so that a rejection never blocks work on the members.
type JobChange struct{ Apply, Delete Object }

// JobSecrets names the token Secrets that the cluster's Jobs may need.
func (o *Observed) JobSecrets() (names []string) {
	if o.Cluster.Spec.Backup != nil {
		names = append(names, resources.Backup.SecretName(o.Cluster.Name))
	}
	if o.AwaitsRestore() {
		names = append(names, resources.Restore.SecretName(o.Cluster.Name))
	}
	return names
}

func jobContainer(pod *corev1.Pod) corev1.ContainerState {
	for _, status := range pod.Status.ContainerStatuses {
		if status.Name == resources.JobContainerName {
			return status.State
		}
	}
	return corev1.ContainerState{}
}

// newestBackup returns the newest backup that a successful pod reports in its termination message, or known if known is
// newer. It ignores pods that are older than the RaftCluster. The result is never nil.
func (j Jobs) newestBackup(o *Observed, known *v1.BackupStatus) *v1.BackupStatus {
	newest := cmp.Or(known.DeepCopy(), &v1.BackupStatus{})
	for i := range j.Pods {
		pod := &j.Pods[i]
		ended := jobContainer(pod).Terminated
		succeeded := ended != nil && ended.ExitCode == 0
		if !succeeded || pod.CreationTimestamp.Before(&o.Cluster.CreationTimestamp) {
			continue
		}
		var result admin.BackupResult
		if err := json.Unmarshal([]byte(ended.Message), &result); err != nil {
			continue
		}
		if at := metav1.NewTime(result.Time).Rfc3339Copy(); result.Name != "" && !at.Before(&newest.Time) {
			newest = &v1.BackupStatus{
				Name: shorten(result.Name, 256), Time: at, Revision: int64(result.Revision), SizeBytes: result.SizeBytes,
				Warning: shorten(result.Warning, messageBytesMax),
			}
		}
	}
	return newest
}

// failure says why a Job has failed or can't start. It is empty once a pod has succeeded.
func (j Jobs) failure(job *batchv1.Job) string {
	why := j.Warnings[job.Name]
	for i := range j.Pods {
		if pod := &j.Pods[i]; metav1.IsControlledBy(pod, job) {
			if ended := jobContainer(pod).Terminated; ended != nil && ended.ExitCode == 0 {
				return ""
			}
			why = cmp.Or(j.podFailure(pod), why)
		}
	}
	for _, c := range job.Status.Conditions {
		if c.Type == batchv1.JobFailed && c.Status == corev1.ConditionTrue {
			why = cmp.Or(why, c.Message, c.Reason)
		}
	}
	if why == "" || job.Status.Succeeded > 0 {
		return ""
	}
	return "Job " + job.Name + ": " + why
}

// podFailure returns the most specific known reason why a Job's pod failed or can't start, or "".
func (j Jobs) podFailure(pod *corev1.Pod) string {
	state := jobContainer(pod)
	if ended := state.Terminated; ended != nil {
		var result admin.BackupResult
		if json.Unmarshal([]byte(ended.Message), &result) == nil && result.Error != "" {
			return result.Error
		}
		return strings.TrimSpace(fmt.Sprintf("exit code %d (%s) %s", ended.ExitCode, ended.Reason, ended.Message))
	}
	if waiting := state.Waiting; waiting != nil && waitingReasons[waiting.Reason] != "" {
		return "its pod can't start (" + waiting.Reason + ")" + waitingMessage(waiting)
	}
	if pod.Status.Phase == corev1.PodFailed {
		return cmp.Or(pod.Status.Message, "its pod failed")
	}
	return j.Warnings[pod.Name]
}

// Stuck returns the newest Job or its pod if it takes too long to start. Only
// events name the cause, such as a missing PVC or ServiceAccount.
func (j Jobs) Stuck(o *Observed) Object {
	if len(j.Jobs) == 0 {
		return nil
	}
	job := &j.Jobs[len(j.Jobs)-1]
	if o.Now.Sub(job.CreationTimestamp.Time) < startingTime {
		return nil
	}
	if job.Status.Active+job.Status.Succeeded+job.Status.Failed == 0 {
		return job
	}
	for _, pod := range slices.Backward(j.Pods) {
		if pod.Status.Phase == corev1.PodPending && metav1.IsControlledBy(&pod, job) {
			return &pod
		}
	}
	return nil
}

// shorten cuts text to a number of bytes and keeps it valid UTF-8.
func shorten(text string, bytes int) string {
	return strings.ToValidUTF8(text[:min(len(text), bytes)], "")
}
