package resources

import (
	"path/filepath"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// restoring is a cluster with access control and backups that waits for its restore.
func restoring() Input {
	in := secured()
	in.Identity, in.InitialAccessMode, in.Restore, in.InitialState, in.Members = true, "enforced", RestorePending, StateExisting, 1
	spec := &in.Cluster.Spec
	spec.Client.Console = ptr.To(v1.ConsoleDisabled)
	spec.Backup = &v1.BackupSpec{Schedule: "17 3 * * *", Recipients: []string{"age1abc"}, To: v1.BackupLocation{S3: &v1.S3Location{
		Endpoint: "https://s3.test", Bucket: "backups", Prefix: "/prod/", Region: "eu-1", SecretName: "s3", CAConfigMapName: "s3-ca",
	}}}
	spec.Bootstrap.Restore = &v1.RestoreSpec{From: v1.BackupLocation{ClaimName: "backups"}, Name: "id/file", IdentitySecretName: "age"}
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
	for i, pod := range []labels.Set{BackupCronJob(in).Spec.JobTemplate.Spec.Template.Labels, RestoreJob(in).Spec.Template.Labels} {
		for name, selector := range map[string]labels.Set{
			"client Service": ClientService(in).Spec.Selector, "peers Service": PeersService(in).Spec.Selector,
			"budget": PodDisruptionBudget(in).Spec.Selector.MatchLabels, "StatefulSet": StatefulSet(in).Spec.Selector.MatchLabels,
			"peer rule": rules[0].From[0].PodSelector.MatchLabels, "operations rule": rules[1].From[1+i].PodSelector.MatchLabels,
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
		if slices.Contains(args, "--s3-cloud-role") != (s3.SecretName == "") || pod.ServiceAccountName != "role" || args[2] != "s3://backups/$$(AWS_SECRET_ACCESS_KEY)" {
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
