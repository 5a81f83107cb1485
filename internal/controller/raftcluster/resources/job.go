package resources

import (
	"cmp"
	"fmt"
	"maps"
	"strconv"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/trust/pki"
)

// JobKind is the purpose of a Job.
type JobKind string

// The kinds of Job.
const (
	Backup  JobKind = "backup"
	Restore JobKind = "restore"
)

// JobContainerName names the container of a Job's pod.
const JobContainerName = "conclave"

const (
	backupsDir      = "/backups/"
	backupsVolume   = "backups"
	defaultKeepDays = 30
	// A Job has an hour for all its attempts.
	jobDeadlineSeconds = 3600
	jobRetries         = 2
	// Kubernetes deletes a finished restore Job after this time. The operator then
	// recreates it if the restore is still pending.
	restoreRetrySeconds = 300
)

// Name names the cluster's CronJob or Job.
func (k JobKind) Name(cluster string) string { return cluster + "-" + string(k) }

// SecretName names the Secret with the Job's token, which permits only the backup or restore route.
func (k JobKind) SecretName(cluster string) string { return k.Name(cluster) + "-token" }

// Selector matches this kind's Jobs and their pods. The label's key puts the pods in
// the operator's cache. Its value has a dot, so no cluster's member selector matches.
func (k JobKind) Selector(cluster string) map[string]string {
	return map[string]string{v1.LabelCluster: cluster + "." + string(k)}
}

func (k JobKind) labels(cluster string) map[string]string {
	labels := Labels(cluster)
	labels["app.kubernetes.io/name"] = "conclave-" + string(k)
	labels[LabelComponent] = string(k)
	maps.Copy(labels, k.Selector(cluster))
	return labels
}

func (k JobKind) tokenPath() string { return string(k) + "/" + TokenKey }

// JobKinds returns the kinds of Job that may call the members now.
func (in Input) JobKinds() (kinds []JobKind) {
	if in.Cluster.Spec.Backup != nil {
		kinds = append(kinds, Backup)
	}
	if in.Restore == RestorePending {
		kinds = append(kinds, Restore)
	}
	return kinds
}

// BackupCronJob runs the backups of spec.backup, which must be set.
func BackupCronJob(in Input) *batchv1.CronJob {
	backup := in.Cluster.Spec.Backup
	c := newJobCommand(in, Backup, "save", backup.To)
	if days := ptr.Deref(backup.KeepDays, defaultKeepDays); days > 0 {
		c.flag("keep-days", strconv.FormatInt(days, 10))
	}
	for _, recipient := range backup.Recipients {
		c.flag("recipient", recipient)
	}
	meta := objectMeta(in, Backup.Name(in.Cluster.Name))
	meta.Labels[LabelComponent] = string(Backup)
	return &batchv1.CronJob{
		TypeMeta:   metav1.TypeMeta{APIVersion: "batch/v1", Kind: "CronJob"},
		ObjectMeta: meta,
		Spec: batchv1.CronJobSpec{
			Schedule:                   backup.Schedule,
			TimeZone:                   ptr.To("Etc/UTC"),
			ConcurrencyPolicy:          batchv1.ForbidConcurrent,
			StartingDeadlineSeconds:    ptr.To[int64](jobDeadlineSeconds),
			SuccessfulJobsHistoryLimit: ptr.To[int32](2),
			FailedJobsHistoryLimit:     ptr.To[int32](2),
			JobTemplate: batchv1.JobTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{
					Labels:      merged(meta.Labels, in.Cluster.Spec.Jobs.Labels, Backup.labels(in.Cluster.Name)),
					Annotations: merged(meta.Annotations, in.Cluster.Spec.Jobs.Annotations),
				},
				Spec: c.jobSpec(in),
			},
		},
	}
}

// BackupDestination identifies the location of a Job's backups, regardless of the credentials for it. It reads the
// Job's command and volumes, so it also works for a Job that was built from an earlier spec.
func BackupDestination(job *batchv1.JobSpec) string {
	var parts []string
	for _, volume := range job.Template.Spec.Volumes {
		if volume.Name == backupsVolume && volume.PersistentVolumeClaim != nil {
			parts = append(parts, volume.PersistentVolumeClaim.ClaimName)
		}
	}
	for _, container := range job.Template.Spec.Containers {
		for _, arg := range container.Args {
			namesPlace := strings.HasPrefix(arg, "s3://") || strings.HasPrefix(arg, "--s3-endpoint=")
			if container.Name == JobContainerName && namesPlace {
				parts = append(parts, strings.TrimSuffix(arg, "/"))
			}
		}
	}
	return strings.Join(parts, " ")
}

