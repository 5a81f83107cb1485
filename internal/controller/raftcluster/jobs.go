package raftcluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// observeJobs reads CronJobs and Jobs live, and only for clusters that use them. A watch would keep an operator
// without these permissions from starting. A failed read of them goes into the status and doesn't fail the
// reconcile.
func (r *Reconciler) observeJobs(ctx context.Context, o *plan.Observed) error {
	for _, name := range o.JobSecrets() {
		if _, err := r.observeSecret(ctx, o, name); err != nil {
			return err
		}
	}
	if o.UsesBackups() {
		cronJobErr := r.observeCronJob(ctx, o)
		podsErr := r.observeJobPods(ctx, o, resources.Backup, &o.Backups)
		o.Backups.Error = persistentErrorText(cmp.Or(cronJobErr, podsErr))
	}
	if o.Cluster.Spec.Backup != nil {
		var claim corev1.PersistentVolumeClaim
		o.Backups.Missing = r.missingForBackups(ctx, o.Cluster, &claim)
		o.Backups.ClaimCreated = claim.CreationTimestamp.Time
	}
	if o.FromBackup() {
		jobErr := r.observeRestoreJob(ctx, o)
		podsErr := r.observeJobPods(ctx, o, resources.Restore, &o.Restore)
		o.Restore.Error = persistentErrorText(cmp.Or(jobErr, podsErr))
	}
	return nil
}

// missingForBackups describes the first object of spec.backup.to without which a backup's pod can't start, or returns
// "". Kubernetes would report it only at the next scheduled run. It reads the destination's PVC, if any, into claim.
func (r *Reconciler) missingForBackups(
	ctx context.Context, cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim,
) string {
	to := cluster.Spec.Backup.To
	s3 := ptr.Deref(to.S3, v1.S3Location{})
	credentials := &corev1.Secret{}
	for _, reference := range []struct {
		kind, field, name string
		object            client.Object
	}{
		{"PersistentVolumeClaim", "claimName", to.ClaimName, claim},
		{"Secret", "s3.secretName", s3.SecretName, credentials},
		{"ServiceAccount", "s3.serviceAccountName", s3.ServiceAccountName, &corev1.ServiceAccount{}},
		{"ConfigMap", "s3.caConfigMapName", s3.CAConfigMapName, &corev1.ConfigMap{}},
	} {
		if reference.name == "" {
			continue
		}
		err := r.Live.Get(ctx, client.ObjectKey{Namespace: cluster.Namespace, Name: reference.name}, reference.object)
		hasInvalidName := len(validation.IsDNS1123Subdomain(reference.name)) > 0
		if apierrors.IsNotFound(err) || hasInvalidName {
			return fmt.Sprintf("%s %q not found in namespace %s. Create it, or correct spec.backup.to.%s",
				reference.kind, reference.name, cluster.Namespace, reference.field)
		}
		if err != nil {
			return "" // The object may exist. If it doesn't, the next reconcile or the Job reports that.
		}
	}
	for _, key := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"} {
		if s3.SecretName != "" && len(credentials.Data[key]) == 0 {
			return fmt.Sprintf("Secret %q has no %s. Add that key, or correct spec.backup.to.s3.secretName", s3.SecretName, key)
		}
	}
	return ""
}

// observeCronJob reads the backup CronJob and, if it exists, its Jobs.
func (r *Reconciler) observeCronJob(ctx context.Context, o *plan.Observed) error {
	cron := named(&batchv1.CronJob{}, o.Cluster, resources.Backup.Name(o.Cluster.Name))
	if err := r.Live.Get(ctx, client.ObjectKeyFromObject(cron), cron); err != nil {
		return client.IgnoreNotFound(err)
	}
	o.Owned[plan.OwnedKey(cron, cron.Name)] = cron
	var list batchv1.JobList
	err := r.Live.List(ctx, &list, client.InNamespace(cron.Namespace),
		client.MatchingLabels(resources.Backup.Selector(o.Cluster.Name)))
	slices.SortFunc(list.Items, func(a, b batchv1.Job) int { return oldestFirst(&a.ObjectMeta, &b.ObjectMeta) })
	o.Backups.Jobs = list.Items
	return err
}

func (r *Reconciler) observeRestoreJob(ctx context.Context, o *plan.Observed) error {
	if !o.AwaitsRestore() {
		return nil
	}
	job := named(&batchv1.Job{}, o.Cluster, resources.Restore.Name(o.Cluster.Name))
	if err := r.Live.Get(ctx, client.ObjectKeyFromObject(job), job); err != nil {
		return client.IgnoreNotFound(err)
	}
	o.Restore.Jobs = []batchv1.Job{*job}
	return nil
}

// observeJobPods reads the pods of one kind of Job into jobs, with the warning event of a Job or pod that is
// stuck.
func (r *Reconciler) observeJobPods(
	ctx context.Context, o *plan.Observed, kind resources.JobKind, jobs *plan.Jobs,
) error {
	var list corev1.PodList
	if err := r.Client.List(ctx, &list, client.InNamespace(o.Cluster.Namespace),
		client.MatchingLabels(kind.Selector(o.Cluster.Name))); err != nil {
		return err
	}
	slices.SortFunc(list.Items, func(a, b corev1.Pod) int { return oldestFirst(&a.ObjectMeta, &b.ObjectMeta) })
	jobs.Pods = list.Items
	if stuck := jobs.Stuck(o); stuck != nil {
		ctx, cancel := context.WithTimeout(ctx, eventsTimeout)
		defer cancel()
		events, _ := r.eventsAbout(ctx, stuck) // Without them, the Job's deadline reports the failure.
		jobs.Warnings = map[string]string{stuck.GetName(): activeWarning(events, func(eventsv1.Event) bool { return true })}
	}
	return nil
}

func oldestFirst(a, b *metav1.ObjectMeta) int {
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
}

// changeJob applies or deletes a Job or CronJob, and reports whether to reconcile again soon. It records a
// failure in jobs.
func (r *Reconciler) changeJob(ctx context.Context, o *plan.Observed, change plan.JobChange, jobs *plan.Jobs) bool {
	var err error
	switch {
	case change.Apply != nil:
		err = r.apply(ctx, o, change.Apply, o.Owned[plan.OwnedKey(change.Apply, change.Apply.GetName())])
	case change.Delete != nil: // By default, a deleted Job's pods keep running.
		err = r.Client.Delete(ctx, change.Delete, client.Preconditions{UID: ptr.To(change.Delete.GetUID())},
			client.PropagationPolicy(metav1.DeletePropagationBackground))
	default:
		return false
	}
	if err == nil {
		ctrl.LoggerFrom(ctx).Info("Changed a Job", "object", plan.Describe(cmp.Or(change.Apply, change.Delete)),
			"deleted", change.Delete != nil)
	}
	jobs.Error = persistentErrorText(err)
	return jobs.Error == ""
}
