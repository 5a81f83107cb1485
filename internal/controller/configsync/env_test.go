package configsync_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/yaml"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller"
	"github.com/conclave-dev/conclave/internal/controller/configchannel"
	"github.com/conclave-dev/conclave/internal/controller/configexport"
	"github.com/conclave-dev/conclave/internal/controller/configset"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/tier"
)

const (
	root = "../../../"
	// quick is the retry period of most tests. With slow, only watches cause progress.
	quick, slow = 200 * time.Millisecond, time.Hour
)

// kube is a real API server, and the directory of the programs.
type kube struct {
	env *envtest.Environment
	api client.Client
	bin string
}

// startKube installs only the CRD of RaftCluster.
func startKube(t testing.TB) *kube {
	if os.Getenv("KUBEBUILDER_ASSETS") == "" {
		tier.Missing(t, "needs a real API server: make ci builds one and sets KUBEBUILDER_ASSETS")
	}
	k := &kube{bin: filepath.Dir(harness.Program(t, "node")), env: &envtest.Environment{
		CRDDirectoryPaths:        []string{root + "config/crd/conclave.dev_raftclusters.yaml"},
		ControlPlaneStartTimeout: 2 * time.Minute, ControlPlaneStopTimeout: time.Minute,
	}}
	// These two let a test restart the API server under its clients.
	k.env.ControlPlane.GetAPIServer().CertDir = t.TempDir()
	k.env.ControlPlane.GetAPIServer().Configure().Set("shutdown-watch-termination-grace-period", "1s")
	must(t, v1.AddToScheme(scheme.Scheme))
	admin, err := k.env.Start()
	must(t, err)
	t.Cleanup(func() { must(t, k.env.Stop()) })
	k.api, err = client.New(admin, client.Options{})
	must(t, err)
	return k
}

// TestWithAnAPIServerAndNodes runs its rows on one API server. The first installs the CRDs.
func TestWithAnAPIServerAndNodes(t *testing.T) {
	tier.Long(t)
	k := startKube(t)
	harness.Program(t, "conclave")
	t.Run("without CRDs or rights", k.withoutCRDsOrRights)
	k.installCRDs(t)
	t.Run("validation", k.validation)
	t.Run("from a ConfigSet to a Deployment", k.story)
	t.Run("isolation", k.isolation)
	t.Run("ownership of a prefix", k.ownership)
	t.Run("failed reads", k.failedReads)
	t.Run("formats, layers and releases", k.formats)
	t.Run("restarts of each kind of workload", k.workloadKinds)
	t.Run("restarts of Argo's Rollout", k.argoRollout)
	t.Run("what a rollout of an export needs", k.rolloutNeeds)
	t.Run("two exports of one Deployment", k.exportGroup)
	t.Run("an undo that removes a file", k.undoneFile)
	t.Run("refused restarts", k.refusedRestarts)
	t.Run("a restored cluster", k.restored)
	t.Run("renames", k.renames)
	t.Run("misspelled names", k.misspellings)
	t.Run("re-created exports", k.recreatedExports)
	t.Run("a paused export", k.pausedExport)
	t.Run("an oversized variable", k.oversizedVariable)
	t.Run("the README and the samples", k.readmeThenSamples)
	t.Run("files from kustomize", k.filesSample)
	t.Run("files in ConfigMaps", k.dataFromConfigMaps)
	t.Run("files in exports", k.exportedFiles)
	t.Run("a channel with checks and exports", k.channelChecks)
	t.Run("a channel through restarts and restores", k.channelMemory)
	t.Run("a guarded channel", k.guardedChannel)
	t.Run("a channel whose owner is refused", k.refusedOwner)
	t.Run("deleted channels", k.deletedChannels)
	t.Run("orphaned releases", k.orphanedReleases)
	t.Run("releases that fill a quota", k.releasesInQuota)
	t.Run("a channel that retries", k.channelRetry)
	t.Run("a channel with layers", k.channelLayers)
	t.Run("an export of a channel's layers", k.exportOfChannelLayers)
	t.Run("a channel's layers change", k.changedLayers)
	t.Run("prod after staging", k.afterStaging)
	t.Run("what prod waits for", k.afterRows)
	t.Run("mistakes in after", k.afterMistakes)
	t.Run("a chain of three channels", k.afterChain)
	t.Run("fields that staging overrides", k.overriddenFields)
	t.Run("an emptied layer", k.emptiedLayer)
	t.Run("a return to an earlier release", k.earlierRelease)
	t.Run("a delivered change while the store is down", k.storeDown)
	t.Run("a release that is re-created under its name", k.reusedReleaseName)
	t.Run("ConfigMaps and workloads without polling", k.wokenByInputs)
	t.Run("a resting channel that a ConfigSet awaits", k.awaitedAtRest)
	t.Run("verdicts for deploy tools", k.verdicts)
	t.Run("verdicts without polling", k.wokenByChannel)
	t.Run("optional sources", k.optionalSources)
	t.Run("a stalled channel", k.stalledChannel)
	t.Run("a protected chart", k.protectedChart)
	t.Run("schemas with their values", k.declaredSchemas)
	t.Run("schemas and refused writes", k.schemasAndRefusals)
	t.Run("schemas and interruptions", k.interruptedSchemas)
	t.Run("schemas and permissions", k.schemaPermissions)
	t.Run("schemas of renamed and deleted sets", k.schemaSuccession)
	t.Run("schemas of Secrets", k.secretSchemas)
	t.Run("messages in history", k.messages)
	t.Run("a password from Secret to Secret", k.password)
	t.Run("a change of target", k.changedTarget)
	t.Run("limits", k.limits)
	t.Run("many resources", k.many)
}

