package raftcluster

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestAnUpgradeWithOldValuesAddsTheConfigKinds(t *testing.T) {
	tier.Long(t)
	i, old := bareAPIServer(t), olderChart(t)
	values, err := os.ReadFile(filepath.Join(old, "values.yaml"))
	if err := errors.Join(err, os.Remove(filepath.Join(old, "templates", "config-crds.yaml")),
		os.WriteFile(filepath.Join(old, "values.yaml"),
			[]byte(strings.Replace(string(values), "restartWorkloads: false", "", 1)), 0o600)); err != nil {
		t.Fatal(err)
	}
	mustHelm(t, "install", "rel", old)
	for step, value := range []string{"log.level=info", "rbac.restartWorkloads=true"} {
		mustHelm(t, "upgrade", "rel", chartDir, "--reuse-values", "--set", value)
		var role rbacv1.ClusterRole
		var operator appsv1.Deployment
		i.get(&role, "", "rel-conclave")
		i.get(&operator, "default", "rel-conclave")
		granted := slices.Contains(rightsIn(role.Rules), "patch deployments.apps")
		enabled := slices.Contains(operator.Spec.Template.Spec.Containers[0].Args, "--restart-workloads")
		if want := step == 1; granted != want || enabled != want {
			t.Errorf("with %s, restarts are granted: %v, enabled: %v", value, granted, enabled)
		}
	}
	var edit rbacv1.ClusterRole
	i.get(&edit, "", "rel-conclave-edit")
	mustHelm(t, "uninstall", "rel")
	for _, kind := range []string{"configsets", "configexports", "configchannels"} {
		var crd apiextensionsv1.CustomResourceDefinition
		if i.get(&crd, "", kind+".conclave.dev"); crd.DeletionTimestamp != nil {
			t.Errorf("uninstalling deletes %s", crd.Name)
		}
		if rights := rightsIn(edit.Rules); !slices.Contains(rights, "patch "+crd.Name) ||
			slices.Contains(rights, "patch "+kind+"/status.conclave.dev") {
			t.Errorf("editors have %q", rights)
		}
	}
}

func TestChartMountsTheSecretForPrometheus(t *testing.T) {
	tier.CI(t)
	rendered := mustHelm(t, "template", "rel", chartDir,
		"--set", "prometheus.url=https://prometheus.test,prometheus.secretName=login")
	pod := documents[appsv1.Deployment](t, rendered, "Deployment")[0].Spec.Template.Spec
	volume, mount := pod.Volumes[0], pod.Containers[0].VolumeMounts[0]
	if volume.Secret.SecretName != "login" || mount.Name != volume.Name ||
		!slices.Contains(pod.Containers[0].Args, "--prometheus-secret-dir="+mount.MountPath) {
		t.Errorf("the operator's pod is %v", pod.String())
	}
	if out, _ := run(t, os.Getenv(helmVariable), "template", chartDir,
		"--set", "prometheus.secretName=login"); !strings.Contains(out, "needs prometheus.url") {
		t.Errorf("without a URL: %.200s", out)
	}
}
