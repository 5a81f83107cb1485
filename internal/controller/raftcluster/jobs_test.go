package raftcluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

var backupClaim = v1.BackupLocation{ClaimName: "backups"}

func (c *fakeCluster) patchSpec(spec string) {
	c.t.Helper()
	c.must(c.admin.Patch(c.t.Context(), c.resource(), client.RawPatch(types.MergePatchType, []byte(`{"spec":`+spec+`}`))))
}

// finishJob creates a Job's pod, which must pass restricted pod security, and ends it.
func (c *fakeCluster) finishJob(job *batchv1.Job, code int32, message string) {
	c.t.Helper()
	pod := &corev1.Pod{ObjectMeta: job.Spec.Template.ObjectMeta, Spec: job.Spec.Template.Spec}
	pod.GenerateName, pod.Namespace = job.Name+"-", c.namespace
	pod.OwnerReferences = []metav1.OwnerReference{
		*metav1.NewControllerRef(job, batchv1.SchemeGroupVersion.WithKind("Job")),
	}
	c.must(c.admin.Create(c.t.Context(), pod))
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "conclave", State: corev1.ContainerState{
		Terminated: &corev1.ContainerStateTerminated{ExitCode: code, Message: message},
	}}}
	c.must(c.admin.Status().Update(c.t.Context(), pod))
}

func (c *fakeCluster) createBackupPVC() {
	pvc := &corev1.PersistentVolumeClaim{}
	pvc.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	pvc.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
	c.must(c.admin.Create(c.t.Context(), named(pvc, c.resource(), backupClaim.ClaimName)))
}

func TestBackupsCurrentNamesMissingObjectsBeforeAnyRun(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	c := e.create(t, e.namespace(t), v1.RaftClusterSpec{Backup: &v1.BackupSpec{Schedule: "@daily", To: backupClaim}})
	awaitMessage := func(want string) {
		t.Helper()
		awaitObject(c, &v1.RaftCluster{}, "cfg", func(cluster *v1.RaftCluster) bool {
			current := meta.FindStatusCondition(cluster.Status.Conditions, v1.ConditionBackupsCurrent)
			return current != nil && current.Status == "False" && strings.Contains(current.Message, want)
		})
	}
	// No watch covers these objects. An edit of the spec saves the wait for the next poll.
	reconcile := func() { c.patchSpec(fmt.Sprintf(`{"backup": {"keepDays": %d}}`, c.resource().Generation)) }
	create := func(object client.Object, name string) {
		t.Helper()
		c.must(c.admin.Create(t.Context(), named(object, c.resource(), name)))
		reconcile()
	}
	c.start()
	awaitMessage(`PersistentVolumeClaim "backups" not found`)
	c.awaitCondition(v1.ConditionReady, "True", v1.ReasonAllGood)

	c.patchSpec(`{"backup": {"to": {"claimName": null, "s3": {"endpoint": "http://127.0.0.1:1", "bucket": "b",
		"secretName": "other/s3", "serviceAccountName": "role", "caConfigMapName": "s3-ca"}}}}`)
	awaitMessage(`Invalid value: "other/s3"`) // The API server refuses the CronJob.
	c.patchSpec(`{"backup": {"to": {"s3": {"secretName": "s3"}}}}`)
	awaitMessage(`Secret "s3" not found`)
	secret := &corev1.Secret{StringData: map[string]string{"AWS_ACCESS_KEY_ID": "id"}}
	create(secret, "s3")
	awaitMessage(`ServiceAccount "role" not found`)
	create(&corev1.ServiceAccount{}, "role")
	awaitMessage(`ConfigMap "s3-ca" not found`)
	create(&corev1.ConfigMap{Data: map[string]string{"ca.crt": "PEM"}}, "s3-ca")
	awaitMessage(`Secret "s3" has no AWS_SECRET_ACCESS_KEY`)
	secret.Data["AWS_SECRET_ACCESS_KEY"] = []byte("key")
	c.must(c.admin.Update(t.Context(), secret))
	reconcile()
	c.awaitCondition(v1.ConditionBackupsCurrent, "Unknown", v1.ReasonNoBackupYet)
}

func TestTheBackupCronJobFollowsTheSpec(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	c := e.create(t, e.namespace(t), v1.RaftClusterSpec{Backup: &v1.BackupSpec{Schedule: "@daily", To: backupClaim}})
	c.createBackupPVC()
	c.start()
	c.patchSpec(`{"backup":{"schedule":"61 * * * *"}}`)
	c.awaitCondition(v1.ConditionBackupsCurrent, "False", v1.ReasonBackupNotScheduled)
	c.awaitCondition(v1.ConditionReady, "True", v1.ReasonAllGood)
	c.patchSpec(`{"backup":{"schedule":"@hourly"}}`)
	cron := awaitObject(c, &batchv1.CronJob{}, "cfg-backup", func(cron *batchv1.CronJob) bool {
		return cron.Spec.Schedule == "@hourly"
	})

	job := named(&batchv1.Job{ObjectMeta: cron.Spec.JobTemplate.ObjectMeta, Spec: cron.Spec.JobTemplate.Spec},
		c.resource(), "now")
	c.must(c.admin.Create(t.Context(), job))
	c.finishJob(job, 1, `{"error":"no room"}`)
	c.awaitEvent(v1.ReasonBackupFailed)
	c.finishJob(job, 0, `{"name":"id/one","time":"2100-01-01T00:00:00.5Z","revision":7}`)
	c.awaitCondition(v1.ConditionBackupsCurrent, "True", v1.ReasonBackupSucceeded)

	c.patchSpec(`{"backup":null}`)
	awaitObject(c, &v1.RaftCluster{}, "cfg", func(*v1.RaftCluster) bool { return c.resource().Status.Backup == nil })
	if err := c.get(cron, cron.Name); !apierrors.IsNotFound(err) {
		t.Errorf("the CronJob remains: %v", err)
	}
}

