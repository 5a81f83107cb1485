package raftcluster

import (
	"bytes"
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// storedCertificates reads the two Secrets.
func (c *fakeCluster) storedCertificates() plan.Certificates {
	c.t.Helper()
	found := plan.Certificates{Authorities: &corev1.Secret{}, Leaves: &corev1.Secret{}}
	c.must(c.get(found.Authorities, "cfg-ca-key"))
	c.must(c.get(found.Leaves, "cfg-tls"))
	return found
}

// checkCertificates returns a problem unless every member's certificate verifies against the CA bundle.
func checkCertificates(c plan.Certificates, now time.Time, pods int) string {
	trusted, err := pki.ParseCABundle(c.Bundle())
	if err != nil {
		return err.Error()
	}
	for ordinal := range int32(pods) {
		block, _ := pem.Decode(c.Leaves.Data[resources.PodName("cfg", ordinal)+".crt"])
		if block == nil {
			return fmt.Sprintf("member %d has no certificate", ordinal)
		}
		leaf, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return err.Error()
		}
		if _, err := leaf.Verify(x509.VerifyOptions{Roots: trusted, CurrentTime: now}); err != nil {
			return fmt.Sprintf("member %d: %v", ordinal, err)
		}
	}
	return ""
}

// nudge triggers a reconcile, because the operator doesn't watch Secrets.
func (c *fakeCluster) nudge(what string) {
	c.t.Helper()
	pod := &corev1.Pod{}
	c.must(c.get(pod, "cfg-0"))
	changed := pod.DeepCopy()
	metav1.SetMetaDataAnnotation(&changed.ObjectMeta, "test/nudge", what)
	c.must(c.admin.Patch(c.t.Context(), changed, client.MergeFrom(pod)))
}

func TestCertificatesRenewedAndRecreated(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	c := e.ready(t)
	c.awaitCondition(v1.ConditionTLSReady, metav1.ConditionTrue, v1.ReasonCertificatesValid)
	first := c.storedCertificates()
	if problem := checkCertificates(first, time.Now(), v1.MaxReplicas); problem != "" {
		t.Error(problem)
	}
	public := &corev1.ConfigMap{}
	c.must(c.get(public, "cfg-ca"))
	if public.Data[pki.FileCABundle] != string(first.Bundle()) || len(public.Data) != 1 {
		t.Errorf("clients are told %v", public.Data)
	}
	anew := func(why string, before plan.Certificates) plan.Certificates {
		var now plan.Certificates
		eventually(t, func() string {
			c.nudge(why + time.Now().String())
			secret := &corev1.Secret{}
			if err := c.get(secret, "cfg-tls"); err != nil {
				return err.Error()
			}
			if bytes.Equal(secret.Data["cfg-0.crt"], before.Leaves.Data["cfg-0.crt"]) {
				return "the certificate is as before"
			}
			now = c.storedCertificates()
			return checkCertificates(now, time.Now(), v1.MaxReplicas)
		})
		if !bytes.Equal(now.Bundle(), before.Bundle()) {
			t.Errorf("%s changes the authority", why)
		}
		return now
	}
	time.Sleep(time.Until(first.Leaves.CreationTimestamp.Add(2 * time.Second))) // times of the API have whole seconds
	cluster := c.resource()
	wished := cluster.DeepCopy()
	wished.Spec.TLS.CertificatesRenewedTime = &metav1.Time{Time: time.Now()}
	c.must(e.admin.Patch(t.Context(), wished, client.MergeFrom(cluster)))
	second := anew("a wish", first)
	c.must(e.admin.Delete(t.Context(), second.Leaves.DeepCopy()))
	anew("a deletion", second)
	c.awaitCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
}

func TestForeignSecretStallsCluster(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	namespace := e.namespace(t)
	theirs := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "cfg-tls"},
		Data:       map[string][]byte{"tls.key": []byte("theirs")},
	}
	if err := e.admin.Create(t.Context(), theirs); err != nil {
		t.Fatal(err)
	}
	c := e.create(t, namespace, v1.RaftClusterSpec{})
	c.awaitCondition(v1.ConditionStalled, metav1.ConditionTrue, v1.ReasonNameConflict)
	now := &corev1.Secret{}
	c.must(c.get(now, "cfg-tls"))
	if now.ResourceVersion != theirs.ResourceVersion {
		t.Errorf("somebody else's Secret is now %v", now)
	}
	plain := e.create(t, namespace, v1.RaftClusterSpec{TLS: v1.TLSSpec{Mode: v1.TLSDisabled}}, "other")
	plain.awaitCondition(v1.ConditionTLSReady, metav1.ConditionFalse, v1.ReasonTLSDisabled)
}

