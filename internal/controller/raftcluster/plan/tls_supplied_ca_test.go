package plan

import (
	"bytes"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/trust/pki"
)

func TestSwitchToAnOwnCAAndBackRestartsNothing(t *testing.T) {
	w := securedWorld(t)
	original := w.Certificates.Bundle()
	ca, err := pki.NewCA("own", issued.Add(-100*day), issued.Add(30*day))
	if err != nil {
		t.Fatal(err)
	}
	w.Cluster.Spec.TLS.CASecretName = "own"
	w.at(time.Hour)
	w.expectSteps()
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionFalse, v1.ReasonCASecretUnusable)
	w.expectCondition(v1.ConditionStalled, metav1.ConditionFalse, v1.ReasonNotStalled)

	w.Certificates.Supplied = &corev1.Secret{
		Data: map[string][]byte{"tls.crt": ca.Pair.Certificate, "tls.key": ca.Pair.Key},
	}
	rotate := func(start time.Duration, want []byte) {
		t.Helper()
		w.at(start)
		w.expectSteps("certificates", "apply ConfigMap cfg-ca")
		w.expectCondition(v1.ConditionTLSReady, metav1.ConditionTrue, v1.ReasonReplacingAuthority)
		w.at(start + day)
		w.expectSteps("certificates")
		w.at(start + 2*day)
		w.expectSteps("certificates", "apply ConfigMap cfg-ca")
		w.expectCondition(v1.ConditionTLSReady, metav1.ConditionTrue, v1.ReasonCertificatesValid)
		if !bytes.Equal(w.Certificates.Bundle(), want) {
			t.Error("after two days, the bundle is not the new CA")
		}
	}
	rotate(day, ca.Pair.Certificate)
	w.Cluster.Spec.TLS.CASecretName = ""
	rotate(5*day, original)
	if len(w.templates) != 1 {
		t.Errorf("%d pod templates", len(w.templates))
	}
}