// RestoreJob sends the backup of spec.bootstrap.restore, which must be set, to the first member.
func RestoreJob(in Input) *batchv1.Job {
	restore := in.Cluster.Spec.Bootstrap.Restore
	c := newJobCommand(in, Restore, "bootstrap", restore.From)
	c.flag("name", restore.Name)
	if restore.IdentitySecretName != "" {
		c.fileFlag("identity-file", secretFile(restore.IdentitySecretName, "identity", "identity-file"))
	}
	job := &batchv1.Job{
		TypeMeta:   metav1.TypeMeta{APIVersion: "batch/v1", Kind: "Job"},
		ObjectMeta: objectMeta(in, Restore.Name(in.Cluster.Name)),
		Spec:       c.jobSpec(in),
	}
	job.Labels = merged(job.Labels, in.Cluster.Spec.Jobs.Labels, Restore.labels(in.Cluster.Name))
	// The generation changes the Job's hash, so every edit of the spec replaces the Job. Any edit may be the fix
	// for a failed restore, such as more memory for the member.
	generation := map[string]string{v1.AnnotationGeneration: strconv.FormatInt(in.Cluster.Generation, 10)}
	job.Annotations = merged(job.Annotations, in.Cluster.Spec.Jobs.Annotations, generation)
	job.Spec.TTLSecondsAfterFinished = ptr.To[int32](restoreRetrySeconds)
	return job
}

// merged combines labels or annotations. Later maps win, and the result is nil if all are empty.
func merged(layers ...map[string]string) map[string]string {
	all := map[string]string{}
	for _, layer := range layers {
		maps.Copy(all, layer)
	}
	if len(all) == 0 {
		return nil
	}
	return all
}

// jobCommand is a `conclave backup` command with everything that it needs from its pod.
type jobCommand struct {
	kind  JobKind
	args  []string
	env   []corev1.EnvVar
	files []corev1.VolumeProjection
	// account names the pod's ServiceAccount, and claim the PVC with the backups. Each may be empty.
	account, claim string
}

// newJobCommand returns `conclave backup VERB LOCATION`, with the flags and files to reach the members.
func newJobCommand(in Input, kind JobKind, verb string, location v1.BackupLocation) *jobCommand {
	name := in.Cluster.Name
	c := &jobCommand{kind: kind, args: []string{"backup", verb}, claim: location.ClaimName}
	if location.S3 != nil {
		c.useS3(location.S3)
		c.env = append(c.env, in.Proxy.BypassingShortName(location.S3.Endpoint).Variables()...)
	} else {
		c.arg(backupsDir)
	}
	var members []string
	for ordinal := range in.Members {
		members = append(members, OpsURL(name, in.Cluster.Namespace, PodName(name, ordinal), in.Secured))
	}
	c.flag("ops", strings.Join(members, ","))
	c.flag("result-file", corev1.TerminationMessagePathDefault)
	c.fileFlag("token-file", secretFile(kind.SecretName(name), TokenKey, "token-file"))
	if in.Secured {
		c.fileFlag("ca", configMapFile(CAConfigMapName(name), pki.FileCABundle, "ca"))
	}
	return c
}

// useS3 adds the bucket's URL, flags and credentials. Without a Secret, the command uses the pod's cloud role.
func (c *jobCommand) useS3(s3 *v1.S3Location) {
	c.account = s3.ServiceAccountName
	c.arg(strings.TrimSuffix("s3://"+s3.Bucket+"/"+strings.Trim(s3.Prefix, "/"), "/"))
	c.flag("s3-endpoint", s3.Endpoint)
	c.flag("s3-region", s3.Region)
	if ptr.Deref(s3.Addressing, v1.S3Path) == v1.S3VirtualHost {
		c.arg("--s3-virtual-hosts")
	}
	if s3.CAConfigMapName != "" {
		c.fileFlag("s3-ca", configMapFile(s3.CAConfigMapName, pki.FileCABundle, "s3-ca"))
	}
	if s3.SecretName == "" {
		c.arg("--s3-cloud-role")
		return
	}
	for _, key := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"} {
		c.env = append(c.env, corev1.EnvVar{
			Name: key,
			ValueFrom: &corev1.EnvVarSource{SecretKeyRef: &corev1.SecretKeySelector{
				LocalObjectReference: corev1.LocalObjectReference{Name: s3.SecretName},
				Key:                  key, Optional: ptr.To(key == "AWS_SESSION_TOKEN"),
			}},
		})
	}
}

// arg adds a literal argument. Unescaped, the kubelet would expand $(AWS_SECRET_ACCESS_KEY).
func (c *jobCommand) arg(text string) { c.args = append(c.args, strings.ReplaceAll(text, "$", "$$")) }

