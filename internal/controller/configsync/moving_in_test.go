package configsync_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// newChartFixture returns a fixture whose store and rules allow trials. Its operator isn't running yet.
func (k *kube) newChartFixture(t *testing.T) *fixture {
	s := k.newFixture(t, 1)
	s.grant("restart-rules.yaml")
	return s
}

// moveIn applies a Deployment with some ConfigMaps, and returns the resources that protect it: the ConfigSet, the
// ConfigChannel and the ConfigExports.
func (s *fixture) moveIn(configMaps int) (resources []*unstructured.Unstructured) {
	var sources, references []string
	for i := range configMaps {
		s.apply(s.pay, fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: m%d}, data: {key: v%[1]d}}", i))
		sources = append(sources, fmt.Sprintf("{configMapName: m%d, prefix: m%[1]d/}", i))
		references = append(references, fmt.Sprintf("{configMapRef: {name: m%d-live}}", i))
	}
	spec := strings.Replace(webSpec, "{configMapRef: {name: web}}", strings.Join(references, ", "), 1)
	s.apply(s.pay, "{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {"+spec+"}}")
	resources = append(resources,
		s.set(s.pay, "web", "prefix: web/, waitFor: web, stallChannel: true, dataFrom: ["+strings.Join(sources, ", ")+"]"),
		s.apply(s.pay, s.manifest("ConfigChannel", "web", "prefix: web/")))
	for i := range configMaps {
		resources = append(resources, s.export(s.pay, fmt.Sprintf("m%d-live", i), fmt.Sprintf(
			`copyOf: m%d, source: {prefix: web/m%[1]d/, channel: web}, rollout: {},
			restart: [{kind: Deployment, name: web}], retention: {ownedByWorkloads: true}`, i)))
	}
	return resources
}

// awaitVerdicts waits until kstatus, on which Helm and Flux rely, gives each resource a status and a message.
func (s *fixture) awaitVerdicts(resources []*unstructured.Unstructured, want string) {
	s.t.Helper()
	for _, resource := range resources {
		eventually(s.t, want, func() string {
			conditions := s.field(resource, "status.conditions")
			result, err := status.Compute(resource)
			must(s.t, err)
			return fmt.Sprintf("%s: %s; %s has %s", result.Status, result.Message, resource.GetKind(), conditions)
		})
	}
}

func TestMovingInToRefusedNamespace(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newChartFixture(t)
	s.allow("[other]")
	s.operate(quick, true)
	resources := s.moveIn(2)
	s.awaitData(resources[2], "map[key:v0]")
	s.awaitData(resources[3], "map[key:v1]")
	s.awaitVerdicts(resources, "Failed: RaftCluster "+s.home+"/cfg doesn't allow namespace")

	writes := s.writes.Load()
	time.Sleep(10 * quick)
	s.equal("writes while stalled", s.writes.Load()-writes, 0)

	s.allow(`["*"]`)
	s.awaitVerdicts(resources[:1], "InProgress: ConfigExport m1-live: Deployment web has no ready pod")
	s.settleDeployment(s.pay, "web")
	s.awaitVerdicts(resources, "Current")
}

func TestMovingInWithRefusedKeys(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newChartFixture(t)
	_, err := s.store.AttachSchema(t.Context(), s.pay, "web/m0/", []byte(`{"type": "object"}`), store.SchemaOptions{})
	must(t, err)
	s.operate(quick, true)
	resources := s.moveIn(2)
	s.await(resources[0], "SchemaViolation")
	s.awaitData(resources[2], "map[key:v0]")
	s.awaitData(resources[3], "map[key:v1]")
	s.awaitVerdicts(resources[:1], "Failed")
}

func TestMovingInWithoutStore(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newChartFixture(t)
	s.killNodes()
	s.operate(quick, true)
	resources := s.moveIn(2)
	s.awaitData(s.await(resources[2], "StoreUnavailable"), "map[key:v0]")
	s.awaitData(s.await(resources[3], "StoreUnavailable"), "map[key:v1]")
	s.settleDeployment(s.pay, "web")
	s.startNodes()
	s.awaitVerdicts(resources, "Current")

	// In the next outage, there is nothing to deliver.
	s.killNodes()
	for _, export := range resources[2:] {
		eventually(t, "status:True type:StoreUnavailable", func() string { return s.field(export, "status.conditions") })
	}
	s.awaitVerdicts(resources, "Current")
	s.awaitMetric(s.pay, "configexport/m0-live=0 configexport/m1-live=0 configset/web=0")
}

// slowTransport delays each request.
type slowTransport struct {
	next  http.RoundTripper
	delay time.Duration
}

func (s slowTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	time.Sleep(s.delay)
	return s.next.RoundTrip(r)
}

// One reconcile handles all exports of a Deployment, so its requests add up.
func TestMovingInWithSlowAPIServer(t *testing.T) {
	tier.Long(t)
	k := sharedKube(t)
	const configMaps = 25
	s := k.newChartFixture(t)
	direct := k.env.Config
	defer func() { k.env.Config = direct }()
	k.env.Config = rest.CopyConfig(direct)
	k.env.Config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return slowTransport{next: next, delay: 300 * time.Millisecond}
	})
	resources := s.moveIn(configMaps)
	s.operate(10*time.Second, true)
	eventually(t, fmt.Sprint(configMaps, " copies"), func() string {
		var copies corev1.ConfigMapList
		must(t, s.api.List(t.Context(), &copies, client.InNamespace(s.pay), client.HasLabels{v1.LabelExport}))
		return fmt.Sprint(len(copies.Items), " copies")
	})
	for _, export := range resources[2:] {
		eventually(t, "1", func() string { return s.field(export, "status.changes") })
	}
}
