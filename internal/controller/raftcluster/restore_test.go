package raftcluster

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestARestoredClusterReleasesReadersAfterItsConfigSets(t *testing.T) {
	tier.CI(t)
	e := privateAPIServer(t)
	_, err := envtest.InstallCRDs(e.env.Config, envtest.CRDInstallOptions{
		Paths: []string{"../../../charts/conclave/files/config-crds.yaml"},
	})
	if err != nil {
		t.Fatal(err)
	}
	team, stranger := e.namespace(t), e.namespace(t)
	c := e.create(t, e.namespace(t), v1.RaftClusterSpec{
		Replicas: 1, Bootstrap: v1.BootstrapSpec{Restore: &v1.RestoreSpec{From: backupClaim}},
		ConfigFrom: v1.ConfigFromSpec{Namespaces: []string{team}},
	})
	declare := func(namespace, name, cluster string) *v1.ConfigSet {
		set := &v1.ConfigSet{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name}, Spec: v1.ConfigSetSpec{
			Cluster: v1.ClusterReference{Namespace: c.namespace, Name: cluster},
			Prefix:  "db/", Data: map[string]string{"url": "new"},
		}}
		c.must(e.admin.Create(t.Context(), set))
		return set
	}
	for i := range configSetPage { // They fill the first page.
		declare(team, fmt.Sprint("a", i), "other")
	}
	declare(stranger, "not-allowed", c.name)
	set := declare(team, "db", c.name)
	stopped, err := e.runOperator(t.Context(), e.env.Config, nil)
	c.must(err)
	t.Cleanup(func() { <-stopped })

	pods := c.roll("revision-1")
	c.lead(1)
	member := c.reportOf(0)
	member.HoldsReaders = true
	c.members.set(c.url(0), member)
	c.makeClaim(pods, 0)
	c.makePod(pods, 0)
	if ready := c.awaitCondition(v1.ConditionReady, "False",
		v1.ReasonCatchingUp); !strings.HasSuffix(ready.Message, ": "+team+"/db") {
		t.Errorf("Ready says %q", ready.Message)
	}
	awaitConfig := func(phase string, held bool) {
		t.Helper()
		awaitObject(c, &corev1.ConfigMap{}, "cfg-config", func(config *corev1.ConfigMap) bool {
			return config.Annotations[v1.AnnotationRestore] == phase &&
				strings.Contains(config.Data["node.yaml"], "hold-readers") == held
		})
		if c.reportOf(0).HoldsReaders != held {
			t.Errorf("in phase %s, the member's hold is %t", phase, !held)
		}
	}
	awaitConfig("catching-up", true)

	set.Status.ObservedClusterID = member.ClusterID
	set.Status.Conditions = []metav1.Condition{{
		Type: v1.ConditionReady, Status: "True", Reason: v1.ReasonSynced,
		ObservedGeneration: set.Generation, LastTransitionTime: metav1.Now(),
	}}
	c.must(e.admin.Status().Update(t.Context(), set))
	c.awaitCondition(v1.ConditionReady, "True", v1.ReasonAllGood)
	awaitConfig("done", false)
}
