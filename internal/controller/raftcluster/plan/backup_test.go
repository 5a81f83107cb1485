package plan

import (
	"fmt"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

// backupWorld has an hourly CronJob, created at 12:30.
func backupWorld(t *testing.T) *world {
	w := newWorld(t, 3)
	w.Now = time.Date(2026, 3, 1, 12, 30, 0, 0, time.UTC)
	w.Cluster.Spec.Backup = &v1.BackupSpec{Schedule: "@hourly", To: v1.BackupLocation{ClaimName: "backups"}}
	w.expectCondition(v1.ConditionBackupsCurrent, "False", v1.ReasonBackupPending)
	w.run()
	cron := BackupChange(w.Observed, w.plan()).Apply
	cron.SetCreationTimestamp(metav1.NewTime(w.Now))
	w.apply(cron)
	return w
}

func exited(code int32, message string) corev1.ContainerState {
	return corev1.ContainerState{
		Terminated: &corev1.ContainerStateTerminated{ExitCode: code, Message: message, Reason: "Error"},
	}
}

func (w *world) saved(name string) corev1.ContainerState {
	return exited(0,
		string(mustMarshal(admin.BackupResult{Name: name, Time: w.Now.Add(time.Millisecond), Revision: 7, SizeBytes: 99})))
}

// attempt adds a pod to the newest Job.
func (j *Jobs) attempt(state corev1.ContainerState) {
	job := &j.Jobs[len(j.Jobs)-1]
	j.Pods = append(j.Pods, corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(job, job.GroupVersionKind())},
		},
		Status: corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: "conclave", State: state}}},
	})
}

func (w *world) startBackup() *batchv1.Job {
	w.Now = w.Now.Add(time.Minute)
	name := fmt.Sprint("job", len(w.Backups.Jobs))
	cron, _ := w.cronJob()
	w.Backups.Jobs = append(w.Backups.Jobs, batchv1.Job{
		Spec:       *cron.Spec.JobTemplate.Spec.DeepCopy(),
		ObjectMeta: metav1.ObjectMeta{Name: name, UID: types.UID(name), CreationTimestamp: metav1.NewTime(w.Now)},
	})
	return &w.Backups.Jobs[len(w.Backups.Jobs)-1]
}

func TestBackupsCurrentFollowsTheJobs(t *testing.T) {
	const current = v1.ConditionBackupsCurrent
	w := backupWorld(t)
	w.expectCondition(current, "Unknown", v1.ReasonNoBackupYet)
	for want, state := range map[string]corev1.ContainerState{
		": access denied":              exited(1, `{"error":"access denied"}`),
		"exit code 2 (Error) bad flag": exited(2, "bad flag\n"),
		"secret not found": {
			Waiting: &corev1.ContainerStateWaiting{Reason: "CreateContainerConfigError", Message: "secret not found"},
		},
	} {
		w.startBackup()
		w.Backups.attempt(state)
		w.expectMessage(current, want)
	}
	w.startBackup().Status.Conditions = []batchv1.JobCondition{
		{Type: batchv1.JobFailed, Status: "True", Message: "deadline exceeded"},
	}
	w.startBackup() // A running Job doesn't hide the failure.
	w.expectMessage(current, "Job job3: deadline exceeded")
	w.expectCondition(current, "False", v1.ReasonBackupFailed)
	w.expectCondition(v1.ConditionReady, "True", v1.ReasonAllGood)
	w.Backups.attempt(exited(1, ""))
	w.Backups.attempt(w.saved("id/one"))
	w.expectCondition(current, "True", v1.ReasonBackupSucceeded)
	w.run()

	w.Backups = Jobs{}
	w.run()
	if got := w.Cluster.Status.Backup; got.Name != "id/one" || got.Revision != 7 ||
		got.SizeBytes != 99 || !got.Time.Time.Equal(w.Now) {
		t.Errorf("without the pod, status.backup is %+v", got)
	}
	w.Now = time.Date(2026, 3, 1, 14, 5, 0, 0, time.UTC)
	w.expectCondition(current, "True", v1.ReasonBackupSucceeded)
	w.Now = w.Now.Add(time.Second)
	w.expectCondition(current, "False", v1.ReasonBackupOverdue)
}