// TestSecretsFollowCARotation stores what there should be at each step,
// with the rights that the chart grants. No operator sees the resource.
func TestSecretsFollowCARotation(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	cluster := fixture.Cluster(3)
	cluster.Namespace = e.namespace(t)
	cluster.Spec.TLS.AuthorityReplacedTime = &metav1.Time{Time: issued.Add(time.Hour)}
	api, err := client.New(e.operatorConfig(operatorAccount), client.Options{Scheme: e.scheme})
	if err != nil {
		t.Fatal(err)
	}
	c := &fakeCluster{t: t, environment: e, namespace: cluster.Namespace, name: cluster.Name}
	r := &Reconciler{Client: api, Live: api}
	in := resources.Input{Cluster: cluster, ClusterID: fixture.ClusterID, Secured: true}
	for i, step := range []struct {
		since       time.Duration
		authorities int
	}{{0, 1}, {time.Hour, 2}, {time.Hour + day, 2}, {time.Hour + 2*day, 1}, {time.Hour + 3*day, 1}} {
		o := &plan.Observed{Cluster: cluster, Owned: map[string]plan.Object{}, Now: issued.Add(step.since)}
		c.must(r.observeCertificates(t.Context(), api, o))
		if due := plan.CertificatesDue(o, in); due != (i < 4) {
			t.Errorf("%v after the start something is due: %v", step.since, due)
		}
		c.must(r.storeCertificates(t.Context(), o, plan.StoreCertificates{Input: in}))
		stored := c.storedCertificates()
		if problem := checkCertificates(stored, o.Now, v1.MaxReplicas); problem != "" {
			t.Error(problem)
		}
		if got := len(stored.Authorities.Data) / 2; got != step.authorities {
			t.Errorf("%v after the start the Secret holds %d authorities, want %d", step.since, got, step.authorities)
		}
		// A second operator with a stale observation must change nothing.
		if err := r.storeCertificates(t.Context(), o, plan.StoreCertificates{Input: in}); i < 4 && !onlyOutdated(err) {
			t.Errorf("storing on an old view gives %v", err)
		}
		if problem := checkCertificates(c.storedCertificates(), o.Now, v1.MaxReplicas); problem != "" {
			t.Errorf("after a write from a stale observation: %s", problem)
		}
	}
}

// TestRenewalSurvivesFaultsOfEveryCall lets an authority be replaced while calls fail
// before or after their effect, and the cache lags behind.
func TestRenewalSurvivesFaultsOfEveryCall(t *testing.T) {
	tier.Long(t)
	for seed := range uint64(4) {
		cluster := fixture.Cluster(3)
		cluster.Spec.NetworkPolicy.Mode = v1.NetworkPolicyDisabled // the client in memory can't apply one
		cluster.Spec.TLS.AuthorityReplacedTime = &metav1.Time{Time: issued.Add(time.Hour)}
		api := apiInMemory(t, cluster)
		f := &faults{random: rand.New(rand.NewPCG(seed, 2)), seen: map[string]client.Object{}}
		now := issued
		c := &fakeCluster{
			t:           t,
			environment: &environment{admin: api, members: &fakeMembers{}},
			namespace:   cluster.Namespace,
			name:        cluster.Name,
		}
		r := &Reconciler{
			Client: f.client(api, true), Live: f.client(api, false), Members: faultyMembers{c.members, f},
			Events: &events.FakeRecorder{}, DefaultImage: fixture.Image, Now: func() time.Time { return now },
			signingKeys: keySource{last: publishedKeys()},
		}
		pass := func(ctx context.Context) error {
			_, err := r.Reconcile(ctx, ctrl.Request{NamespacedName: client.ObjectKeyFromObject(cluster)})
			return err
		}
		var bundles []string
		for _, since := range []time.Duration{0, time.Hour, time.Hour + day, time.Hour + 2*day} {
			now = issued.Add(since)
			f.oneIn = 5
			for range 60 {
				_ = pass(t.Context()) // the next reconcile retries
				stored := plan.Certificates{Authorities: &corev1.Secret{}, Leaves: &corev1.Secret{}}
				if c.get(stored.Leaves, "cfg-tls") != nil {
					continue
				}
				if problem := checkCertificates(stored, now, v1.MaxReplicas); problem != "" {
					t.Fatalf("seed %d, %v after the start: %s", seed, since, problem)
				}
			}
			f.oneIn = 0
			for range 20 {
				c.must(pass(t.Context()))
			}
			stored, public := c.storedCertificates(), &corev1.ConfigMap{}
			c.must(c.get(public, "cfg-ca"))
			if problem := checkCertificates(stored, now, v1.MaxReplicas); problem != "" ||
				public.Data[pki.FileCABundle] != string(stored.Bundle()) {
				t.Fatalf("seed %d, %v after the start clients and members trust others, or %q", seed, since, problem)
			}
			bundles = append(bundles, string(stored.Bundle()))
		}
		if slices.Sort(bundles); len(slices.Compact(bundles)) != 3 { // the old one, both, the new one
			t.Errorf("seed %d: members have been told %d times whom to trust, want 3", seed, len(slices.Compact(bundles)))
		}
		if f.injected < 50 {
			t.Errorf("only %d calls failed", f.injected)
		}
	}
}
