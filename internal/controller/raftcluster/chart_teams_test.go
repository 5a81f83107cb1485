package raftcluster

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/test/compat/release"
	"github.com/conclave-dev/conclave/test/harness"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// allow gives the user "tenant" a permission in a namespace.
func (i watchingInstallation) allow(namespace string, rule rbacv1.PolicyRule) {
	i.create(&rbacv1.Role{ObjectMeta: metaOf(namespace, "tenant"), Rules: []rbacv1.PolicyRule{rule}})
	i.create(&rbacv1.RoleBinding{
		ObjectMeta: metaOf(namespace, "tenant"),
		RoleRef:    rbacv1.RoleRef{Kind: "Role", Name: "tenant"},
		Subjects:   []rbacv1.Subject{{Kind: rbacv1.UserKind, Name: "tenant"}},
	})
}

// clientAs returns a client with a user's permissions.
func (i watchingInstallation) clientAs(user string) client.Client {
	config, err := clientcmd.BuildConfigFromFlags("", i.kubeconfig)
	i.must(err)
	config.Impersonate.UserName = user
	config.QPS = -1
	api, err := client.New(config, client.Options{Scheme: i.admin.Scheme()})
	i.must(err)
	return api
}

// startOperator runs an operator with the ServiceAccount's permissions, and returns a function that stops it.
func (i watchingInstallation) startOperator(program string, flags ...string) (stop func()) {
	ctx, cancel := context.WithCancel(i.t.Context())
	flags = append([]string{
		"--node-image=" + fixture.Image, "--leader-elect=false", "--log-level=warn",
		"--health-address=" + harness.Address(i.t), "--metrics-address=0",
	}, flags...)
	operator := exec.CommandContext(ctx, program, flags...)
	operator.Env = []string{"KUBECONFIG=" + i.kubeconfig}
	operator.Stderr = i.t.Output()
	i.must(operator.Start())
	stop = func() {
		cancel()
		operator.Wait()
	}
	i.t.Cleanup(stop)
	return stop
}

// awaitCACopies waits until each namespace has the CA bundle of the cluster home/cfg, and that differs from old.
func (i watchingInstallation) awaitCACopies(old string, namespaces ...string) (bundle string) {
	i.t.Helper()
	harness.AwaitWithin(i.t, "copies of the CA", 2*time.Minute, func() error {
		bundles := map[string]bool{}
		for _, namespace := range append(namespaces, "home") {
			var ca corev1.ConfigMap
			if err := i.admin.Get(i.t.Context(), client.ObjectKey{Namespace: namespace, Name: "cfg-ca"}, &ca); err != nil {
				return err
			}
			bundle = ca.Data["ca.crt"]
			bundles[bundle] = true
		}
		if len(bundles) != 1 || bundles[old] {
			return fmt.Errorf("got %d bundles, the old one among them: %v; want one new bundle", len(bundles), bundles[old])
		}
		return nil
	})
	return bundle
}

func sharedCluster(namespaces ...string) *v1.RaftCluster {
	cluster := &v1.RaftCluster{ObjectMeta: metaOf("home", "cfg")}
	cluster.Spec.ConfigFrom.Namespaces = namespaces
	return cluster
}

func TestConfigFromNeedsPermissionInAddedNamespaces(t *testing.T) {
	tier.CI(t)
	var agreed []string
	for n := range 21 {
		agreed = append(agreed, fmt.Sprint("agreed-", n))
	}
	i := installWatching(t, "home", "other", "listed")
	i.allow("home", rbacv1.PolicyRule{
		APIGroups: []string{"conclave.dev"}, Resources: []string{"raftclusters"}, Verbs: []string{"create", "update"},
	})
	for _, namespace := range agreed {
		i.create(&corev1.Namespace{ObjectMeta: metaOf("", namespace)})
		i.allow(namespace, rbacv1.PolicyRule{
			APIGroups: []string{""}, Resources: []string{"configmaps"}, Verbs: []string{"create"},
			ResourceNames: []string{"cfg-ca"},
		})
	}
	tenant := i.clientAs("tenant")
	harness.Await(t, "the policy takes effect", func() error {
		err := tenant.Create(t.Context(), sharedCluster("other"), client.DryRunAll)
		if !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), "adds namespace other") {
			return fmt.Errorf("got %v, want a refusal that names the namespace", err)
		}
		return nil
	})
	if err := tenant.Create(t.Context(), sharedCluster(), client.DryRunAll); err != nil {
		t.Errorf("creating a cluster without configFrom: got %v, want no error", err)
	}
	if err := i.admin.Create(t.Context(), sharedCluster(append(agreed, "other")...), client.DryRunAll); err != nil {
		t.Errorf("an admin's cluster with 22 namespaces: got %v, want no error", err)
	}

	live := sharedCluster("listed")
	i.create(live)
	for name, test := range map[string]struct {
		namespaces []string
		refusal    string
	}{
		"keeps the admin's entry":   {namespaces: []string{"listed"}},
		"removes it":                {},
		"adds no copies":            {namespaces: []string{"listed", "*", "home"}},
		"adds 20 that have agreed":  {namespaces: append([]string{"listed"}, agreed[:20]...)},
		"adds 21":                   {namespaces: agreed, refusal: "more than 20"},
		"adds another team's":       {namespaces: []string{"listed", "other"}, refusal: "adds namespace other"},
		"hides it as the twentieth": {namespaces: append(agreed[:19:19], "other"), refusal: "adds namespace other"},
		"adds a future namespace":   {namespaces: []string{"future"}, refusal: "adds namespace future"},
	} {
		changed := live.DeepCopy()
		changed.Spec.ConfigFrom.Namespaces = test.namespaces
		err := tenant.Update(t.Context(), changed, client.DryRunAll)
		if (err != nil) != (test.refusal != "") || !strings.Contains(fmt.Sprint(err), test.refusal) {
			t.Errorf("the tenant %s: got %v, want the refusal %q", name, err, test.refusal)
		}
	}
}

