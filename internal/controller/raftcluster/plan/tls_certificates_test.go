package plan

import (
	"bytes"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/trust/pki"
)

// issued is when the certificates of securedWorld are made.
var issued = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// day is the time between the steps of a CA rotation.
const day = 24 * time.Hour

// securedWorld holds a cluster at rest whose members encrypt.
func securedWorld(t *testing.T) *world {
	w := newWorld(t, 3)
	w.Cluster.Spec.TLS.Mode = v1.TLSOperator
	w.Now = issued
	w.run()
	return w
}

// at moves the clock to a time since the certificates were made, and lets the operator
// do what it finds to do.
func (w *world) at(since time.Duration) pki.State {
	w.t.Helper()
	w.Now, w.steps = issued.Add(since), nil
	w.run()
	return w.Certificates.state()
}

func TestCertificatesAreMadeBeforeAnyPodNeedsThem(t *testing.T) {
	w := securedWorld(t)
	w.expectSteps("secrets", "certificates",
		"apply ServiceAccount cfg", "apply ConfigMap cfg-config", "apply Service cfg-peers",
		"apply Service cfg", "apply ConfigMap cfg-ca",
		"apply PodDisruptionBudget cfg", "apply NetworkPolicy cfg", "apply StatefulSet cfg",
		"apply ConfigMap cfg-config", "apply PodDisruptionBudget cfg", "apply StatefulSet cfg", "stamp")
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionTrue, v1.ReasonCertificatesValid)
	w.expectCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
	if got := w.Cluster.Status.Endpoint; got != "https://cfg.prod.svc:8443" {
		t.Errorf("the endpoint is %q", got)
	}
}

func TestCertificatesRenewedAtTwoThirdsOfLifetime(t *testing.T) {
	w := securedWorld(t)
	before := w.Certificates.state()
	w.at(60 * day)
	w.expectSteps()
	after := w.at(60*day + time.Minute)
	w.expectSteps("certificates")
	for name, leaf := range before.Leaves {
		if bytes.Equal(after.Leaves[name].Certificate, leaf.Certificate) {
			t.Errorf("%s still has the certificate from before", name)
		}
	}
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionTrue, v1.ReasonCertificatesValid)
	if len(w.templates) != 1 {
		t.Errorf("there have been %d pod templates: a renewal restarts pods", len(w.templates))
	}
}

func TestRenewalRunsOncePerRequest(t *testing.T) {
	w := securedWorld(t)
	w.Cluster.Spec.TLS.CertificatesRenewedTime = &metav1.Time{Time: issued.Add(2 * time.Hour)}
	w.at(time.Hour)
	w.expectSteps() // the time is still to come
	w.at(2 * time.Hour)
	w.expectSteps("certificates")
	w.at(2*time.Hour + time.Second)
	w.expectSteps()
	w.Cluster.Spec.TLS.CertificatesRenewedTime = nil
	w.at(3 * time.Hour)
	w.expectSteps()
}

// TestCARotationSteps follows what members and clients are told to trust.
func TestCARotationSteps(t *testing.T) {
	w := securedWorld(t)
	old := w.Certificates.state()
	w.Cluster.Spec.TLS.AuthorityReplacedTime = &metav1.Time{Time: issued.Add(time.Hour)}
	both := w.at(time.Hour)
	w.expectSteps("certificates", "apply ConfigMap cfg-ca")
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionTrue, v1.ReasonReplacingAuthority)
	if len(both.CAs) != 2 || !bytes.Equal(both.Leaves["cfg-0"].Certificate, old.Leaves["cfg-0"].Certificate) {
		t.Errorf("at first %d authorities are trusted, or there is another certificate already", len(both.CAs))
	}
	turned := w.at(time.Hour + day)
	w.expectSteps("certificates")
	if len(turned.CAs) != 2 || bytes.Equal(turned.Leaves["cfg-0"].Certificate, old.Leaves["cfg-0"].Certificate) {
		t.Errorf("after a day %d authorities are trusted, or the certificate is the old one", len(turned.CAs))
	}
	alone := w.at(time.Hour + 2*day)
	w.expectSteps("certificates", "apply ConfigMap cfg-ca")
	if len(alone.CAs) != 1 || bytes.Equal(alone.Bundle(), old.Bundle()) {
		t.Error("after two days the old authority is still trusted")
	}
	public := w.Owned[OwnedKey(&corev1.ConfigMap{}, "cfg-ca")].(*corev1.ConfigMap)
	if public.Data[pki.FileCABundle] != string(alone.Bundle()) {
		t.Error("clients are told to trust others than members are")
	}
	w.at(time.Hour + 3*day)
	w.expectSteps()
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionTrue, v1.ReasonCertificatesValid)
}

