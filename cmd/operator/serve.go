package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	goruntime "runtime"

	"github.com/prometheus/client_golang/prometheus"
	_ "golang.org/x/crypto/x509roots/fallback" // The image has no CA files, and a token issuer has a public certificate.
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/healthz"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configchannel"
	"github.com/conclave-dev/conclave/internal/controller/configexport"
	"github.com/conclave-dev/conclave/internal/controller/configset"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/controller/lease"
	"github.com/conclave-dev/conclave/internal/controller/namespaces"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/internal/system/clusterdns"
)

// serve runs the operator until ctx ends, or its permitted namespaces change. The operator then restarts, instead of
// adding a namespace to its running cache. The cache would load the new namespace one kind at a time, so a reconcile
// could see a RaftCluster without its pods.
func serve(ctx context.Context, o options) error {
	stderr := bounded.NewLogQueue(os.Stderr)
	defer stderr.Flush()
	logger := newLogger(stderr, o)
	stderr.ReportDropsTo(logger)
	for _, warning := range o.flagWarnings {
		logger.Warn("a flag has dropped a value", "warning", warning)
	}
	klog.SetSlogLogger(logger)
	log := klog.Background()
	ctrl.SetLogger(log)
	kubeconfig, err := ctrl.GetConfig()
	if err != nil {
		return fmt.Errorf("find the API server: %w", err)
	}
	if err := useProxy(o, clusterdns.Domain(), kubeconfig.Host); err != nil {
		return err
	}
	kubeconfig.Wrap(lease.Fence)
	api, err := newClient(kubeconfig)
	if err != nil {
		return err
	}
	prober := &namespaces.Prober{Client: api, Namespaces: o.namespaces, ClusterKinds: raftcluster.CachedKinds()}
	scope := awaitScope(ctx, prober, o.healthAddress)
	if ctx.Err() != nil {
		return nil
	}
	reportScope(scope)
	mgr, err := newManager(kubeconfig, api, o, scope)
	if err != nil {
		return err
	}
	metrics.Registry.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "conclave_build_info", Help: "Always 1. The labels name the version of the program and of Go.",
		ConstLabels: prometheus.Labels{"goversion": goruntime.Version(), "version": version},
	}, func() float64 { return 1 }))
	log.Info("Starting", "version", version, "nodeImage", o.nodeImage,
		"namespaces", o.namespaces, "concurrency", o.concurrency)
	return runInScope(ctx, mgr, prober, scope)
}

// newClient returns a client without a cache.
func newClient(kubeconfig *rest.Config) (client.WithWatch, error) {
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, v1.AddToScheme} {
		if err := add(scheme); err != nil {
			return nil, fmt.Errorf("register types: %w", err)
		}
	}
	return client.NewWithWatch(kubeconfig, client.Options{Scheme: scheme})
}

func newLogger(out io.Writer, o options) *slog.Logger {
	handlerOptions := &slog.HandlerOptions{Level: o.logLevel}
	if o.logFormat == "text" {
		return slog.New(slog.NewTextHandler(out, handlerOptions))
	}
	return slog.New(slog.NewJSONHandler(out, handlerOptions))
}

// newManager builds the manager, with its health checks and controllers.
func newManager(
	kubeconfig *rest.Config, api client.WithWatch, o options, scope namespaces.Scope,
) (manager.Manager, error) {
	mgr, err := ctrl.NewManager(kubeconfig, ctrl.Options{
		Scheme:                 api.Scheme(),
		Cache:                  raftcluster.CacheOptions(scope.Clusters),
		Client:                 raftcluster.ClientOptions(),
		Metrics:                server.Options{BindAddress: o.metricsAddress},
		HealthProbeBindAddress: o.healthAddress,
	})
	if err != nil {
		return nil, fmt.Errorf("make the manager: %w", err)
	}
	if err := mgr.AddHealthzCheck("ping", healthz.Ping); err != nil {
		return nil, fmt.Errorf("add the health check: %w", err)
	}
	readiness := &cacheReadiness{cache: mgr.GetCache()}
	if err := mgr.AddReadyzCheck("caches", readiness.check); err != nil {
		return nil, fmt.Errorf("add the readiness check: %w", err)
	}
	// Without a permitted namespace, the cache would read the empty list as "all namespaces". The operator then
	// runs only the finalizer guard, and stays unready.
	hasScope := len(o.namespaces) == 0 || len(scope.Clusters) > 0
	if hasScope {
		if err := mgr.Add(readiness); err != nil {
			return nil, fmt.Errorf("add the wait for the caches: %w", err)
		}
	}
	setup := func(mgr manager.Manager) error {
		if err := addFinalizerGuard(mgr, api, o); err != nil || !hasScope {
			return err
		}
		return addControllers(mgr, o, scope)
	}
	if !o.leaderElection {
		return mgr, setup(mgr)
	}
	controllers := lease.Controllers{Setup: setup, Stopped: resetControllerGauges}
	elector, err := lease.NewElector(mgr, o.leaderNamespace, controllers)
	if err != nil {
		return nil, err
	}
	return mgr, mgr.Add(elector)
}

// addFinalizerGuard registers the guard of --finalizer-role, if the flag is set.
func addFinalizerGuard(mgr manager.Manager, api client.WithWatch, o options) error {
	if o.finalizerRole == "" {
		return nil
	}
	guard := &namespaces.FinalizerGuard{Client: api, Namespaces: o.namespaces, RoleName: o.finalizerRole}
	if err := mgr.Add(guard); err != nil {
		return fmt.Errorf("add the finalizer guard: %w", err)
	}
	return nil
}

// addControllers registers the controllers of all four resource kinds, and the RaftClusters' metrics.
func addControllers(mgr manager.Manager, o options, scope namespaces.Scope) error {
	members := raftcluster.NewHTTPMembers()
	reconciler := &raftcluster.Reconciler{
		Client:       mgr.GetClient(),
		Live:         mgr.GetAPIReader(),
		Members:      members,
		Stores:       members,
		Contacts:     raftcluster.NewHTTPContacts(),
		Events:       mgr.GetEventRecorder("conclave-operator"),
		DefaultImage: o.nodeImage,
		OwnNamespace: o.ownNamespace,
		OwnLabels:    o.ownLabels,
		Proxy:        o.podProxy(clusterdns.Domain()),
		Namespaces:   scope.Clusters,

		ConfigNamespaces: scope.Config,
	}
	tuning := raftcluster.Options{Concurrency: o.concurrency, JWKSURL: o.jwksURL, MaxConcurrentUpgrades: o.maxUpgrades}
	if err := reconciler.SetupWithManager(mgr, tuning); err != nil {
		return fmt.Errorf("set up the controller: %w", err)
	}
	shared := configsync.Options{
		Namespaces:        scope.Config,
		ClusterNamespaces: scope.Clusters,
		Controllers:       new(configsync.Controllers),
		Dial:              clusterdns.Dial,
	}
	if len(scope.Config) == 0 {
		shared.Namespaces = scope.Clusters // Each controller then waits for the permissions of its own kind.
	}
	checks := configchannel.PrometheusOptions{URL: o.prometheusURL, SecretDir: o.prometheusDir}
	if err := errors.Join(configset.Setup(mgr, shared), configexport.Setup(mgr, shared, o.restartWorkloads),
		configchannel.Setup(mgr, shared, checks)); err != nil {
		return fmt.Errorf("set up the configuration controllers: %w", err)
	}
	if err := raftcluster.RegisterMetrics(mgr); err != nil {
		return fmt.Errorf("register the metrics: %w", err)
	}
	return nil
}