func TestUpgradeRenewsCopiesOfSharedCA(t *testing.T) {
	tier.Long(t)
	i := installChart(t, filepath.Join(release.UpgradeBase().Source(t), "charts", "conclave"), "home", "pay", "shop")
	const watch = "--watch-namespaces=home,pay,shop"
	stop := i.startOperator(release.UpgradeBase().Program(t, "operator"), watch)
	i.create(sharedCluster("pay", "shop"))
	old := i.awaitCACopies("", "pay", "shop")
	stop()

	// The two teams also move to the smaller Role.
	mustHelm(t, "upgrade", "rel", chartDir, "--set", "watchNamespaces={home},configNamespaces={pay,shop}")
	for _, name := range []string{"cfg-tls", "cfg-ca-key"} {
		i.must(i.admin.Delete(t.Context(), &corev1.Secret{ObjectMeta: metaOf("home", name)}))
	}
	i.startOperator(harness.Program(t, "operator"), watch)
	i.awaitCACopies(old, "pay", "shop")

	const manifest = `{apiVersion: conclave.dev/v1, kind: RaftCluster, metadata: {name: %s, namespace: home},
  spec: {configFrom: {namespaces: [pay, shop]}}}`
	for _, name := range []string{"cfg", "new"} {
		apply := exec.CommandContext(t.Context(), filepath.Join(os.Getenv(assetsVariable), "kubectl"), "apply", "-f", "-")
		apply.Stdin = strings.NewReader("---\n" + fmt.Sprintf(manifest, name))
		if output, err := apply.CombinedOutput(); err != nil {
			t.Errorf("applying the admin's manifest of %s: got %v, want no error: %s", name, err, output)
		}
	}
}

func TestConfigNamespacesGetSmallerRole(t *testing.T) {
	tier.Long(t)
	i := installWatching(t, "home", "shop")
	mustHelm(t, "upgrade", "rel", chartDir, "--set", "watchNamespaces={home},configNamespaces={shop}")
	var role rbacv1.Role
	i.get(&role, "shop", "rel-conclave")
	granted := strings.Join(rightsIn(role.Rules), ", ")
	for _, right := range []string{"jobs", "networkpolicies", "delete persistentvolumeclaims", "raftclusters"} {
		if strings.Contains(granted, right) {
			t.Errorf("the Role grants %s, want nothing with %q", granted, right)
		}
	}

	i.create(sharedCluster("shop"))
	set := i.createConfigSet("shop")
	i.startOperator(harness.Program(t, "operator"), "--watch-namespaces=home,shop")
	awaitReason := func(want string) {
		harness.AwaitWithin(t, "the ConfigSet's reason", 2*time.Minute, func() error {
			i.get(set, "shop", set.Name)
			if got := fmt.Sprint(set.Status.Conditions); !strings.Contains(got, want) {
				return fmt.Errorf("got %s, want %s", got, want)
			}
			return nil
		})
	}
	awaitReason(v1.ReasonClusterMissing)
	set = &v1.ConfigSet{ObjectMeta: metaOf("shop", "remote"), Spec: set.Spec}
	set.Spec.Cluster.Namespace = "home"
	i.create(set)
	awaitReason(v1.ReasonStoreUnavailable) // This API server runs no pods.
	i.awaitCACopies("", "shop")
}
