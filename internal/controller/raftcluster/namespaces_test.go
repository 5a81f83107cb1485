package raftcluster

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/namespaces"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// watchingInstallation is the chart with watchNamespaces, on an API server without controllers.
type watchingInstallation struct {
	*installation
	// kubeconfig has the permissions of the operator's ServiceAccount.
	kubeconfig string
}

func installWatching(t *testing.T, watched ...string) watchingInstallation {
	t.Helper()
	return installChart(t, chartDir, watched...)
}

func installChart(t *testing.T, chart string, watched ...string) watchingInstallation {
	t.Helper()
	i := watchingInstallation{bareAPIServer(t), filepath.Join(t.TempDir(), "kubeconfig")}
	for _, name := range watched {
		i.must(i.admin.Create(t.Context(), &corev1.Namespace{ObjectMeta: metaOf("", name)}))
	}
	mustHelm(t, "install", "rel", chart, "--set", "watchNamespaces={"+strings.Join(watched, ",")+"}")
	config, err := clientcmd.LoadFromFile(os.Getenv("KUBECONFIG"))
	i.must(err)
	for _, user := range config.AuthInfos {
		user.Impersonate = "system:serviceaccount:default:rel-conclave"
	}
	i.must(clientcmd.WriteToFile(*config, i.kubeconfig))
	return i
}

func metaOf(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name}
}

func (i watchingInstallation) must(err error) {
	i.t.Helper()
	if err != nil {
		i.t.Fatal(err)
	}
}

// create retries until the object's CRD is established.
func (i watchingInstallation) create(object client.Object) {
	i.t.Helper()
	harness.Await(i.t, "creation", func() error { return i.admin.Create(i.t.Context(), object) })
}

func (i watchingInstallation) createConfigSet(namespace string, finalizers ...string) *v1.ConfigSet {
	set := &v1.ConfigSet{ObjectMeta: metaOf(namespace, "keys")}
	set.Finalizers = finalizers
	set.Spec.Cluster.Name = "cfg"
	set.Spec.Prefix = "app/"
	set.Spec.Data = map[string]string{"a": "b"}
	i.create(set)
	return set
}

// revoke removes a resource from the operator's Role in a namespace.
func (i watchingInstallation) revoke(namespace, resource string) {
	var role rbacv1.Role
	i.get(&role, namespace, "rel-conclave")
	role.Rules = slices.DeleteFunc(role.Rules, func(rule rbacv1.PolicyRule) bool {
		return slices.Contains(rule.Resources, resource)
	})
	i.must(i.admin.Update(i.t.Context(), &role))
}

func (i watchingInstallation) awaitResponse(url, want string) {
	i.t.Helper()
	harness.AwaitWithin(i.t, url, 2*time.Minute, func() error {
		response, err := http.Get(url)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if body, _ := io.ReadAll(response.Body); !strings.Contains(string(body), want) {
			return fmt.Errorf("got %.200q, want %q", body, want)
		}
		return nil
	})
}

func (i watchingInstallation) awaitStatefulSet(namespace string) {
	i.t.Helper()
	harness.AwaitWithin(i.t, "a StatefulSet in "+namespace, 2*time.Minute, func() error {
		return i.admin.Get(i.t.Context(), client.ObjectKey{Namespace: namespace, Name: "cfg"}, &appsv1.StatefulSet{})
	})
}

