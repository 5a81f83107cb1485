package resources

import (
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// restoring is a cluster with access control and backups that waits for its restore.
func restoring() Input {
	in := secured()
	in.Identity, in.InitialAccessMode, in.Restore, in.InitialState, in.Members =
		true, "enforced", RestorePending, StateExisting, 1
	spec := &in.Cluster.Spec
	spec.Client.Console = ptr.To(v1.ConsoleDisabled)
	spec.Backup = &v1.BackupSpec{
		Schedule:   "17 3 * * *",
		Recipients: []string{"age1abc"},
		To: v1.BackupLocation{S3: &v1.S3Location{
			Endpoint: "https://s3.test", Bucket: "backups", Prefix: "/prod/",
			Region: "eu-1", SecretName: "s3", CAConfigMapName: "s3-ca",
		}},
	}
	spec.Bootstrap.Restore = &v1.RestoreSpec{
		From: v1.BackupLocation{ClaimName: "backups"}, Name: "id/file", IdentitySecretName: "age",
	}
	return in
}

func TestJobsMatchGoldenFiles(t *testing.T) {
	in := restoring()
	for file, object := range map[string]any{
		"cronjob": BackupCronJob(in), "job": RestoreJob(in), "configmap": ConfigMap(in), "networkpolicy": NetworkPolicy(in),
	} {
		compare(t, filepath.Join("testdata", "restoring", file+".yaml"), object)
	}
}

func TestJobPodsAreNotMembers(t *testing.T) {
	in := restoring()
	rules := NetworkPolicy(in).Spec.Ingress
	for i, pod := range []labels.Set{
		BackupCronJob(in).Spec.JobTemplate.Spec.Template.Labels, RestoreJob(in).Spec.Template.Labels,
	} {
		for name, selector := range map[string]labels.Set{
			"client Service": ClientService(in).Spec.Selector, "peers Service": PeersService(in).Spec.Selector,
			"budget":          PodDisruptionBudget(in).Spec.Selector.MatchLabels,
			"StatefulSet":     StatefulSet(in).Spec.Selector.MatchLabels,
			"peer rule":       rules[0].From[0].PodSelector.MatchLabels,
			"operations rule": rules[1].From[1+i].PodSelector.MatchLabels,
		} {
			if got := selector.AsSelector().Matches(pod); got != (name == "operations rule") {
				t.Errorf("the %s matches %v: %v", name, pod, got)
			}
		}
	}
}

func TestAJobUsesACloudRoleOnlyWithoutKeysAndExpandsNoVariables(t *testing.T) {
	in := restoring()
	s3 := in.Cluster.Spec.Backup.To.S3
	s3.ServiceAccountName, s3.Prefix = "role", "$(AWS_SECRET_ACCESS_KEY)"
	for _, s3.SecretName = range []string{"s3", ""} {
		pod := BackupCronJob(in).Spec.JobTemplate.Spec.Template.Spec
		args := pod.Containers[0].Args
		if slices.Contains(args, "--s3-cloud-role") != (s3.SecretName == "") || pod.ServiceAccountName != "role" ||
			args[2] != "s3://backups/$$(AWS_SECRET_ACCESS_KEY)" {
			t.Errorf("with Secret %q, %s runs %q", s3.SecretName, pod.ServiceAccountName, args)
		}
	}
}

func TestOnlyDisablingTheConsoleRestartsPods(t *testing.T) {
	for mode, restarts := range map[v1.ConsoleMode]bool{v1.ConsoleEnabled: false, v1.ConsoleDisabled: true} {
		in := plain()
		in.Cluster.Spec.Client.Console = &mode
		if got := configHash(in) != configHash(plain()); got != restarts {
			t.Errorf("%s restarts the pods: %v", mode, got)
		}
	}
}

func TestJobsTakeTheirOwnMetadata(t *testing.T) {
	in := restoring()
	spec := &in.Cluster.Spec
	spec.Pod.Labels, spec.Pod.Annotations =
		map[string]string{"inject": "true", "team": "a"}, map[string]string{"mesh": "on"}
	members := StatefulSet(in)
	spec.Jobs = v1.JobsSpec{Labels: map[string]string{"inject": "false"}, Annotations: map[string]string{"mesh": "off"}}
	backup, restore := BackupCronJob(in).Spec.JobTemplate, RestoreJob(in)
	for i, meta := range []metav1.ObjectMeta{
		backup.ObjectMeta, restore.ObjectMeta, backup.Spec.Template.ObjectMeta, restore.Spec.Template.ObjectMeta,
	} {
		if isPod := i >= 2; meta.Labels["inject"] != "false" || meta.Annotations["mesh"] != "off" ||
			meta.Labels[v1.LabelCluster] == "" || (meta.Labels["team"] == "a") != isPod {
			t.Errorf("object %d has %v and %v", i, meta.Labels, meta.Annotations)
		}
	}
	if !reflect.DeepEqual(StatefulSet(in), members) {
		t.Error("spec.jobs changes the members")
	}
}

func TestBothJobsUseVirtualHosts(t *testing.T) {
	in := restoring()
	to := in.Cluster.Spec.Backup.To
	in.Cluster.Spec.Bootstrap.Restore.From = to
	for _, style := range []v1.S3Addressing{v1.S3Path, v1.S3VirtualHost} {
		to.S3.Addressing = &style
		for _, job := range []batchv1.JobSpec{BackupCronJob(in).Spec.JobTemplate.Spec, RestoreJob(in).Spec} {
			if args := job.Template.Spec.Containers[0].Args; slices.Contains(args,
				"--s3-virtual-hosts") != (style == v1.S3VirtualHost) {
				t.Errorf("with %s: %q", style, args)
			}
		}
	}
}

func TestJobsFollowOnlyNodeAffinityOfMembers(t *testing.T) {
	in := restoring()
	in.Cluster.Spec.Pod.SpreadAcross = ptr.To(v1.SpreadNodes)
	inPool := corev1.NodeSelectorRequirement{Key: "pool", Operator: corev1.NodeSelectorOpExists}
	nodes := &corev1.NodeAffinity{RequiredDuringSchedulingIgnoredDuringExecution: &corev1.NodeSelector{
		NodeSelectorTerms: []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{inPool}}},
	}}
	for members, want := range map[*corev1.Affinity]*corev1.Affinity{
		{PodAntiAffinity: &corev1.PodAntiAffinity{}}:                      nil,
		{PodAntiAffinity: &corev1.PodAntiAffinity{}, NodeAffinity: nodes}: {NodeAffinity: nodes},
	} {
		in.Cluster.Spec.Pod.Affinity = members
		for _, job := range []batchv1.JobSpec{BackupCronJob(in).Spec.JobTemplate.Spec, RestoreJob(in).Spec} {
			if got := job.Template.Spec.Affinity; !reflect.DeepEqual(got, want) {
				t.Errorf("members with %v: a Job has %v, want %v", members, got, want)
			}
		}
	}
}
