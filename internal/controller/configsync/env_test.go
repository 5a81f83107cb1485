package configsync_test

import (
	"cmp"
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
	"github.com/conclave-dev/conclave/internal/controller/configchannel"
	"github.com/conclave-dev/conclave/internal/controller/configexport"
	"github.com/conclave-dev/conclave/internal/controller/configset"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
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

// shared is the API server of sharedKube, or nil before its first use. runTests stops it.
var shared *kube

// sharedKube returns an API server with all CRDs. Tests use it one after another, each in its own namespaces.
func sharedKube(t testing.TB) *kube {
	if shared == nil {
		shared = launchKube(t, "")
		shared.installCRDs(t)
		harness.Program(t, "conclave")
	}
	return shared
}

// startKube starts an API server for a test that restarts it, or changes its CRDs.
func startKube(t testing.TB) *kube {
	k := launchKube(t, t.TempDir())
	t.Cleanup(func() { must(t, k.env.Stop()) })
	return k
}

// launchKube starts an API server with only the CRD of RaftCluster. With a certDir, its certificates outlast a restart.
func launchKube(t testing.TB, certDir string) *kube {
	if os.Getenv("KUBEBUILDER_ASSETS") == "" {
		tier.Missing(t, "needs a real API server: make ci installs one and sets KUBEBUILDER_ASSETS")
	}
	k := &kube{bin: filepath.Dir(harness.Program(t, "node")), env: &envtest.Environment{
		CRDDirectoryPaths:        []string{root + "config/crd/conclave.dev_raftclusters.yaml"},
		ControlPlaneStartTimeout: 2 * time.Minute, ControlPlaneStopTimeout: time.Minute,
	}}
	// These two let a test restart the API server under its clients.
	k.env.ControlPlane.GetAPIServer().CertDir = certDir
	k.env.ControlPlane.GetAPIServer().Configure().Set("shutdown-watch-termination-grace-period", "1s")
	must(t, v1.AddToScheme(scheme.Scheme))
	admin, err := k.env.Start()
	must(t, err)
	k.api, err = client.New(admin, client.Options{})
	must(t, err)
	return k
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
	// controllers lets a test take over the reconciles.
	controllers configsync.Controllers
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
	options.Controllers = &s.controllers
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
	options.Controllers = cmp.Or(options.Controllers, new(configsync.Controllers))
	options.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	mgr, err := ctrl.NewManager(account, ctrl.Options{
		Cache: raftcluster.CacheOptions(options.Namespaces), Client: raftcluster.ClientOptions(),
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