func TestBackupsCurrentCountsOnlyTheCurrentDestination(t *testing.T) {
	const current = v1.ConditionBackupsCurrent
	inS3 := func(endpoint, prefix, secret string) v1.BackupLocation {
		return v1.BackupLocation{S3: &v1.S3Location{Endpoint: endpoint, Bucket: "b", Prefix: prefix, SecretName: secret}}
	}
	w := backupWorld(t)
	backUp := func() {
		w.Now = w.Now.Add(24 * time.Hour)
		w.startBackup()
		w.Backups.attempt(w.saved("id/one"))
		w.run()
		w.expectCondition(current, "True", v1.ReasonBackupSucceeded)
	}
	backUp()
	w.Backups.ClaimCreated = w.Now.Add(time.Second)
	w.expectCondition(current, "Unknown", v1.ReasonNoBackupYet)

	for _, to := range []v1.BackupLocation{
		{ClaimName: "moved"}, inS3("https://a", "x", "s"), inS3("https://a", "y", "s"), inS3("https://b", "y", "s"),
	} {
		backUp()
		w.startBackup()
		w.Cluster.Spec.Backup.To = to
		w.apply(BackupChange(w.Observed, w.plan()).Apply)
		w.Now = w.Now.Add(time.Minute)
		w.Backups.attempt(w.saved("id/late"))
		w.expectCondition(current, "Unknown", v1.ReasonNoBackupYet)
		if change := BackupChange(w.Observed, w.plan()); change != (JobChange{}) {
			t.Errorf("after the move to %+v: got %+v, want no further change", to, change)
		}
	}

	backUp()
	w.Cluster.Spec.Backup.To = inS3("https://b/", "y/", "new-credentials")
	w.apply(BackupChange(w.Observed, w.plan()).Apply)
	w.expectCondition(current, "True", v1.ReasonBackupSucceeded)
}

func TestBackupsThatNeverRunAreReported(t *testing.T) {
	w := backupWorld(t)
	w.Now = w.Now.Add(2 * time.Hour)
	w.expectCondition(v1.ConditionBackupsCurrent, "False", v1.ReasonBackupOverdue)
	w.Cluster.Spec.Backup.Schedule = "0 0 31 2 *"
	w.expectMessage(v1.ConditionBackupsCurrent, "never runs")

	cron, _ := w.cronJob()
	cron.OwnerReferences, cron.Labels = nil, nil
	w.expectMessage(v1.ConditionBackupsCurrent, "doesn't belong")
	for _, spec := range []*v1.BackupSpec{w.Cluster.Spec.Backup, nil} {
		w.Cluster.Spec.Backup = spec
		if plan := w.run(); !plan.Settled || BackupChange(w.Observed, plan) != (JobChange{}) {
			t.Errorf("a foreign CronJob gives %v and %+v", plan.Why, BackupChange(w.Observed, plan))
		}
	}
}

func TestNextRunOfASchedule(t *testing.T) {
	const never = "0001-01-01 00:00"
	sunday := time.Date(2026, 3, 1, 12, 30, 0, 0, time.UTC).In(time.FixedZone("", 5*3600))
	for schedule, want := range map[string]string{
		"* * * * *": "2026-03-01 12:31", "30 12 * * *": "2026-03-02 12:30", "*/20 * ? * *": "2026-03-01 12:40",
		"5/20 * * * *": "2026-03-01 12:45", "0 1-9/4,23 * * *": "2026-03-01 23:00", "0 0 * * WED-fri": "2026-03-04 00:00",
		"0 0 20 * 2": "2026-03-03 00:00", "0 0 */10 * 5": "2026-03-06 00:00", "0 0 29 feb *": "2028-02-29 00:00",
		"@weekly": "2026-03-08 00:00", "@monthly": "2026-04-01 00:00", "@every 90m": "2026-03-01 14:00",
		"0 0 30 2 *": never, "60 * * * *": never, "*/0 * * * *": never, "0 0 1 * 7": never, "@often": never,
		"TZ=UTC": never, "CRON_TZ=Asia/Tokyo @daily": never, "9-1 * * * *": never,
	} {
		if got := nextRun(schedule, sunday).UTC().Format("2006-01-02 15:04"); got != want {
			t.Errorf("%q runs at %s, want %s", schedule, got, want)
		}
	}
}