func TestOperatorSkipsForbiddenNamespaces(t *testing.T) {
	tier.Long(t)
	watched := []string{"good", "no-pods", "no-config"}
	i := installWatching(t, watched...)
	i.revoke("no-pods", "pods")
	i.revoke("no-config", "configsets")
	for _, namespace := range watched {
		i.create(&v1.RaftCluster{ObjectMeta: metaOf(namespace, "cfg")})
	}
	i.createConfigSet("good")
	health, metrics := harness.Address(i.t), harness.Address(i.t)
	operator := exec.CommandContext(t.Context(), harness.Program(t, "operator"),
		"--node-image="+fixture.Image, "--leader-elect-namespace=default", "--log-level=warn",
		"--watch-namespaces=gone,"+strings.Join(watched, ","), "--health-address="+health, "--metrics-address="+metrics)
	operator.Env = []string{"KUBECONFIG=" + i.kubeconfig}
	operator.Stderr = t.Output()
	i.must(operator.Start())
	t.Cleanup(func() { operator.Wait() })

	readyURL, metricsURL := "http://"+health+"/readyz?verbose", "http://"+metrics+"/metrics"
	i.awaitResponse(readyURL, "caches ok")
	i.awaitStatefulSet("good")
	i.awaitStatefulSet("no-config")
	i.awaitResponse(metricsURL, `conclave_config_synced{kind="configset",name="keys",namespace="good"}`)
	for _, namespace := range []string{"gone", "no-pods", "no-config"} {
		i.awaitResponse(metricsURL, `conclave_operator_namespace_skipped{namespace="`+namespace+`"} 1`)
	}

	for _, namespace := range watched {
		i.must(i.admin.Delete(t.Context(), &rbacv1.Role{ObjectMeta: metaOf(namespace, "rel-conclave")}))
	}
	i.awaitResponse(metricsURL, `conclave_operator_namespace_skipped{namespace="good"} 1`)
	i.awaitResponse(readyURL, "caches failed")

	mustHelm(t, "upgrade", "rel", chartDir, "--reuse-values")
	i.awaitStatefulSet("no-pods")
	i.awaitResponse(readyURL, "caches ok")
}

func TestFinalizerGuardReleasesItsRole(t *testing.T) {
	tier.Long(t)
	i := installWatching(t, "deleted", "unwatched")
	config, err := clientcmd.BuildConfigFromFlags("", i.kubeconfig)
	i.must(err)
	config.QPS = -1
	api, err := client.NewWithWatch(config, client.Options{Scheme: i.admin.Scheme()})
	i.must(err)
	guard := &namespaces.FinalizerGuard{Client: api, RoleName: "rel-conclave-finalizer"}
	const foreign = "example.test/other"
	finalizers := []string{v1.FinalizerKeys, v1.FinalizerEnvironments, foreign}
	for namespace, wantOnSet := range map[string][]string{"deleted": {foreign}, "unwatched": finalizers} {
		expect := func(object client.Object, want ...string) {
			t.Helper()
			harness.Await(t, fmt.Sprintf("finalizers of %T in %s", object, namespace), func() error {
				i.must(guard.Sync(t.Context(), namespace))
				object.SetFinalizers(nil)
				i.must(client.IgnoreNotFound(i.admin.Get(t.Context(), client.ObjectKeyFromObject(object), object)))
				if got := object.GetFinalizers(); !slices.Equal(got, want) {
					return fmt.Errorf("got %q, want %q", got, want)
				}
				return nil
			})
		}
		role := &rbacv1.Role{ObjectMeta: metaOf(namespace, guard.RoleName)}
		binding := &rbacv1.RoleBinding{ObjectMeta: metaOf(namespace, guard.RoleName)}
		expect(role)
		set := i.createConfigSet(namespace, slices.Clone(finalizers)...)
		expect(role, "conclave.dev/remove-finalizers")

		if namespace == "deleted" {
			i.must(i.admin.Delete(t.Context(), &corev1.Namespace{ObjectMeta: metaOf("", namespace)}))
		}
		// This API server has no namespace controller, and no garbage collector that would delete the Role last.
		for _, kind := range []client.Object{&v1.ConfigSet{}, &rbacv1.Role{}, &rbacv1.RoleBinding{}} {
			i.must(i.admin.DeleteAllOf(t.Context(), kind, client.InNamespace(namespace)))
		}
		expect(binding)
		expect(role, metav1.FinalizerDeleteDependents)
		expect(set, wantOnSet...)
	}
}
