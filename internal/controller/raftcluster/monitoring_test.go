package raftcluster

import (
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configchannel"
	"github.com/conclave-dev/conclave/internal/controller/configexport"
	"github.com/conclave-dev/conclave/internal/controller/configset"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/test/harness/promql"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const monitoringDir = "../../../config/monitoring"

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Some series exist only for a cluster with optional fields or a risk.
const clusterWithOptionalSeries = `
spec: {access: {mode: Enforced}}
status:
  backup: {name: first, time: "2026-01-01T00:00:00Z"}
  singlePointOfFailure: node a
  conditions: [{type: BackupsCurrent}, {type: CABundlesCurrent}, {type: IdentityReady}, {type: AccessGuarded}]`

func TestDashboardAndAlertsQueryWhatTheOperatorExports(t *testing.T) {
	tier.CI(t)
	e := ownAPIServer(t)
	namespace := e.namespace(t)
	rules, err := rulesOf("lease-rules.yaml")
	noError(t, err)
	lease := metav1.ObjectMeta{Name: "lease", Namespace: namespace}
	noError(t, e.admin.Create(t.Context(), &rbacv1.Role{ObjectMeta: lease, Rules: rules}))
	noError(t, e.admin.Create(t.Context(), &rbacv1.RoleBinding{
		ObjectMeta: lease, RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: lease.Name},
		Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Name: operatorAccount, Namespace: "default"}},
	}))
	operator := e.startProcess(t, namespace)

	clusters := []v1.RaftCluster{{}, *observeSettled(t).Cluster}
	noError(t, yaml.UnmarshalStrict([]byte(clusterWithOptionalSeries), &clusters[0]))
	registry := prometheus.NewPedanticRegistry()
	configsync.SyncedMetric.WithLabelValues("configset", namespace, "app").Set(1)
	configchannel.StatusMetric.WithLabelValues(namespace, "live", v1.ReasonSynced).Set(1)
	configchannel.StatusMetric.WithLabelValues(namespace, "next", v1.ReasonProgressing).Set(1)
	configchannel.StatusMetric.WithLabelValues(namespace, "guarded", v1.ReasonAwaitingApproval).Set(1)
	configchannel.StatusMetric.WithLabelValues(namespace, "prod", v1.ReasonAwaitingChannel).Set(1)
	for _, reason := range []string{v1.ReasonProgressing, v1.ReasonCandidateBlocked} {
		configexport.RolloutMetric.WithLabelValues(namespace, "web", reason).Set(1)
	}
	configset.ImportBehindMetric.WithLabelValues(namespace, "app", "platform/kafka").Set(0)
	registry.MustRegister(configexport.RolloutMetric, configset.ImportBehindMetric)
	registry.MustRegister(conditionCollector{clusterLister{clusters: clusters}},
		configsync.SyncedMetric, configchannel.StatusMetric)
	ofClusters, err := registry.Gather()
	noError(t, err)

	eventually(t, func() string {
		var scrape strings.Builder
		for _, family := range slices.AppendSeq(slices.Clone(ofClusters), maps.Values(operator.families(t))) {
			_, err := expfmt.MetricFamilyToText(&scrape, family)
			noError(t, err)
		}
		if err := promql.CheckShipped(monitoringDir, promql.Operator, scrape.String()); err != nil {
			return err.Error()
		}
		return ""
	})
}

type monitoringObject struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              map[string]any `json:"spec"`
}

func TestChartInstallsMonitoringFromOneSource(t *testing.T) {
	tier.CI(t)
	source := func(name string) string {
		text, err := os.ReadFile(filepath.Join(monitoringDir, name))
		noError(t, err)
		return string(text)
	}
	rendered := mustHelm(t, "template", "rel", chartDir, "--set-json", `monitoring={
"labels": {"release": "prom"}, "alerts": {"enabled": true}, "dashboard": {"enabled": true, "namespace": "grafana"},
"podMonitors": {"enabled": true, "clusters": [{"name": "pay", "namespace": "a"}, {"name": "pay", "namespace": "b", "tls": false},
{"name": "pay", "namespace": "c", "tlsConfig": {"serverName": "own"}}]}}`)

	rule := documents[monitoringObject](t, rendered, "PrometheusRule")[0]
	if want := documents[monitoringObject](t, source("alerts.yaml"), "PrometheusRule")[0]; !reflect.DeepEqual(rule.Spec,
		want.Spec) {
		t.Error("the chart's alerts differ from config/monitoring: run make generate")
	}
	dashboard := documents[corev1.ConfigMap](t, rendered, "ConfigMap")[0]
	if strings.TrimSpace(dashboard.Data["conclave.json"]) != strings.TrimSpace(source("grafana/dashboard.json")) {
		t.Error("the chart's dashboard differs from config/monitoring: run make generate")
	}
	if dashboard.Namespace != "grafana" || dashboard.Labels["grafana_dashboard"] != "1" ||
		rule.Labels["release"] != "prom" {
		t.Errorf("dashboard %+v, alerts %+v", dashboard.ObjectMeta, rule.ObjectMeta)
	}

	const selector = "app.kubernetes.io/name: conclave-operator"
	const variant = "\n---\nkind: PodMonitor\nspec:\n  selector: {matchLabels: {conclave.dev/cluster: pay}}\n  podMetricsEndpoints: "
	text := strings.NewReplacer("cfg", "pay", selector, selector+"\n      app.kubernetes.io/instance: rel").
		Replace(source("monitors.yaml")) +
		variant + "[{port: ops, scheme: http}]" + variant + "[{port: ops, scheme: https, tlsConfig: {serverName: own}}]"
	got, want := documents[monitoringObject](t, rendered, "PodMonitor"), documents[monitoringObject](t, text, "PodMonitor")
	if len(got) != len(want) {
		t.Fatalf("%d PodMonitors, want %d", len(got), len(want))
	}
	for i, namespace := range []string{rule.Namespace, "a", "b", "c"} {
		if !reflect.DeepEqual(got[i].Spec, want[i].Spec) || got[i].Namespace != namespace ||
			got[i].Labels["release"] != "prom" {
			t.Errorf("got %v in %s with %v, want %v in %s",
				got[i].Spec, got[i].Namespace, got[i].Labels, want[i].Spec, namespace)
		}
	}
}

// An upgrade with --reuse-values has no monitoring values at all.
func TestChartInstallsNoMonitoringByDefault(t *testing.T) {
	tier.CI(t)
	for _, values := range []string{"replicaCount=1", "monitoring=null"} {
		if strings.Contains(mustHelm(t, "template", "rel", chartDir, "--set", values), "templates/monitoring.yaml") {
			t.Errorf("--set %s installs monitoring", values)
		}
	}
}
