package raftcluster

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestOwnCASignsAndIsCopiedToOtherNamespaces(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	team, taken, stale := e.namespace(t), e.namespace(t), e.namespace(t)
	home := e.namespace(t)
	configMap := func(namespace string, annotations map[string]string) *corev1.ConfigMap {
		return &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: "cfg-ca", Namespace: namespace, Annotations: annotations},
			Data:       map[string]string{"ca.crt": "other"},
		}
	}
	noError(t, e.admin.Create(t.Context(), configMap(taken, map[string]string{v1.AnnotationCAOf: "elsewhere/cfg"})))
	// of a deleted cluster
	noError(t, e.admin.Create(t.Context(), configMap(stale, map[string]string{v1.AnnotationCAOf: home + "/cfg"})))
	c := e.create(t, home, v1.RaftClusterSpec{
		TLS:        v1.TLSSpec{CASecretName: "own"},
		ConfigFrom: v1.ConfigFromSpec{Namespaces: []string{"*", "absent", team, taken, stale}},
	})
	c.awaitCondition(v1.ConditionReady, metav1.ConditionFalse, v1.ReasonCASecretUnusable)

	ca, err := pki.NewCA("own", time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour))
	c.must(err)
	own := named(&corev1.Secret{Type: corev1.SecretTypeTLS, Data: map[string][]byte{
		"tls.crt": ca.Pair.Certificate, "tls.key": ca.Pair.Key,
	}}, c.resource(), "own")
	c.must(e.admin.Create(t.Context(), own))
	c.start()
	c.awaitCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
	if got := c.awaitCondition(v1.ConditionCABundlesCurrent, metav1.ConditionFalse, v1.ReasonBundleNotWritten).
		Message; !strings.Contains(got, taken) || strings.Contains(got, "absent") {
		t.Errorf("message: %s", got)
	}
	bundle := string(ca.Pair.Certificate)
	for namespace, want := range map[string]string{home: bundle, team: bundle, stale: bundle, taken: "other"} {
		got := configMap(namespace, nil)
		c.must(e.admin.Get(t.Context(), client.ObjectKeyFromObject(got), got))
		if got.Data["ca.crt"] != want || (len(got.OwnerReferences) > 0) != (namespace == home) {
			t.Errorf("namespace %s has %+v", namespace, got)
		}
	}
	after := &corev1.Secret{}
	if c.must(c.get(after, "own")); after.ResourceVersion != own.ResourceVersion {
		t.Error("the operator changed the user's Secret")
	}
	if err := c.get(&corev1.Secret{}, "cfg-ca-key"); !apierrors.IsNotFound(err) {
		t.Errorf("the operator has its own CA too: %v", err)
	}
	c.patchSpec(`{"configFrom":{"namespaces":["` + team + `"]}}`)
	c.awaitCondition(v1.ConditionCABundlesCurrent, metav1.ConditionTrue, v1.ReasonBundlesCurrent)
}

// An operator with a Role in one namespace can neither list nodes nor reach other namespaces.
func TestZonesAndBundlesWithNamespacedPermissions(t *testing.T) {
	tier.CI(t)
	e := privateAPIServer(t)
	home, team := e.namespace(t), e.namespace(t)
	noError(t, e.grant(home, "limited"))
	c := e.create(t, home, v1.RaftClusterSpec{ConfigFrom: v1.ConfigFromSpec{Namespaces: []string{team}}})
	await := func(account string, want map[string]string) {
		t.Helper()
		api, err := client.New(e.operatorConfig(account), client.Options{Scheme: e.scheme})
		c.must(err)
		eventually(t, func() string {
			r := c.reconciler()
			r.Client, r.Live = api, api
			if _, err := r.Reconcile(t.Context(),
				ctrl.Request{NamespacedName: client.ObjectKey{Namespace: home, Name: "cfg"}}); err != nil {
				return err.Error()
			}
			for kind, text := range want {
				if got := meta.FindStatusCondition(c.resource().Status.Conditions, kind); got == nil ||
					!strings.Contains(got.Message, text) {
					return kind + " is " + got.String()
				}
			}
			return ""
		})
	}
	await("limited", map[string]string{
		v1.ConditionReconciling: "applying StatefulSet", v1.ConditionCABundlesCurrent: "watchNamespaces",
	})
	c.start()
	for i, node := range []string{"a1", "a2", "b1", "c1"} {
		c.must(e.admin.Create(t.Context(), &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: node}}))
		if i < 3 {
			pod := named(&corev1.Pod{}, c.resource(), "cfg-"+string(rune('0'+i)))
			c.must(e.admin.SubResource("binding").Create(t.Context(), pod, &corev1.Binding{
				ObjectMeta: pod.ObjectMeta, Target: corev1.ObjectReference{Name: node},
			}))
		}
		// The label comes after the binding, which would copy it to the pod.
		c.must(e.admin.Update(t.Context(), &corev1.Node{
			ObjectMeta: metav1.ObjectMeta{Name: node, Labels: map[string]string{corev1.LabelTopologyZone: node[:1]}},
		}))
	}
	await("limited", map[string]string{v1.ConditionQuorumAtRisk: "zones are unchecked"})
	await(operatorAccount, map[string]string{
		v1.ConditionQuorumAtRisk: "zone a holds cfg-0, cfg-1", v1.ConditionCABundlesCurrent: "is current",
	})
	if got := c.resource().Status.SinglePointOfFailure; got != "zone a" {
		t.Errorf("status.singlePointOfFailure is %q", got)
	}
}