// TestCARotationResumesAfterInterruption stops after the authorities were stored, at
// each of the times at which they change.
func TestCARotationResumesAfterInterruption(t *testing.T) {
	for _, since := range []time.Duration{0, time.Hour, time.Hour + day, time.Hour + 2*day} {
		w := newWorld(t, 3)
		w.Cluster.Spec.TLS = v1.TLSSpec{
			Mode: v1.TLSOperator, AuthorityReplacedTime: &metav1.Time{Time: issued.Add(time.Hour)},
		}
		for _, earlier := range []time.Duration{0, time.Hour, time.Hour + day} {
			if earlier < since {
				w.at(earlier)
			}
		}
		w.Now = issued.Add(since)
		half := w.Certificates
		for {
			plan := Decide(w.Observed, fixture.Image)
			step, ok := plan.Step.(StoreCertificates)
			if !ok {
				w.take(plan)
				continue
			}
			w.take(plan)
			half.Authorities = w.Certificates.Authorities
			w.Certificates = half
			if half.Leaves == nil {
				delete(w.Owned, OwnedKey(&corev1.Secret{}, "cfg-tls"))
			}
			if !CertificatesDue(w.Observed, step.Input) {
				t.Errorf("%v after the start what was interrupted is forgotten", since)
			}
			break
		}
		w.run()
		w.expectCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
		w.at(since + time.Minute)
		w.expectSteps()
	}
}

func TestDeletedCertificatesReissuedBySameCA(t *testing.T) {
	w := securedWorld(t)
	before := w.Certificates.state()
	w.Certificates.Leaves = nil
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionFalse, v1.ReasonCertificatesMissing)
	after := w.at(time.Hour)
	w.expectSteps("certificates")
	if !bytes.Equal(after.Bundle(), before.Bundle()) {
		t.Error("the authority is another one, and nobody trusts it")
	}
}

func TestLostCABlocksNothingElse(t *testing.T) {
	w := securedWorld(t)
	w.Certificates.Authorities = nil
	w.at(time.Hour)
	w.expectSteps()
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionFalse, v1.ReasonAuthorityLost)
	w.expectCondition(v1.ConditionReady, metav1.ConditionFalse, v1.ReasonAuthorityLost)
	w.Cluster.Spec.Replicas = 5
	w.Cluster.Generation++
	w.at(2 * time.Hour)
	if len(w.Pods) != 5 {
		t.Errorf("with a lost authority the cluster stays at %d pods", len(w.Pods))
	}
	w.Certificates.Leaves = nil
	w.at(3 * time.Hour)
	w.expectSteps("certificates", "apply ConfigMap cfg-ca")
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionTrue, v1.ReasonCertificatesValid)
}

func TestPausedClusterSaysThatARenewalIsDueAndWhenItIsTooLate(t *testing.T) {
	w := securedWorld(t)
	w.Cluster.Spec.ReconcilePolicy = v1.ReconcilePaused
	w.at(80 * day)
	w.expectSteps()
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionTrue, v1.ReasonRenewalDue)
	w.at(91 * day)
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionFalse, v1.ReasonCertificatesExpired)
	w.Cluster.Spec.ReconcilePolicy = v1.ReconcileManaged
	w.at(91 * day)
	w.expectSteps("certificates")
}

func TestClusterThatWasMadeWithoutTLSStaysSo(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.TLS.Mode = v1.TLSOperator // as a new default of the schema would
	w.at(0)
	w.expectSteps()
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionFalse, v1.ReasonModeUnchangeable)
	w.expectMessage(v1.ConditionTLSReady, "whenDeleted to Retain", "create it again on those volumes")
	w.expectCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
	w = securedWorld(t)
	w.Cluster.Spec.TLS.Mode = v1.TLSDisabled // past the schema
	w.at(time.Hour)
	w.expectSteps()
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionTrue, v1.ReasonCertificatesValid)
}

func TestForeignSecretIsNotAdopted(t *testing.T) {
	for _, name := range []string{"cfg-ca-key", "cfg-tls"} {
		w := newWorld(t, 3)
		w.Cluster.Spec.TLS.Mode = v1.TLSOperator
		secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}}
		w.Owned[OwnedKey(secret, name)] = secret
		w.at(0)
		w.expectSteps()
		w.expectCondition(v1.ConditionStalled, metav1.ConditionTrue, v1.ReasonNameConflict)
	}
}

func TestRestartIsForPlaintextAndNotForCertificates(t *testing.T) {
	w := securedWorld(t)
	w.Cluster.Spec.Client.Plaintext = v1.PlaintextDisabled
	w.Cluster.Generation++
	w.at(time.Hour)
	restarts := 0
	for _, step := range w.steps {
		if strings.HasPrefix(step, "restart ") {
			restarts++
		}
	}
	if restarts != 3 {
		t.Errorf("a change of client.plaintext restarts %d of 3 pods: %q", restarts, w.steps)
	}
}