// flag adds a flag unless its value is empty.
func (c *jobCommand) flag(name, value string) {
	if value != "" {
		c.arg(fmt.Sprintf("--%s=%s", name, value))
	}
}

// fileFlag mounts a file whose path is the flag's name, and passes it to the flag.
func (c *jobCommand) fileFlag(name string, file corev1.VolumeProjection) {
	c.files = append(c.files, file)
	c.flag(name, configDir+"/"+name)
}

func (c *jobCommand) jobSpec(in Input) batchv1.JobSpec {
	pod := in.Cluster.Spec.Pod
	container := c.container(in)
	volumes := []corev1.Volume{filesVolume(c.files)}
	if c.claim != "" {
		container.VolumeMounts = append(container.VolumeMounts, corev1.VolumeMount{
			Name:      backupsVolume,
			MountPath: backupsDir,
			ReadOnly:  c.kind == Restore,
		})
		volumes = append(volumes, corev1.Volume{Name: backupsVolume, VolumeSource: corev1.VolumeSource{
			PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: c.claim},
		}})
	}
	own := in.Cluster.Spec.Jobs
	inherited := in.Cluster.Spec.InheritedMetadata
	return batchv1.JobSpec{
		ActiveDeadlineSeconds: ptr.To[int64](jobDeadlineSeconds),
		BackoffLimit:          ptr.To[int32](jobRetries),
		Template: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{
				Labels:      merged(inherited.Labels, pod.Labels, own.Labels, c.kind.labels(in.Cluster.Name)),
				Annotations: merged(inherited.Annotations, pod.Annotations, own.Annotations),
			},
			Spec: corev1.PodSpec{
				RestartPolicy:                corev1.RestartPolicyNever,
				ServiceAccountName:           cmp.Or(c.account, in.Cluster.Name),
				AutomountServiceAccountToken: ptr.To(false),
				EnableServiceLinks:           ptr.To(false),
				SecurityContext:              podSecurity(pod.SecurityContext),
				ImagePullSecrets:             pullSecrets(in),
				Affinity:                     jobAffinity(pod.Affinity),
				Tolerations:                  pod.Tolerations,
				NodeSelector:                 pod.NodeSelector,
				PriorityClassName:            pod.PriorityClassName,
				Containers:                   []corev1.Container{container},
				Volumes:                      volumes,
			},
		},
	}
}

// jobAffinity returns the node affinity of the members, because a Job runs their image and may need their nodes. The
// rules about other pods spread the members, and could keep a Job off every node.
func jobAffinity(members *corev1.Affinity) *corev1.Affinity {
	if members == nil || members.NodeAffinity == nil {
		return nil
	}
	return &corev1.Affinity{NodeAffinity: members.NodeAffinity}
}

func (c *jobCommand) container(in Input) corev1.Container {
	return corev1.Container{
		Name:                     JobContainerName,
		Image:                    in.Image(),
		ImagePullPolicy:          in.Cluster.Spec.Image.PullPolicy,
		Command:                  []string{"/conclave"},
		Args:                     c.args,
		Env:                      c.env,
		Resources:                jobResources(in),
		SecurityContext:          containerSecurity(),
		TerminationMessagePolicy: corev1.TerminationMessageFallbackToLogsOnError,
		VolumeMounts:             []corev1.VolumeMount{{Name: "config", MountPath: configDir, ReadOnly: true}},
	}
}

// jobResources returns spec.jobs.resources or the default. The default CPU limit follows the members'
// limit, so that a LimitRange that admits theirs also admits it.
func jobResources(in Input) corev1.ResourceRequirements {
	if own := in.Cluster.Spec.Jobs.Resources; own != nil {
		return corev1.ResourceRequirements{Requests: roundQuantities(own.Requests), Limits: roundQuantities(own.Limits)}
	}
	// The command streams, so its memory doesn't depend on the store's size.
	requests := corev1.ResourceList{
		corev1.ResourceCPU:    resource.MustParse("100m"),
		corev1.ResourceMemory: resource.MustParse("64Mi"),
	}
	limits := corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("128Mi")}
	if memberLimit, ok := in.Cluster.Spec.Pod.Resources.Limits[corev1.ResourceCPU]; ok {
		limits[corev1.ResourceCPU] = minQuantity(memberLimit, resource.MustParse("1"))
		requests[corev1.ResourceCPU] = minQuantity(memberLimit, requests[corev1.ResourceCPU])
	}
	return corev1.ResourceRequirements{Requests: roundQuantities(requests), Limits: roundQuantities(limits)}
}

func minQuantity(a, b resource.Quantity) resource.Quantity {
	if a.Cmp(b) < 0 {
		return a
	}
	return b
}
