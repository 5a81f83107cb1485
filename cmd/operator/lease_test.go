package main

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// waitTimeout limits a wait for a condition. It can be long, because only failing tests reach it.
const waitTimeout = 2 * time.Minute

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startAPIServer starts a real API server with a RaftCluster cfg, which gets no pods, and a ConfigSet.
func startAPIServer(t *testing.T) (*rest.Config, client.Client) {
	t.Helper()
	if os.Getenv("KUBEBUILDER_ASSETS") == "" {
		tier.Missing(t, "needs a real API server: make ci installs one and sets KUBEBUILDER_ASSETS")
	}
	env := &envtest.Environment{
		CRDDirectoryPaths:        []string{filepath.Join("..", "..", "config", "crd")},
		ErrorIfCRDPathMissing:    true,
		ControlPlaneStartTimeout: waitTimeout,
		ControlPlaneStopTimeout:  waitTimeout,
	}
	config, err := env.Start()
	must(t, err)
	t.Cleanup(func() { must(t, env.Stop()) })
	api, err := newClient(config)
	must(t, err)
	meta := metav1.ObjectMeta{Namespace: "default", Name: "cfg"}
	must(t, api.Create(t.Context(), &v1.RaftCluster{ObjectMeta: meta}))
	set := &v1.ConfigSet{ObjectMeta: meta}
	set.Spec.Cluster.Name = "missing"
	set.Spec.Prefix = "app/"
	set.Spec.Data = map[string]string{"greeting": "hello"}
	must(t, api.Create(t.Context(), set))
	return config, api
}

// expectRepair deletes the RaftCluster's ConfigMap, and waits until an operator has recreated it.
func expectRepair(t *testing.T, api client.Client) {
	t.Helper()
	configMap := &corev1.ConfigMap{}
	key := client.ObjectKey{Namespace: "default", Name: resources.ConfigMapName("cfg")}
	exists := func() error { return api.Get(t.Context(), key, configMap) }
	harness.AwaitWithin(t, "the ConfigMap", waitTimeout, exists)
	must(t, api.Delete(t.Context(), configMap))
	harness.AwaitWithin(t, "a new ConfigMap", waitTimeout, exists)
}

// Each wait for a role also checks that the process's probes and metrics never fail.
func TestOperatorSurvivesLostLease(t *testing.T) {
	tier.Long(t)
	config, api := startAPIServer(t)
	first := startReplica(t, config)
	first.awaitRole(true)
	expectRepair(t, api)

	t.Log("the only replica loses the API server, and gets it back")
	first.link.cut()
	first.awaitRole(false)
	first.link.connect(t)
	first.awaitRole(true)
	expectRepair(t, api)

	t.Log("the leader is paused until the standby leads")
	second := startReplica(t, config)
	second.awaitRole(false)
	must(t, first.command.Process.Signal(syscall.SIGSTOP))
	second.awaitRole(true)
	expectRepair(t, api)
	// With the new leader cut off, only the old one could repair this when it resumes.
	second.link.cut()
	service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "cfg"}}
	must(t, api.Delete(t.Context(), service))
	must(t, first.command.Process.Signal(syscall.SIGCONT))
	first.awaitRole(false)
	if err := api.Get(t.Context(), client.ObjectKeyFromObject(service), service); err == nil {
		t.Error("the old leader recreated the Service during another replica's term")
	}

	t.Log("the old leader takes over again")
	second.awaitRole(false)
	first.awaitRole(true)
	expectRepair(t, api)

	t.Log("the leader shuts down")
	second.link.connect(t)
	must(t, first.command.Process.Signal(syscall.SIGTERM))
	must(t, first.command.Wait())
	second.awaitRole(true)
	expectRepair(t, api)
}