func TestACorrectedSpecReplacesTheRestoreJob(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	c := e.create(t, e.namespace(t), v1.RaftClusterSpec{
		Bootstrap: v1.BootstrapSpec{Restore: &v1.RestoreSpec{From: backupClaim, Name: "typo"}},
	})
	set := c.roll("revision-1")
	c.members.set(c.url(0), &admin.Status{Name: "cfg-0", State: admin.StateAwaitingRestore})
	c.makeClaim(set, 0)
	c.makePod(set, 0)
	c.finishJob(awaitObject(c, &batchv1.Job{}, "cfg-restore", nil), 3, `{"error":"no such backup"}`)
	c.awaitCondition(v1.ConditionAvailable, "False", v1.ReasonRestoreFailed)
	c.patchSpec(`{"bootstrap":{"restore":{"name":"right"}}}`)
	awaitObject(c, &batchv1.Job{}, "cfg-restore", func(job *batchv1.Job) bool {
		return slices.Contains(job.Spec.Template.Spec.Containers[0].Args, "--name=right")
	})
	c.awaitCondition(v1.ConditionAvailable, "False", v1.ReasonRestoring)
	c.must(c.admin.Delete(t.Context(), c.resource()))
}

// privateAPIServer starts an API server without an operator.
func privateAPIServer(t *testing.T) *environment {
	t.Helper()
	apiServer(t) // skips without the programs
	e := &environment{}
	t.Cleanup(func() { _ = e.stop() })
	if err := e.startAPIServer(); err != nil {
		t.Fatal(err)
	}
	return e
}

func TestAnOperatorWithTheReleasedRightsAndSchemaManagesClusters(t *testing.T) {
	tier.Long(t)
	e := privateAPIServer(t)
	c := e.create(t, e.namespace(t), v1.RaftClusterSpec{Backup: &v1.BackupSpec{Schedule: "@daily", To: backupClaim}})
	role := &rbacv1.ClusterRole{}
	c.must(c.get(role, operatorAccount))
	role.Rules = slices.DeleteFunc(role.Rules, func(rule rbacv1.PolicyRule) bool { return rule.APIGroups[0] == "batch" })
	c.must(e.admin.Update(t.Context(), role))
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stopped, err := e.runOperator(ctx, e.operatorConfig(operatorAccount), nil)
	c.must(err)
	e.stopping, e.stopped = cancel, stopped
	c.start()
	c.awaitCondition(v1.ConditionReady, "True", v1.ReasonAllGood)
	if got := c.awaitCondition(v1.ConditionBackupsCurrent, "False",
		v1.ReasonBackupNotScheduled); !strings.Contains(got.Message, "forbidden") {
		t.Errorf("BackupsCurrent says %q", got.Message)
	}

	const schema = "/spec/versions/0/schema/openAPIV3Schema/properties/"
	patch := []string{`{"op":"replace","path":"` + schema + `status/properties/conditions/maxItems","value":16}`}
	// This validation rule refers to spec.backup.
	patch = append(patch, `{"op":"remove","path":"`+schema+`spec/x-kubernetes-validations/1"}`)
	for _, field := range []string{
		"spec.access", "spec.backup", "spec.bootstrap", "spec.client.console", "status.backup", "status.restore",
	} {
		patch = append(patch, fmt.Sprintf(`{"op":"remove","path":%q}`, schema+strings.ReplaceAll(field, ".", "/properties/")))
	}
	crd := &metav1.PartialObjectMetadata{
		TypeMeta: metav1.TypeMeta{APIVersion: "apiextensions.k8s.io/v1", Kind: "CustomResourceDefinition"},
	}
	crd.Name = "raftclusters.conclave.dev"
	c.must(e.admin.Patch(t.Context(), crd, client.RawPatch(types.JSONPatchType, []byte("["+strings.Join(patch, ",")+"]"))))
	awaitObject(c, &v1.RaftCluster{}, "cfg", func(*v1.RaftCluster) bool { return c.resource().Spec.Backup == nil })
	e.ready(t)
}

func TestMetricsReportBackupsAndAccess(t *testing.T) {
	cluster := v1.RaftCluster{
		Spec: v1.RaftClusterSpec{Access: &v1.AccessSpec{Mode: ptr.To(v1.AccessEnforced)}},
		Status: v1.RaftClusterStatus{
			Backup: &v1.BackupStatus{Name: "a", Time: metav1.Unix(500, 0), SizeBytes: 99},
			Conditions: []metav1.Condition{
				{Type: v1.ConditionAccessGuarded, Status: "True"}, {Type: v1.ConditionBackupsCurrent, Status: "False"}, {
					Type: v1.ConditionIdentityReady, Status: "Unknown",
				},
			},
		},
	}
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(conditionCollector{clusterLister{clusters: []v1.RaftCluster{cluster}}})
	families, err := registry.Gather()
	var got []string
	for _, family := range families {
		for _, metric := range family.GetMetric() {
			got = append(got,
				fmt.Sprint(strings.TrimPrefix(family.GetName(), "conclave_raftcluster_"), "=", metric.GetGauge().GetValue()))
		}
	}
	if want := "backup_size_bytes=99 backup_timestamp_seconds=500 condition=1 condition=0 condition=-1"; err != nil ||
		strings.Join(got, " ") != want {
		t.Errorf("got %q, %v; want %s", got, err, want)
	}
}