func (k *kube) installCRDs(t testing.TB) {
	_, err := envtest.InstallCRDs(k.env.Config, envtest.CRDInstallOptions{
		Paths: []string{root + "charts/conclave/files/config-crds.yaml"},
	})
	must(t, err)
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func output(t testing.TB, program string, args ...string) string {
	t.Helper()
	out, err := exec.CommandContext(t.Context(), program, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", program, err, out)
	}
	return string(out)
}

func eventually(t testing.TB, want string, got func() string) {
	t.Helper()
	began := time.Now()
	for last := got(); !strings.Contains(last, want); last = got() {
		if time.Since(began) > time.Minute {
			t.Fatalf("got %.600q, want %.600q", last, want)
		}
		time.Sleep(10*time.Millisecond + min(time.Since(began)/10, time.Second))
	}
}

// operator runs the three controllers with the chart's rules.
type operator struct {
	// writes counts requests to the API server other than GET. passes counts the reads of each path.
	writes atomic.Int64
	passes sync.Map
	next   http.RoundTripper
}

func (o *operator) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet {
		o.reads(r.URL.Path).Add(1)
	} else if !strings.Contains(r.URL.Path, "/events") {
		o.writes.Add(1)
	}
	return o.next.RoundTrip(r)
}

func (o *operator) reads(path string) *atomic.Int64 {
	count, _ := o.passes.LoadOrStore(path, new(atomic.Int64))
	return count.(*atomic.Int64)
}

func (s *fixture) grant(files ...string) {
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(root, "charts/conclave/files", file))
		must(s.t, err)
		role := &rbacv1.ClusterRole{ObjectMeta: metav1.ObjectMeta{Name: s.home + file}}
		must(s.t, yaml.UnmarshalStrict(text, &role.Rules))
		must(s.t, s.api.Create(s.t.Context(), role))
		s.apply("", fmt.Sprintf(`{apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRoleBinding, metadata: {name: %s},
			roleRef: {kind: ClusterRole, name: %[1]s}, subjects: [{kind: User, name: %s}]}`, role.Name, s.home))
	}
}

// operate starts the operator for the fixture's namespaces.
func (s *fixture) operate(period time.Duration, mayRestart bool) ctrl.Manager {
	account := rest.CopyConfig(s.env.Config)
	if s.proxy != nil {
		account = &rest.Config{Host: s.proxy.url}
	}
	account.Impersonate.UserName, account.QPS = s.home, -1
	account.Wrap(func(next http.RoundTripper) http.RoundTripper {
		s.next = next
		return &s.operator
	})
	options := configsync.Options{Namespaces: []string{s.home, s.pay, s.shop}, Period: period}
	options.ClusterNamespaces = options.Namespaces
	mgr, err := newOperator(account, s.address, options, mayRestart, configchannel.PrometheusOptions{URL: s.prometheusURL})
	must(s.t, err)
	s.run(mgr)
	return mgr
}

// run runs a manager until the test ends.
func (s *fixture) run(mgr ctrl.Manager) {
	stopped := make(chan error)
	go func() { stopped <- mgr.Start(s.t.Context()) }()
	s.t.Cleanup(func() { must(s.t, <-stopped) })
}

// newOperator returns the three controllers, which find every store at one address.
func newOperator(
	account *rest.Config,
	address string,
	options configsync.Options,
	mayRestart bool,
	checks configchannel.PrometheusOptions,
) (ctrl.Manager, error) {
	options.Controllers = new(configsync.Controllers)
	options.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	mgr, err := ctrl.NewManager(account, ctrl.Options{
		Cache: controller.CacheOptions(options.Namespaces), Client: controller.ClientOptions(),
		Metrics:    server.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true)},
	})
	if err != nil {
		return nil, err
	}
	return mgr, errors.Join(configset.Setup(mgr, options), configexport.Setup(mgr, options, mayRestart),
		configchannel.Setup(mgr, options, checks))
}

// awaitMetric waits until the operator exports exactly these series for a namespace.
func (s *fixture) awaitMetric(namespace, want string) {
	s.t.Helper()
	eventually(s.t, "["+want+"]", func() string {
		families, err := metrics.Registry.Gather()
		must(s.t, err)
		var found []string
		for _, family := range families {
			for _, series := range family.GetMetric() {
				labels := series.GetLabel() // sorted: kind, name, namespace
				if family.GetName() == "conclave_config_synced" && labels[2].GetValue() == namespace {
					found = append(found,
						fmt.Sprint(labels[0].GetValue(), "/", labels[1].GetValue(), "=", series.GetGauge().GetValue()))
				}
			}
		}
		return fmt.Sprint(found)
	})
}
